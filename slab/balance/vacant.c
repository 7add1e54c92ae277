/* slab/balance/vacant.c: see vacant.h. */
#include "slab/balance/vacant.h"

#include "slab/balance/balance.h"
#include "slab/move.h"
#include "slab/quota/slot.h"
#include "slab/stash.h"

#define FRESH_PART   4u   /* of the memory was never used, while classes give all that they can */
#define SPARSE_PART  4u   /* of its chunks are free in a sparse class, */
#define TAKES_PASSED 4u   /* and others have taken so many pages since it took one */
#define PAGES_KEPT   2u   /* spare pages of a class that may need them again */
#define ROOMY_LOOKS  256u /* pages with room that are searched in each class */

/* Near the limit, a class might not get a page back. */
static bool
has_fresh_memory(const struct store *st)
{
	const uint32_t limit = load_relaxed(&st->pages_limit);

	return load_relaxed(&st->pages_made) <= limit - limit / FRESH_PART;
}

/* A class that keeps filling and emptying a page gives it at most once a second. */
static uint32_t
pages_kept(const struct store *st, const struct slab_class *c) REQUIRES(c->lock)
{
	const bool regrets =
	    c->vacated == load_relaxed(&st->now) + 1 && c->vacated_in != c->n.pages_in;

	return regrets || store_has_pools(st) || !has_fresh_memory(st) ? PAGES_KEPT : 0;
}

/* One place stays free for the page that is being emptied. */
static bool
may_send(const struct store *st) REQUIRES(st->mover.lock)
{
	return st->mover.nleaving + 1 < LEAVING_ROOM;
}

static void
collect_class(struct store *st, struct slab_class *c) REQUIRES(st->mover.lock, c->lock)
{
	const uint32_t now = load_relaxed(&st->now);
	const uint64_t needed = (c->used + c->per_page - 1) / c->per_page + pages_kept(st, c);
	uint32_t next = c->roomy;

	for (unsigned i = 0; i < ROOMY_LOOKS && next != NONE && c->npages > needed && may_send(st);
	     i++) {
		const uint32_t page = next;

		next = st->pages[page].next;
		if (st->pages[page].used > 0)
			continue;
		if (c->vacated != now + 1) {
			c->vacated = now + 1;
			c->vacated_in = c->n.pages_in;
		}
		class_room_remove(st, c, page);
		move_send(st, c, page, 0);
	}
}

/* Whether all chunks that C has in use could be in stashes, or wait there to be freed. */
static bool
may_be_only_stashed(const struct store *st, const struct slab_class *c)
{
	const uint64_t used = load_relaxed(&c->used);

	return load_relaxed(&c->stashes) != NULL && used > 0 &&
	    used <= (uint64_t)st->options.threads * (STASH_MOST + STASH_UPDATES);
}

/* Returns the number of the last page that has left its class, or 0 if none has. */
static uint64_t
collect(struct store *st) REQUIRES(st->mover.lock)
{
	const uint32_t takes = load_relaxed(&st->page_takes);
	const uint64_t before = st->mover.left;

	if (takes == st->mover.takes_seen)
		return 0;
	for (uint32_t id = 1; id <= classes_made(st); id++) {
		struct slab_class *c = &st->classes[id];

		if (!class_has_spare_page(c) && !may_be_only_stashed(st, c))
			continue;
		lock_take(&c->lock);
		(void)stashes_empty_locked(st, c);
		collect_class(st, c);
		lock_release(&c->lock);
	}
	if (may_send(st))
		st->mover.takes_seen = takes;
	return st->mover.left != before ? st->mover.left : 0;
}

void
vacant_maintenance(struct store *st)
{
	uint64_t left;

	if (st->overdraft.is_open || !balance_reuses_pages(st) || !lock_try(&st->mover.lock))
		return;
	left = collect(st);
	lock_release(&st->mover.lock);
	move_await(st, left);
	if (left == 0 || !lock_try(&st->mover.lock))
		return;
	(void)move_arrivals(st, 0);
	lock_release(&st->mover.lock);
}

static bool
is_sparse(const struct store *st, const struct slab_class *c)
{
	const uint64_t chunks = (uint64_t)load_relaxed(&c->npages) * c->per_page,
		       used = load_relaxed(&c->used);
	const uint64_t pages = 1 + (has_fresh_memory(st) ? 0 : PAGES_KEPT);

	return used + pages * c->per_page <= chunks && used + chunks / SPARSE_PART <= chunks &&
	    load_relaxed(&st->page_takes) - load_relaxed(&c->first->last_take) >= TAKES_PASSED;
}

uint32_t
vacant_sparse_class(struct store *st)
{
	uint32_t latest = 0, sparse = 0;

	for (uint32_t id = slot_classes(st, 0); id > 0; id--) {
		const uint32_t gained = load_relaxed(&st->classes[id].gained);

		latest = gained > latest ? gained : latest;
		sparse = is_sparse(st, &st->classes[id]) ? id : sparse;
	}
	if (sparse == 0 || latest + 1 < load_relaxed(&st->now))
		return 0;
	return page_pool_ready(st) < pages_prefault_size(st) ? sparse : 0;
}
