/* slab/class.h: size classes, their pages and chunks, and the pool of free pages (class.c).
 */
#ifndef SLAB_CLASS_H
#define SLAB_CLASS_H

#include "slab/headroom/memory_ceiling.h"
#include "slab/headroom/write_reserve.h"
#include "slab/item.h"
#include "slab/ref.h"
#include "slab/state.h"

#define PAGES_MANY 512u   /* a store of so many pages can afford more classes */
#define HEAD_MIN   48u    /* bytes of the smallest chunk */
#define CHUNK_TOP  65536u /* bytes of the largest chunk that any store has */

enum page_state {
	PAGE_FREE,     /* in the pool */
	PAGE_ACTIVE,   /* its class takes chunks from it */
	PAGE_DRAINING, /* the mover empties it */
	PAGE_LEAVING   /* empty and in no class; waits for readers */
};

/* The lock of its class guards a page, PAGES guards one in the pool. Any thread lowers EARLIEST. */
struct page {
	uint32_t carved;     /* chunks that were taken at least once */
	uint32_t used;       /* chunks in use */
	uint32_t free_head;  /* first free chunk among the carved ones */
	uint32_t next, prev; /* neighbours among the class's pages with room, or in the pool */
	uint32_t slot;       /* its place in PAGES of its class */
	uint32_t earliest;   /* no item of this page expires before; NONE = no item expires */
	uint32_t walked;     /* the clock at the last walk over the page */
	uint64_t flushed;    /* the store's FLUSHES at that walk */
	uint64_t due;        /* atomic; see slab/tree/due.c */
	enum page_state state;
	bool roomy;    /* the class lists it among its pages with room */
	uint8_t payer; /* PAGES: the slot that it is charged to, unless it is free */
	uint8_t slack; /* atomic; see compact.h */
	bool released; /* PAGES: it is free, and its memory went back to the system */
};

/* A doubly linked list of references: the newest item is at HEAD, the oldest at TAIL. */
struct queue {
	uint32_t head, tail;
	uint64_t count;
};

/* Counters of a class; its lock guards them. */
struct class_counters {
	uint64_t evicted, evicted_nonzero, evicted_unfetched, evicted_active, evicted_time;
	uint64_t no_memory, reclaimed, walked, expired_unfetched, ghost_hits, promotions,
	    direct_reclaims;
	uint64_t pages_in, pages_out, deletes;
	uint64_t evicted_at_max, evicted_for_pool, evicted_by_peer; /* parts of EVICTED */
};

/* Means over the last few hundred items that a class has evicted; the newest weigh most. */
struct evicted {
	double age;    /* seconds since they were written */
	double idle;   /* seconds since they were last read or written */
	double unread; /* the share that was never read */
};

/* A ghost's age falls into a range: up to 1/16 of the ghost window, up to 1/8, and so on. The near
 * ranges make up the window. */
#define GHOST_RANGES      9u
#define GHOST_NEAR_RANGES 5u

/* See ghost.c. */
struct class_ghosts {
	uint32_t evictions; /* in the current step */

	/* Since the balancer's window began. */
	uint64_t hits[GHOST_RANGES];
	uint64_t elsewhere; /* atomic: near hits by writes into other classes */
	uint64_t by_chance; /* atomic: about this many of HITS were for other keys */

	int32_t
	    unrepaired[2]; /* atomic: ghosts read less those written then, of SMALL and of MAIN */
};

/* A first read is late if the item is in the last of so many parts of the small queue. */
#define LATE_PART 4u

/* See split.h. */
struct split {
	uint32_t evictions, inserts, unasked; /* since the last review */
	uint64_t late_reads;                  /* atomic */
	uint64_t late_reviewed;
	uint32_t delayed;       /* reviews in a row that found delayed reads */
	uint32_t caution;       /* reviews for which the share shrinks only slowly */
	uint32_t awaited;       /* counts reviews down since most items looked like sessions */
	double main_ghosts;     /* how many are in the ghost window */
	double usually_unasked; /* a fraction of the inserts */

