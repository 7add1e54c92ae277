/* server/replicate/shortfall.c: see shortfall.h.
 *
 * The lower half of replicate_peer.shortfall has a bit for each cause that is remembered, and the
 * upper half has those since the start of the last round. */
#include "server/replicate/shortfall.h"

#include <assert.h>

#include "base/atomics.h"
#include "cluster/agreement/complete.h"
#include "server/core/durable.h"
#include "server/replicate/edits/capture.h"
#include "server/replicate/lacks.h"
#include "server/replicate/placement.h"
#include "server/replicate/state.h"
#include "server/replicate/trace.h"
#include "slab/headroom/memory_ceiling.h"

/* The bits below these stand for the slots of full pools. */
#define TORN                 (UINT64_C(1) << 29)
#define ABOVE_HALF_OF_MEMORY (UINT64_C(1) << 30)
#define ABOVE_ITEM_SIZE      (UINT64_C(1) << 31)
#define RECENT_SHIFT         32u

#define LONG_COPY_US 250000u

/* While all nodes are eligible, a short pause is better than writes on one disk. */
#define LONG_COPY_ALL_UP_US 1000000u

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
	trace_peer(session->peer, "write refused",
	    causes == ABOVE_ITEM_SIZE ? "the item exceeds -I"
				      : "this node has no memory for the item");
	partial_lapse(session->peer);
	causes |= load_relaxed(all) & TORN;
	(void)__atomic_fetch_or(all, causes | causes << RECENT_SHIFT, __ATOMIC_SEQ_CST);
}

void
shortfall_note_torn(struct replica_session *session, struct slice name)
{
	const struct store_key key = {.data = name.ptr, .len = (uint16_t)name.len};

	if (DURABLE(TORN_TAG, session->worker) && capture_is_ordered(session->worker, &key, NULL))
		(void)__atomic_fetch_or(
		    &session->peer->shortfall, TORN | TORN << RECENT_SHIFT, __ATOMIC_SEQ_CST);
}

bool
shortfall_is_torn(const struct replicate_peer *peer)
{
	return load_relaxed(&peer->shortfall) & TORN;
}

void
shortfall_note_copy(struct replica_session *session, struct slice name, uint64_t began)
{
	struct replicate_worker *w = session->worker;
	const struct replicate_placement *p = &w->placement;
	struct replicate_peer *peer = session->peer;
	const bool are_all_up = p->last == NULL;
	uint64_t now;

	if (!DURABLE(LONG_COPY, w) || !w->eligible || load_relaxed(&peer->rounds) == 0)
		return;
	/* A large write alone must not reduce redundancy. */
	if (are_all_up && !lacks_has_gap(peer) && lacks_trust(peer) == SOURCE_CURRENT)
		return;
	now = peer->transport->clock();
	if (now < began + (are_all_up ? LONG_COPY_ALL_UP_US : LONG_COPY_US))
		return;
	/* A stand-in that is a learner has given its waiver already. */
	if (load_relaxed(&peer->learner_rank) == 0 || now < load_relaxed(&peer->long_copy_until) ||
	    holder_place_of(p->topology, placement_point(w, name), p->ids[p->self]).is_regular)
		store_relaxed(&peer->long_copy_until, now + LONG_COPY_US);
}

bool
shortfall_has_long_copy(struct replicate *r, uint64_t node_id)
{
	const struct replicate_peer *peer = replicate_peer_get(r, node_id);
	const uint64_t until = peer != NULL ? load_relaxed(&peer->long_copy_until) : 0;

	return until != 0 && r->transport->clock() < until;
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
shortfall_matters(const struct replicate *r)
{
	return DURABLE_COPY(SHORTFALL, load_relaxed(&r->is_durable)) ||
	    (memory_ceiling_exists(r->store) && !r->may_stay_full);
}

bool
shortfall_is_binding(struct replicate *r, uint64_t node_id)
{
	return shortfall_matters(r) && shortfall_of(r, node_id, false) != SHORTFALL_NONE;
}

bool
shortfall_makes_unfit(const struct replica_session *session)
{
	return unlikely(load_relaxed(&session->peer->shortfall) != 0) &&
	    shortfall_is_binding(session->worker->replicate, session->peer->id);
}

bool
shortfall_delays_writes(const struct replica_session *session)
{
	return DURABLE(DELAY_REFUSED, session->worker) && !session->is_before_0_5 &&
	    shortfall_makes_unfit(session);
}

bool
replicate_has_refused(const struct replicate *r)
{
	return load_relaxed(&r->has_refused);
}

void
replicate_set_refused(struct replicate *r, bool has_refused)
{
	store_relaxed(&r->has_refused, has_refused);
}

bool
shortfall_can_yield(const struct replica_session *session)
{
	const struct replicate *r = session->worker->replicate;

	return r->serves != NULL && session_is_up(session) && !r->serves(session->link);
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
