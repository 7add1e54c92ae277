/* slab/headroom/write_reserve.c: see write_reserve.h. */
#include "slab/headroom/write_reserve.h"

#include <sys/param.h>

#include "slab/balance/balance.h"
#include "slab/compress/policy.h"
#include "slab/evict.h"
#include "slab/release.h"
#include "slab/stash.h"

#define LIMIT_PART  16u
#define SMALL_PART  8u
#define SMALL_BYTES (UINT64_C(16) << 20) /* or half of the limit, if that is less */
#define TIGHT_BYTES (UINT64_C(4) << 20)  /* the same where store_room_set leaves no more */
#define TRIES       16
#define FREED_MOST  65536u /* pieces of released values, before a pool counts as full */

_Thread_local uint8_t write_reserve_access;

uint64_t
write_reserve_size_for(uint64_t limit)
{
	return MAX(limit / LIMIT_PART, MIN(limit / 2, SMALL_BYTES));
}

/* A small store has less if its room is tight, as peak_memory.c assumes. The tables get an eighth first. */
static uint64_t
size_wanted(const struct store *st, uint64_t limit)
{
	const uint64_t room = load_relaxed(&st->room);
	const uint64_t spare = room != 0 ? room - MIN(room, limit + limit / 8) : UINT64_MAX;

	return MIN(write_reserve_size_for(limit), MAX(MAX(limit / LIMIT_PART, TIGHT_BYTES), spare));
}

static bool
may_refuse(const struct quota_slot *s)
{
	return !eviction_takes_any(load_relaxed(&s->eviction));
}

/* The pages that a store keeps back if it cannot grow. */
static uint32_t
least_pages(const struct store *st, uint32_t limit)
{
	return MAX(
	    limit / LIMIT_PART, MIN(limit / SMALL_PART, (uint32_t)(SMALL_BYTES >> st->page_shift)));
}

bool
write_reserve_is_needed(const struct store *st)
{
	for (unsigned slot = 0; slot < slots_made(st); slot++)
		if (may_refuse(&st->slots[slot]))
			return true;
	return false;
}

uint32_t
write_reserve_pages(const struct store *st)
{
	const uint32_t limit = load_relaxed(&st->pages_limit);
	const uint64_t wanted =
	    size_wanted(st, (uint64_t)limit << st->page_shift) >> st->page_shift;

	return (uint32_t)MIN(wanted, MAX(least_pages(st, limit), st->pages_max - limit));
}

uint32_t
write_reserve_pages_inside(const struct store *st)
{
	const uint32_t limit = load_relaxed(&st->pages_limit);
	const uint32_t outside = st->pages_max - limit, least = least_pages(st, limit);

	return outside < least && write_reserve_is_needed(st) ? least - outside : 0;
}

/* ---------------------------------------------------------------- room */

uint64_t
write_reserve_slot_bytes(const struct store *st, unsigned slot)
{
	uint64_t bytes = 0;

	for (uint32_t n = 1; n <= slot_classes(st, slot); n++) {
		const struct slab_class *c = slot_class(st, slot, n);

		bytes += load_relaxed(&c->used) * c->chunk_size;
	}
	return bytes;
}

static enum pool_room
room_now(const struct store *st, unsigned slot)
{
	const struct quota_slot *s = &st->slots[slot];
	const uint64_t full_at = load_relaxed(&s->full_at);
	const uint32_t borrowed = load_relaxed(&s->borrowed);

	if (likely(full_at == 0) || !may_refuse(s))
		return POOL_ROOM_FREE;
	if (borrowed > 0 && 2 * load_relaxed(&st->pages_borrowed) >= write_reserve_pages(st))
		return POOL_ROOM_LOW;
	return 4 * borrowed >= write_reserve_pages(st) ||
		write_reserve_slot_bytes(st, slot) >= full_at
	    ? POOL_ROOM_FULL
	    : POOL_ROOM_FREE;
}

enum pool_room
write_reserve_room(struct store *st, unsigned slot)
{
	if (likely(room_now(st, slot) == POOL_ROOM_FREE))
		return POOL_ROOM_FREE;
	lazyfree_catch_up(st, FREED_MOST);
	return room_now(st, slot);
}

bool
write_reserve_is_ample(const struct store *st)
{
	return 4 * load_relaxed(&st->pages_borrowed) < write_reserve_pages(st);
}

