/* slab/headroom/memory_ceiling.c: see memory_ceiling.h. */
#include "slab/headroom/memory_ceiling.h"

#include <sys/param.h>

#include "slab/evict.h"
#include "slab/index.h"
#include "slab/quota/slot.h"
#include "slab/sampling/census.h"

#define GROWTH_PART 8u
#define GROWTH_MOST (UINT64_C(64) << 20)

_Thread_local bool memory_ceiling_applies;

bool
memory_ceiling_exists(const struct store *st)
{
	return load_relaxed(&st->pages_ceiling) != 0;
}

bool
store_keeps_items(const struct store *st)
{
	for (unsigned slot = 0; slot < slots_made(st); slot++)
		if (!eviction_takes_any(load_relaxed(&st->slots[slot].eviction)))
			return true;
	return false;
}

bool
store_would_keep_items(const struct quota_table *table, enum store_eviction eviction)
{
	for (const struct quota_pool *p = table->pools; p < table->pools + table->count; p++)
		if (!eviction_takes_any(p->has_eviction ? p->eviction : eviction))
			return true;
	return false;
}

/* The write reserve needs addresses above the ceiling. */
void
memory_ceiling_review(struct store *st)
{
	const uint32_t wanted = (uint32_t)(st->options.memory_ceiling >> st->page_shift);
	const uint32_t most = st->pages_max - write_reserve_pages(st);

	if (wanted == 0 || memory_ceiling_exists(st) || !store_keeps_items(st))
		return;
	store_relaxed(&st->pages_ceiling, MAX(st->pages_limit, MIN(wanted, most)));
}

uint64_t
memory_ceiling(const struct store *st)
{
	const uint32_t pages = load_relaxed(&st->pages_ceiling);

	return (uint64_t)MAX(pages, load_relaxed(&st->pages_limit)) << st->page_shift;
}

static bool
has_ceiling(const struct store *st, unsigned slot)
{
	return memory_ceiling_exists(st) &&
	    !eviction_takes_any(load_relaxed(&st->slots[slot].eviction));
}

bool
memory_ceiling_covers(const struct store *st, unsigned slot)
{
	return memory_ceiling_applies && has_ceiling(st, slot);
}

double
share_without_ttl(const struct store *st)
{
	uint64_t keys = 0, expiring = 0;

	for (unsigned db = 0; db < store_databases_end(st); db++) {
		const struct store_keyspace space = store_keyspace(st, db);

		keys += space.keys;
		expiring += space.expiring;
	}
	return keys > expiring ? (double)(keys - expiring) / (double)keys : 0;
}

uint64_t
store_unevictable_bytes(const struct store *st)
{
	uint64_t kept = 0, volatile_bytes = 0;

	for (unsigned slot = 0; slot < slots_made(st); slot++) {
		const enum store_eviction policy = load_relaxed(&st->slots[slot].eviction);

		if (policy == STORE_EVICT_NONE)
			kept += write_reserve_slot_bytes(st, slot);
		else if (!eviction_takes_any(policy))
			volatile_bytes += write_reserve_slot_bytes(st, slot);
	}
	return kept + (uint64_t)((double)volatile_bytes * share_without_ttl(st));
}

/* ---------------------------------------------------------------- pages */

bool
memory_ceiling_has_room(const struct store *st)
{
	const uint64_t taken = (uint64_t)load_relaxed(&st->pages_held) +
	    load_relaxed(&st->pages_charged) + write_reserve_pages_inside(st);

	return memory_ceiling_exists(st) && taken << st->page_shift < memory_ceiling(st);
}

bool
memory_ceiling_is_in_use(const struct store *st)
{
	for (unsigned slot = 0; slot < slots_made(st); slot++)
		if (load_relaxed(&st->slots[slot].is_above_limit))
			return true;
	return false;
}

bool
memory_ceiling_take_page(struct store *st, struct slab_class *c)
{
	uint32_t page;
	bool has_gained;

	if (!memory_ceiling_covers(st, c->slot) || !memory_ceiling_has_room(st) ||
	    (page = page_pool_take(st, c->slot, RESERVE_BEYOND)) == NONE)
		return false;
	lock_take(&st->pages_lock);
	write_reserve_settle(st);
	lock_release(&st->pages_lock);
	lock_take(&c->lock);
	has_gained = class_add_page(st, c, page);
	lock_release(&c->lock);
	return has_gained;
}

