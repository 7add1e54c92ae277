/* slab/compact.c: see compact.h.
 *
 * A slice holds MOVE, which keeps pages in their class and the mover away from the same items.
 * Sizes that are read without a stripe are guesses; relocate.c checks them.
 */
#include "slab/compact.h"

#include "slab/balance/balance.h"
#include "slab/quota/slot.h"
#include "slab/relocate.h"
#include "slab/stash.h"
#include "slab/subclass.h"
#include "slab/thread.h"
#include "slab/tree/node.h"
#include "slab/tree/shrink.h"

#define SLICE_WORK     2048u
#define MOVE_WORK      4u /* for a chunk that moves */
#define PAGES_PER_WORK 4u /* whose flags are read */
#define ADVANCE_MAX    8u /* pages */
#define REST_LEAST     4u /* slices between two walks, plus as many as the last walk took */
#define REST_SECONDS   2u /* at most, after a walk that has saved a page */

/* ---------------------------------------------------------------- room for copies */

static struct slab_class *
walked_class(const struct store *st)
{
	return &st->classes[load_acquire(&st->page_class[st->compaction.page])];
}

static bool
has_free_chunk(const struct slab_class *c)
{
	return load_relaxed(&c->used) < (uint64_t)load_relaxed(&c->npages) * c->per_page;
}

/* A chunk of a new page of C, if the savings that C has missed justify one; or 0. */
static uint32_t
take_from_new_page(struct store *st, struct slab_class *c)
{
	struct quota_slot *pool = c->pool;
	uint32_t ref, page;

	if (c->missed_savings < st->page_size)
		return 0;
	if ((ref = chunk_take_any(st, c)) != 0)
		return ref;
	if (pool->advance == ADVANCE_MAX || c->missed_savings >> pool->advance < st->page_size)
		return 0;
	if ((page = page_pool_take(st, c->slot, RESERVE_BEYOND)) == NONE)
		return 0;
	lock_take(&c->lock);
	pool->advance += class_add_page(st, c, page);
	ref = chunk_take_locked(st, c);
	lock_release(&c->lock);
	return ref;
}

uint32_t
compact_chunk(struct store *st, uint32_t size, uint64_t before)
{
	struct slab_class *c = slot_class(st, walked_class(st)->slot, class_for(st, size));
	uint32_t ref = 0;

	ASSERT(lock_is_held(&st->mover.lock) && size <= st->chunk_max);
	if (c->chunk_size >= before)
		return 0;
	if (quota_class_peek(st, c->slot, size) == c->id)
		ref = chunk_take_any(
		    st, class_has_nodes(walked_class(st)) ? c : subclass_with_room(st, c));
	if (ref == 0) {
		c->missed_savings += before - c->chunk_size;
		ref = take_from_new_page(st, c);
	}
	if (ref != 0)
		return ref;
	store_relaxed(&st->pages[st->compaction.page].slack, (uint8_t)SLACK_FLAGGED);
	while (ref == 0 && c->number < st->nclasses && (++c)->chunk_size < before)
		if (has_free_chunk(c) || quota_class_peek(st, c->slot, size) == c->id)
			ref = chunk_take_any(st, c);
	if (ref != 0)
		compact_expect(st, ref);
	return ref;
}

/* ---------------------------------------------------------------- one chunk */

/* The bytes that are in use of the chunk REF, which is one of C's. A free chunk counts as full. */
static uint32_t
occupied_size(struct store *st, const struct slab_class *c, uint32_t ref)
{
	const struct piece *piece = piece_at(st, ref);
	const uint16_t kind = load_acquire(&piece->kind);

	if (load_relaxed(&piece->nkey) != 0)
		return item_head_size(item_at(st, ref));
	if (kind == CHUNK_PIECE)
		return PIECE_HEADER + load_relaxed(&piece->used);
	return kind == CHUNK_NODE ? node_size_guess(st, ref) : c->chunk_size;
}

static void
move_to_smaller_chunk(struct store *st, const struct slab_class *c, uint32_t ref)
{
	const uint32_t size = occupied_size(st, c, ref);
	const bool is_part = load_relaxed(&item_at(st, ref)->nkey) == 0;
	uint32_t owner, copy, saving;

	if (size >= c->chunk_size || class_for(st, size) == c->number)
		return;
	owner = is_part ? part_owner(st, ref) : ref;
	if (owner == 0 || !queue_holds(st, owner)) {
		compact_expect(st, ref);
		return;
	}
	if ((copy = compact_chunk(st, size, c->chunk_size)) == 0)
		return;
	saving = c->chunk_size - st->classes[ref_class(st, copy)].chunk_size;
	thread_worked += MOVE_WORK;
	if (is_part ? part_relocate(st, ref, copy) : item_try_relocate(st, ref, copy)) {
		st->compaction.saved += saving;
		bump_relaxed(is_part ? &st->moves.piece_rescues : &st->moves.rescues, 1);
	} else {
		compact_expect(st, ref);
	}
}

/* ---------------------------------------------------------------- the walk */

