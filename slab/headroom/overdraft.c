/* slab/headroom/overdraft.c: see overdraft.h. */
#include "slab/headroom/overdraft.h"

#include "slab/balance/balance.h"
#include "slab/compact.h"
#include "slab/compress/policy.h"
#include "slab/crew.h"
#include "slab/evict.h"
#include "slab/expire.h"
#include "slab/flash/hooks.h"
#include "slab/move.h"
#include "slab/quota/slot.h"
#include "slab/release.h"
#include "slab/tree/node.h"

#define OVERDRAFT_SHARE  16u
#define SLACK_SHARE      32u /* of the pages are taken between two compactions */
#define DICTIONARY_SHARE 8u
#define GROWTH_MOST      3u         /* a record takes about so many times its bytes, at worst */
#define SLICES_MAX       16u        /* of the compressor, for one allocation */
#define SINGLE_SECONDS   16u        /* the clock takes the last so many one by one */
#define STEP             (1u << 20) /* units of work; no request is waiting */
#define STEPS_PER_PAGE   256u       /* of the balancer, at most */

static_assert(QUOTA_SLOTS <= 32, "exhausted_slots has a bit for each");

void
overdraft_begin(struct store *st)
{
	st->overdraft = (struct overdraft){.is_open = true};
	memory_ceiling_applies = true;
}

void
overdraft_date(struct store *st, uint32_t time)
{
	if (time > st->overdraft.time) {
		st->overdraft.time = time;
		st->overdraft.exhausted_slots = 0;
	}
}

/* False if the page is busy. */
static bool
finish_move(struct store *st) REQUIRES(st->mover.lock)
{
	enum move_state state = MOVE_LEFT;

	while (st->mover.page != NONE)
		state = move_step(st, STEP, true);
	move_await(st, st->mover.left);
	(void)move_arrivals(st, 0);
	return state == MOVE_LEFT;
}

static void
free_dead_items(struct store *st)
{
	expire_all(st);
	while (lazyfree_some(st, STEP))
		;
}

/* Does the work of the compressor's thread, unless the allocation is for that work. */
static void
compress_backlog(struct store *st)
{
	if (!store_compresses(st) || compress_role != ROLE_NONE)
		return;
	for (unsigned i = 0; i < SLICES_MAX && compressor_slice(st) == 0; i++)
		;
}

static void
free_spare_pages(struct store *st)
{
	lock_take(&st->mover.lock);
	(void)finish_move(st);
	for (uint32_t id = 1; id <= classes_made(st); id++) {
		const struct slab_class *c = &st->classes[id];

		for (uint32_t left = c->npages; left > 0 && class_can_spare(st, c); left--)
			if (!move_start(st, id, 0) || !finish_move(st))
				break;
	}
	lock_release(&st->mover.lock);
}

/* The journal repeats the removals, but not the compaction that made room for the next writes. */
static void
free_slack(struct store *st)
{
	if (st->page_takes - st->overdraft.page_takes <= st->pages_held / SLACK_SHARE)
		return;
	compact_all(st, free_spare_pages);
	st->overdraft.page_takes = st->page_takes;
}

static uint64_t
overdraft_of(uint64_t limit)
{
	const uint64_t share = limit / OVERDRAFT_SHARE;

	return share > QUOTA_PAGES_LEAST ? share : QUOTA_PAGES_LEAST;
}

/* A load trains another dictionary, which may compress less well. */
static bool
is_within_overdraft(const struct store *st, uint32_t pages, uint64_t limit, bool is_refusing)
{
	uint64_t most = limit + overdraft_of(limit) + (is_refusing ? write_reserve_pages(st) : 0);

	for (unsigned slot = 0; store_compresses(st) && slot < slots_made(st); slot++)
		if (compressor_is_active(st, slot) && !eviction_takes_any(st->slots[slot].eviction))
			most += st->slots[slot].pages / DICTIONARY_SHARE;
	return pages < most;
}

