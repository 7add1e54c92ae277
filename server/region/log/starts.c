/* server/region/log/starts.c: since when the log has all changes of each range that this node holds.
 *
 *	not held --topology--> START_PENDING --current--> a time
 *	                             ^-----------break------+
 *
 * A primary is current once it has a lease, and a replica after a resync with the primary. A break is a doubt
 * about the primary, a discard, or a topology by which this node drops the range's items. A start stays if
 * only the primary changes. The first worker that adopts a topology applies it here.
 */
#include <sys/param.h>

#include "cluster/agreement/stale.h"
#include "cluster/arcs.h"
#include "server/link/cluster.h"
#include "server/region/log/impl.h"
#include "server/region/restart/resumed.h"
#include "server/replicate/notes.h"
#include "server/replicate/replicate.h"

/* ---------------------------------------------------------------- breaks and resyncs */

struct review {
	struct log_primary *nodes;
	uint64_t start; /* of the ranges that are current now */
};

/* The ring_time_rule for a START and the index of its PRIMARY. */
static uint64_t
review_range(const void *context, uint64_t start, uint64_t primary)
{
	const struct review *review = context;
	struct log_primary *p;

	if (primary == RING_TIME_NONE)
		return RING_TIME_NONE;
	p = &review->nodes[primary];
	if (p->is_broken || start >= START_PENDING)
		start = p->is_current ? review->start : START_PENDING;
	p->lowest = MIN(p->lowest, start);
	p->highest = MAX(p->highest, start);
	return start;
}

/* If memory is out, all ranges begin again. */
static void
review_ranges(struct region *r, struct log_starts *s) REQUIRES(s->lock)
{
	const struct review review = {s->nodes, region_log_start(region_now(&r->clock))};
	bool moves_own = false;

	for (struct log_primary *p = s->nodes; p < s->nodes + s->count; p++) {
		p->lowest = RING_TIME_NONE;
		p->highest = 0;
	}
	if (!ring_times_combine(&s->since, &s->since, &s->primaries, review_range, &review)) {
		ring_times_fini(&s->since);
		s->epoch = 0;
	}
	for (const struct log_primary *p = s->nodes; p < s->nodes + s->count; p++) {
		moves_own |= p->node_id == 0 && p->highest >= review.start;
	}
	if (moves_own || s->epoch == 0)
		(void)__atomic_add_fetch(&r->log->starts_version, 1, __ATOMIC_RELEASE);
	s->serial++;
}

/* Asks replication about each primary. Without MAY_BEGIN no range becomes current, and W may have another
 * topology. Returns whether a start has to change. */
static bool
ask_primaries(struct worker *w, struct log_starts *s, bool may_begin) REQUIRES(s->lock)
{
	const struct cluster_worker *cw = w->cluster;
	bool changes = false;

	for (unsigned i = 0; i < s->count; i++) {
		struct log_primary *p = &s->nodes[i];
		bool is_trusted;
		const uint64_t breaks =
		    notes_breaks(cw->cluster->replicate, p->node_id, &is_trusted);

		p->is_broken = breaks != p->breaks || !is_trusted;
		p->breaks = breaks;
		p->is_current = may_begin && is_trusted &&
		    (p->node_id == 0 ? cw->standing == CLUSTER_ANSWERS
				     : replicate_has_resynced(cw->replicate, i));
		changes |= (p->is_broken && p->lowest < START_PENDING) ||
		    (p->is_current && p->highest == START_PENDING);
	}
	return changes;
}

/* ---------------------------------------------------------------- topologies */

/* The index of the primary of POINT in T, if the node SELF holds it. */
static uint64_t
primary_if_held(const struct topology *t, uint32_t point, unsigned self)
{
	uint16_t holders[TOPOLOGY_HOLDERS_MAX];
	const unsigned n = topology_holders(t, point, holders, TOPOLOGY_HOLDERS_MAX);

	for (unsigned i = 0; i < n; i++)
		if (holders[i] == self)
			return holders[0];
	return RING_TIME_NONE;
}

static uint64_t
primary_at(const void *context, uint32_t point)
{
	const struct cluster_worker *cw = context;

	return primary_if_held(cw->topology, point, cw->self);
}

static void
adopt(struct worker *w, struct log_starts *s) REQUIRES(s->lock)
{
	const struct cluster_worker *cw = w->cluster;

	if (!ring_times_of(&s->primaries, cw->topology, primary_at, cw)) {
		ring_times_fini(&s->since);
		s->epoch = 0;
		return;
	}
	s->epoch = topology_epoch(cw->topology);
	s->count = (unsigned)topology_count(cw->topology);
	for (unsigned i = 0; i < s->count; i++) {
		struct log_primary *p = &s->nodes[i];
		bool is_trusted;

		*p = (struct log_primary){
		    .node_id = i != cw->self ? topology_node(cw->topology, i)->id : 0};
		p->breaks = notes_breaks(cw->cluster->replicate, p->node_id, &is_trusted);
	}
	(void)ask_primaries(w, s, true);
	review_ranges(w->server->region, s);
}

