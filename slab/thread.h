/* slab/thread.h: what each thread that calls stores has of its own (thread.c).
 */
#ifndef SLAB_THREAD_H
#define SLAB_THREAD_H

#include "base/assert.h"
#include "base/atomics.h"
#include "slab/state.h"

#define THREADS_MAX 256
#define HEATED_MAX  256u /* hits that a thread remembers for store_heat_take */

/* What a thread has of its own in one class. Only the sum of BYTES over all threads makes sense. */
struct thread_class {
	uint64_t bytes; /* that the linked items of the class's queues ask for */
	uint64_t touches;
	struct stash *stash; /* only this thread reads it; the class frees it */

	/* In a first subclass; see subclass.c. Only this thread reads them. */
	uint16_t subclass; /* the id of the one that it took its last chunk from, or 0 */
	uint16_t searches;
	uint32_t turns;
};

/* The counters of one thread in one store. That thread writes them, any thread reads them. */
struct thread_counters {
	uint64_t hits[CLASS_IDS];            /* by slab/look.h, which only gets use */
	uint64_t slot_reads[QUOTA_SLOTS][2]; /* misses, and the hits that HITS lacks */
	uint64_t set_bytes;
	uint64_t set_bytes_seen; /* by compressor_keep_reserve */
	uint64_t read_retries;
	uint64_t found_expired, found_flushed; /* look-ups that met a dead item */
	uint64_t admitted;                     /* its command on one key: see keylock.c */
	struct store_keyspace
	    keyspace[KEY_LOW_DATABASES]; /* modulo 2^64; only the sums make sense */
	uint64_t copies, copy_bytes;     /* the same: items with STORE_COPY */
	uint64_t items, items_slack;     /* what the store's ITEMS lacks, and its bound */
	uint32_t failed;                 /* torn reads in a row */

	/* The last HEATED_MAX items whose hit counter this thread raised, and how many there were
	 * in all. */
	uint32_t heats;
	uint32_t heated[HEATED_MAX];

	/* Last, because most of them are never touched. */
	uint64_t sets[CLASS_IDS];
	uint64_t accesses[CLASS_IDS]; /* all other hits, including those of writes such as INCR */
	struct thread_class classes[CLASS_IDS];
} __attribute__((aligned(CACHE_LINE)));

/* The bytes of st->counters: those of the threads, then st->high_keyspace. */
#define COUNTERS_SIZE                                                                              \
	(THREADS_MAX * sizeof(struct thread_counters) +                                            \
	    KEY_DATABASES * sizeof(struct store_keyspace))

/* The store is never part of a shared library, so one instruction can reach a thread's variable. */
#define HOT_THREAD_LOCAL _Thread_local __attribute__((tls_model("local-exec")))

/* This thread's number, from 1; 0 = it has not joined. */
extern HOT_THREAD_LOCAL unsigned thread_number;

/* Where this thread's counters begin, in bytes from the first thread's. */
extern HOT_THREAD_LOCAL size_t thread_place;

/* How often this thread has passed a quiescent point or paused, be it within a call of the store.
 * Hints from before are worth nothing. */
extern HOT_THREAD_LOCAL uint16_t thread_lapses;

/* The item that this thread does not evict, or 0: the thread makes a longer item that will replace
 * it. */
extern _Thread_local uint32_t thread_protected;

/* This thread is emptying a page that will leave its pool. */
extern _Thread_local bool thread_gives_page;

/* How much work this thread has done for page moves and for other threads: chunks emptied, items
 * evicted to make room for those that move, pieces freed or given a new owner, bytes copied. A unit
 * takes a third of a microsecond or less. */
extern _Thread_local uint64_t thread_worked;

/* The value of thread_worked at which the present request has done its share. The maintenance
 * thread does the rest of a page move, unless the request has no other way to a chunk. */
extern _Thread_local uint64_t thread_share;

/* Returns when each other thread has passed a quiescent point since the call, or is paused: then no
 * thread uses what could not be found any more when the call began. This is a quiescent point of
 * the caller's as well. The caller may hold MOVE and JOIN only: a thread that waits for one of
 * these pauses itself, a thread that waits for another lock would be waited for. */
void thread_await_readers(void);

/* thread_counters for the fast path, which has no asserts. */
static inline struct thread_counters *
thread_counters_unchecked(const struct store *st)
{
	return (struct thread_counters *)(void *)((char *)st->threads + thread_place);
}

/* The counters of the calling thread, which has joined. */
static inline struct thread_counters *
thread_counters(const struct store *st)
{
	ASSERT(thread_number != 0);
	return thread_counters_unchecked(st);
}

/* Counts a value stored in a class; BYTES are all that its item asks for. */
static inline void
thread_count_set(const struct store *st, uint32_t slab_class, uint64_t bytes)
{
	struct thread_counters *mine = thread_counters(st);

	bump_relaxed(&mine->sets[slab_class], 1);
	bump_relaxed(&mine->set_bytes, bytes);
}

/* Counts that the linked items in the queues of a class ask for GROWTH more bytes, modulo 2^64. */
static inline void
thread_count_bytes(const struct store *st, uint32_t slab_class, uint64_t growth)
{
	bump_relaxed(&thread_counters(st)->classes[slab_class].bytes, growth);
}

/* Both of these, for a new item. */
static inline void
thread_count_link(const struct store *st, uint32_t slab_class, uint64_t bytes)
{
	struct thread_counters *mine = thread_counters(st);

	bump_relaxed(&mine->sets[slab_class], 1);
	bump_relaxed(&mine->set_bytes, bytes);
	bump_relaxed(&mine->classes[slab_class].bytes, bytes);
}

/* thread_count_bytes for an item that has changed its size in place. IS_COPY: it has STORE_COPY. */
static inline void
thread_count_growth(const struct store *st, uint32_t slab_class, bool is_copy, uint64_t growth)
{
	thread_count_bytes(st, slab_class, growth);
	if (is_copy)
		bump_relaxed(&thread_counters(st)->copy_bytes, growth);
}

/* No thread has a number above this. */
unsigned thread_count(void);

/* The number of items. It is exact while no thread writes. */
uint64_t items_exactly(const struct store *st);

/* Sums over all threads. */
uint64_t thread_hits(const struct store *st, uint32_t slab_class); /* with accesses */
uint64_t thread_look_hits(const struct store *st, uint32_t slab_class);
uint64_t thread_sets(const struct store *st, uint32_t slab_class);
uint64_t thread_touches(const struct store *st, uint32_t slab_class);
uint64_t thread_bytes(const struct store *st, uint32_t slab_class);
uint64_t thread_copies(const struct store *st);
uint64_t thread_copy_bytes(const struct store *st);
uint64_t thread_slot_reads(const struct store *st, unsigned slot, bool hit);
uint64_t thread_set_bytes(const struct store *st);
uint64_t thread_requests(const struct store *st); /* hits and sets of all classes */
uint64_t thread_retries(const struct store *st);
uint64_t thread_found_expired(const struct store *st);
uint64_t thread_found_flushed(const struct store *st);
struct store_keyspace thread_keyspace(const struct store *st, unsigned db);

#endif