	/* Sums over the reviews, in which older reviews fade. */
	double reviews, small_hits[GHOST_NEAR_RANGES], late_hits, main_hits;
	double rewritten; /* items that were used and then overwritten while in the small queue */
	double main_exposure; /* of MAIN_GHOSTS */
	double lost[2];       /* of UNREPAIRED */

	/* Atomic. Only reviews write to this cache line, because readers need it. */
	uint64_t late_before __attribute__((aligned(CACHE_LINE))); /* a sequence number */
	uint32_t share;
	bool holds_sessions; /* most new items seem to be written first and read later */
	bool is_strict;      /* a promotion needs one more hit */
};

/* See slab/compress/attempt.c. */
struct compress_backoff {
	uint32_t failures, skipped;
};

/* The compressor's estimates. All are atomic. */
struct class_compress {
	uint64_t arrivals;                    /* items that were compressed into the class */
	uint64_t plain_chunks, passed_chunks; /* of hot plain items: in all, in the current scan */
	struct compress_backoff fresh, scanned;
};

/* LOCK guards all fields but those that say otherwise. */
struct slab_class {
	/* Writers read this cache line without the lock. These are set when the class is made. */
	uint32_t id;
	uint16_t slot, number; /* its pool, and its number in each set; users see only NUMBER */
	struct quota_slot *pool;
	struct slab_class *first; /* the first subclass of its size class; see subclass.h */
	uint32_t chunk_size, per_page;
	uint32_t ref_step; /* from the reference of a chunk to that of the next */

	/* These are atomic, and change seldom. */
	bool has_borrowed;     /* see write_reserve.h */
	bool is_split;         /* in FIRST: the other subclasses may have pages; it stays set */
	struct stash *stashes; /* a list that only grows; see stash.h */
	uint32_t npages;       /* written under LOCK */
	uint32_t ghost_clock;  /* in FIRST; see ghost.c */

	/* The first page with free chunks. Writers peek at it without the lock. */
	uint32_t roomy __attribute__((aligned(CACHE_LINE)));
	uint32_t pages_room;
	uint32_t *pages; /* all pages of the class, in no order */

	struct lock lock __attribute__((aligned(CACHE_LINE)));
	uint64_t used;              /* chunks in use */
	uint64_t nodes;             /* atomic: those that belong to trees */
	uint32_t demand, served_by; /* atomic; see quota/subset.c */

	struct queue small, main;
	uint32_t examined;         /* items that the policy has looked at, modulo 2^32 */
	uint64_t random;           /* state of class_random */
	uint64_t sampled_victim;   /* the seqno of a sampling policy's last victim, or 0; atomic */
	uint32_t since_grant;      /* chunks evicted since the class last got a page; atomic */
	uint32_t until_comparison; /* atomic: evictions; see policy.h */
	uint32_t shields_until;    /* atomic: until then it has only shielded items; see evict.c */
	uint32_t stray_rest;       /* see STRAY_REST in evict.c */
	uint32_t stuck_until;      /* atomic: until then it has nothing that the policy may evict */
	uint32_t gained;           /* the clock when it did */
	uint32_t last_take;        /* atomic, in FIRST: the store's PAGE_TAKES then */
	uint32_t earliest;         /* no item of this class expires before; any thread lowers it */

	/* Where allocations go on to look for expired items: a place in PAGES and a chunk there. */
	uint32_t glance_slot, glance_chunk;
	uint32_t glanced; /* the clock when an allocation last looked in vain */
	struct class_counters n;
	struct evicted evicted;
	struct class_counters at_reset; /* N when the statistics were reset */
	uint64_t hits_at_reset, sets_at_reset, touches_at_reset;
	struct class_ghosts ghosts;
	struct class_compress compress;
	struct { /* any thread reads them; see slab/flash/share.c */
		uint8_t unfit;
		bool had_fit;
	} flash;