/* Slack costs nothing while memory is ample, and a growing item may need it again. */
static bool
is_due(const struct store *st, uint32_t page)
{
	const uint32_t id = load_acquire(&st->page_class[page]);
	const uint64_t ever_used = (uint64_t)load_relaxed(&st->pages_made) << st->page_shift;

	return id != 0 && load_relaxed(&st->pages[page].slack) != SLACK_NONE &&
	    2 * ever_used >= quota_capacity(st, st->classes[id].slot);
}

/* Walks the current page until thread_worked is END. Returns whether it is done with the page. */
static bool
walk_page(struct store *st, struct compaction *w, uint64_t end) REQUIRES(st->mover.lock)
{
	struct slab_class *c = walked_class(st);
	struct page *p = &st->pages[w->page];
	uint8_t unchanged = SLACK_BEING_WALKED;
	uint32_t carved;

	if (w->chunk == 0 && w->rank == 0)
		store_relaxed(&p->slack, (uint8_t)SLACK_BEING_WALKED);
	lock_take(&c->lock);
	stashes_apply(st, c); /* only queued items can move */
	carved = p->carved;
	lock_release(&c->lock);
	while (w->chunk < carved) {
		const uint32_t ref = page_chunk(st, w->page, c, w->chunk);

		if (thread_worked++ >= end)
			return false;
		w->saved += tree_shrink(st, ref, &w->rank);
		if (w->rank != 0)
			continue;
		move_to_smaller_chunk(st, c, ref);
		w->chunk++;
	}
	(void)__atomic_compare_exchange_n(
	    &p->slack, &unchanged, SLACK_NONE, false, __ATOMIC_RELAXED, __ATOMIC_RELAXED);
	return true;
}

static void
walk_begin(struct store *st, struct compaction *w) REQUIRES(st->mover.lock)
{
	/* A memory file has no flags. */
	if (st->restarted && w->began == 0)
		for (uint32_t page = 0; page < load_relaxed(&st->pages_made); page++)
			store_relaxed(&st->pages[page].slack, (uint8_t)SLACK_FLAGGED);
	*w = (struct compaction){.is_walking = true,
	    .rest = REST_LEAST,
	    .began = load_relaxed(&st->now) + 1,
	    .seqno = load_relaxed(&st->seqno),
	    .pages_held = load_relaxed(&st->pages_held),
	    .pages_limit = load_relaxed(&st->pages_limit)};
	for (uint32_t id = 1; id <= classes_made(st); id++)
		st->classes[id].missed_savings = 0;
}

static void
walk_some(struct store *st, struct compaction *w, uint64_t end) REQUIRES(st->mover.lock)
{
	ASSERT(w->is_walking);
	for (; w->page < load_relaxed(&st->pages_made); w->page++) {
		if (w->page % PAGES_PER_WORK == 0 && thread_worked++ >= end)
			return;
		if (is_due(st, w->page) && !walk_page(st, w, end))
			return;
		w->chunk = w->rank = 0;
	}
	w->is_walking = false;
}

/* Whether another walk is due, and could achieve more than the last. */
static bool
has_rested(const struct store *st, struct compaction *w)
{
	if (w->saved >= st->page_size && load_relaxed(&st->now) + 1 >= w->began + REST_SECONDS)
		return true;
	if (w->rest > 0) {
		w->rest--;
		return false;
	}
	return w->saved > 0 || w->seqno != load_relaxed(&st->seqno) ||
	    w->pages_held != load_relaxed(&st->pages_held) ||
	    w->pages_limit != load_relaxed(&st->pages_limit);
}

/* The walk would otherwise outrun the mover, and need one advance after the other. */
static bool
awaits_repayment(const struct store *st) REQUIRES(st->mover.lock)
{
	const struct mover *m = &st->mover;

	return m->page != NONE && m->to == 0 && m->is_optional &&
	    st->classes[m->from].pool->advance > 0;
}

bool
compact_maintenance(struct store *st)
{
	struct compaction *w = &st->compaction;

	/* A page that strays have left is needed for the next strays, or to repay the reserve. */
	if (st->overdraft.is_open || store_has_unsorted_strays(st))
		return false;
	if (!w->is_walking && (!balance_reuses_pages(st) || !has_rested(st, w)))
		return false;
	if (!lock_try(&st->mover.lock))
		return false;
	if (!w->is_walking)
		walk_begin(st, w);
	if (!awaits_repayment(st)) {
		walk_some(st, w, thread_worked + SLICE_WORK);
		w->rest++;
	}
	lock_release(&st->mover.lock);
	return w->is_walking;
}

void
compact_all(struct store *st, void (*gather)(struct store *st))
{
	struct compaction *w = &st->compaction;

	ASSERT(st->overdraft.is_open);
	do {
		lock_take(&st->mover.lock);
		if (!w->is_walking)
			walk_begin(st, w);
		walk_some(st, w, thread_worked + SLICE_WORK);
		lock_release(&st->mover.lock);
		if (w->saved > 0)
			gather(st);
	} while (w->is_walking || w->saved >= st->page_size);
}
