/* server/region/restart/resumed.c: see resumed.h. */
#include "server/region/restart/resumed.h"

#include <stdlib.h>

#include "base/monotonic.h"
#include "cluster/agreement/forced_map.h"
#include "cluster/agreement/stale.h"
#include "server/link/cluster.h"
#include "server/region/values/values.h"
#include "server/replicate/notes.h"
#include "server/replicate/replicate.h"

#define RETURN_MS 30000u /* handovers wait so long for the first follower */
#define OTHERS_MS 1000u  /* and then for the others, which retry three times a second */

struct region_resumed {
	/* Constant: of the saved topology. */
	uint64_t first_epoch, ids[TOPOLOGY_NODES_MAX];
	unsigned count, self;
	bool had_followers;

	/* Guarded by the lock of struct region. */
	uint64_t epoch;
	uint32_t kind;
	struct ring_times primaries; /* indexes of IDS; none where the position is void */

	/* Atomic, as monotonic_ms. Worker 0 writes them. */
	uint64_t served_at;    /* 0 = not yet */
	uint64_t delays_until; /* see resumed_delays_handovers */
};

/* What a worker's new topology means for the position. */
struct passage {
	const struct region_resumed *resumed;
	const struct cluster_worker *worker;
	bool is_heir[TOPOLOGY_NODES_MAX]; /* of the node with that index in IDS */
};

bool
resumed_has_keys(const struct cluster *cl, const struct topology *t)
{
	unsigned self;

	return topology_find_id(t, cl->node_id, &self) && topology_node(t, self)->eligible &&
	    !topology_node(t, self)->witness;
}

/* ---------------------------------------------------------------- topologies */

static uint64_t
primary_index_at(const void *topology, uint32_t point)
{
	uint16_t primary = 0;

	if (topology != NULL && topology_holders(topology, point, &primary, 1) == 0)
		return RING_TIME_NONE;
	return primary;
}

/* RING_TIME_NONE if the topology makes this node drop its items at POINT. */
static uint64_t
primary_id_at(const void *passage, uint32_t point)
{
	const struct passage *p = passage;
	const struct topology *t = p->worker->topology;
	const uint64_t index = primary_index_at(t, point);

	if (index == RING_TIME_NONE ||
	    stale_ownership_covers(
		p->worker->stale, point, p->resumed->epoch << TOPOLOGY_EPOCH_SHIFT))
		return RING_TIME_NONE;
	return topology_node(t, (unsigned)index)->id;
}

/* The ring_time_rule for the INDEX of a range's primary so far, and the ID of its next one. */
static uint64_t
pass_range(const void *passage, uint64_t index, uint64_t id)
{
	const struct passage *p = passage;
	const struct region_resumed *s = p->resumed;

	if (index == RING_TIME_NONE || id == s->ids[index])
		return index;
	return id == s->ids[s->self] && p->is_heir[index] ? s->self : RING_TIME_NONE;
}

/* Whether the node ID has not returned, and this node's journal stands in for it. */
static bool
is_heir_of(const struct cluster_worker *cw, uint64_t id)
{
	struct replicate *replicate = cw->cluster->replicate;
	uint64_t version;

	if (replicate_past(replicate, id, &version) != REPLICATE_NOT_MET)
		return false;
	return topology_is_durable(cw->topology) ||
	    replicate_trust(replicate, id) == SOURCE_CURRENT;
}

/* False if the whole position is void. After `ringctl promote`, any range may have had another primary. */
static bool
take_topology(struct region *r, const struct cluster_worker *cw)
{
	struct region_resumed *s = r->resumed;
	const struct topology *t = cw->topology;
	struct passage p = {.resumed = s, .worker = cw};
	struct ring_times ids = {0};
	bool holds = true;

	for (unsigned i = 0; i < s->count; i++)
		p.is_heir[i] = i != s->self && is_heir_of(cw, s->ids[i]);
	lock_take(&r->lock);
	if (s->epoch < topology_epoch(t) && s->primaries.count > 0) {
		holds = resumed_has_keys(cw->cluster, t) && topology_kind(t) == s->kind &&
		    topology_epoch(t) < s->epoch + FORCED_EPOCHS &&
		    ring_times_of(&ids, t, primary_id_at, &p) &&
		    ring_times_combine(&s->primaries, &s->primaries, &ids, pass_range, &p);
		if (holds)
			s->epoch = topology_epoch(t);
	}
	lock_release(&r->lock);
	ring_times_fini(&ids);
	return holds;
}

static bool
has_discarded(const struct cluster *cl)
{
	bool is_current;

	return notes_breaks(cl->replicate, 0, &is_current) != 0;
}

/* Returns the epoch up to which the position has held, or 0 if it is void. */
static uint64_t
valid_epoch(struct region *r)
{
	uint64_t epoch;

	if (r->resumed == NULL)
		return 0;
	lock_take(&r->lock);
	epoch = r->resumed->primaries.count > 0 ? r->resumed->epoch : 0;
	lock_release(&r->lock);
	return epoch;
}

static void
make_void(struct region *r)
{
	lock_take(&r->lock);
	ring_times_fini(&r->resumed->primaries);
	lock_release(&r->lock);
}