void
memory_ceiling_count_draft(struct store *st, uint32_t before, uint32_t now)
{
	if (before == now)
		return;
	lock_take(&st->pages_lock);
	ASSERT(st->pages_drafted >= before);
	store_relaxed(&st->pages_drafted, st->pages_drafted - before + now);
	quota_limits_update(st);
	lock_release(&st->pages_lock);
}

/* ---------------------------------------------------------------- large keys */

void
store_spare_keys(struct store *st, bool (*is_spared)(struct slice name))
{
	store_release(&st->is_spared, is_spared);
}

bool
item_is_spared(const struct store *st, const struct item *it)
{
	bool (*const is_spared)(struct slice) = load_acquire(&st->is_spared);
	char name[UINT8_MAX];
	size_t len;

	if (is_spared == NULL)
		return false;
	len = load_relaxed(&it->nkey);
	chunk_read(name, it->data, len);
	return is_spared(slice_of(name, len));
}

void
memory_ceiling_halve_keys(struct store *st, bool halves)
{
	if (load_relaxed(&st->halves_keys) != halves)
		store_relaxed(&st->halves_keys, halves);
}

static bool
allows_large_keys(const struct store *st, unsigned slot)
{
	return memory_ceiling_exists(st) && !load_relaxed(&st->halves_keys) &&
	    load_relaxed(&st->slots[slot].eviction) == STORE_EVICT_NONE;
}

bool
memory_ceiling_limits_keys(const struct store *st)
{
	for (unsigned slot = 0; slot < slots_made(st); slot++)
		if (!allows_large_keys(st, slot))
			return false;
	return true;
}

/* A consumer must get rid of the element that it has popped, and a tree that is loaded may fill its
 * nodes differently. In a pool that cannot evict, only the memory limits those two. */
uint64_t
memory_ceiling_key_max(const struct store *st, unsigned slot)
{
	const uint64_t half = quota_capacity(st, slot) / 2;
	const bool is_consumer = write_reserve_access == RESERVE_ACCESS_ALL;

	if (eviction_takes_any(load_relaxed(&st->slots[slot].eviction))) {
		if (st->overdraft.is_open)
			return half + half / 2;
		return is_consumer ? half + half / 8 : half;
	}
	if (is_consumer || st->overdraft.is_open || memory_ceiling_covers(st, slot))
		return UINT64_MAX;
	if (!allows_large_keys(st, slot))
		return half;
	return load_relaxed(&st->replicated) ? memory_ceiling(st) / 2 : UINT64_MAX;
}

/* An item of BYTES keeps growing until its primary has heard that this node is full. */
static uint64_t
room_for_copy(uint64_t bytes)
{
	return bytes + MIN(bytes / GROWTH_PART, GROWTH_MOST);
}

/* Pages stay in their class after a delete, so only chunks in use count. */
uint32_t
memory_ceiling_cramped_slots(struct store *st, uint64_t margin)
{
	const uint64_t ceiling = memory_ceiling(st);
	const uint64_t held = (uint64_t)load_relaxed(&st->pages_held) << st->page_shift;
	const uint64_t drafted = (uint64_t)load_relaxed(&st->pages_drafted) << st->page_shift;
	uint64_t used = 0, largest;
	uint32_t slots = 0;

	if (held + MAX(room_for_copy(held), margin) < ceiling)
		return 0;
	for (unsigned slot = 0; slot < slots_made(st); slot++) {
		if (load_relaxed(&st->slots[slot].eviction) != STORE_EVICT_NONE)
			continue;
		used += write_reserve_slot_bytes(st, slot);
		slots |= UINT32_C(1) << slot;
	}
	largest = memory_ceiling_exists(st) && slots != 0 ? store_census_largest(st, slots) : 0;
	return used + MAX(room_for_copy(largest), margin) >= ceiling + drafted ? slots : 0;
}
