/* server/replicate/reserve.c: see reserve.h. */
#include "server/replicate/reserve.h"

#include <sys/param.h>

#include "server/replicate/edits/capture.h"
#include "server/replicate/placement.h"
#include "server/replicate/pool_set.h"

#define RESERVE_PART 8u /* of -m */
#define RESERVE_MAX  (UINT64_C(64) << 20)

static bool
may_evict(struct store *st)
{
	struct quota_stats pool;

	for (unsigned slot = 0; slot < QUOTA_SLOTS; slot++)
		if (quota_stats(st, slot, &pool) && pool.eviction != STORE_EVICT_NONE)
			return true;
	return false;
}

/* Pages stay in their class after a delete, so only chunks in use count. */
static bool
is_full(struct store *st)
{
	struct store_class_stats one;
	struct store_stats all;
	uint64_t used, limit;

	store_stats(st, &all);
	used = all.index_bytes;
	limit = all.memory_limit - MIN(all.memory_limit / RESERVE_PART, RESERVE_MAX);
	if (used + all.memory_used < limit || may_evict(st))
		return false;
	for (unsigned id = 1; store_class_stats(st, id, &one); id++)
		used += one.used_chunks * one.chunk_size;
	return used >= limit;
}

void
reserve_tick(struct replicate_worker *w)
{
	if (w->id == 0 && w->replicate->options.durable)
		store_relaxed(&w->replicate->is_full,
		    w->placement.durable && w->placement.copies > 0 &&
			is_full(w->replicate->store));
}

static bool
has_no_room_for(const struct replica_session *session, const struct store_key *key)
{
	const struct replicate *r = session->worker->replicate;

	return session->is_full ||
	    (session->is_short && !r->options.holds_writes &&
		pool_set_has(session->short_pools, r->store, slice_of(key->data, key->len)));
}

static bool
has_full_holder(struct replicate_worker *w, const struct store_key *key)
{
	uint16_t holders[HOLDERS_MAX];
	const unsigned n = placement_holders(w, placement_point_cached(w, key), holders);

	for (unsigned i = 0; i < n; i++) {
		const struct replica_session *session = w->outgoing[holders[i]];

		if (session != NULL && has_no_room_for(session, key) &&
		    placement_is_eligible(w, holders[i]))
			return true;
	}
	return load_relaxed(&w->replicate->is_full);
}

bool
reserve_refuses(struct replicate_worker *w, const struct store_key *key, bool adds)
{
	struct replicate_group *g = capture_group;

	if (g == NULL)
		return adds && has_full_holder(w, key);
	g->lacks_room |= adds && g->count == 0 && has_full_holder(w, key);
	return g->lacks_room;
}
