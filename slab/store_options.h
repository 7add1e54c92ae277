/* slab/store_options.h: how a store is set up. It is a part of slab/store.h, which includes it. */
#ifndef SLAB_STORE_OPTIONS_H
#define SLAB_STORE_OPTIONS_H

#include <stdbool.h>
#include <stddef.h>
#include <stdint.h>

/* EVICTION(symbol, name, text): each policy, once. */
#define STORE_EVICTIONS(EVICTION)                                                                  \
	EVICTION(S3FIFO, "s3fifo", "S3-FIFO: evict items that are read only once first")           \
	EVICTION(LRU, "lru", "evict the least recently used item of a sample")                     \
	EVICTION(LFU, "lfu", "evict the least frequently used item of a sample")                   \
	EVICTION(RANDOM, "random", "evict a random item")                                          \
	EVICTION(VOLATILE_LRU, "volatile-lru", "like lru, but only items with a TTL")              \
	EVICTION(VOLATILE_LFU, "volatile-lfu", "like lfu, but only items with a TTL")              \
	EVICTION(VOLATILE_RANDOM, "volatile-random", "like random, but only items with a TTL")     \
	EVICTION(VOLATILE_TTL, "volatile-ttl", "evict the item of a sample that expires first")    \
	EVICTION(NONE, "noeviction", "reject writes when memory is full")

enum store_eviction {
#define EVICTION(symbol, name, text) STORE_EVICT_##symbol,
	STORE_EVICTIONS(EVICTION)
#undef EVICTION
};

/* What a hit weighs when classes compete for pages: the chunk size of the class to the power of 1/2
 * (hits count most), 3/4 (balanced) or 1 (bytes). */
enum store_balance { STORE_BALANCE_HITS, STORE_BALANCE_BALANCED, STORE_BALANCE_BYTES };

struct store_options {
	size_t memory_limit; /* bytes for pages; the index comes on top */
	/* bytes that the rest of the process takes, see slab/budget.h; 0 = charge nothing */
	size_t process_overhead;
	bool tight_tables;    /* see there too */
	size_t memory_max;    /* bytes that store_limit_set may raise it to; 0 = see README.md */
	size_t memory_wanted; /* bytes; raises that default, even if references get slower */
	size_t item_size_max; /* bytes; the largest item: key, value and ITEM_OVERHEAD; 0 = 1 MiB */
	size_t memory_ceiling; /* bytes; see slab/headroom/memory_ceiling.h. 0 = none */
	/* bytes; the largest item that was accepted before, if that can exceed item_size_max */
	size_t item_size_ceiling;
	size_t item_size_common; /* bytes; see item_limit.h; 0 = item_size_max */
	/* what the limit counts beside key and value; 4 more for flags above 0 */
	unsigned item_overhead;
	unsigned index_power; /* the index starts with room for about 2^index_power items; 0 = 16 */
	unsigned threads;     /* threads that will call, to choose the number of stripes; 0 = 4 */
	unsigned load_threads; /* of THREADS, those that load it at startup (crew.h); 0 = 1 */
	unsigned subclasses;   /* of a large size class; 0 = by threads and memory_limit */
	unsigned split_pages;  /* a size class splits at so many pages; 0 = by memory_limit */
	unsigned chunk_min;    /* bytes; the smallest chunk, header included; 0 = 48 */
	/* chunk size of a class over that of the one before; 0 = the built-in sizes */
	double growth_factor;
	enum store_eviction eviction;
	unsigned eviction_samples; /* for the sampling policies; 0 = 5 */
	/* hits by which an item leaves the small queue for the main one; 1 to 3; 0 = 1 */
	unsigned promote_hits;
	enum store_balance balance;
	/* explicit huge pages where the system has some; it always asks for transparent ones */
	bool huge_pages;
	bool compress;      /* unless a pool has its own setting; see slab/compress/compressor.h */
	bool keeps_strays;  /* see stray_is_kept in slab/quota/slot.h */
	bool preallocate;   /* fault in all memory at once */
	bool by_page;       /* name chunks as stores above 8 GiB do; for tests of small stores */
	uint64_t hash_seed; /* random in production, so that no client can aim at one bucket */
	/* holds the pages, so that the next process can load them; NULL = anonymous memory */
	const char *memory_file;
	bool
	    has_sections; /* store_save will be given sections: reserve STORE_SECTIONS_ROOM for them */
	uint64_t wall;    /* with a memory file: the wall clock, in seconds */
	/* store_new calls this, unless NULL, in its own thread while it loads the memory file. DONE
	 * rises towards TOTAL, the bytes of the saved pages. It must not use the store. */
	void (*on_load)(void *context, uint64_t done, uint64_t total);
	void *load_context;
};

#endif
