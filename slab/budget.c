/* slab/budget.c: see budget.h. */
#include "slab/budget.h"

#include <malloc.h>
#include <sys/param.h>

#include "slab/class.h"
#include "slab/evict.h"
#include "slab/ghost.h"
#include "slab/headroom/memory_ceiling.h"
#include "slab/index.h"
#include "slab/maintenance.h"
#include "slab/quota/slot.h"

/* Below this limit the program alone takes about a fifth of it, so a charge would not help. */
#define LIMIT_LEAST ((size_t)64 << 20)

/* Percent of the limit for the tables and the rest of the process. Prefaulted memory and the delay
 * until pages are released take the remainder of 20 %. */
#define EXTRA_PERCENT 18u

/* The allowance is at least this fraction of the limit, which is enough for items of 150 bytes. */
#define ALLOWANCE_SHARE 12u

/* Tight tables are charged up to this fraction of the limit before they get more than the least
 * allowance. That is enough for items of 50 bytes. */
#define TIGHT_SHARE 16u

#define CHARGE_SHARE  4u /* at most one page in this many is charged, or half in a container */
#define CLAIM_SECONDS 5u
#define RELEASE_SLICE 4u /* pages released per call */

/* khugepaged gives memory back to a released page that shares a huge page with one in use, by
 * default up to 8 MiB at a time. Forbidding that huge page takes a mapping, and a process has only
 * 65,530. So only the arena's first bytes are guarded, and all pages are released anew regularly. */
#define GUARDED_BYTES ((size_t)8 << 30)
#define RELEASE_AGAIN 5u /* seconds */

/* The initial table is not counted: an operator who enlarges it has planned for its memory. */
static size_t
tables_bytes(const struct store *st)
{
	const size_t initial = (size_t)8 << st->options.index_power;
	const size_t buckets =
	    (size_t)load_relaxed(&st->nbuckets) + load_relaxed(&st->overflow_made);
	size_t bytes = buckets * sizeof(struct bucket);

	for (unsigned slot = 0; slot < slots_made(st); slot++)
		bytes += (size_t)load_relaxed(&st->slots[slot].ghost_buckets) * GHOST_WAYS *
		    sizeof(uint32_t);
	return bytes > initial ? bytes - initial : 0;
}

/* The pages of pools that protect some items, and those that the other pools need beside them. In a
 * container, a volatile policy gives up its items with a TTL. */
static uint32_t
pages_protected(const struct store *st) REQUIRES(st->pages_lock)
{
	uint32_t held = 0, needed = 0;

	for (const struct quota_slot *s = st->slots; s < st->slots + slots_made(st); s++) {
		if (eviction_takes_any(s->eviction))
			needed += s->guarantee;
		else if (s->eviction == STORE_EVICT_NONE || st->room == 0)
			held += s->pages;
		else
			held += (uint32_t)(s->pages * share_without_ttl(st));
	}
	return held > 0 ? held + needed : 0;
}

/* The bytes of the tables, and in a container of the claim, that must come from the limit. */
static size_t
excess_bytes(const struct store *st) REQUIRES(st->pages_lock)
{
	const size_t limit = (size_t)st->pages_limit << st->page_shift;
	const size_t extra = limit / 100 * EXTRA_PERCENT, tables = tables_bytes(st);
	size_t allowance = limit / ALLOWANCE_SHARE, excess;

	if (extra > allowance + st->options.process_overhead)
		allowance = extra - st->options.process_overhead;
	if (st->options.tight_tables)
		allowance = MIN(allowance,
		    MAX(limit / ALLOWANCE_SHARE, tables - MIN(tables, limit / TIGHT_SHARE)));
	if (limit < LIMIT_LEAST)
		allowance = SIZE_MAX;
	excess = tables - MIN(tables, allowance);
	if (st->room != 0) {
		const size_t all = limit + tables + st->claim;

		excess = MAX(excess, all - MIN(all, st->room));
	}
	return excess;
}

static uint32_t
pages_due(const struct store *st) REQUIRES(st->pages_lock)
{
	const size_t excess = excess_bytes(st);
	const uint32_t held = pages_protected(st);
	uint32_t most = st->pages_limit / (st->room != 0 ? 2 : CHARGE_SHARE);
	size_t due;

	if (excess == 0)
		return 0;
	/* A policy that protects some items can give up only pages that no class holds. */
	if (held > 0) {
		const uint32_t allowed = pages_allowed(st, RESERVE_KEPT);
		const uint32_t spare = allowed > held ? allowed - held : 0;

		if (most > st->pages_charged + spare)
			most = st->pages_charged + spare;
	}
	due = (excess + st->page_size - 1) >> st->page_shift;
	return due < most ? (uint32_t)due : most;
}

