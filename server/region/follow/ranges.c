/* server/region/follow/ranges.c: what a new topology does to the checkpoints.
 *
 * The first worker that takes a topology moves them on for the whole node. In place of a time, each
 * step of region_follow.roles has the index of the primary, that of its heir, and the ROLE_ bits.
 */
#include "server/region/follow/state.h"
#include "server/region/restart/resumed.h"
#include "server/replicate/replicate.h"

enum {
	ROLE_OWNS = 1,   /* this node is the primary */
	ROLE_HOLDS = 2,  /* it is the primary or a replica */
	ROLE_SHARED = 4, /* another holder is eligible */
	HEIR_SHIFT = 3,  /* the first eligible replica, or else the primary */
	ROLE_SHIFT = 19,
};

/* What becomes of the checkpoint of a range. */
enum fate {
	FATE_FORGOTTEN,
	FATE_KEPT,    /* as a replica */
	FATE_OWNED,   /* as the primary */
	FATE_UNKNOWN, /* this node becomes the primary, and its checkpoint is void */
	FATE_EMPTY,   /* it becomes the primary, and no item is left */
};

struct passage {
	struct worker *worker;
	uint64_t epoch, now;
	bool *gains, *loses;
};

static uint64_t
role_at(const void *worker, uint32_t point)
{
	const struct cluster_worker *cw = ((const struct worker *)worker)->cluster;
	uint16_t holders[TOPOLOGY_HOLDERS_MAX];
	uint64_t role;
	unsigned n, heir = 0;

	if (cw == NULL)
		return ROLE_OWNS | ROLE_HOLDS;
	if ((n = topology_holders(cw->topology, point, holders, TOPOLOGY_HOLDERS_MAX)) == 0)
		return RING_TIME_NONE;
	role = (uint64_t)holders[0] << ROLE_SHIFT | (holders[0] == cw->self ? ROLE_OWNS : 0);
	for (unsigned i = 0; i < n; i++) {
		if (holders[i] == cw->self)
			role |= ROLE_HOLDS;
		else if (topology_node(cw->topology, holders[i])->eligible)
			role |= ROLE_SHARED;
		if (heir == 0 && topology_node(cw->topology, holders[i])->eligible)
			heir = i;
	}
	return role | (uint64_t)holders[heir] << HEIR_SHIFT;
}

static bool
is_eligible(const struct topology *t, uint64_t id)
{
	unsigned index;

	return topology_find_id(t, id, &index) && topology_node(t, index)->eligible;
}

/* This node takes over from PREVIOUS. Without a resync it drops what it has of the range, and only
 * eligible nodes could refill it (cluster/agreement/source.h). */
static enum fate
fate_of_takeover(const struct passage *p, uint64_t previous, uint64_t before, uint64_t after)
{
	const struct cluster_worker *cw = p->worker->cluster;
	const struct region_follow *f = follow_of(p->worker);
	struct replicate *replicate = cw->cluster->replicate;

	if (f->has_served && p->epoch == f->epoch + 1 && !(after & ROLE_SHARED) &&
	    !is_eligible(cw->topology, previous) &&
	    (!(before & ROLE_HOLDS) || !replicate_was_replica(replicate, previous)))
		return FATE_EMPTY;
	return (before & ROLE_HOLDS) && replicate_trust(replicate, previous) == SOURCE_CURRENT
	    ? FATE_OWNED
	    : FATE_UNKNOWN;
}

/* A resync can bring the new primary's items to this replica, so they must not be older than its
 * checkpoint. A primary that stays eligible has handed all its writes over. After a failover, only
 * the heir is known to have them: see replicas.c. */
static bool
is_successor_current(const struct passage *p, uint64_t before, uint64_t after)
{
	const struct region_follow *f = follow_of(p->worker);
	const struct topology *t = p->worker->cluster->topology;

	return is_eligible(t, f->ids[before >> ROLE_SHIFT]) ||
	    (p->epoch == f->epoch + 1 &&
		f->ids[(uint16_t)(before >> HEIR_SHIFT)] ==
		    topology_node(t, (unsigned)(after >> ROLE_SHIFT))->id);
}

static uint64_t
fate_of(const void *passage, uint64_t before, uint64_t after)
{
	const struct passage *p = passage;
	const bool owned = before != RING_TIME_NONE && (before & ROLE_OWNS);
	const bool owns = after != RING_TIME_NONE && (after & ROLE_OWNS);

	*p->gains |= owns && !owned;
	*p->loses |= owned && !owns;
	if (after == RING_TIME_NONE || !(after & ROLE_HOLDS))
		return FATE_FORGOTTEN;
	if (before == RING_TIME_NONE || (owned && owns))
		return owns ? FATE_OWNED : FATE_KEPT;
	if (owns)
		return fate_of_takeover(
		    p, follow_of(p->worker)->ids[before >> ROLE_SHIFT], before, after);
	return (before & ROLE_HOLDS) && is_successor_current(p, before, after) ? FATE_KEPT
									       : FATE_FORGOTTEN;
}

static uint64_t
own_by_fate(const void *passage, uint64_t checkpoint, uint64_t fate)
{
	switch (fate) {
	case FATE_OWNED:
		return checkpoint != RING_TIME_NONE ? checkpoint : 0;
	case FATE_UNKNOWN:
		return 0;
	case FATE_EMPTY:
		return region_flushed_checkpoint(((const struct passage *)passage)->now);
	default:
		return RING_TIME_NONE;
	}
}

static uint64_t
kept_by_fate(const void *context UNUSED, uint64_t checkpoint, uint64_t fate)
{
	return fate == FATE_KEPT ? checkpoint : RING_TIME_NONE;
}

