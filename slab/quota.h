/* slab/quota.h: pools: parts of a store for the keys with a prefix, each with its own quota and
 * eviction policy. slab/quota/README.md explains the design.
 *
 * A *slot* is a pool's number in one store. Slot 0 is the default pool, which always exists. A pool
 * keeps its slot until it is removed; another pool may then get that slot.
 */
#ifndef SLAB_QUOTA_H
#define SLAB_QUOTA_H

#include "slab/quota/quota_table.h"
#include "slab/store.h"

#define QUOTA_SLOTS QUOTA_POOLS_MAX

/* An installed table. It never changes. */
struct quota_rules {
	/* For each first byte, a list of the slots with such a prefix, longest first. 0 ends it. */
	uint8_t first[UINT8_MAX + 1], next[QUOTA_SLOTS];
	const struct quota_pool *pools[QUOTA_SLOTS]; /* by slot; NULL = unused */
	uint64_t serial;                             /* grows with each installation, from 1 */
	struct quota_table table;
	struct quota_rules *older; /* private: replaced tables that wait to be freed */
};

/* Returns the installed table, or NULL if it is empty. Takes no lock. The result is valid until the
 * thread's next quiescent point or pause, and any call that allocates an item may be one. A thread
 * that has not joined may only compare it with NULL. */
static inline const struct quota_rules *
quota_rules(const struct store *st)
{
	/* It is the store's first field. Pairs with the release in quota_install. */
	return __atomic_load_n((struct quota_rules *const *)(const void *)st, __ATOMIC_ACQUIRE);
}

/* The slot of the key that is stored under NAME. Its settings are RULES->pools[slot]. */
unsigned quota_match(const struct quota_rules *rules, struct slice name);

/* The slot of KEY. The thread has joined, and may hold any lock. */
static inline unsigned
quota_slot(const struct store *st, const struct store_key *key)
{
	const struct quota_rules *rules = quota_rules(st);

	return likely(rules == NULL) ? 0 : quota_match(rules, slice_of(key->data, key->len));
}

/* False if the pool of NAME has journal=no. RULES may be NULL. */
static inline bool
quota_is_journaled(const struct quota_rules *rules, struct slice name)
{
	return rules == NULL || rules->pools[quota_match(rules, name)]->journal != QUOTA_OFF;
}

/* Any thread that holds no entry may call the functions below, at any time. */

/* Installs a copy of the valid TABLE without waiting for other threads. Quotas that do not fit the
 * store are adjusted. Maintenance moves the items that are in the wrong pool now, so install the
 * first table before it starts. False if there is no memory; the old table then stays. */
bool quota_install(struct store *st, const struct quota_table *table);

/* Copies the installed table to TABLE. Returns the number of installations so far. */
uint64_t quota_installed(struct store *st, struct quota_table *table);

/* The same by slot. A slot without a pool is zero. */
uint64_t quota_slots(struct store *st, struct quota_pool pools[QUOTA_SLOTS]);

/* The lowest maximum, in bytes, that quota_fits accepts. */
uint64_t quota_smallest_max(const struct store *st);

/* quota_table_fits for this store, which also needs a number of pages for each maximum. */
bool quota_fits(
    const struct store *st, const struct quota_table *table, char error[QUOTA_ERROR_SIZE]);

/* Whether some items may still be in the memory of another pool. */
bool quota_is_moving(const struct store *st);

/* Counters start at 0 with a new pool, and after store_stats_reset. */
struct quota_stats {
	struct quota_pool pool;
	uint64_t generation;           /* changes when another pool gets the slot */
	enum store_eviction eviction;  /* in effect */
	uint64_t min_bytes, max_bytes; /* in effect: whole pages */
	uint64_t memory;               /* bytes of its pages */
	uint64_t bytes, items;         /* as in struct store_stats */
	uint64_t hits, misses, sets;   /* misses: calls of store_missed */
	uint64_t evictions;            /* the sum of the next four */
	uint64_t evictions_max;        /* the pool was at its maximum */
	uint64_t evictions_memory;     /* the store was full */
	uint64_t evictions_rebalance;  /* the item's page left the pool */
	uint64_t evictions_peer;       /* another node had evicted the item */
	uint64_t expired;              /* or flushed */
	uint64_t refused_writes;       /* failed allocations; one command may try several */
	uint64_t refused_commands;     /* calls of quota_count_refusal */
	uint64_t compressed_items;
	uint64_t compressed_bytes, plain_bytes; /* of their values */
	double eviction_age; /* mean seconds from write to eviction, of the latest evictions */
};

/* False if no pool has SLOT. */
bool quota_stats(struct store *st, unsigned slot, struct quota_stats *stats);

/* Counts a client's read of KEY, unless slab/look.h or store_missed does. The thread has joined. */
void quota_count_read(struct store *st, const struct store_key *key, bool hit);

/* Counts a client's write of KEY that has failed for lack of memory. The thread has joined. */
void quota_count_refusal(struct store *st, const struct store_key *key);

#endif