	/* The mover's lock guards these, any thread reads them; see balance.c. */
	uint64_t window_late_reads, window_hits, window_sets; /* counters when the window began */
	double worth;        /* smoothed marginal hits of one more page, weighted */
	double stake;        /* the same for the late first reads that its last pages yield */
	uint64_t hit_rate;   /* hits per page in the last window */
	uint64_t ghost_rate; /* ghost hits in the last window */
	uint64_t mark_hits;  /* hits until the last mark */
	uint64_t mark_sets;  /* writes until the last mark */
	uint32_t written; /* the clock at the last mark that found new writes; 0 = there was none */
	uint32_t read_at; /* the same for hits */
	uint32_t claim_after; /* chunks evicted after which the class claims a page; atomic */
	uint32_t pages_kept;  /* it gives up no more pages in this window, while it is being read */
	uint32_t wary;        /* counts windows down since it was URGENT */
	uint32_t topped_up;   /* counts windows down since it last needed a top-up */
	uint32_t peak_pages;  /* the most pages that it had in this window */
	uint32_t window_pages;   /* NPAGES when the window began */
	uint32_t vain_windows;   /* windows with top-ups since it was last read late */
	uint32_t vacated;        /* 1 + the clock when it began to give vacant pages (vacant.c) */
	uint64_t vacated_in;     /* N.PAGES_IN at that time */
	uint64_t missed_savings; /* bytes, in this walk, for want of a chunk (compact.c) */
	bool wanted_top_up;      /* in this window */
	bool is_read_late;       /* in the last window, many first reads came late, or too late */
	bool may_top_up;         /* balance_top_up is worth a try; atomic */
	bool urgent;             /* split_loses_items, when the window began */
	bool quiet;              /* nobody hit the class between the last two marks */

	struct split split;
} __attribute__((aligned(CACHE_LINE)));

/* Makes the classes of a store whose units and limits are set: 0 or a negative errno. classes_fini
 * also frees what a failed classes_init leaves. */
int classes_init(struct store *st);
void classes_fini(struct store *st);

/* Makes the classes of SLOT, with the sizes of the first set. */
void classes_add_slot(struct store *st, unsigned slot);

/* How many classes SLOT has, in all its sets. */
static inline uint32_t
slot_classes(const struct store *st, unsigned slot)
{
	return (uint32_t)(st->slot_base[slot + 1] - st->slot_base[slot]);
}

/* N is from 1 to slot_classes. Up to NCLASSES, it is the number of a first subclass. */
static inline struct slab_class *
slot_class(const struct store *st, unsigned slot, uint32_t n)
{
	return &st->classes[st->slot_base[slot] + n];
}

/* Class 0, which stands for the free pages, is in no pool. */
static inline bool
classes_share_pool(const struct slab_class *from, const struct slab_class *to)
{
	return to->id != 0 && from->slot == to->slot;
}

static inline bool
slot_is_capped(const struct quota_slot *s)
{
	return load_relaxed(&s->pages) >= load_relaxed(&s->ceiling);
}

static inline bool
slot_is_below_min(const struct quota_slot *s)
{
	return load_relaxed(&s->pages) < load_relaxed(&s->min);
}

/* Whether C gets no free page. */
static inline bool
class_is_full(const struct store *st, const struct slab_class *c)
{
	return load_relaxed(&st->limit_kept) || slot_is_capped(c->pool);
}

/* The policy can change at any time. */
static inline enum store_eviction
class_eviction(const struct slab_class *c)
{
	return load_relaxed(&c->pool->eviction);
}

static inline bool
eviction_is_lfu(enum store_eviction e)
{
	return e == STORE_EVICT_LFU || e == STORE_EVICT_VOLATILE_LFU;
}

