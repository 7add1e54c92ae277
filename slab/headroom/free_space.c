/* slab/headroom/free_space.c: see free_space.h. */
#include "slab/headroom/free_space.h"

#include <sys/param.h>

#include "slab/class.h"
#include "slab/compress/policy.h"
#include "slab/evict.h"
#include "slab/headroom/write_reserve.h"

#define SCRAP_PART  32u
#define SCRAP_PAGES UINT64_C(8)

/* The chunks that SLOT has in use, each with its part of the unusable end of a page. */
static uint64_t
footprint_of(const struct store *st, unsigned slot)
{
	uint64_t bytes = 0;

	for (uint32_t n = 1; n <= slot_classes(st, slot); n++) {
		const struct slab_class *c = slot_class(st, slot, n);

		bytes += ((uint64_t)load_relaxed(&c->used) << st->page_shift) / c->per_page;
	}
	return bytes;
}

static uint64_t
left_of(const struct store *st, uint32_t pages, uint64_t used)
{
	const uint64_t limit = (uint64_t)pages << st->page_shift;

	return limit - MIN(used, limit);
}

/* Whether all of LIMIT pages are TAKEN, and USED bytes leave only scraps of them. */
static bool
is_exhausted(const struct store *st, uint32_t limit, uint32_t taken, uint64_t used)
{
	const uint64_t scraps =
	    MIN(left_of(st, limit, 0) / SCRAP_PART, SCRAP_PAGES << st->page_shift);

	return taken >= limit && left_of(st, limit, used) <= scraps;
}

void
free_space_measure(struct store *st, struct free_space *space)
{
	const unsigned slots = slots_made(st);
	uint64_t used[QUOTA_SLOTS], all = 0, pinned = 0;
	uint32_t allowed, held, full;

	(void)write_reserve_worst_room(st, &full);
	lock_take(&st->pages_lock);
	allowed = pages_allowed(st, RESERVE_KEPT);
	held = st->pages_held;
	lock_release(&st->pages_lock);
	for (unsigned slot = 0; slot < slots; slot++) {
		used[slot] = footprint_of(st, slot);
		all += used[slot];
		if (load_relaxed(&st->slots[slot].eviction) == STORE_EVICT_NONE)
			pinned += used[slot];
	}
	*space = (struct free_space){.bytes = left_of(st, allowed, all)};
	for (unsigned slot = 0; slot < slots; slot++) {
		const struct quota_slot *s = &st->slots[slot];
		const enum store_eviction eviction = load_relaxed(&s->eviction);
		const uint32_t max = load_relaxed(&s->max), ceiling = load_relaxed(&s->ceiling);
		const uint32_t pages = load_relaxed(&s->pages);
		const uint64_t own = left_of(st, ceiling, used[slot]);
		struct pool_space *pool = &space->pools[slot];

		pool->bytes = MIN(own, space->bytes);
		pool->may_refuse = !eviction_takes_any(eviction);
		pool->is_capped =
		    max < allowed && (pages >= max || left_of(st, max, used[slot]) < space->bytes);
		pool->is_full = full >> slot & 1;
		/* After a restart or a lower limit, no write may have found that out yet. */
		if (eviction == STORE_EVICT_NONE && !store_compresses(st) &&
		    load_relaxed(&s->full_at) == 0)
			pool->is_full = is_exhausted(st, ceiling, pages, used[slot]) ||
			    is_exhausted(st, allowed, held, pinned);
	}
}
