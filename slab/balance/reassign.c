/* slab/balance/reassign.c: the page moves that an operator asks for with "slabs reassign". */
#include "slab/balance/donor.h"
#include "slab/move.h"
#include "slab/subclass.h"

/* Gives class TO a page of the pool. */
static enum store_reassign
reassign_from_pool(struct store *st, struct slab_class *to)
{
	uint32_t page = NONE;
	bool spare, gained;

	lock_take(&st->pages_lock);
	spare = st->free_pages > 0;
	lock_release(&st->pages_lock);
	if (spare)
		page = page_pool_take(st, to->slot, RESERVE_KEPT);
	if (page == NONE)
		return STORE_REASSIGN_NOSPARE;
	lock_take(&to->lock);
	gained = class_add_page(st, to, page);
	lock_release(&to->lock);
	return gained ? STORE_REASSIGN_OK : STORE_REASSIGN_NOSPARE;
}

/* The class with NUMBER that has the most pages, in any set. */
static const struct slab_class *
richest_class(const struct store *st, uint32_t number)
{
	const struct slab_class *best = &st->classes[number];

	for (uint32_t id = number; id <= classes_made(st); id += st->nclasses)
		if (load_relaxed(&st->classes[id].npages) > load_relaxed(&best->npages))
			best = &st->classes[id];
	return best;
}

/* Starts to empty a page of class FROM; -1 = of the class that loses least with it. */
static enum store_reassign
reassign_start(struct store *st, int from, int to) REQUIRES(st->mover.lock)
{
	ASSERT(from != to && to <= (int)st->nclasses);
	if (st->mover.page != NONE || st->mover.nleaving >= LEAVING_MAX)
		return STORE_REASSIGN_BUSY;
	if (from == -1) {
		from = (int)donor_any(st, &st->classes[to]);
		if (subclasses_pages(st, &st->classes[from]) < 2 || st->classes[from].number == to)
			return STORE_REASSIGN_BADCLASS;
	} else {
		const struct slab_class *richest = richest_class(st, (uint32_t)from);

		from = (int)richest->id;
		to += to != STORE_POOL ? st->slot_base[richest->slot] : 0;
	}
	if (subclasses_pages(st, &st->classes[from]) > 1 &&
	    move_start(st, (uint32_t)from, (uint32_t)to))
		return STORE_REASSIGN_OK;
	return STORE_REASSIGN_NOSPARE;
}

enum store_reassign
store_reassign(struct store *st, int from, int to)
{
	int most = (int)st->nclasses;
	enum store_reassign result;

	if (from == to)
		return STORE_REASSIGN_SAME;
	if (to < STORE_POOL || to > most || from < -1 || from > most)
		return STORE_REASSIGN_BADCLASS;
	if (from == STORE_POOL)
		return reassign_from_pool(st, &st->classes[to]);
	if (!lock_try(&st->mover.lock))
		return STORE_REASSIGN_BUSY;
	result = reassign_start(st, from, to);
	lock_release(&st->mover.lock);
	return result;
}