/* Catches up with W's view of the cluster. Returns whether the position still holds. */
static bool
update(struct worker *w)
{
	struct region *r = w->server->region;
	const struct cluster_worker *cw = w->cluster;
	const uint64_t epoch = valid_epoch(r);

	if (epoch == 0 || cw == NULL)
		return epoch != 0;
	if (!has_discarded(cw->cluster) &&
	    (epoch >= topology_epoch(cw->topology) || take_topology(r, cw)))
		return true;
	if (load_relaxed(&r->resumed->served_at) == 0)
		values_forget_histories(r);
	make_void(r);
	return false;
}

/* ---------------------------------------------------------------- questions */

static uint64_t
if_own(const void *self, uint64_t primary, uint64_t b UNUSED)
{
	return primary == *(const unsigned *)self ? 0 : RING_TIME_NONE;
}

static void
copy_ranges(struct region *r, struct ring_times *to)
{
	const struct region_resumed *s = r->resumed;

	ASSERT(to->count == 0);
	lock_take(&r->lock);
	(void)ring_times_combine(to, &s->primaries, &s->primaries, if_own, &s->self);
	lock_release(&r->lock);
}

void
resumed_ranges(struct worker *w, struct ring_times *to)
{
	if (update(w))
		copy_ranges(w->server->region, to);
}

void
resumed_ranges_at_stop(struct region *r, struct ring_times *to)
{
	const struct cluster *cl = r->server->cluster;

	if (r->resumed == NULL)
		return;
	if (cl == NULL || (valid_epoch(r) == topology_epoch(cl->topology) && !has_discarded(cl)))
		copy_ranges(r, to);
}

bool
resumed_is_starting(struct worker *w, uint64_t epoch)
{
	const struct region_resumed *s = w->server->region->resumed;

	return update(w) && load_relaxed(&s->served_at) == 0 &&
	    (epoch == 0 || epoch == s->first_epoch);
}

/* ---------------------------------------------------------------- the wait for followers */

bool
resumed_delays_handovers(const struct region *r)
{
	return r->resumed != NULL && monotonic_ms() < load_relaxed(&r->resumed->delays_until);
}

bool
resumed_expects_followers(struct region *r)
{
	return load_relaxed(&r->has_had_follower) ||
	    (resumed_delays_handovers(r) && r->resumed->had_followers);
}

static void
end_delay_by(struct region_resumed *s, uint64_t time)
{
	if (time < s->delays_until)
		store_relaxed(&s->delays_until, time);
}

static bool
serves(const struct worker *w)
{
	return w->cluster == NULL ||
	    (w->cluster->standing == CLUSTER_ANSWERS && w->lease != NULL &&
		!worker_lease_has_ended(w));
}

static void
tick(struct worker *w)
{
	struct region *r = w->server->region;
	struct region_resumed *s = r->resumed;

	if (s == NULL || w->id != 0)
		return;
	if (!update(w))
		end_delay_by(s, 0);
	if (s->served_at == 0 && serves(w))
		store_relaxed(&s->served_at, monotonic_ms());
	if (s->served_at == 0)
		return;
	end_delay_by(s, s->served_at + RETURN_MS);
	if (!s->had_followers || load_relaxed(&r->has_had_follower))
		end_delay_by(s, monotonic_ms() + OTHERS_MS);
}

/* ---------------------------------------------------------------- life */

static void
note_members(struct region_resumed *s, const struct cluster *cl)
{
	const struct topology *t = cl->topology;

	s->first_epoch = s->epoch = topology_epoch(t);
	s->kind = topology_kind(t);
	s->count = (unsigned)topology_count(t);
	ASSERT(topology_find_id(t, cl->node_id, &s->self));
	for (unsigned i = 0; i < s->count; i++) {
		s->ids[i] = topology_node(t, i)->id;
		if (!topology_node(t, i)->eligible || topology_node(t, i)->awaited)
			s->delays_until = UINT64_MAX;
	}
}

bool
resumed_begin(struct region *r, uint64_t stopped, bool had_followers)
{
	const struct cluster *cl = r->server->cluster;
	const struct topology *t = cl != NULL ? cl->topology : NULL;
	struct region_resumed *s = calloc(1, sizeof(*s));

	ASSERT(r->resumed == NULL);
	if (s == NULL || !ring_times_of(&s->primaries, t, primary_index_at, t)) {
		free(s);
		return false;
	}
	s->first_epoch = s->epoch = 1;
	s->had_followers = had_followers;
	if (cl != NULL)
		note_members(s, cl);
	r->downtime = (struct region_downtime){stopped, region_now(&r->clock)};
	r->resumed = s;
	return true;
}

static void
on_topology(struct worker *w, const struct topology *before UNUSED)
{
	(void)update(w);
}

static void
forget_times(struct worker *w)
{
	if (w->server->region->resumed != NULL)
		make_void(w->server->region);
}

static void
fini(struct region *r)
{
	if (r->resumed != NULL)
		ring_times_fini(&r->resumed->primaries);
	free(r->resumed);
	r->resumed = NULL;
}

const struct region_part resumed_part = {
    .fini = fini,
    .forget_times = forget_times,
    .tick = tick,
    .on_topology = on_topology,
};