enum pool_room
write_reserve_worst_room(struct store *st, uint32_t *slots)
{
	enum pool_room worst = POOL_ROOM_FREE;

	*slots = 0;
	for (unsigned slot = 0; slot < slots_made(st); slot++) {
		const enum pool_room room = room_now(st, slot);

		*slots |= (uint32_t)(room != POOL_ROOM_FREE) << slot;
		worst = MAX(worst, room);
	}
	return worst;
}

bool
write_reserve_bars(struct store *st, struct slab_class *c)
{
	if (load_relaxed(&c->pool->borrowed) == 0 && !load_relaxed(&c->pool->is_above_limit)) {
		store_relaxed(&c->has_borrowed, false);
		return false;
	}
	if (write_reserve_access != RESERVE_ACCESS_NONE || st->overdraft.is_open ||
	    memory_ceiling_covers(st, c->slot) || compress_role == ROLE_SLICE)
		return false;
	return room_now(st, c->slot) != POOL_ROOM_FREE;
}

/* ---------------------------------------------------------------- borrowing */

/* The pages by which S or the store exceeds its limit. */
static uint32_t
excess_of(const struct store *st, const struct quota_slot *s) REQUIRES(st->pages_lock)
{
	const uint32_t allowed = pages_allowed(st, RESERVE_KEPT);

	return MAX(
	    st->pages_held - MIN(st->pages_held, allowed), s->pages - MIN(s->pages, s->ceiling));
}

static void
set_borrowed(struct store *st, struct quota_slot *s, uint32_t pages) REQUIRES(st->pages_lock)
{
	store_relaxed(&st->pages_borrowed, st->pages_borrowed - s->borrowed + pages);
	store_relaxed(&s->borrowed, pages);
}

/* Replication, a load or a lower limit can leave SLOT with more pages than its limit. It is then
 * full while its items exceed that limit, and new data must stay out of its free chunks. */
static void
follow_excess(struct store *st, unsigned slot) REQUIRES(st->pages_lock)
{
	struct quota_slot *s = &st->slots[slot];
	const uint32_t allowed = MIN(s->ceiling, pages_allowed(st, RESERVE_ALL));
	const uint64_t bytes = MAX((uint64_t)allowed << st->page_shift, 1);

	if (s->eviction != STORE_EVICT_NONE || s->pages <= allowed + st->pages_borrowed) {
		store_relaxed(&s->is_above_limit, false);
		return;
	}
	store_relaxed(&s->is_above_limit, true);
	store_relaxed(&s->full_at, bytes);
	for (uint32_t n = 1; n <= slot_classes(st, slot); n++)
		store_relaxed(&slot_class(st, slot, n)->has_borrowed, true);
}

/* A pool that evicts some items can be at its limit for good, so only a debt makes it full. */
void
write_reserve_settle(struct store *st) REQUIRES(st->pages_lock)
{
	ASSERT(lock_is_held(&st->pages_lock));
	for (struct quota_slot *s = st->slots; s < st->slots + slots_made(st); s++) {
		if (load_relaxed(&st->pages_ceiling) != 0)
			follow_excess(st, (unsigned)(s - st->slots));
		if (likely(s->full_at == 0))
			continue;
		set_borrowed(st, s, MIN(s->borrowed, excess_of(st, s)));
		if (s->borrowed == 0 &&
		    (s->eviction != STORE_EVICT_NONE ||
			(st->pages_held < pages_allowed(st, RESERVE_KEPT) && !slot_is_capped(s))))
			store_relaxed(&s->full_at, UINT64_C(0));
	}
}

/* Above the limit, a consumer that moves a whole queue would otherwise use up the reserve. */
void
write_reserve_repay(struct store *st, unsigned slot) REQUIRES(st->pages_lock)
{
	struct quota_slot *s = &st->slots[slot];

	if (load_relaxed(&st->pages_ceiling) != 0 && s->borrowed > 0)
		set_borrowed(st, s, s->borrowed - 1);
	write_reserve_settle(st);
}

