/* slab/quota/slot.h: what the rest of the store needs to know about pools. See README.md. */
#ifndef SLAB_QUOTA_SLOT_H
#define SLAB_QUOTA_SLOT_H

#include "slab/class.h"

#define QUOTA_PAGES_LEAST 12u /* a pool with this many pages can store items of all sizes */

/* ---------------------------------------------------------------- install.c */

void quota_init(struct store *st);
void quota_fini(struct store *st);

/* Makes the classes and ghosts of all slots below COUNT. False if there is no memory. */
bool quota_slots_make(struct store *st, unsigned count) REQUIRES(st->grow_lock);

/* What a memory file has for each slot. */
struct quota_saved {
	char name[QUOTA_NAME_MAX + 1];
	uint8_t eviction;
};

/* Fills SAVED up to the last slot that has pages, and returns the number of those slots. */
unsigned quota_save(const struct store *st, struct quota_saved saved[QUOTA_SLOTS]);

/* Makes the COUNT slots of SAVED in a new store. False if they are invalid, or without memory. */
bool quota_load(struct store *st, struct slice saved, unsigned count);

/* Frees replaced tables. It waits for readers, so the caller holds no lock. */
void quota_free_replaced(struct store *st);

/* ---------------------------------------------------------------- limits.c */

/* Computes the quotas again, after a change of the table or of the usable memory. */
void quota_limits_update(struct store *st) REQUIRES(st->pages_lock);

/* Scans before a lower maximum evicts. The first may be partial, and the second counts the hot items. */
#define QUOTA_GRACE_SCANS 3u

/* Takes SCANS off the grace period of SLOT, if it has one. Takes the PAGES lock. */
void quota_grace_shorten(struct store *st, unsigned slot, unsigned scans);

/* Adds CHANGE to the pages of SLOT. */
void quota_charge(struct store *st, unsigned slot, int change) REQUIRES(st->pages_lock);

/* Whether C's pool is below its minimum, and another pool can give it a page. */
bool quota_is_owed(const struct store *st, const struct slab_class *c);

/* The equal share of each pool that holds memory, in pages. */
uint32_t quota_share(const struct store *st);

/* Whether the quotas let FROM give a page to TO. Class 0 stands for the free pages. */
bool quota_may_move(const struct store *st, const struct slab_class *from,
    const struct slab_class *to) REQUIRES(st->mover.lock);

/* The most bytes that the pages of SLOT can have. */
uint64_t quota_capacity(const struct store *st, unsigned slot);

/* ---------------------------------------------------------------- subset.c */

/* The class of SLOT for a chunk of SIZE bytes, at most CHUNK_MAX. Takes no lock. */
uint32_t quota_class_peek(const struct store *st, unsigned slot, uint32_t size);
uint32_t quota_class_count(struct store *st, unsigned slot, uint32_t size);

/* The same for a caller that will allocate the chunk. */
static inline uint32_t
quota_class(struct store *st, unsigned slot, uint32_t size)
{
	return store_has_pools(st) ? quota_class_count(st, slot, size) : class_for(st, size);
}

static inline uint32_t
quota_class_of_key(struct store *st, const struct store_key *key, uint32_t size)
{
	return store_has_pools(st) ? quota_class_count(st, quota_slot(st, key), size)
				   : class_for(st, size);
}

/* ---------------------------------------------------------------- strays.c */

/* The slot of IT's key. Without a lock, the result is some valid slot. */
unsigned item_home(const struct store *st, const struct item *it);

/* Makes maintenance walk SLOT. */
void strays_expect(struct store *st, unsigned slot);

/* A chunk of the linked item IT has been put into C, where a walk may have passed already. */
static inline void
strays_note(struct store *st, const struct slab_class *c, const struct item *it)
{
	if (store_has_pools(st) && item_home(st, it) != c->slot)
		strays_expect(st, c->slot);
}

/* Whether the first walks after a change have yet to finish SLOT. */
static inline bool
strays_are_unsorted(const struct quota_slot *slot)
{
	return load_relaxed(&slot->sorted) != load_relaxed(&slot->changes);
}

static inline bool
store_has_unsorted_strays(const struct store *st)
{
	for (unsigned slot = 0; slot < slots_made(st); slot++)
		if (strays_are_unsorted(&st->slots[slot]))
			return true;
	return false;
}

/* With store_options.keeps_strays: whether the pool of its key would not evict IT. No other pool may
 * do so then, even if a write fails. */
bool stray_is_kept(const struct store *st, const struct item *it);

/* Whether IT, an item of C, waits to move to a pool that would not evict it. */
bool stray_is_awaited(const struct store *st, const struct slab_class *c, const struct item *it);

/* A slice of the walk, for the maintenance thread. Returns whether there is more to do now. */
bool strays_maintenance(struct store *st);

#endif
