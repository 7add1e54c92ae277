/* slab/quota/limits.c: how many pages a pool may hold. README.md defines the terms. */
#include <stdio.h>

#include "slab/compress/hooks.h"
#include "slab/evict.h"
#include "slab/quota/slot.h"

static uint32_t
smaller(uint32_t a, uint32_t b)
{
	return a < b ? a : b;
}

static uint32_t
larger(uint32_t a, uint32_t b)
{
	return a > b ? a : b;
}

static bool
gives_back(const struct quota_slot *s)
{
	return eviction_takes_any(load_relaxed(&s->eviction));
}

/* The pages that no other pool can count on. */
static uint32_t
spoken_for(const struct quota_slot *s)
{
	return gives_back(s) ? s->guarantee : larger(s->guarantee, s->pages);
}

static void
ceilings_update(struct store *st) REQUIRES(st->pages_lock)
{
	const uint32_t usable = pages_allowed(st, RESERVE_KEPT);
	const unsigned count = slots_made(st);
	uint32_t all = 0;

	for (unsigned slot = 0; slot < count; slot++)
		all += spoken_for(&st->slots[slot]);
	for (struct quota_slot *s = st->slots; s < st->slots + count; s++) {
		const uint32_t left = usable - smaller(usable, all - spoken_for(s));

		store_relaxed(&s->ceiling,
		    gives_back(s) || !st->has_pools ? larger(s->max, s->grace)
						    : smaller(s->max, larger(left, s->guarantee)));
	}
}

/* Whether a named pool, a maximum or the pages of a removed pool exist. */
static bool
has_pools(const struct store *st) REQUIRES(st->pages_lock)
{
	const uint64_t limit = store_limit(st);

	return st->slots[0].pages != st->pages_held ||
	    (st->rules != NULL &&
		(st->rules->table.count > 1 || quota_pool_max(st->rules->pools[0], limit) < limit));
}

static uint32_t
min_pages(const struct store *st, const struct quota_pool *p)
{
	const uint64_t limit = store_limit(st), min = quota_pool_min(p, limit);
	const uint64_t max = quota_pool_max(p, limit);

	return (uint32_t)((min < max ? min : max) >> st->page_shift);
}

static uint32_t
max_pages(const struct store *st, const struct quota_pool *p)
{
	const uint64_t limit = store_limit(st), max = quota_pool_max(p, limit);

	return max < limit ? larger((uint32_t)(max >> st->page_shift), QUOTA_PAGES_LEAST) : NONE;
}

/* A pool above its new MAX may fit once its plain items are compressed, which needs some free pages.
 * A store above its limit cannot wait for that. */
static void
set_max(struct store *st, unsigned slot, uint32_t max) REQUIRES(st->pages_lock)
{
	struct quota_slot *s = &st->slots[slot];

	if (max < s->max && max <= s->pages && gives_back(s) && store_compresses(st) &&
	    compressor_is_active(st, slot) && st->pages_held <= load_relaxed(&st->pages_limit)) {
		store_relaxed(&s->grace, smaller(s->ceiling, s->pages + QUOTA_PAGES_LEAST));
		s->grace_scans = QUOTA_GRACE_SCANS;
	}
	/* A pool that was full at its maximum has room again, even if it must take others' pages. */
	if (max > s->max && s->pages >= s->max && s->full_at != 0)
		store_relaxed(
		    &s->full_at, s->full_at + ((uint64_t)(max - s->max) << st->page_shift));
	store_relaxed(&s->max, max);
}

void
quota_grace_shorten(struct store *st, unsigned slot, unsigned scans)
{
	struct quota_slot *s = &st->slots[slot];

	if (load_relaxed(&s->grace) == 0)
		return;
	lock_take(&st->pages_lock);
	s->grace_scans -= smaller(scans, s->grace_scans);
	if (s->grace_scans == 0)
		store_relaxed(&s->grace, 0);
	ceilings_update(st);
	lock_release(&st->pages_lock);
}