/* Forgets the starts of the ranges whose items W's topology makes stale, and notes whose ranges this node gets. */
static void
leave(struct worker *w, struct log_starts *s, const struct topology *before) REQUIRES(s->lock)
{
	const struct cluster_worker *cw = w->cluster;
	const uint64_t seqno = topology_epoch(before) << TOPOLOGY_EPOCH_SHIFT;
	struct arcs arcs = arcs_of(before, cw->topology);
	bool gives[TOPOLOGY_NODES_MAX] = {false}, is_whole = true;
	struct ring_times kept = {0};

	if (ask_primaries(w, s, false))
		review_ranges(w->server->region, s);
	while (arcs_next(&arcs)) {
		const uint32_t point = (uint32_t)arcs.begin;
		const uint64_t was = ring_times_at(&s->primaries, point);

		is_whole &= ring_times_append(&kept, arcs.end,
		    stale_ownership_covers(cw->stale, point, seqno) ? RING_TIME_NONE : 0);
		if (was != RING_TIME_NONE && primary_at(cw, point) == cw->self)
			gives[was] = true;
	}
	if (!is_whole || !ring_times_combine(&s->since, &s->since, &kept, ring_time_within, NULL))
		ring_times_fini(&s->since);
	ring_times_fini(&kept);
	for (unsigned i = 0; i < s->count; i++)
		if (gives[i] && s->nodes[i].node_id != 0)
			handover_take_from(w->server->region, s, s->nodes[i].node_id);
}

void
starts_on_topology(struct worker *w, const struct topology *before)
{
	struct log_starts *s = load_acquire(&w->server->region->log->starts);

	if (s == NULL || !load_acquire(&w->server->region->is_used))
		return;
	lock_take(&s->lock);
	if (s->epoch < topology_epoch(w->cluster->topology)) {
		if (s->epoch == topology_epoch(before))
			leave(w, s, before);
		else
			ring_times_fini(&s->since);
		adopt(w, s);
	}
	lock_release(&s->lock);
}

static void
update(struct worker *w, struct log_starts *s) REQUIRES(s->lock)
{
	if (s->epoch == 0)
		adopt(w, s);
	else if (s->epoch == topology_epoch(w->cluster->topology) && ask_primaries(w, s, true))
		review_ranges(w->server->region, s);
}

/* A node that has restarted before its failover is listed as the primary for a moment, but gets no lease. */
static void
note_service(const struct worker *w, struct log_starts *s) REQUIRES(s->lock)
{
	if (s->has_served || w->lease == NULL || worker_lease_has_ended(w))
		return;
	s->has_served = true;
	s->serial++;
}

void
starts_tick(struct worker *w)
{
	struct log_starts *s = w->server->region->log->starts;

	lock_take(&s->lock);
	update(w, s);
	note_service(w, s);
	lock_release(&s->lock);
}

void
starts_forget(struct log_starts *s)
{
	lock_take(&s->lock);
	ring_times_fini(&s->since);
	s->epoch = 0;
	lock_release(&s->lock);
}

/* ---------------------------------------------------------------- questions */

struct floors {
	uint64_t pool, pending;
};

/* The ring_time_rule for a follower's checkpoint and a range's START. */
static uint64_t
start_if_gap(const void *context, uint64_t since, uint64_t start)
{
	const struct floors *floors = context;

	start = MAX(floors->pool, start < START_PENDING ? start : floors->pending);
	return since != RING_TIME_NONE && region_is_gap(since, start) ? start : 0;
}

/* The ring_time_rule for a follower's checkpoint and a range's SAVED start. */
static uint64_t
saved_start_if_gap(const void *downtime, uint64_t since, uint64_t saved)
{
	if (saved == RING_TIME_NONE ||
	    region_is_foreign_progress(since, *(const struct region_downtime *)downtime))
		return RING_TIME_NONE;
	return start_if_gap(&(struct floors){0}, since, saved);
}

/* In a resumed range, the log continues that of the previous process. The pool's start does not
 * count there: a node that has kept its keys has missed no flush. */
static bool
resume_gaps(
    struct worker *w, unsigned slot, const struct ring_times *since, struct ring_times *gaps)
{
	struct region *r = w->server->region;
	struct ring_times resumed = {0}, saved = {0};
	bool is_known;

	resumed_ranges(w, &resumed);
	log_resumed_starts(r, slot, &resumed, &saved);
	is_known = ring_times_combine(&saved, since, &saved, saved_start_if_gap, &r->downtime) &&
	    ring_times_combine(gaps, gaps, &saved, ring_time_replaced, NULL);
	ring_times_fini(&resumed);
	ring_times_fini(&saved);
	return is_known;
}

bool
region_log_gap(struct worker *w, unsigned slot, const struct ring_times *since, uint64_t *start)
{
	struct region *r = w->server->region;
	struct log_starts *s = load_acquire(&r->log->starts);
	struct floors floors = {0};
	struct ring_times gaps = {0};
	bool is_known;

	if (s != NULL) {
		lock_take(&s->lock);
		update(w, s);
		floors.pending = region_log_start(region_now(&r->clock));
		is_known = ring_times_copy(&gaps, &s->since);
		lock_release(&s->lock);
	} else {
		is_known = w->cluster == NULL;
	}
	floors.pool = load_relaxed(&r->log->pool_starts[slot]);
	is_known = is_known && floors.pool != 0 && floors.pool != REGION_NEVER &&
	    ring_times_combine(&gaps, since, &gaps, start_if_gap, &floors) &&
	    resume_gaps(w, slot, since, &gaps);
	*start = ring_times_highest(&gaps);
	ring_times_fini(&gaps);
	return is_known;
}

uint64_t
region_log_starts_version(const struct region *r)
{
	return load_acquire(&r->log->starts_version);
}
