/* server/replicate/headroom.c: see headroom.h. */
#include "server/replicate/headroom.h"

#include "base/atomics.h"
#include "server/flash/flash.h"
#include "server/replicate/state.h"

#define WARN_AGAIN_US (UINT64_C(3600) * 1000000)

/* Free chunks of one class say little, because each mirrored eviction leaves one. Even a full store
 * has free pages: its reserve, and the pages that it has charged to the index. */
static enum headroom
measure(struct store *st)
{
	struct store_stats s;
	uint64_t used;

	store_stats(st, &s);
	used = s.memory_used + s.index_bytes;
	if (s.bytes < s.memory_limit / 2 || used < s.memory_limit / 4 * 3)
		return HEADROOM_PLENTY;
	if (s.memory_taken < s.memory_limit || used < s.memory_limit / 8 * 7)
		return HEADROOM_SOME;
	return HEADROOM_NONE;
}

/* A pool can be full on an empty node, and can grow to its minimum on a full one. A pool that does
 * not evict does not follow a replica either, which may still have an older table. */
static enum headroom
measure_pool(struct store *st, unsigned slot)
{
	const enum headroom of_node = measure(st);
	struct quota_stats s;

	if (quota_rules(st) == NULL || !quota_stats(st, slot, &s))
		return of_node;
	if (s.eviction == STORE_EVICT_NONE)
		return HEADROOM_SOME;
	if (s.memory >= s.max_bytes / 8 * 7)
		return HEADROOM_NONE;
	if (of_node == HEADROOM_NONE)
		return s.memory < s.min_bytes / 8 * 7 ? HEADROOM_SOME : HEADROOM_NONE;
	return s.memory < s.max_bytes / 2 ? of_node : HEADROOM_SOME;
}

static bool
fits(uint64_t used, double factor, uint64_t limit)
{
	return (double)used * factor < (double)limit * 7 / 8;
}

/* Whether the flash file would hold FACTOR times its values. */
static bool
flash_fits(const struct replicate *r, unsigned slot, double factor)
{
	const uint64_t room = flash_room(r->options.flash, slot);
	const uint64_t used = store_flash_stats(r->store).bytes;

	return room > 0 && fits(used, factor, used + room);
}

enum headroom
headroom_of(struct replicate_worker *w, const struct store_key *key)
{
	const unsigned slot = quota_slot(w->replicate->store, key);

	if (w->headroom[slot] != HEADROOM_UNKNOWN)
		return (enum headroom)w->headroom[slot];
	w->headroom[slot] = (uint8_t)measure_pool(w->replicate->store, slot);
	if (w->headroom[slot] == HEADROOM_NONE && flash_fits(w->replicate, slot, 1))
		w->headroom[slot] = HEADROOM_SOME;
	return (enum headroom)w->headroom[slot];
}

bool
replicate_has_room(struct replicate *r, double factor)
{
	struct store_stats s;
	struct quota_stats pool;

	for (unsigned slot = 0; quota_rules(r->store) != NULL && slot < QUOTA_SLOTS; slot++)
		if (quota_stats(r->store, slot, &pool) && pool.memory > 0 &&
		    !fits(pool.memory, factor, pool.max_bytes) && !flash_fits(r, slot, factor))
			return false;
	store_stats(r->store, &s);
	return fits(2 * s.bytes, factor, s.memory_limit) ||
	    fits(s.memory_used + s.index_bytes, factor, s.memory_limit) || flash_fits(r, 0, factor);
}

/* Equal nodes do not fill up at the same moment either, so a small difference gets no warning. */
void
headroom_note_kept(struct replica_session *session, const struct store_key *key)
{
	struct replicate_worker *w = session->worker;
	uint64_t now, due;

	partial_lapse(session->peer);
	if (w->small_peer != NULL || headroom_of(w, key) != HEADROOM_PLENTY)
		return;
	now = w->replicate->transport->clock();
	due = load_relaxed(&session->peer->warning_due);
	if (now >= due &&
	    __atomic_compare_exchange_n(&session->peer->warning_due, &due, now + WARN_AGAIN_US,
		false, __ATOMIC_RELAXED, __ATOMIC_RELAXED))
		w->small_peer = session->peer;
}

bool
replicate_take_small_peer(struct replicate_worker *w, uint64_t *node_id)
{
	if (w->small_peer == NULL)
		return false;
	*node_id = w->small_peer->id;
	w->small_peer = NULL;
	return true;
}

bool
headroom_may_have_evicted(const struct replicate *r, uint64_t seqno)
{
	return seqno <= load_relaxed(&r->evicted_copy);
}
