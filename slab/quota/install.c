/* slab/quota/install.c: installs tables of pools, and matches keys against them.
 *
 * GROW lets one thread install at a time. A slot's classes are made before the table that uses them
 * is published, and they are never freed, so a stale slot number does no harm.
 */
#include <stdio.h>
#include <stdlib.h>

#include "slab/ghost.h"
#include "slab/headroom/memory_ceiling.h"
#include "slab/maintenance.h"
#include "slab/quota/slot.h"
#include "slab/stats.h"
#include "slab/thread.h"

static_assert(offsetof(struct store, rules) == 0, "see quota_rules");
static_assert(QUOTA_PREFIX_MAX <= KEY_HEAD_MAX, "a name has enough of its key");

static inline bool
has_prefix(struct slice key, const struct quota_pool *p)
{
	if (key.len < p->prefix_len)
		return false;
	for (size_t i = p->prefix_len; i-- > 0;)
		if (key.ptr[i] != p->prefix[i])
			return false;
	return true;
}

unsigned
quota_match(const struct quota_rules *rules, struct slice name)
{
	const struct slice key = key_name_parse(name).head;
	unsigned slot = key.len > 0 ? rules->first[(unsigned char)key.ptr[0]] : 0;

	while (slot != 0 && !has_prefix(key, rules->pools[slot]))
		slot = rules->next[slot];
	return slot;
}

/* ---------------------------------------------------------------- assigning slots */

static const struct quota_pool *
pool_in(const struct quota_rules *rules, unsigned slot)
{
	return rules != NULL ? rules->pools[slot] : NULL;
}

static bool
same_prefix(const struct quota_pool *a, const struct quota_pool *b)
{
	if (a == NULL || b == NULL)
		return a == b;
	return a->prefix_len == b->prefix_len && has_prefix(slice_of(a->prefix, a->prefix_len), b);
}

/* The reasons to give a slot to a pool, best first. */
enum fit { FIT_NAME, FIT_PREFIX, FIT_EMPTY, FIT_ANY };

static bool
slot_fits(const struct store *st, unsigned slot, const struct quota_pool *p, enum fit fit)
{
	if (fit == FIT_NAME)
		return strcmp(st->slots[slot].name, p->name) == 0;
	if (fit == FIT_PREFIX)
		return same_prefix(pool_in(st->rules, slot), p);
	return fit == FIT_ANY || load_relaxed(&st->slots[slot].pages) == 0;
}

static void
rules_add(struct quota_rules *rules, unsigned slot, const struct quota_pool *p)
{
	uint8_t *link = &rules->first[(unsigned char)p->prefix[0]];

	while (*link != 0 && rules->pools[*link]->prefix_len > p->prefix_len)
		link = &rules->next[*link];
	rules->pools[slot] = p;
	rules->next[slot] = *link;
	*link = (uint8_t)slot;
}

/* Gives each pool of RULES a slot. Returns the highest. */
static unsigned
slots_assign(const struct store *st, struct quota_rules *rules) REQUIRES(st->grow_lock)
{
	bool is_placed[QUOTA_POOLS_MAX] = {false};
	unsigned highest = 0;

	rules->pools[0] = &rules->table.pools[0];
	for (enum fit fit = FIT_NAME; fit <= FIT_ANY; fit++) {
		for (unsigned i = 1; i < rules->table.count; i++) {
			const struct quota_pool *p = &rules->table.pools[i];
			unsigned slot = 1;

			while (slot < QUOTA_SLOTS &&
			    (rules->pools[slot] != NULL || !slot_fits(st, slot, p, fit)))
				slot++;
			if (is_placed[i] || slot == QUOTA_SLOTS)
				continue;
			rules_add(rules, slot, p);
			is_placed[i] = true;
			highest = slot > highest ? slot : highest;
		}
	}
	return highest;
}

bool
quota_slots_make(struct store *st, unsigned count)
{
	ASSERT(count <= QUOTA_SLOTS);
	for (unsigned slot = st->nslots; slot < count; slot++) {
		if (ghost_init(st, slot) != 0)
			return false;
		classes_add_slot(st, slot);
		store_release(&st->nslots, slot + 1); /* pairs with the acquire in slots_made */
	}
	return true;
}

/* ---------------------------------------------------------------- installing */

/* An unused slot keeps its policy while its items move out. */
static void
policies_set(struct store *st, const struct quota_rules *rules)
{
	bool lfu = false;

	for (unsigned slot = 0; slot < QUOTA_SLOTS; slot++) {
		const struct quota_pool *p = pool_in(rules, slot);

		if (p == NULL && slot != 0)
			continue;
		store_relaxed(&st->slots[slot].eviction,
		    p != NULL && p->has_eviction ? p->eviction : st->options.eviction);
		lfu |= eviction_is_lfu(st->slots[slot].eviction);
	}
	store_relaxed(&st->lfu, lfu);
	store_relaxed(&st->heat_full, lfu ? UINT32_MAX : HEAT_FETCHED | HITS_MAX);
}

static void
slots_rename(struct store *st, const struct quota_rules *rules) REQUIRES(st->grow_lock)
{
	for (unsigned slot = 1; slot < st->nslots; slot++) {
		const struct quota_pool *p = pool_in(rules, slot);
		struct quota_slot *s = &st->slots[slot];

		if (p == NULL ||
		    (pool_in(st->rules, slot) != NULL && strcmp(s->name, p->name) == 0))
			continue;
		memcpy(s->name, p->name, sizeof(s->name));
		(void)add_relaxed(&s->generation, 1);
		stats_restart_slot(st, slot);
	}
}

