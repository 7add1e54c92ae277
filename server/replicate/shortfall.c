/* server/replicate/shortfall.c: see shortfall.h.
 *
 * The lower half of replicate_peer.shortfall has a bit for each cause that is remembered, and the
 * upper half has those since the start of the last round. */
#include "server/replicate/shortfall.h"

#include <assert.h>

#include "base/atomics.h"
#include "server/replicate/pool_set.h"
#include "server/replicate/state.h"

/* The bits below these stand for the slots of full pools. */
#define TORN                 (UINT64_C(1) << 29)
#define ABOVE_HALF_OF_MEMORY (UINT64_C(1) << 30)
#define ABOVE_ITEM_SIZE      (UINT64_C(1) << 31)
#define RECENT_SHIFT         32u

static_assert(QUOTA_SLOTS <= 29, "a bit for each slot");

void
shortfall_note(
    struct replica_session *session, const struct store_key *key, enum structure_result why)
{
	uint64_t *all = &session->peer->shortfall;
	uint64_t causes = UINT64_C(1) << quota_slot(session->worker->replicate->store, key);

	if (why == STRUCTURE_ENTRY_TOO_LARGE)
		causes = ABOVE_ITEM_SIZE;
	else if (why == STRUCTURE_TOO_LARGE)
		causes = ABOVE_HALF_OF_MEMORY;
	else if (why == STRUCTURE_AGAIN)
		causes |= load_relaxed(all) & UINT32_MAX;
	causes |= load_relaxed(all) & TORN;
	(void)__atomic_fetch_or(all, causes | causes << RECENT_SHIFT, __ATOMIC_SEQ_CST);
}

void
shortfall_note_torn(struct replica_session *session, struct slice name)
{
	const struct replicate_placement *placement = &session->worker->placement;

	if (placement->durable && topology_is_tagged(placement->topology, name))
		(void)__atomic_fetch_or(
		    &session->peer->shortfall, TORN | TORN << RECENT_SHIFT, __ATOMIC_SEQ_CST);
}

bool
shortfall_is_torn(const struct replicate_peer *peer)
{
	return load_relaxed(&peer->shortfall) & TORN;
}

void
shortfall_round_begin(struct replicate_peer *peer)
{
	(void)__atomic_fetch_and(&peer->shortfall, UINT32_MAX, __ATOMIC_RELAXED);
}

/* If a refusal comes in between, all causes stay until the next round. */
void
shortfall_round_complete(struct replicate_peer *peer)
{
	uint64_t all = load_relaxed(&peer->shortfall);
	const uint64_t recent = all >> RECENT_SHIFT;

	(void)__atomic_compare_exchange_n(&peer->shortfall, &all, recent | recent << RECENT_SHIFT,
	    false, __ATOMIC_RELAXED, __ATOMIC_RELAXED);
}

static enum shortfall
shortfall_of_slot(struct store *st, unsigned slot)
{
	struct quota_stats s;
	struct store_stats all;

	if (!quota_stats(st, slot, &s) || s.eviction == STORE_EVICT_S3FIFO ||
	    s.eviction == STORE_EVICT_LRU || s.eviction == STORE_EVICT_LFU ||
	    s.eviction == STORE_EVICT_RANDOM)
		return SHORTFALL_NONE;
	store_stats(st, &all);
	return s.max_bytes < all.memory_limit / 8 * 7 && s.memory >= s.max_bytes / 8 * 7
	    ? SHORTFALL_POOL
	    : SHORTFALL_MEMORY;
}

enum shortfall
shortfall_of(struct replicate *r, uint64_t node_id, bool recent)
{
	const struct replicate_peer *peer = replicate_peer_get(r, node_id);
	const uint64_t causes = peer != NULL
	    ? __atomic_load_n(&peer->shortfall, __ATOMIC_SEQ_CST) >> (recent ? RECENT_SHIFT : 0)
	    : 0;
	enum shortfall worst =
	    causes & (ABOVE_HALF_OF_MEMORY | TORN) ? SHORTFALL_MEMORY : SHORTFALL_NONE;

	for (unsigned slot = 0; causes != 0 && slot < QUOTA_SLOTS; slot++) {
		const enum shortfall one =
		    causes >> slot & 1 ? shortfall_of_slot(r->store, slot) : SHORTFALL_NONE;

		worst = one > worst ? one : worst;
	}
	return causes & ABOVE_ITEM_SIZE ? SHORTFALL_ITEM_SIZE : worst;
}

bool
shortfall_pools(const struct replica_session *session, uint64_t *pools)
{
	struct store *st = session->worker->replicate->store;
	const uint32_t causes = (uint32_t)load_relaxed(&session->peer->shortfall);
	const struct quota_rules *rules;
	uint32_t bits = 0;

	if (likely(causes == 0) || !session->worker->placement.durable)
		return false;
	rules = quota_rules(st);
	for (unsigned slot = 0; slot < QUOTA_SLOTS; slot++) {
		if (!(causes >> slot & 1) || shortfall_of_slot(st, slot) == SHORTFALL_NONE)
			continue;
		if (rules == NULL)
			bits = 1;
		else if (rules->pools[slot] != NULL)
			bits |= UINT32_C(1) << (rules->pools[slot] - rules->table.pools);
	}
	if (causes & (ABOVE_HALF_OF_MEMORY | ABOVE_ITEM_SIZE)) {
		*pools = POOL_SET_ALL;
		return true;
	}
	if (bits != 0)
		*pools = rules != NULL ? pool_set_from(rules, bits) : POOL_SET_ALL;
	return bits != 0;
}

bool
shortfall_can_yield(const struct replicate *r)
{
	return r->settled != NULL && !load_acquire(r->settled);
}

/* Sequentially consistent, like the note and its reading: a refusal is either acknowledged as one, or
 * seen before the node asks for keys. */
void
shortfall_sideline(struct replicate *r, bool is_sidelined)
{
	__atomic_store_n(&r->is_sidelined, is_sidelined, __ATOMIC_SEQ_CST);
}

bool
shortfall_is_sidelined(const struct replicate *r)
{
	return __atomic_load_n(&r->is_sidelined, __ATOMIC_SEQ_CST);
}