/* Returns the new charge. */
static uint32_t
update_charge(struct store *st)
{
	uint32_t due;

	/* A memory file and preallocated memory are taken in full at the start. */
	if (st->options.process_overhead == 0 || st->memory_fd >= 0 || st->options.preallocate)
		return 0;
	lock_take(&st->pages_lock);
	due = pages_due(st);
	if (due < st->pages_charged)
		store_relaxed(&st->limit_kept, false);
	if (due != st->pages_charged) {
		store_relaxed(&st->pages_charged, due);
		quota_limits_update(st);
	}
	if (due > 0 && load_relaxed(&st->now) - st->released_at >= RELEASE_AGAIN) {
		st->released_at = load_relaxed(&st->now);
		store_relaxed(&st->free_released, 0);
	}
	lock_release(&st->pages_lock);
	return due;
}

void
budget_mark_released(struct store *st, uint32_t page, bool is_released)
{
	const uint32_t per_huge = MAX(HUGE_PAGE >> st->page_shift, 1);
	const uint32_t first = page - page % per_huge;
	const size_t offset = (size_t)page << st->page_shift;

	ASSERT(lock_is_held(&st->pages_lock));
	if (st->pages[page].released == is_released)
		return;
	st->pages[page].released = is_released;
	if (offset >= GUARDED_BYTES)
		return;
	for (uint32_t other = first; other < MIN(first + per_huge, st->pages_made); other++)
		if (other != page && st->pages[other].released)
			return;
	/* A huge page across the limit stays forbidden; see reserve_end_at. */
	if (is_released || first >= st->pages_limit || first + per_huge <= st->pages_limit)
		reserve_allow_huge(&st->arena, offset, !is_released);
}

/* The freed buffers must be back with the system before items take their place. */
static void
end_claim(struct store *st)
{
	if (load_relaxed(&st->claim) == 0 ||
	    load_relaxed(&st->now) - load_relaxed(&st->claimed_at) <= CLAIM_SECONDS)
		return;
#ifdef __GLIBC__
	(void)malloc_trim(0);
#endif
	lock_take(&st->pages_lock);
	store_relaxed(&st->claim, 0);
	lock_release(&st->pages_lock);
}

bool
budget_maintenance(struct store *st)
{
	uint32_t due;

	end_claim(st);
	due = update_charge(st);
	for (unsigned i = 0; i < RELEASE_SLICE; i++)
		if (due == 0 || !page_pool_trim(st, false))
			return false;
	return true;
}

/* A new limit has no charge, and clients would take its pages before the next maintenance. */
void
store_room_set(struct store *st, uint64_t bytes)
{
	lock_take(&st->pages_lock);
	store_relaxed(&st->room, bytes);
	lock_release(&st->pages_lock);
	if (bytes == 0)
		return;
	reserve_end_at(&st->arena, (size_t)load_relaxed(&st->pages_limit) << st->page_shift);
	(void)update_charge(st);
}

/* Clients can fill the store between two rounds of maintenance, so the charge rises at once. */
void
store_room_claim(struct store *st, uint64_t bytes)
{
	const uint64_t before = load_relaxed(&st->claim);

	if (bytes >= before / 2 && load_relaxed(&st->claimed_at) != load_relaxed(&st->now))
		store_relaxed(&st->claimed_at, load_relaxed(&st->now));
	if (bytes <= before)
		return;
	lock_take(&st->pages_lock);
	store_relaxed(&st->claim, MAX(st->claim, roundup(bytes, st->page_size)));
	lock_release(&st->pages_lock);
	if (update_charge(st) > 0)
		(void)maintenance_wake(st);
}

bool
store_room_release(struct store *st)
{
	bool has_released = false;

	if (load_relaxed(&st->room) == 0 || st->memory_fd >= 0 || st->options.preallocate)
		return false;
	while (page_pool_trim(st, true))
		has_released = true;
	return has_released;
}

/* A free page keeps its memory, unless it was released or lies above the limit. */
uint64_t
store_room_left(const struct store *st)
{
	const uint64_t room = load_relaxed(&st->room);
	uint64_t held, limit, made, released, pages, taken;

	if (likely(room == 0))
		return UINT64_MAX;
	held = load_relaxed(&st->pages_held);
	limit = load_relaxed(&st->pages_limit);
	made = load_relaxed(&st->pages_made);
	released = load_relaxed(&st->free_released);
	pages = MIN(made - MIN(made, released), MAX(held, limit));
	taken = (pages << st->page_shift) + tables_bytes(st);
	return room - MIN(room, taken);
}
