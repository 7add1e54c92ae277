/* slab/state.h: struct store, and the parts that lie within it. A file that reads or writes fields
 * of a store includes this header; for a prototype the declaration in store.h is enough.
 *
 * slab/README.md says which lock guards what, and in which order a thread takes them.
 */
#ifndef SLAB_STATE_H
#define SLAB_STATE_H

#include "base/atomics.h"
#include "base/lock.h"
#include "slab/flash/stubs.h"
#include "slab/quota.h"
#include "slab/reserve.h"
#include "slab/store.h"

#define CACHE_LINE       64
#define CLASSES_MAX      192 /* in one set, which has a class for each size */
#define SUBCLASSES_MAX   8u  /* sets of one pool; see subclass.h */
#define SPLIT_SLOTS      4u  /* later slots have one set, because each costs addresses per thread */
#define CLASS_SETS       (QUOTA_SLOTS + SPLIT_SLOTS * (SUBCLASSES_MAX - 1))
#define CLASS_IDS        ((size_t)CLASSES_MAX * CLASS_SETS)
#define NONE             UINT32_MAX /* the number of no page; an expiry later than any */
#define HASH_SECRET_SIZE 192u
#define MISSED_KEYS      16384u
#define MOMENTS_MAX      8u
#define JOIN_LOCKS       64u
#define LEAVING_MAX      8u   /* no move begins while so many pages wait for readers */
#define LEAVING_ROOM     128u /* so many may wait, with those that were vacant */
#define THRIFTY_BELOW    (512u << 20)

/* Bytes that are readable behind the last page: a reader without a lock may use a stale length. */
#define READ_MARGIN 65536u

/* An empty page that belongs to no class. The mover hands it to class TO (0 = the pool) once the
 * readers are gone that may still use it. NUMBER counts the pages that have left a class, from
 * 1. */
struct leaving {
	uint32_t page, to;
	uint64_t number;
};

/* LOCK guards all fields but those marked atomic, and PAGE: that is written under LOCK and read by
 * anybody. */
struct mover {
	struct lock lock;
	struct leaving leaving[LEAVING_ROOM]; /* oldest first */
	unsigned nleaving;
	uint64_t left;       /* the NUMBER given last */
	uint64_t gone;       /* atomic: no reader uses the pages up to this NUMBER */
	uint32_t page;       /* the page being emptied; NONE = no page */
	uint32_t from, to;   /* the classes that lose and get it; TO 0 = the system */
	uint32_t cursor;     /* its chunk that comes next */
	unsigned passes;     /* walks over the page so far */
	unsigned waited;     /* of them, those that left a chunk to the maintenance thread */
	bool waits;          /* the present walk has left one */
	bool is_forced;      /* the move may evict shielded items */
	bool is_to_flash;    /* it moves values out, and evicts no other items */
	bool is_optional;    /* it only saves fresh memory, and is not worth an eviction */
	uint32_t gave_up;    /* see mover_gave_up */
	uint32_t busy_pages; /* given up in a row, if mover_gave_up */
	uint32_t takes_seen; /* the store's PAGE_TAKES when vacant.c last found no more */

	/* The balancer's window; see balance.c. */
	uint64_t window_requests; /* hits and sets until the window began */
	uint64_t window_bytes;    /* bytes set until then */
	uint32_t moves_left;      /* pages that may still move in this window */
	uint32_t top_ups_left;    /* pages that balance_top_up may still take in this window */
	uint64_t mark_bytes;      /* bytes set until the last mark */
};

/* What became of the chunks of emptied pages. Written under the mover's lock, read by anybody. */
struct move_counters {
	uint64_t rescues, piece_rescues, reclaims, busy;
};

/* What the sequence number was at the begin of each of the last AGE_PERIODS seconds, of as many
 * periods of 4 seconds, of 16, and so on: so a number tells how old a change is. The maintenance
 * thread writes it, any thread reads it; all fields are atomic. */
#define AGE_LEVELS  14u
#define AGE_PERIODS 16u

struct ages {
	uint32_t noted; /* the clock when the thread wrote last; 0 = never */
	uint64_t begins[AGE_LEVELS][AGE_PERIODS];
};

struct observer {
	store_observer *call; /* NULL = this slot was never taken */
	void *context;
	bool on; /* atomic */
};

/* The counters of a slot since the store was made. */
struct slot_counters {
	uint64_t refused_commands;
	uint64_t hits, misses, sets, expired, refused;
	uint64_t evicted, evicted_at_max, evicted_for_pool, evicted_by_peer;
};