/* False if no class can get a page by eviction. */
static inline bool
store_may_evict(const struct store *st)
{
	return load_relaxed(&st->slots[0].eviction) != STORE_EVICT_NONE || store_has_pools(st);
}

/* The next four compute the result. A reader without a lock may not have seen a new class yet. */
static inline uint32_t
class_id_number(const struct store *st, uint32_t id)
{
	return likely(id <= st->nclasses) ? id : (id - 1) % st->nclasses + 1;
}

static inline unsigned
class_id_slot(const struct store *st, uint32_t id)
{
	return likely(id <= st->slot_base[1]) ? 0 : st->set_slot[(id - 1) / st->nclasses];
}

static inline unsigned
ref_slot(const struct store *st, uint32_t ref)
{
	return class_id_slot(st, ref_class(st, ref));
}

static inline enum store_eviction
item_eviction(const struct store *st, const struct item *it)
{
	return load_relaxed(&st->slots[class_id_slot(st, item_class(st, it))].eviction);
}

static inline bool
item_is_lfu(const struct store *st, const struct item *it)
{
	return unlikely(load_relaxed(&st->lfu)) && eviction_is_lfu(item_eviction(st, it));
}

/* The number of the class whose chunks hold SIZE bytes; 0 = no class has chunks as large. */
static inline uint32_t
class_for(const struct store *st, uint32_t size)
{
	return size > st->chunk_max ? 0 : st->size_class[(size + CHUNK_UNIT - 1) / CHUNK_UNIT];
}

static inline bool
class_shields_items(const struct store *st, const struct slab_class *c)
{
	return load_relaxed(&st->now) < load_relaxed(&c->shields_until);
}

static inline bool
class_is_stuck(const struct store *st, const struct slab_class *c)
{
	return load_relaxed(&st->now) < load_relaxed(&c->stuck_until);
}

static inline bool
class_has_nodes(const struct slab_class *c)
{
	return load_relaxed(&c->nodes) > 0;
}

static inline bool
class_has_spare_page(const struct slab_class *c)
{
	uint64_t chunks = (uint64_t)load_relaxed(&c->npages) * c->per_page;

	return chunks >= load_relaxed(&c->used) + c->per_page;
}

/* Whether C is closed (see quota/subset.c), and the class that serves it has room for its last page. */
static inline bool
class_can_merge(const struct store *st, const struct slab_class *c)
{
	const struct slab_class *to = &st->classes[load_relaxed(&c->served_by)];

	return store_has_pools(st) && to != c && load_relaxed(&c->npages) == 1 &&
	    !class_has_nodes(c) &&
	    load_relaxed(&c->used) + load_relaxed(&to->used) <=
	    (uint64_t)load_relaxed(&to->npages) * to->per_page;
}

/* Whether the subclasses together have room for the items of a page of C (subclass.c). */
bool subclasses_can_spare(const struct store *st, const struct slab_class *c);

/* Whether C can give a page without evicting. */
static inline bool
class_can_spare(const struct store *st, const struct slab_class *c)
{
	return class_has_spare_page(c) || class_can_merge(st, c) ||
	    (load_relaxed(&c->first->is_split) && subclasses_can_spare(st, c));
}

static inline bool
class_has_room(struct slab_class *c)
{
	bool has_room;

	lock_take(&c->lock);
	has_room = c->roomy != NONE;
	lock_release(&c->lock);
	return has_room;
}

/* The reference of chunk N of PAGE, which is one of C's. */
static inline uint32_t
page_chunk(const struct store *st, uint32_t page, const struct slab_class *c, uint32_t n)
{
	return (page << st->page_ref_shift) + n * c->ref_step + 1;
}

/* Takes a free chunk of C, from its pages or from a new one; evicts nothing. The chunk is the
 * caller's; 0 = there is none. Takes the class's lock. */
uint32_t chunk_take_any(struct store *st, struct slab_class *c);
uint32_t chunk_take_locked(struct store *st, struct slab_class *c) REQUIRES(c->lock);