/* SLOT has run out of pages, and has borrowed so many more. */
static void
note_shortage(struct store *st, unsigned slot, uint32_t pages)
{
	struct quota_slot *s = &st->slots[slot];
	uint64_t bytes;

	if (load_relaxed(&s->full_at) == 0)
		stashes_empty_all(st);
	bytes = write_reserve_slot_bytes(st, slot);
	lock_take(&st->pages_lock);
	if (s->borrowed == 0)
		store_relaxed(&s->full_at, MAX(bytes, 1));
	set_borrowed(st, s, s->borrowed + pages);
	write_reserve_settle(st);
	lock_release(&st->pages_lock);
}

/* A move holds its element twice, and an element can be larger than the reserve. */
static uint32_t
pages_accessible(const struct store *st)
{
	const uint32_t all = write_reserve_pages(st);

	if (write_reserve_access != RESERVE_ACCESS_ALL)
		return all - all / 4;
	if (!memory_ceiling_has_room(st))
		return all;
	if (!load_relaxed(&st->had_uncommon_item))
		return all + (uint32_t)(st->options.item_size_common >> st->page_shift);
	return all + (uint32_t)(st->options.item_size_ceiling >> st->page_shift);
}

static bool
borrow_page(struct store *st, struct slab_class *c)
{
	uint32_t page;
	bool has_gained;

	if (load_relaxed(&st->pages_borrowed) >= pages_accessible(st) ||
	    (page = page_pool_take(st, c->slot, RESERVE_BEYOND)) == NONE)
		return false;
	note_shortage(st, c->slot, 1);
	lock_take(&c->lock);
	store_relaxed(&c->has_borrowed, true);
	has_gained = class_add_page(st, c, page);
	lock_release(&c->lock);
	return has_gained;
}

static bool
may_get_page_soon(const struct store *st, unsigned slot)
{
	for (uint32_t n = 1; n <= slot_classes(st, slot); n++)
		if (class_can_spare(st, slot_class(st, slot, n)))
			return true;
	return load_relaxed(&st->slots[slot].leaving) > 0;
}

/* After a large delete or copy, a pool has room long before its excess pages have gone. */
static bool
counts_as_full(const struct store *st, unsigned slot)
{
	if (load_relaxed(&st->slots[slot].is_above_limit))
		return room_now(st, slot) != POOL_ROOM_FREE;
	return load_relaxed(&st->slots[slot].full_at) != 0;
}

/* Until a pool counts as full, a write waits for a spare page of another class. Its refusal would
 * otherwise depend on when the maintenance thread gets to run. */
static uint32_t
alloc_without_reserve(struct store *st, struct slab_class *c)
{
	uint32_t ref;

	lazyfree_catch_up(st, FREED_MOST);
	ref = chunk_take(st, c);
	for (int tries = 0; ref == 0 && tries < TRIES; tries++) {
		if (!may_get_page_soon(st, c->slot)) {
			note_shortage(st, c->slot, 0);
			break;
		}
		if (counts_as_full(st, c->slot) || !balance_claim(st, c, CLAIM_MUST))
			break;
		ref = chunk_take(st, c);
	}
	return ref;
}

uint32_t
write_reserve_alloc(struct store *st, struct slab_class *c)
{
	uint32_t ref = 0;

	if (!may_refuse(c->pool) || st->overdraft.is_open)
		return 0;
	while (memory_ceiling_take_page(st, c))
		if ((ref = chunk_take(st, c)) != 0)
			return ref;
	if (write_reserve_access == RESERVE_ACCESS_NONE)
		return alloc_without_reserve(st, c);
	for (int tries = 0; ref == 0 && tries < TRIES; tries++) {
		if (!borrow_page(st, c) && !balance_claim(st, c, CLAIM_MUST))
			break;
		ref = chunk_take(st, c);
	}
	if (ref == 0)
		(void)add_relaxed(&st->reserve_exhausted, 1);
	return ref;
}

/* A load can need more pages than the items had before, so the other half stays for consumers. */
void
write_reserve_adopt(struct store *st)
{
	if (memory_ceiling_has_room(st))
		return;
	for (unsigned slot = 0; slot < slots_made(st); slot++) {
		const uint32_t half = write_reserve_pages(st) / 2;
		uint32_t pages;

		lock_take(&st->pages_lock);
		pages = MIN(excess_of(st, &st->slots[slot]), half - MIN(half, st->pages_borrowed));
		lock_release(&st->pages_lock);
		if (pages > 0 && may_refuse(&st->slots[slot]))
			note_shortage(st, slot, pages);
	}
}