void
quota_limits_update(struct store *st)
{
	const struct quota_rules *rules = st->rules;
	const unsigned pools = rules != NULL ? rules->table.count : 1;
	uint32_t least, room;
	uint64_t wanted = 0;

	ASSERT(lock_is_held(&st->pages_lock));
	store_relaxed(&st->has_pools, has_pools(st));
	store_relaxed(&st->npools, pools);
	store_relaxed(
	    &st->limit_kept, st->limit_kept && st->pages_held >= pages_allowed(st, RESERVE_KEPT));
	room = pages_allowed(st, RESERVE_KEPT);
	least = smaller(QUOTA_PAGES_LEAST, room / 2 / pools);
	room -= least * pools;
	for (unsigned i = 0; rules != NULL && i < pools; i++)
		wanted += larger(min_pages(st, &rules->table.pools[i]), least) - least;
	for (unsigned slot = 0; slot < slots_made(st); slot++) {
		const struct quota_pool *p = rules != NULL ? rules->pools[slot] : NULL;
		struct quota_slot *s = &st->slots[slot];
		uint32_t min = p != NULL ? min_pages(st, p) : 0;

		if (wanted > room && min > least)
			min = least + (uint32_t)((uint64_t)(min - least) * room / wanted);
		store_relaxed(&s->min, min);
		set_max(st, slot, p != NULL ? max_pages(st, p) : NONE);
		store_relaxed(&s->is_unused, p == NULL && slot != 0);
		store_relaxed(&s->guarantee, s->is_unused ? 0 : larger(min, least));
	}
	ceilings_update(st);
	write_reserve_settle(st);
}

void
quota_charge(struct store *st, unsigned slot, int change)
{
	struct quota_slot *s = &st->slots[slot];

	ASSERT(lock_is_held(&st->pages_lock) && (change > 0 || s->pages > 0));
	store_relaxed(&s->pages, s->pages + (uint32_t)change);
	/* An unused slot's first or last page decides whether the store has pools. */
	if (slot != 0 && s->pages <= 1)
		quota_limits_update(st);
	else if (!gives_back(s))
		ceilings_update(st);
}

bool
quota_is_owed(const struct store *st, const struct slab_class *c)
{
	if (!slot_is_below_min(c->pool))
		return false;
	for (const struct quota_slot *s = st->slots; s < st->slots + slots_made(st); s++)
		if (gives_back(s) && load_relaxed(&s->pages) > load_relaxed(&s->guarantee))
			return true;
	return false;
}

uint32_t
quota_share(const struct store *st)
{
	uint32_t pools = 0;

	for (unsigned slot = 0; slot < slots_made(st); slot++)
		pools += load_relaxed(&st->slots[slot].pages) > 0;
	return load_relaxed(&st->pages_held) / larger(pools, 1);
}

bool
quota_may_move(const struct store *st, const struct slab_class *from, const struct slab_class *to)
{
	const struct quota_slot *s = from->pool;
	bool competes;

	if (!store_has_pools(st) || classes_share_pool(from, to))
		return true;
	if (to->id != 0 && slot_is_capped(to->pool))
		return false;
	if ((class_eviction(from) == STORE_EVICT_NONE || strays_are_unsorted(s)) &&
	    class_can_spare(st, from))
		return true;
	competes = to->id != 0 && gives_back(to->pool) && !slot_is_below_min(to->pool);
	return load_relaxed(&s->pages) - s->leaving >
	    load_relaxed(competes ? &s->min : &s->guarantee);
}

uint64_t
quota_capacity(const struct store *st, unsigned slot)
{
	return (uint64_t)smaller(load_relaxed(&st->slots[slot].max), load_relaxed(&st->pages_limit))
	    << st->page_shift;
}

uint64_t
quota_smallest_max(const struct store *st)
{
	const uint64_t least = (uint64_t)QUOTA_PAGES_LEAST << st->page_shift;

	return least > QUOTA_SMALLEST_MAX ? least : QUOTA_SMALLEST_MAX;
}

bool
quota_fits(const struct store *st, const struct quota_table *table, char error[QUOTA_ERROR_SIZE])
{
	const uint64_t limit = store_limit(st), least = quota_smallest_max(st);

	for (unsigned i = 0; i < table->count; i++) {
		if (!quota_pool_fits(&table->pools[i], limit, least, error))
			return false;
	}
	return quota_minimums_fit(table, limit, error);
}