static uint64_t
owned_by_fate(const void *passage, uint64_t since, uint64_t fate)
{
	if (fate == FATE_FORGOTTEN || fate == FATE_KEPT)
		return RING_TIME_NONE;
	return since != RING_TIME_NONE ? since : ((const struct passage *)passage)->epoch;
}

static uint64_t
gained_in(const void *epoch, uint64_t since, uint64_t b UNUSED)
{
	return since == *(const uint64_t *)epoch ? since : RING_TIME_NONE;
}

static bool
pass_source(const struct passage *p, const struct followed_pool *pool,
    struct followed_source *source, const struct ring_times *fates)
{
	struct region_follow *f = follow_of(p->worker);
	struct ring_times all = {0};
	const bool is_whole =
	    ring_times_combine(&all, &source->kept, &source->own, ring_time_replaced, NULL) &&
	    ring_times_combine(&source->own, &all, fates, own_by_fate, p) &&
	    ring_times_combine(&source->kept, &all, fates, kept_by_fate, NULL);

	if (ring_times_combine(&all, &f->owned, &f->owned, gained_in, &p->epoch))
		copies_want(f, pool, source, &all);
	ring_times_fini(&all);
	source->lowest = ring_times_lowest(&source->own);
	/* Only the previous primary knows whether it has passed one. */
	source->may_have_passed_gap |=
	    *p->gains && f->epoch != 0 && pool->settings.max_stale == QUOTA_STALE_OFF;
	if (source->lowest == RING_TIME_NONE) {
		source->gap = source->peer_flushed = 0;
		source->may_have_passed_gap = false;
	}
	return is_whole;
}

/* An earlier flush may have missed items that were on their way to this node as a replica. */
static void
forget_flushes(struct region_follow *f)
{
	f->recent_count = 0;
	FOR_EACH_POOL(pool, f) {
		memset(pool->flushed, 0, sizeof(pool->flushed));
	}
}

void
ranges_take_topology(struct worker *w)
{
	struct region_follow *f = follow_of(w);
	const struct topology *t = w->cluster != NULL ? w->cluster->topology : NULL;
	const uint32_t kind = t != NULL ? (uint32_t)topology_kind(t) : 0;
	bool gains = false, loses = false;
	const struct passage p = {
	    w, t != NULL ? topology_epoch(t) : 1, region_now(&f->region->clock), &gains, &loses};
	struct ring_times fates = f->roles;
	bool is_whole;

	f->roles = (struct ring_times){0};
	is_whole = ring_times_of(&f->roles, t, role_at, w) &&
	    ring_times_combine(&fates, &fates, &f->roles, fate_of, &p) &&
	    ring_times_combine(&f->owned, &f->owned, &fates, owned_by_fate, &p);
	FOR_EACH_POOL(pool, f) {
		FOR_EACH_SOURCE(source, pool) {
			is_whole = is_whole && pass_source(&p, pool, source, &fates);
			if (gains || loses || kind != f->kind || f->epoch == 0)
				checkpoints_new_view(f, source);
		}
	}
	ring_times_fini(&fates);
	for (unsigned i = 0; i < TOPOLOGY_NODES_MAX; i++) {
		f->ids[i] = t != NULL && i < topology_count(t) ? topology_node(t, i)->id : 0;
		f->parcels[i].is_informed = f->parcels[i].is_ready = false;
		store_relaxed(&f->parcels[i].serial, 0);
	}
	if (gains) {
		if (!resumed_is_starting(w, p.epoch))
			forget_flushes(f); /* RULE(FORGET_FLUSH) */
		f->is_origin = false;
		store_relaxed(&f->has_news, true);
	}
	if (ring_times_lowest(&f->owned) == RING_TIME_NONE)
		store_relaxed(&f->was_drained, true);
	f->kind = kind;
	if (!is_whole)
		checkpoints_lose(f);
	f->is_lost = !is_whole;
	checkpoints_publish(f);
	store_release(&f->epoch, is_whole ? p.epoch : 0);
}

/* ---------------------------------------------------------------- as a replica */

static uint64_t
copied_from(const void *node, uint64_t role, uint64_t b UNUSED)
{
	const bool is_replica = (role & (ROLE_OWNS | ROLE_HOLDS)) == ROLE_HOLDS;

	return is_replica && role >> ROLE_SHIFT == *(const unsigned *)node ? 0 : RING_TIME_NONE;
}

bool
ranges_copied_from(const struct region_follow *f, unsigned node, struct ring_times *to)
{
	return ring_times_combine(to, &f->roles, &f->roles, copied_from, &node);
}

static uint64_t
unless_doubted(const void *doubted, uint64_t checkpoint, uint64_t role)
{
	return role == RING_TIME_NONE || ((const bool *)doubted)[role >> ROLE_SHIFT]
	    ? RING_TIME_NONE
	    : checkpoint;
}

void
ranges_forget_doubted(struct worker *w)
{
	struct region_follow *f = follow_of(w);
	const struct cluster_worker *cw = w->cluster;
	bool doubted[TOPOLOGY_NODES_MAX] = {false}, any = false;

	ASSERT(topology_epoch(cw->topology) == f->epoch);
	for (unsigned i = 0; i < topology_count(cw->topology); i++) {
		doubted[i] = topology_node(cw->topology, i)->eligible &&
		    !replicate_is_current(cw->replicate, i);
		any |= doubted[i];
	}
	if (!any)
		return;
	FOR_EACH_POOL(pool, f) {
		FOR_EACH_SOURCE(source, pool) {
			if (!ring_times_combine(
				&source->kept, &source->kept, &f->roles, unless_doubted, doubted))
				ring_times_fini(&source->kept);
		}
	}
}