static void
publish(struct store *st, struct quota_rules *rules) REQUIRES(st->grow_lock)
{
	struct quota_rules *old = st->rules;
	bool keys_move = false;

	for (unsigned slot = 1; slot < QUOTA_SLOTS; slot++)
		keys_move |= !same_prefix(pool_in(old, slot), pool_in(rules, slot));
	lock_take(&st->pages_lock);
	st->installs++;
	if (rules != NULL)
		rules->serial = st->installs;
	policies_set(st, rules);
	memory_ceiling_review(st);
	store_release(&st->rules, rules);
	/* Release: the walk that sees the change also sees the table. */
	for (unsigned slot = 0; keys_move && slot < st->nslots; slot++)
		(void)__atomic_fetch_add(&st->slots[slot].changes, 1, __ATOMIC_RELEASE);
	quota_limits_update(st);
	if (old != NULL) {
		old->older = st->replaced;
		store_relaxed(&st->replaced, old);
	}
	lock_release(&st->pages_lock);
}

bool
quota_install(struct store *st, const struct quota_table *table)
{
	struct quota_rules *rules = NULL;
	bool made;

	ASSERT(table->count >= 1 && table->count <= QUOTA_POOLS_MAX);
	if (!quota_table_is_empty(table)) {
		if ((rules = calloc(1, sizeof(*rules))) == NULL)
			return false;
		rules->table = *table;
	}
	lock_take(&st->grow_lock);
	made = rules == NULL || quota_slots_make(st, slots_assign(st, rules) + 1);
	if (made) {
		slots_rename(st, rules);
		publish(st, rules);
	} else {
		free(rules);
	}
	lock_release(&st->grow_lock);
	(void)maintenance_wake(st);
	return made;
}

void
store_eviction_set(struct store *st, enum store_eviction eviction)
{
	ASSERT(eviction <= STORE_EVICT_NONE);
	lock_take(&st->pages_lock);
	store_relaxed(&st->options.eviction, eviction);
	policies_set(st, st->rules);
	memory_ceiling_review(st);
	quota_limits_update(st);
	lock_release(&st->pages_lock);
	(void)maintenance_wake(st);
}

uint64_t
quota_installed(struct store *st, struct quota_table *table)
{
	uint64_t installs;

	quota_table_init(table);
	lock_take(&st->pages_lock);
	if (st->rules != NULL)
		*table = st->rules->table;
	installs = st->installs;
	lock_release(&st->pages_lock);
	return installs;
}

uint64_t
quota_slots(struct store *st, struct quota_pool pools[QUOTA_SLOTS])
{
	uint64_t installs;

	memset(pools, 0, QUOTA_SLOTS * sizeof(pools[0]));
	lock_take(&st->pages_lock);
	for (unsigned slot = 0; st->rules != NULL && slot < QUOTA_SLOTS; slot++)
		if (st->rules->pools[slot] != NULL)
			pools[slot] = *st->rules->pools[slot];
	installs = st->installs;
	lock_release(&st->pages_lock);
	return installs;
}

static void
rules_free_list(struct quota_rules *list)
{
	while (list != NULL) {
		struct quota_rules *older = list->older;

		free(list);
		list = older;
	}
}

void
quota_free_replaced(struct store *st)
{
	struct quota_rules *list;

	if (load_relaxed(&st->replaced) == NULL)
		return;
	lock_take(&st->pages_lock);
	list = st->replaced;
	store_relaxed(&st->replaced, NULL);
	lock_release(&st->pages_lock);
	thread_await_readers();
	rules_free_list(list);
}

void
quota_init(struct store *st)
{
	st->nslots = st->npools = 1;
	for (unsigned slot = 0; slot < QUOTA_SLOTS; slot++)
		st->slots[slot].max = st->slots[slot].ceiling = NONE;
	policies_set(st, NULL);
}

void
quota_fini(struct store *st)
{
	rules_free_list(st->replaced);
	free(st->rules);
}

/* ---------------------------------------------------------------- the memory file */

unsigned
quota_save(const struct store *st, struct quota_saved saved[QUOTA_SLOTS])
{
	unsigned count = 1;

	memset(saved, 0, QUOTA_SLOTS * sizeof(*saved));
	for (unsigned slot = 0; slot < st->nslots; slot++) {
		(void)snprintf(
		    saved[slot].name, sizeof(saved[slot].name), "%s", st->slots[slot].name);
		saved[slot].eviction = (uint8_t)st->slots[slot].eviction;
		if (st->slots[slot].pages > 0)
			count = slot + 1;
	}
	return count;
}

bool
quota_load(struct store *st, struct slice saved, unsigned count)
{
	const struct quota_saved *slots = (const void *)saved.ptr;
	bool made;

	if (count == 1)
		return true;
	if (count > QUOTA_SLOTS || saved.len != count * sizeof(*slots))
		return false;
	for (unsigned slot = 1; slot < count; slot++) {
		if (slots[slot].eviction > STORE_EVICT_NONE)
			return false;
		memcpy(st->slots[slot].name, slots[slot].name, QUOTA_NAME_MAX);
		st->slots[slot].eviction = slots[slot].eviction;
	}
	lock_take(&st->grow_lock);
	made = quota_slots_make(st, count);
	lock_release(&st->grow_lock);
	for (unsigned slot = 1; slot < st->nslots; slot++)
		st->slots[slot].changes++;
	return made;
}
