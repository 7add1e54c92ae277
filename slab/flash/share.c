/* slab/flash/share.c: how a pool's pages are divided between values that can move out, and all else.
 *
 * Stubs, small values and structures can only be evicted. So their classes take pages from the classes
 * of large values, until those have only their share left.
 */
#include <sys/param.h>

#include "slab/evict.h"
#include "slab/flash/hooks.h"
#include "slab/maintenance.h"
#include "slab/move.h"
#include "slab/quota/slot.h"

#define VALUES_PART      10u /* of a pool's pages */
#define FIRST_PAGES_PART 5u
#define UNFIT_MAX        32u /* victims in a row that show that a class has no such values */

/* Borrowed pages of a pool. The values of one page can need stubs of many classes. */
#define DEBT_USUAL 2u
#define DEBT_MAX   24u
#define DEBT_STEP  512u /* units of work by which a write repays */

_Thread_local bool thread_exceeds_share;

bool
store_flash_serves(const struct store *st, unsigned slot)
{
	const struct quota_rules *rules = quota_rules(st);

	if (!store_has_flash(st) || !eviction_takes_any(load_relaxed(&st->slots[slot].eviction)))
		return false;
	return rules == NULL || rules->pools[slot] == NULL ||
	    rules->pools[slot]->flash != QUOTA_OFF;
}

/* A compressed value can move although its chunk is small. */
bool
class_can_have_values(const struct store *st, const struct slab_class *c)
{
	return load_relaxed(&c->flash.had_fit) || c->number == st->piece_class ||
	    c->chunk_size > ITEM_HEADER + MAX(st->flash.file.value_min, st->flash.file.item_min);
}

bool
class_has_values(const struct store *st, const struct slab_class *c)
{
	return load_relaxed(&c->flash.unfit) < UNFIT_MAX && class_can_have_values(st, c);
}

void
class_note_victim(struct store *st, struct slab_class *c, bool is_fit)
{
	const bool had_values = class_has_values(st, c);

	if (is_fit) {
		store_relaxed(&c->flash.had_fit, true);
		store_relaxed(&c->flash.unfit, (uint8_t)0);
	} else if (had_values) {
		store_relaxed(&c->flash.unfit, (uint8_t)(c->flash.unfit + 1));
	}
	if (class_has_values(st, c) != had_values)
		store_relaxed(&st->flash.totals->surplus[c->slot], 0);
}

/* The first page of a class does not count, or many classes would take that from each other. But in a
 * small pool, those could be all pages. */
static bool
count_surplus(const struct store *st, unsigned slot)
{
	const uint32_t all = load_relaxed(&st->slots[slot].pages);
	uint32_t values = 0, first_pages = 0;

	for (uint32_t n = 1; n <= slot_classes(st, slot); n++) {
		const struct slab_class *c = slot_class(st, slot, n);
		const uint32_t pages = load_relaxed(&c->npages);

		if (pages > 0 && class_has_values(st, c)) {
			values += pages;
			first_pages++;
		}
	}
	return values > all / VALUES_PART + MIN(first_pages, 1 + all / FIRST_PAGES_PART);
}

/* Evictions ask often, so the answer is kept in the lowest bit until a page moves, or for a second. */
bool
flash_has_surplus(const struct store *st, unsigned slot)
{
	uint64_t *kept = &st->flash.totals->surplus[slot];
	const uint64_t stamp =
	    load_relaxed(&st->pages_moved) + load_relaxed(&st->page_takes) + load_relaxed(&st->now);
	uint64_t answer = load_relaxed(kept);

	if (answer >> 1 != stamp) {
		answer = stamp << 1 | count_surplus(st, slot);
		store_relaxed(kept, answer);
	}
	return (answer & 1) && !thread_exceeds_share && store_flash_serves(st, slot);
}

uint32_t
flash_donor_in(const struct store *st, unsigned slot, const struct slab_class *except)
{
	uint32_t best = 0, most = 0;

	if (!store_has_flash(st) || !flash_has_surplus(st, slot))
		return 0;
	for (uint32_t n = 1; n <= slot_classes(st, slot); n++) {
		const struct slab_class *c = slot_class(st, slot, n);
		const uint32_t pages = load_relaxed(&c->npages);

		if (pages > most && c != except && class_has_values(st, c) &&
		    !class_is_stuck(st, c)) {
			most = pages;
			best = c->id;
		}
	}
	return best;
}

uint32_t
flash_donor(const struct store *st, const struct slab_class *to)
{
	uint32_t best = 0;

	if (!store_has_flash(st))
		return 0;
	if (to->id != 0)
		return quota_is_owed(st, to) ? 0 : flash_donor_in(st, to->slot, to);
	for (unsigned slot = 0; slot < slots_made(st); slot++) {
		const struct slab_class *c = &st->classes[flash_donor_in(st, slot, NULL)];

		if (c->id != 0 && quota_may_move(st, c, to) &&
		    (best == 0 ||
			load_relaxed(&c->npages) > load_relaxed(&st->classes[best].npages)))
			best = c->id;
	}
	return best;
}

/* A lower limit empties pages much faster than a disk writes. */
bool
flash_delays_move(const struct store *st)
{
	const struct slab_class *from = &st->classes[st->mover.from];

	if (!store_has_flash(st) || st->mover.page == NONE || st->mover.to != 0)
		return false;
	return flash_spares_items(st, from) && st->flash.file.is_busy(st->flash.file.context);
}

/* ---------------------------------------------------------------- borrowed pages
 *
 * Emptying a page of values needs stubs before the page is free. The debt has its own counter, because
 * a pool is also above its limit during a journal's load, and after the limit was lowered. */

bool
flash_borrow_page(struct store *st, struct slab_class *c)
{
	uint32_t *debt = &st->flash.totals->debt[c->slot];
	uint32_t page = page_pool_take(st, c->slot, RESERVE_ALL);
	bool gained;

	if (page == NONE && load_relaxed(debt) < DEBT_MAX &&
	    (page = page_pool_take(st, c->slot, RESERVE_BEYOND)) != NONE)
		(void)add_relaxed(debt, 1);
	if (page == NONE)
		return false;
	lock_take(&c->lock);
	gained = class_add_page(st, c, page);
	lock_release(&c->lock);
	(void)maintenance_wake(st);
	return gained;
}

void
flash_repay_page(struct store *st, unsigned slot)
{
	if (load_relaxed(&st->flash.totals->debt[slot]) > 0)
		(void)sub_relaxed(&st->flash.totals->debt[slot], 1);
}

/* A move that is under way comes first. If another thread has the mover, the next write tries again. */
void
flash_limit_debt(struct store *st, unsigned slot)
{
	const struct mover *m = &st->mover;
	uint32_t from;

	if (load_relaxed(&st->flash.totals->debt[slot]) <= DEBT_USUAL || !lock_try(&st->mover.lock))
		return;
	if (m->page == NONE && m->nleaving == 0 && (from = flash_donor_in(st, slot, NULL)) != 0)
		(void)move_start(st, from, 0);
	if (m->page != NONE)
		(void)move_step(st, DEBT_STEP, false);
	move_await(st, m->left);
	(void)move_arrivals(st, 0);
	lock_release(&st->mover.lock);
}
