/* slab/alloc.c: see alloc.h. */
#include "slab/alloc.h"
#include "slab/balance/balance.h"
#include "slab/compact.h"
#include "slab/compress/hooks.h"
#include "slab/evict.h"
#include "slab/expire.h"
#include "slab/flash/hooks.h"
#include "slab/headroom/overdraft.h"
#include "slab/policy.h"
#include "slab/quota/slot.h"
#include "slab/release.h"
#include "slab/stash.h"
#include "slab/subclass.h"
#include "slab/thread.h"

#define FREED_FOR_ONE 64 /* pieces of released values that an allocation frees */
#define ALLOC_TRIES   1000
#define PRESS_TRIES   16
#define SHARE_WORK    2048u      /* units of work on page moves that a request does at most */
#define SHARE_FREE    (1u << 20) /* bytes of a value; for what is beyond, its request does more */
#define SHARE_BYTES   32u        /* one unit for each so many bytes */
#define BORROW_FACTOR 2          /* a class takes chunks up to so many times as large as its own */

/* Whether C has nothing to evict: it has no memory, or only heads and last pieces of large values
 * lie there. */
static bool
class_barren(struct slab_class *c)
{
	return load_relaxed(&c->small.count) + load_relaxed(&c->main.count) == 0;
}

/* The next larger class that has something to evict; C itself where there is none. */
static struct slab_class *
lender(struct store *st, struct slab_class *c)
{
	for (uint32_t n = c->number + 1u; n <= st->nclasses; n++) {
		struct slab_class *d = subclass_to_evict(st, slot_class(st, c->slot, n));

		if (d->chunk_size > c->chunk_size * BORROW_FACTOR)
			break;
		if (load_relaxed(&d->npages) > 0 && !class_barren(d))
			return d;
	}
	return c;
}

/* Evicts or does what else may give C a free chunk; false = nothing more can be done. */
static bool
make_room(struct store *st, struct slab_class *c)
{
	enum flash_move moved = FLASH_EVICTS;

	if (expire_glance(st, c) > 0)
		return true;
	if ((c->number == st->piece_class || class_has_nodes(c)) &&
	    lazyfree_some(st, FREED_FOR_ONE))
		return true;
	if (store_compresses(st) && compressor_make_room(st, c))
		return true;
	if (unlikely(st->overdraft.is_open) && overdraft_make_room(st, c))
		return true;
	if (unlikely(!load_relaxed(&c->pool->lacks_spare)) && balance_claim_spare(st, c))
		return true;
	if (class_eviction(c) == STORE_EVICT_NONE)
		return stashes_empty(st, c) || expire_class(st, c) > 0 ||
		    balance_claim(st, c, store_has_pools(st) ? CLAIM_NEED : CLAIM_WANT);
	if (store_has_pools(st) && balance_claim_due(st, c))
		return true;
	if (unlikely(policy_ranks_items(class_eviction(c))) && policy_is_due(c) &&
	    balance_claim_by_policy(st, c))
		return true;
	if (unlikely(load_relaxed(&c->may_top_up)) && balance_top_up(st, c))
		return true;
	if (load_relaxed(&c->since_grant) > load_relaxed(&c->claim_after) &&
	    balance_claim(st, c, CLAIM_WANT))
		return true;
	if (store_has_flash(st) && (moved = flash_make_room(st, c)) == FLASH_MOVED)
		return true;
	if (moved == FLASH_EVICTS && evict_for_stash(st, c))
		return true;
	return stashes_empty(st, c) || expire_class(st, c) > 0 || balance_claim(st, c, CLAIM_NEED);
}

static uint32_t
chunk_try(struct store *st, struct slab_class *c)
{
	for (int tries = 0; tries < ALLOC_TRIES; tries++) {
		uint32_t ref = chunk_take(st, c);

		if (ref != 0 || !make_room(st, c))
			return ref;
	}
	return 0;
}

/* Gets C a page, whatever that takes, and takes a chunk of it. */
static uint32_t
chunk_of_new_page(struct store *st, struct slab_class *c)
{
	uint32_t ref = 0;

	for (int tries = 0; ref == 0 && tries < PRESS_TRIES; tries++) {
		if (!(st->overdraft.is_open && overdraft_make_room(st, c)) &&
		    !balance_claim(st, c, CLAIM_MUST))
			break;
		ref = chunk_take(st, c);
	}
	return ref;
}

/* No other class has given a page. A shield must not make the write fail. */
static uint32_t
chunk_last_resort(struct store *st, struct slab_class *c)
{
	uint32_t ref = 0;

	/* A command that loads many values must not push the keys of all others out. */
	if (store_has_flash(st) && (!thread_loads_value || class_barren(c))) {
		thread_exceeds_share = true;
		ref = chunk_of_new_page(st, c);
		thread_exceeds_share = false;
	}
	for (int tries = 0; ref == 0 && tries < PRESS_TRIES && class_shields_items(st, c);
	     tries++) {
		(void)evict_one(st, c, true);
		ref = chunk_take(st, c);
	}
	for (int tries = 0; ref == 0 && tries < PRESS_TRIES && class_has_nodes(c) &&
	     class_eviction(c) != STORE_EVICT_NONE;
	     tries++) {
		evict_node_owner(st, c);
		ref = chunk_take(st, c);
	}
	if (ref == 0)
		ref = write_reserve_alloc(st, c->first);
	lock_take(&c->lock);
	c->n.no_memory += ref == 0;
	lock_release(&c->lock);
	return ref;
}