/* See slab/quota/README.md. */
struct quota_slot {
	/* Written under PAGES, read by anybody. Amounts are pages; NONE = no limit. */
	uint32_t pages, min, guarantee, max, ceiling;
	enum store_eviction eviction;
	bool is_unused; /* no pool has the slot */

	/* The same. A lower MAX waits for some scans of the compressor, with this ceiling; 0 = none. */
	uint32_t grace, grace_scans;

	/* Written under GROW. */
	uint32_t ghost_buckets;
	struct reserve ghost;
	char name[QUOTA_NAME_MAX + 1]; /* of the pool that had it last */
	uint64_t generation;

	/* Written under PAGES; see write_reserve.h. FULL_AT is 0, or the bytes in use when pages ran out. */
	uint32_t borrowed;
	uint64_t full_at;
	bool is_above_limit; /* see memory_ceiling.h; FULL_AT is its limit then */

	uint32_t changes, sorted; /* atomic: changes of prefixes, and those that a walk has seen */
	bool has_strays;          /* atomic */
	uint32_t walks;           /* the maintenance thread's: since SORTED last changed */
	uint32_t walk_at, rest;   /* the maintenance thread's: when to walk again, and the pause */

	uint32_t leaving; /* written under MOVE: of PAGES, those that wait for readers */
	struct slot_counters at_reset; /* PAGES */
	uint64_t refused_commands;     /* atomic */
	uint32_t claim_at;             /* atomic: the second after it last had to evict, or 0 */

	uint32_t advance; /* MOVE: pages; see compact.h */
	bool lacks_spare; /* atomic: see balance_claim_spare */

	uint64_t until_review
	    __attribute__((aligned(CACHE_LINE))); /* atomic: bytes; see subset.c */
};

/* The current or last walk of compact.c. Only the maintenance thread uses it, or a load. */
struct compaction {
	bool is_walking;
	uint32_t page, chunk, rank; /* RANK: within the tree of that chunk */
	uint32_t rest;              /* slices before the next walk */
	uint64_t saved;             /* bytes */

	/* The store when the walk began. BEGAN is 1 + the clock, or 0 before the first walk. */
	uint32_t began, pages_held, pages_limit;
	uint64_t seqno;
};

/* Where the maintenance thread looks for strays. */
struct stray_walk {
	uint32_t class_id;                 /* atomic; 0 = no walk */
	uint32_t slot, place, page, chunk; /* PLACE: in the class's list of pages */
	uint32_t changes;                  /* of the slot when the walk began */
	uint32_t full_slots;               /* a bit for each slot that could make no room */
	bool has_moved;
	bool left_room; /* atomic: strays may have left pages to spare */
};

/* See overdraft.h. Apart from NODES, it changes only while one thread uses the store. */
struct overdraft {
	bool is_open, has_failed;
	uint32_t time;            /* up to which the clock may be moved */
	uint64_t nodes;           /* atomic: that trees have taken since they were last compacted */
	uint32_t page_takes;      /* the store's, after the last compact_all */
	uint32_t exhausted_slots; /* a bit for each slot that got no room at that time */
};

/* What store_census_largest has found. Only its caller uses this. */
struct largest_item {
	uint64_t hash, random;
	uint32_t ref; /* 0 = none; it may be stale */
};

/* All atomic. See slab/flash. */
struct flash_totals {
	uint64_t default_items, bytes, moves; /* the first takes the place of items_in[0] */
	uint64_t bytes_in[FLASH_FILES_MAX];
	uint64_t ids[FLASH_FILES_MAX]; /* of the files; see store_flash_attach */
	uint64_t items_in[QUOTA_SLOTS];
	uint32_t debt[QUOTA_SLOTS]; /* pages that stubs have borrowed; see share.c */
	uint64_t evictions[FLASH_EVICTIONS];
	uint64_t surplus[QUOTA_SLOTS] __attribute__((aligned(CACHE_LINE))); /* see share.c */
};

/* It changes only while one thread uses the store. */
struct flash_tier {
	struct store_flash file; /* all zero without one */
	stub_observer *observer;
	void *observer_context;
	struct flash_totals *totals;
};

