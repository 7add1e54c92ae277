/* slab/compress/policy.h: the state that the files of the compressor share.
 *
 * Nothing here has a lock. All of it is a hint or an estimate, accessed with relaxed atomics unless
 * a comment says otherwise: the codec checks each item under its stripe before it changes anything.
 */
#ifndef SLAB_COMPRESS_POLICY_H
#define SLAB_COMPRESS_POLICY_H

#include "slab/compress/codec.h"
#include "slab/compress/compressor.h"
#include "slab/compress/hooks.h"
#include "slab/quota.h"
#include "slab/thread.h"

#define RING_SIZE   1024u
#define FILTER_SIZE 65536u
#define SCAN_OVER   UINT64_MAX

enum phase {
	PHASE_OFF,
	PHASE_UNTRAINED,      /* waits for enough values */
	PHASE_INCOMPRESSIBLE, /* the last sample did not shrink */
	PHASE_ACTIVE,         /* has a dictionary */
};

/* Bytes of plain values that could be compressed. */
struct plain_bytes {
	int64_t hot, other;
};

struct compress_pool {
	enum phase phase;
	uint64_t flushed; /* store_flushed before the dictionary was sampled */
	uint64_t due;     /* WRITTEN at which a new dictionary is considered */
	bool renews;      /* the scan moves items off retired dictionaries */

	uint64_t written __attribute__((aligned(CACHE_LINE))); /* bytes since the last training */
	uint64_t tried, kept;             /* bytes before and after recent attempts */
	struct plain_bytes plain, passed; /* in all, and as counted in the current scan */
	int64_t allowance;                /* bytes that may become plain until the scan ends */

	/* Only for the thread in compressor_slice; see review.c. */
	uint64_t generation;
	double ratio;      /* that the dictionary is expected to reach */
	bool is_tentative; /* the dictionary comes from a small sample */
	unsigned vain;     /* trainings in a row without a new dictionary */
	uint32_t checked_at, trained_at;
	uint64_t set_bytes;         /* thread_set_bytes at the last training */
	uint64_t recent[2], marked; /* two sequence numbers, and WRITTEN at the later one */
};

/* Any thread adds at HEAD and may overtake TAIL. An entry is a reference with flags; 0 = none. */
struct ring {
	uint32_t head __attribute__((aligned(CACHE_LINE)));
	uint64_t entries[RING_SIZE];
	uint32_t tail; /* only for the thread in compressor_slice */
};

struct compressor {
	uint32_t enabled; /* a bit for each slot */
	compressor_waker *wake;
	void *wake_context;
	struct codec_item *tools[THREADS_MAX + 1]; /* each only for the thread of that number */
	struct compress_pool pools[QUOTA_SLOTS];
	struct ring fresh, heated;
	struct compressor_counters n;
	bool is_in_slice; /* acquired and released like a lock */

	uint64_t cursor;         /* the scan's page and chunk, or SCAN_OVER */
	uint32_t scan_at;        /* the clock at which the next scan may start */
	uint64_t scan_set_bytes; /* thread_set_bytes when the last scan started */

	uint32_t filter[FILTER_SIZE]; /* see heated.c */
};

/* Pairs with the release in compressor_maintenance. */
static inline struct compressor *
compressor_of(const struct store *st)
{
	return load_acquire(&st->compressor);
}

static inline struct compress_pool *
pool_in(const struct store *st, unsigned slot)
{
	return &compressor_of(st)->pools[slot];
}

/* Returns the next entry before position END, or 0. */
static inline uint64_t
ring_take(struct ring *r, uint32_t end)
{
	uint64_t entry = 0;

	if (end - r->tail > RING_SIZE)
		r->tail = end - RING_SIZE;
	while (entry == 0 && r->tail != end)
		entry =
		    __atomic_exchange_n(&r->entries[r->tail++ % RING_SIZE], 0, __ATOMIC_RELAXED);
	return entry;
}

/* ---------------------------------------------------------------- compressor.c */

/* What this thread is doing for the compressor. Its own allocations must not start more work. */
extern _Thread_local enum compress_role { ROLE_NONE, ROLE_WRITER, ROLE_SLICE } compress_role;

/* False if no thread runs the slices. */
bool compressor_wake(const struct store *st, bool is_late);

/* The calling thread's; NULL if memory is out. */
struct codec_item *compressor_tool(const struct store *st);

/* ---------------------------------------------------------------- pressure.c */

/* Whether the pool or the store is nearly full, or far from that. Both can be false. */
bool pressure_is_high(const struct store *st, unsigned slot);
bool pressure_is_low(const struct store *st, unsigned slot);

/* Whether so much memory is free that any hot item may become plain. */
bool pressure_leaves_spare(const struct store *st, unsigned slot);

/* Bytes of hot values that stay plain: in a full pool, and with the memory that is free now. */
int64_t pressure_hot_share(const struct store *st, unsigned slot);
int64_t pressure_hot_limit(const struct store *st, unsigned slot);

/* Whether the pressure is high and much is left to compress. */
bool pressure_is_urgent(const struct store *st, unsigned slot);

/* Whether the store is using up its last free pages, and some pool has much left to compress. */
bool pressure_is_urgent_for_all(const struct store *st);

/* ---------------------------------------------------------------- attempt.c */

/* What else is known of an item, above its reference. */
#define ATTEMPT_SCANNED (1ull << 32) /* it may have been rejected before */
#define ATTEMPT_NEW     (1ull << 33) /* a client has added the key */
#define ATTEMPT_UNASKED (1ull << 34) /* and no miss came before that */

/* The size of IT's value if it is a plain string that the codec accepts, otherwise 0. A guess. */
uint32_t attempt_size(struct item *it);

/* Whether compressing PLAIN bytes to SIZE, a result of the codec, is worth the cost of reads. */
static inline bool
attempt_pays(size_t plain, size_t size)
{
	return size > 0 && size <= plain - plain / 4;
}

/* False for most items while nearly all attempts that B counts have failed. */
bool attempt_is_due(struct compress_backoff *b);

/* codec_take into the tool of this thread, counted in thread_worked. NULL if it fails. */
struct codec_item *attempt_take(struct store *st, uint32_t ref);

/* Compresses the item of ENTRY, whose reference may be stale. Returns whether it did. */
bool attempt_compress(struct store *st, uint64_t entry);

/* Moves the item REF off a retired dictionary. */
void attempt_renew(struct store *st, uint32_t ref);

/* ---------------------------------------------------------------- scan.c */

/* Starts a scan unless one is running. */
void scan_start(struct store *st);

/* Looks at a few chunks and compresses at most one item. False if no scan is running. */
bool scan_step(struct store *st);

/* ---------------------------------------------------------------- heated.c */

/* Whether the hit counter of IT shows repeated reads. */
bool heated_is_hot(const struct store *st, const struct item *it);

/* Whether IT has been unused for so long that it is compressed even if memory is free. */
bool heated_is_idle(const struct store *st, const struct item *it);

/* Counts an overwrite of OLD, whose key has HASH. Returns whether the new value should stay plain. */
bool heated_count_write(
    const struct store *st, unsigned slot, const struct item *old, uint64_t hash);

/* Makes the item REF plain if its pool can afford that. */
void heated_expand(struct store *st, uint32_t ref);

/* ---------------------------------------------------------------- review.c */

/* Trains or retires the dictionary of SLOT if that is due. */
void review_pool(struct store *st, unsigned slot);

#endif