/* For a class that has nothing and gets no page in a step: takes a larger chunk if there is one,
 * else a page, whatever that takes. */
static uint32_t
chunk_press(struct store *st, struct slab_class *c)
{
	/* An item that is never evicted would waste the larger chunk for good. */
	const bool evicts = class_eviction(c) != STORE_EVICT_NONE;
	uint32_t ref = evicts ? 0 : chunk_of_new_page(st, c);

	for (uint32_t n = c->number + 1u; ref == 0 && n <= st->nclasses; n++) {
		struct slab_class *larger = subclass_to_evict(st, slot_class(st, c->slot, n));

		if (!class_barren(larger))
			ref = evicts ? chunk_try(st, larger) : chunk_take(st, larger);
	}
	return ref != 0 || !evicts ? ref : chunk_of_new_page(st, c);
}

/* Sets thread_share to what is left of the work of the request that makes PENDING. */
static void
share_begin(const struct store_pending *pending)
{
	uint64_t share = SHARE_WORK;

	if (pending->written > SHARE_FREE)
		share += (pending->written - SHARE_FREE) / SHARE_BYTES;
	thread_share = thread_worked + (share > pending->worked ? share - pending->worked : 0);
}

/* Returns REF, which was wanted in C. If it is larger, and no eviction will free it, compaction must. */
static uint32_t
note_slack(struct store *st, const struct slab_class *c, uint32_t ref)
{
	if (st->classes[ref_class(st, ref)].first != c->first &&
	    !eviction_takes_any(class_eviction(c)))
		compact_expect(st, ref);
	return ref;
}

/* Makes room for a chunk of C, or of a larger class, and takes it. */
static uint32_t
chunk_make(struct store *st, struct slab_class *c)
{
	struct slab_class *from = c;
	uint32_t ref;

	ASSERT(thread_deferred == 0);
	if (class_barren(c) && !st->overdraft.is_open &&
	    add_relaxed(&c->since_grant, 1) < c->per_page)
		from = lender(st, c);
	ref = chunk_try(st, from);
	if (ref == 0 && from != c)
		ref = chunk_try(st, c);
	for (unsigned n = 0; ref == 0 && n < subclass_count(st, c); n++) {
		struct slab_class *other = subclass_at(st, c, n);

		if (other != c && !class_barren(other))
			ref = chunk_try(st, other);
	}
	if (ref == 0 && store_may_evict(st))
		ref = chunk_press(st, c);
	return ref != 0 ? note_slack(st, c, ref) : chunk_last_resort(st, c);
}

uint32_t
chunk_alloc(struct store *st, uint32_t slab_class, struct store_pending *pending)
{
	struct slab_class *c = &st->classes[slab_class];
	uint32_t ref = chunk_take_for_item(st, c);
	uint64_t begin = thread_worked;

	if (likely(ref != 0))
		return ref;
	share_begin(pending);
	ref = chunk_make(st, subclass_to_evict(st, c));
	pending->worked += (uint32_t)(thread_worked - begin);
	return ref;
}

uint32_t
chunk_alloc_node(struct store *st, struct slab_class *c)
{
	uint32_t ref;

	thread_share = thread_worked + SHARE_WORK;
	ref = chunk_try(st, c);
	if (ref == 0 && store_may_evict(st))
		ref = c->number == st->node_class ? chunk_of_new_page(st, c) : chunk_press(st, c);
	return ref != 0 ? note_slack(st, c, ref) : chunk_last_resort(st, c);
}

uint32_t
chunk_alloc_stray(struct store *st, struct slab_class *c)
{
	uint32_t ref = slot_is_capped(c->pool) ? 0 : chunk_of_new_page(st, c);

	thread_share = thread_worked + SHARE_WORK;
	if (ref == 0)
		ref = chunk_try(st, c);
	return ref != 0 ? ref : chunk_of_new_page(st, c);
}

void
chunk_reserve(struct store *st, struct store_pending *pending)
{
	struct slab_class *c = slot_class(st, ref_slot(st, pending->ref), st->piece_class);
	uint64_t chunks = (uint64_t)load_relaxed(&c->npages) * c->per_page;
	uint64_t begin = thread_worked;
	bool barren;

	if (!class_is_full(st, c) || class_eviction(c) == STORE_EVICT_NONE || st->overdraft.is_open)
		return;
	share_begin(pending);
	barren = class_barren(c);
	if (barren && chunks - load_relaxed(&c->used) < c->per_page)
		(void)balance_claim(st, c, CLAIM_RESERVE);
	else if (!barren && load_relaxed(&c->since_grant) >= c->per_page)
		(void)balance_claim(st, c, CLAIM_WANT);
	pending->worked += (uint32_t)(thread_worked - begin);
}