/* The same, but by way of the calling thread's stash (stash.c). */
uint32_t chunk_take_stashed(struct store *st, struct slab_class *c);

/* New data must not fill borrowed pages. */
static inline bool
class_bars_writes(struct store *st, struct slab_class *c)
{
	return unlikely(load_relaxed(&c->has_borrowed)) && write_reserve_bars(st, c);
}

/* chunk_take_any or chunk_take_stashed, for new data. */
static inline uint32_t
chunk_take(struct store *st, struct slab_class *c)
{
	if (class_bars_writes(st, c))
		return 0;
	return load_relaxed(&c->stashes) != NULL ? chunk_take_stashed(st, c)
						 : chunk_take_any(st, c);
}

/* Gives the chunk REF back to its class C. Nobody may find it by the index or a queue any more. */
void chunk_free(struct store *st, uint32_t ref);
void chunk_free_locked(struct store *st, struct slab_class *c, uint32_t ref) REQUIRES(c->lock);

/* Puts PAGE, which belongs to no class, into C. Where there is no memory for the class's list of
 * pages, PAGE goes to the pool and the answer is false. */
bool class_add_page(struct store *st, struct slab_class *c, uint32_t page) REQUIRES(c->lock);

/* Takes the empty PAGE out of C. */
void class_remove_page(struct store *st, struct slab_class *c, uint32_t page) REQUIRES(c->lock);

/* Subtracts CHUNKS from those that C has evicted since it last got a page. Any thread may call
 * it. */
void class_granted(struct slab_class *c, uint32_t chunks);

/* Puts a page on the list of C's pages with room, or takes it off. */
void class_room_add(struct store *st, struct slab_class *c, uint32_t page) REQUIRES(c->lock);
void class_room_remove(struct store *st, struct slab_class *c, uint32_t page) REQUIRES(c->lock);

/* A random number, for sampling items of C; xorshift64. */
uint64_t class_random(struct slab_class *c) REQUIRES(c->lock);

/* How far page_pool_take may go into the pages that the pool keeps back. */
enum page_reserve {
	RESERVE_KEPT,  /* not at all */
	RESERVE_SOME,  /* half of them: for a class that has nothing */
	RESERVE_ALL,   /* for a class that can have nothing else */
	RESERVE_BEYOND /* past all limits: see memory_ceiling.h and write_reserve.h */
};

/* A free page for the caller to put into a class of SLOT; NONE = a limit is reached. The page
 * counts as held from here on. Takes PAGES, as do all functions of the pool. */
uint32_t page_pool_take(struct store *st, unsigned slot, enum page_reserve reserve);

/* Charges PAGE, which has left its class, to SLOT. False if that is another slot, at its ceiling. */
bool page_pool_transfer(struct store *st, uint32_t page, unsigned slot);

/* Puts PAGE, which belongs to no class, back into the pool. No reader may use what lay in it. */
void page_pool_release(struct store *st, uint32_t page);

/* How many bytes behind the pages used so far maintenance prefaults. */
size_t pages_prefault_size(const struct store *st);

/* The bytes of the free pages that have memory. */
size_t page_pool_ready(struct store *st);

/* How many pages classes may hold, so that the pool keeps back what RESERVE does not allow. */
uint32_t pages_allowed(const struct store *st, enum page_reserve reserve) REQUIRES(st->pages_lock);

/* If more pages have memory than classes may hold, or with ANY, releases the memory of one free page,
 * which is then reused last. Returns whether it did. */
bool page_pool_trim(struct store *st, bool any);

/* How many pages the classes hold beyond the limit, less what the pool keeps back. */
uint32_t page_pool_excess(struct store *st);

/* How many pages have been used at least once; all of the limit when only those kept back have
 * not. */
uint32_t page_pool_taken(struct store *st);

#endif