struct store {
	/* Each request reads these; they change seldom. */
	struct quota_rules *rules; /* first: see quota_rules. Changes under GROW and PAGES */
	char *chunk_base;          /* CHUNK_UNIT before the arena; see ref.h */
	struct stripe *stripes;
	struct bucket *buckets;
	uint16_t *page_class; /* the class of each page; 0 = none */
	uint16_t *page_cut;   /* BY_PAGE: CHUNK_UNITs from one chunk of a page to the next */
	struct thread_counters *threads;
	uint64_t
	    flush_horizon;    /* no item above this sequence number is flushed; see flush_marks.c */
	uint64_t stripe_bits; /* the bits of a hash that choose its stripe */
	uint32_t page_shift, page_size;
	uint32_t page_ref_shift; /* a page has 2^PAGE_REF_SHIFT references */
	bool by_page;            /* a reference is a page and the number of a chunk; see ref.h */
	uint32_t now;
	uint32_t nbuckets;
	uint32_t heat_full;    /* atomic: a hit does not raise an item's hit counter from here on */
	bool lfu;              /* atomic: some pool has the hit counters of LFU */
	bool has_pools;        /* atomic; see store_has_pools */
	bool replicated;       /* atomic; see store_replicated */
	uint64_t flush_seqno;  /* items up to this sequence number are gone */
	uint64_t flushes;      /* how often FLUSH_SEQNO or a flush mark has risen */
	uint32_t moment_count; /* atomic: of MOMENTS */
	char hash_secret[HASH_SECRET_SIZE] __attribute__((aligned(CACHE_LINE)));

	/* All atomic. Each write changes SEQNO, so any field beside it would cost another transfer. */
	uint64_t seqno __attribute__((aligned(CACHE_LINE))); /* the sequence number given last */
	uint64_t items __attribute__((aligned(CACHE_LINE))); /* see items_roughly */
	uint64_t held __attribute__((aligned(CACHE_LINE)));  /* bytes in unfinished large values */

	/* Each writer reads these; see seqno.c. All atomic. */
	uint64_t version_stride __attribute__((aligned(CACHE_LINE))); /* 0 = all numbers */
	uint64_t version_stride_until;
	uint64_t version_late; /* 0 = none */

	/* Set when the store is made. */
	struct store_options options __attribute__((aligned(CACHE_LINE)));
	struct sampled *sampled;
	struct compressor *compressor; /* atomic; NULL until a pool is to be compressed */
	struct flush_marks *marks;
	struct codec *codec;
	struct flash_tier flash;
	store_clock_source *clock_source; /* NULL = the clock has no milliseconds */
	void *clock_context;
	uint32_t nclasses, piece_class, chunk_max; /* classes are those of the first set */
	uint32_t node_class, node_size;            /* for trees */
	uint32_t stash_unit;        /* a stash gets a chunk for so many in use; see stash.h */
	uint32_t stash_unit_roomy;  /* the same while there are free pages */
	uint32_t layout_pages;      /* the limit for which the size classes were chosen */
	uint32_t pages_max;         /* pages that there are addresses for */
	uint32_t pages_ceiling;     /* atomic; see memory_ceiling.h; 0 = none, or none yet */
	uint8_t *size_class;        /* the class for a size in CHUNK_UNITs, rounded up */
	struct slab_class *classes; /* numbered from 1 to classes_made */
	uint16_t slot_base[QUOTA_SLOTS + 1]; /* how many classes the slots before this one have */
	uint8_t set_slot[CLASS_SETS];
	struct observer observers[STORE_OBSERVERS_MAX];
	unsigned nobservers;
	bool (*is_spared)(struct slice name); /* atomic; see store_spare_keys */
	struct reserve arena, table, overflow, counters, class_sets;
	struct reserve presence; /* see presence.h */
	uint32_t
	    databases_used; /* atomic: a bit for each store_database_class from 1 on that has had a key */
	unsigned hint_shift;                  /* from a hash to its place in PIECE_HINTS */
	uint64_t databases_end;               /* atomic: see store_databases_end */
	struct store_keyspace *high_keyspace; /* atomic fields, by database; see keyspace.h */
	struct hidden_names *hidden;          /* see hidden.h */
	struct reserve piece_hints;           /* see seek.h */
	int memory_fd;                        /* of the memory file, -1 without one */
	bool memory_is_new;                   /* the memory file was empty */
	bool saves; /* there is room for what store_save writes beside it */

	/* PAGES guards these. */
	struct lock pages_lock __attribute__((aligned(CACHE_LINE)));
	struct page *pages;
	uint32_t pages_limit; /* pages within the memory limit */
	uint32_t pages_made;  /* pages below this number have been used at least once */
	uint32_t free_page;   /* the first of the free pages, which form a list */
	uint32_t free_pages;
	uint32_t free_last;      /* the end of that list, unless it is empty */
	uint32_t free_released;  /* pages at the end of that list that have no memory */
	uint32_t released_at;    /* when those pages were last released anew; see budget.c */
	uint64_t room;           /* bytes, of store_room_set */
	uint64_t claim;          /* bytes, of store_room_claim */
	uint32_t claimed_at;     /* when a claim last needed at least half of those */
	uint32_t pages_charged;  /* pages of the limit that the tables use; see budget.h */
	uint32_t pages_held;     /* pages in classes, or on their way from one to another */
	uint32_t pages_borrowed; /* by all pools; see write_reserve.h */
	uint32_t pages_drafted;  /* see memory_ceiling_count_draft */
	uint32_t page_takes;     /* counts the pages that classes took from the pool */
	bool limit_kept;         /* memory is full: a class gets no new page */
	unsigned npools;         /* atomic: in the table */
	uint64_t installs;
	struct quota_rules *replaced; /* a list of tables that wait for their readers */

