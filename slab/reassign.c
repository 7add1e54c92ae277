/* slab/reassign.c: the page moves that an operator asks for with "slabs reassign". */
#include "slab/donor.h"
#include "slab/move.h"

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

/* The slot with the most pages in its class NUMBER. */
static unsigned
richest_slot(const struct store *st, uint32_t number)
{
	unsigned best = 0;

	for (unsigned slot = 1; slot < slots_made(st); slot++)
		if (load_relaxed(&slot_class(st, slot, number)->npages) >
		    load_relaxed(&slot_class(st, best, number)->npages))
			best = slot;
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
		if (load_relaxed(&st->classes[from].npages) < 2)
			return STORE_REASSIGN_BADCLASS;
	} else {
		const int base = (int)(richest_slot(st, (uint32_t)from) * st->nclasses);

		from += base;
		to += to != STORE_POOL ? base : 0;
	}
	if (load_relaxed(&st->classes[from].npages) > 1 &&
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