bool
overdraft_covers(const struct store *st, uint64_t bytes)
{
	const uint32_t pages =
	    (uint32_t)(bytes * GROWTH_MOST >> st->page_shift) + QUOTA_PAGES_LEAST / 2;
	const uint64_t held = (uint64_t)st->pages_held + pages;

	if (st->overdraft.has_failed || store_compresses(st) || store_has_flash(st) ||
	    held > st->pages_max)
		return false;
	for (unsigned slot = 0; slot < slots_made(st); slot++)
		if (!is_within_overdraft(
			st, st->slots[slot].pages + pages, st->slots[slot].ceiling, false))
			return false;
	return is_within_overdraft(st, (uint32_t)held, st->pages_limit - st->pages_charged, false);
}

/* It visits all items, so it waits until the trees can account for half of the overdraft. */
static bool
compact_if_grown(struct store *st, unsigned slot)
{
	const uint64_t grown = st->overdraft.nodes * st->node_size >> st->page_shift;

	if (grown < overdraft_of(quota_capacity(st, slot) >> st->page_shift) / 2)
		return false;
	trees_compact(st);
	st->overdraft.nodes = 0;
	return true;
}

/* Items that are never evicted may have taken their pages before the tables were charged. */
static bool
take_page(struct store *st, struct slab_class *c)
{
	const bool is_refusing = !eviction_takes_any(class_eviction(c));
	const uint32_t charged = is_refusing ? st->pages_charged : 0;
	uint32_t page;
	bool has_gained;

	if (!is_within_overdraft(
		st, st->pages_held, st->pages_limit - st->pages_charged + charged, is_refusing) ||
	    !is_within_overdraft(
		st, c->pool->pages, (uint64_t)c->pool->ceiling + charged, is_refusing) ||
	    (page = page_pool_take(st, c->slot, RESERVE_BEYOND)) == NONE)
		return false;
	lock_take(&c->lock);
	has_gained = class_add_page(st, c, page);
	lock_release(&c->lock);
	return has_gained;
}

/* A long gap is a downtime. */
static bool
advance_clock(struct store *st)
{
	const uint32_t now = store_clock(st);

	if (now >= st->overdraft.time)
		return false;
	store_clock_set(st, now + 1 + (st->overdraft.time - now) / SINGLE_SECONDS);
	return true;
}

/* After a failure the limit is probably lower than before, so a pool rests until the next second. */
bool
overdraft_make_room(struct store *st, struct slab_class *c)
{
	struct overdraft *o = &st->overdraft;

	ASSERT(o->is_open);
	if (crew_is_sharing()) {
		crew_exclude();
		return true; /* the stashes may have had a chunk */
	}
	if (o->exhausted_slots >> c->slot & 1)
		return false;
	compress_backlog(st);
	free_slack(st);
	do {
		free_dead_items(st);
		if (!class_has_room(c))
			free_spare_pages(st);
		if (class_has_room(c) || memory_ceiling_take_page(st, c) || take_page(st, c))
			return true;
	} while (compact_if_grown(st, c->slot) || advance_clock(st));
	o->exhausted_slots |= 1u << c->slot;
	o->has_failed = true;
	return false;
}

static bool
is_overdrawn(struct store *st)
{
	for (unsigned slot = 0; slot < slots_made(st); slot++)
		if (st->slots[slot].pages > st->slots[slot].ceiling)
			return true;
	return page_pool_excess(st) > 0;
}

void
overdraft_end(struct store *st)
{
	if (is_overdrawn(st)) {
		free_dead_items(st);
		compress_backlog(st);
		compact_all(st, free_spare_pages);
		free_spare_pages(st);
	}
	if (is_overdrawn(st) && st->overdraft.nodes > 0) {
		trees_compact(st);
		free_spare_pages(st);
	}
	st->overdraft.is_open = false;
	memory_ceiling_applies = false;
	write_reserve_adopt(st);
	/* These evictions belong to the load, whose observer counts them. */
	for (uint64_t steps = (uint64_t)page_pool_excess(st) * STEPS_PER_PAGE;
	     st->overdraft.has_failed && steps > 0 && page_pool_excess(st) > 0; steps--)
		(void)balance_maintenance(st);
}