	/* The hash of a key chooses one; see concat_put. */
	struct lock joins[JOIN_LOCKS] __attribute__((aligned(CACHE_LINE)));

	struct lock grow_lock __attribute__((aligned(CACHE_LINE)));

	struct lock claims_lock __attribute__((aligned(CACHE_LINE)));
	uint32_t claims_fence; /* stands for the fences of keylock.c under ThreadSanitizer */

	/* OVERFLOW guards these. */
	struct lock overflow_lock __attribute__((aligned(CACHE_LINE)));
	uint32_t overflow_made, overflow_free, overflow_used;

	unsigned nslots
	    __attribute__((aligned(CACHE_LINE))); /* see slots_made; changes under GROW */
	bool has_ghosts;                          /* atomic: an evicted item has left a ghost */
	uint32_t flush_at;                        /* when the next flush is due; 0 = none is */
	uint32_t flushing; /* threads between clearing FLUSH_AT and raising FLUSH_SEQNO */
	unsigned automove;
	/* atomic: wakes the maintenance thread; NULL = there is no such thread */
	store_waker *wake;
	void *wake_context;
	bool prefault_requested; /* atomic; see prefault_request */
	uint32_t lazyfree; /* atomic: large items that maintenance frees, a list; see release.c */
	uint32_t freeing;  /* atomic: threads that have taken that list and are not done */
	struct mover mover;
	uint64_t pages_moved, pages_moved_at_reset, retries_at_reset;
	struct move_counters moves, moves_at_reset;
	uint64_t expired_at_reset, flushed_at_reset;
	uint64_t reserve_exhausted; /* atomic: admitted allocations that have failed */

	bool huge_pages; /* the arena lies in explicit huge pages */

	int64_t epoch_ms; /* atomic; see store_epoch */
	bool was_timed;   /* atomic: some item has had EXT_MS */

	bool has_expiring_hashes; /* atomic: it has had one */

	/* Whether the memory file was loaded, and why not. */
	bool restarted;
	char *sections; /* that were loaded, as FILE.meta has them; from malloc */
	size_t sections_size;
	const char *restart_error;

	bool halves_keys;                        /* atomic; see memory_ceiling_halve_keys */
	bool restricts_items, had_uncommon_item; /* atomic; see item_limit.h */
	struct largest_item largest;
	struct overdraft overdraft;
	struct ages ages;

	/* The page from which the maintenance thread goes on to look for expired items. */
	uint32_t walk_page;
	uint32_t stashes_emptied; /* the clock when it last did that */

	struct store_moment *moments[MOMENTS_MAX]; /* atomic; see moment/moment.h */

	struct stray_walk strays;
	struct compaction compaction;
	struct quota_slot slots[QUOTA_SLOTS];
	struct flash_totals flash_totals; /* by way of FLASH, because readers have a const store */

	/* Atomic: 8 bits of the hashes of the last keys that reads have missed; see split.c. */
	uint8_t missed_keys[MISSED_KEYS] __attribute__((aligned(CACHE_LINE)));
};

/* Whether pages are subject to quotas. If not, all are in slot 0. */
static inline bool
store_has_pools(const struct store *st)
{
	return unlikely(load_relaxed(&st->has_pools));
}

/* The slots below this number have classes. It never falls. */
static inline unsigned
slots_made(const struct store *st)
{
	return load_acquire(&st->nslots);
}

static inline uint32_t
classes_made(const struct store *st)
{
	return st->slot_base[slots_made(st)];
}

/* The number of items, without the last few changes of each thread. items_exactly has those too. */
static inline uint64_t
items_roughly(const struct store *st)
{
	const uint64_t items = load_relaxed(&st->items);

	return (int64_t)items < 0 ? 0 : items;
}

/* Whether the memory limit is so small that 2 MiB for each table would be a good part of it. */
static inline bool
store_thrifty(const struct store *st)
{
	return st->options.memory_limit < THRIFTY_BELOW;
}

#endif
