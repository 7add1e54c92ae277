/* slab/store_stats.h: a store's statistics. It is a part of slab/store.h, which includes it. */
#ifndef SLAB_STORE_STATS_H
#define SLAB_STORE_STATS_H

#include <stdbool.h>
#include <stddef.h>
#include <stdint.h>

#include "base/advice.h"
#include "base/key_name.h"

struct store;

struct store_stats {
	uint64_t items, bytes;       /* bytes: what the items ask for, headers included */
	uint64_t copies, copy_bytes; /* of the items, those with STORE_COPY */
	uint64_t total_items;        /* values stored so far */
	uint64_t evictions, evicted_unfetched, evicted_active;
	uint64_t reclaimed, expired_unfetched; /* dead items that were unlinked */
	uint64_t walked;                       /* of those, the ones that a walk found */
	uint64_t no_memory;                    /* allocations that failed */
	uint64_t pages_moved;
	uint64_t rescued, rescued_pieces; /* live chunks of emptied pages, which were copied */
	uint64_t reclaimed_in_moves;      /* dead items in them */
	uint64_t busy_in_moves;           /* chunks that were in use when the mover came */
	bool moving;                      /* the mover empties a page */
	uint64_t ghost_hits, promotions, direct_reclaims;
	uint64_t memory_limit, memory_used,
	    memory_free; /* bytes of pages: all, in classes, in the pool */
	uint64_t reserve_bytes, reserve_used, reserve_exhausted; /* see write_reserve.h */
	uint64_t memory_ceiling, memory_above_limit;             /* see memory_ceiling.h */
	/* bytes of pages used at least once; all of the limit when only the reserve is left */
	uint64_t memory_taken;
	uint64_t classes_split; /* size classes with pages in several subclasses */
	uint64_t index_bytes, index_buckets, overflow_buckets;
	uint64_t read_retries;                 /* torn reads */
	uint64_t found_expired, found_flushed; /* look-ups of any verb that met a dead item */
	size_t page_size;
	unsigned classes;
};
void store_stats(struct store *st, struct store_stats *stats);

/* The keys of one database, without STORE_COPY. A dead item counts until it is unlinked. */
struct store_keyspace {
	uint64_t keys, expiring;
	uint64_t expiring_hashes; /* keys of the type STORE_EXPIRING_HASH */
};
struct store_keyspace store_keyspace(const struct store *st, unsigned db);

/* No database from this one on has had a key. It is at least KEY_LOW_DATABASES. */
unsigned store_databases_end(const struct store *st);

/* Whether a high database has had a key or a flush mark, or the second function was called. Files
 * then need a format that release 0.4.0 refuses. It is true before observers hear of the change. */
bool store_uses_high_databases(const struct store *st);
void store_use_high_databases(struct store *st);

struct store_class_stats {
	uint32_t chunk_size, chunks_per_page;
	uint64_t pages, used_chunks, free_chunks;
	uint64_t items, bytes;            /* bytes: what they ask for */
	uint64_t small_items, main_items; /* items in each queue */
	uint64_t evicted, evicted_nonzero, evicted_unfetched, evicted_active, no_memory, reclaimed,
	    walked, expired_unfetched;
	uint64_t evicted_time; /* seconds for which the item evicted last had not been read */
	/* Means over the last few hundred evicted items: seconds since they were written, seconds
	 * since they were read or written (up to STORE_AGE_EXACT), and the share that was never
	 * read. */
	double evicted_age, evicted_idle, evicted_unread;
	uint64_t ghost_hits, promotions, direct_reclaims, pages_in, pages_out;
	uint64_t sets, hits, deletes, touches; /* counted by the store */
	uint32_t age; /* seconds for which the item next in line has not been read */
};

/* Fills *STATS for class number SLAB_CLASS, 1 to store_stats.classes; false for any other
 * number. */
bool store_class_stats(struct store *st, unsigned slab_class, struct store_class_stats *stats);

/* Why a read has missed. UNKNOWN: it was never there, or is gone for so long that nobody
 * remembers: a store of twice the memory would not have it either. */
enum store_miss {
	STORE_MISS_EVICTED,
	STORE_MISS_EXPIRED,
	STORE_MISS_DELETED,
	STORE_MISS_FLUSHED,
	STORE_MISS_UNKNOWN,
	STORE_MISSES
};

/* All are estimates by the sample. A miss counts once: not again before the key is stored. */
struct store_misses {
	uint64_t first[STORE_MISSES]; /* by enum store_miss */
	uint64_t one_in;              /* the sample has one key of so many */

	/* Within the last two hours, or the last one at least: misses, and how many of them would
	 * be hits with more memory, one for each of ADVICE_PERCENTS. */
	uint64_t lately, saved[ADVICES];

	/* Whether SAVED is to be believed. The store cannot tell how much random, volatile-random,
	 * volatile-ttl and noeviction would save. */
	bool advises;
};
void store_misses(const struct store *st, struct store_misses *misses);

/* For an item that comes from another server: set its store_view.age, to at most STORE_AGE_EXACT, or
 * its store_view_hits, to at most 122. Observers are not told. The caller holds no stripe. */
struct store_key;
void store_set_age(struct store *st, const struct store_key *key, uint64_t seconds);
void store_set_hits(struct store *st, const struct store_key *key, unsigned hits);

#endif
