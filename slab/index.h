/* slab/index.h: the hash table of buckets and the stripes that guard it (index.c).
 */
#ifndef SLAB_INDEX_H
#define SLAB_INDEX_H

#include "base/assert.h"
#include "base/atomics.h"
#include "base/key_name.h"
#include "slab/item.h"
#include "slab/state.h"

#if defined(__SSE2__) && !defined(TSAN_BUILD)
#include <emmintrin.h>
#endif

#define BUCKET_SLOTS 12
#define SLOTS_ALL    ((1u << BUCKET_SLOTS) - 1)
#define INDEX_LOAD   9 /* items for each bucket: more cost memory, fewer make chains longer */

/*	 0                 12     16                                            64
 *	 +-----------------+------+---------------------------------------------+
 *	 | 12 tags         | next | 12 references                               |
 *	 +-----------------+------+---------------------------------------------+
 *
 * A tag is 8 bits of the key's hash, and never 0; tag 0 marks an empty slot. NEXT is the number of
 * an overflow bucket, 0 = there is none. */
struct bucket {
	uint8_t tags[BUCKET_SLOTS];
	uint32_t next;
	uint32_t refs[BUCKET_SLOTS];
} __attribute__((aligned(CACHE_LINE)));

static_assert(sizeof(struct bucket) == CACHE_LINE, "one line");
static_assert(offsetof(struct bucket, refs) == 16, "layout");

/* Key locks or interests by the hash of their key: see notes.c. */
struct note_table {
	union {
		struct key_note *only;     /* MASK is 0 */
		struct key_note **buckets; /* MASK + 1 of them */
	};
	uint32_t mask, count; /* COUNT: keys */
};

/* LOCK guards the buckets that belong to the stripe, their items and its tables. SEQUENCE is odd
 * while the holder of LOCK changes buckets or items, and while a key of the stripe is locked. */
struct stripe {
	struct lock lock;
	uint32_t sequence;
	uint16_t databases; /* a bit for each database from 1 on that it may have; see sweep.c */
	uint16_t foreign;   /* buckets marked as without database 0; stays at its maximum */
	uint32_t held;      /* atomic: 1 while LOCKS is not empty, else 0 */
	uint32_t noted;     /* keys in all three tables */
	struct note_table locks, interests;
	struct note_table *holds; /* atomic; NULL while it would be empty */
} __attribute__((aligned(CACHE_LINE)));

/* A place in the index. */
struct slot {
	struct bucket *bucket;
	unsigned n;
};

/* ---------------------------------------------------------------- keys (batch.c) */

/* Makes the secret by which this store hashes its keys. */
void hash_init(struct store *st, uint64_t seed);

/* The key of IT with its hash; DATA lies in the item. Without the lock of the item's stripe or
 * class, the key may be nonsense, but reading it is safe. */
struct store_key item_key(const struct store *st, const struct item *it);

/* ---------------------------------------------------------------- places of a hash */

static inline uint8_t
hash_tag(uint64_t hash)
{
	unsigned tag = (unsigned)(hash >> 56);

	return (uint8_t)(tag + (tag < 1));
}

/* A stripe and a bucket take CACHE_LINE bytes each. The same bits of a hash choose both, and are
 * the offset in bytes as they are; the lowest bits are not used. This is the length of N stripes or
 * buckets. */
#define HASH_LINES(n) ((uint64_t)(n)*CACHE_LINE)

static_assert(sizeof(struct stripe) == CACHE_LINE, "a number of them is HASH_LINES long");

static inline struct stripe *
stripe_at(struct stripe *stripes, uint64_t hash, uint64_t bits)
{
	return (struct stripe *)(void *)((char *)stripes + (hash & bits));
}

static inline struct stripe *
stripe_of(const struct store *st, uint64_t hash)
{
	return stripe_at(st->stripes, hash, st->stripe_bits);
}

static inline struct stripe *
stripe_of_bucket(const struct store *st, uint32_t number)
{
	return stripe_of(st, HASH_LINES(number));
}

/* The offset of the bucket for HASH in a table of N. Linear hashing: with 2^k <= N < 2^(k+1), the
 * buckets below N - 2^k are split already. */
static inline uint64_t
bucket_offset(uint64_t hash, uint32_t n)
{
	uint64_t mask = HASH_LINES(UINT32_MAX >> __builtin_clz(n));
	uint64_t offset = hash & mask;

	return offset < HASH_LINES(n) ? offset : offset & mask >> 1;
}

static inline uint32_t
bucket_number(uint64_t hash, uint32_t n)
{
	return (uint32_t)(bucket_offset(hash, n) / CACHE_LINE);
}

static inline struct bucket *
bucket_at(struct bucket *buckets, uint64_t hash, uint32_t n)
{
	return (struct bucket *)(void *)((char *)buckets + bucket_offset(hash, n));
}

static inline struct bucket *
bucket_of(const struct store *st, uint64_t hash)
{
	return bucket_at(st->buckets, hash, load_acquire(&st->nbuckets));
}

/* ---------------------------------------------------------------- stripes */

static inline void stripe_lock(struct stripe *s) ACQUIRES(s->lock);
static inline void stripe_unlock(struct stripe *s) RELEASES(s->lock);

/* The caller holds the stripe and is about to change what it guards. From here to stripe_unlock,
 * readers without a lock start again. */
static inline void stripe_change(struct stripe *s) ASSERTS_HELD(s->lock);

static inline void
stripe_lock(struct stripe *s)
{
	lock_take(&s->lock);
}

static inline void
stripe_change(struct stripe *s)
{
	uint32_t sequence = load_relaxed(&s->sequence);

	lock_assert_held(&s->lock);
	if (sequence & 1)
		return;
	store_relaxed(&s->sequence, sequence + 1);
	fence_stores_after(&s->sequence);
}

static inline void
stripe_unlock(struct stripe *s)
{
	uint32_t sequence = load_relaxed(&s->sequence);

	if (sequence & 1)
		store_release(&s->sequence, (sequence + 1) | s->held);
	lock_release(&s->lock);
}

/* ---------------------------------------------------------------- slots */

/* The slots of B whose tag is TAG, one bit each. */
static inline unsigned
bucket_match(const struct bucket *b, uint8_t tag)
{
#if defined(__SSE2__) && !defined(TSAN_BUILD)
	__m128i line = _mm_load_si128((const __m128i *)(const void *)b);
	__m128i hits = _mm_cmpeq_epi8(line, _mm_set1_epi32((int)(tag * 0x01010101u)));

	return (unsigned)_mm_movemask_epi8(hits) & SLOTS_ALL;
#else
	unsigned hits = 0;

	for (unsigned i = 0; i < BUCKET_SLOTS; i++)
		hits |= (unsigned)(load_relaxed(&b->tags[i]) == tag) << i;
	return hits;
#endif
}

/* The same for the tag of HASH. */
static inline unsigned
bucket_match_hash(const struct bucket *b, uint64_t hash)
{
#if defined(__SSE2__) && !defined(TSAN_BUILD)
	__m128i line = _mm_load_si128((const __m128i *)(const void *)b);
	__m128i top = _mm_set1_epi32((int)((uint32_t)(hash >> 56) * 0x01010101u));
	__m128i tags = _mm_max_epu8(top, _mm_set1_epi8(1)); /* as hash_tag */

	return (unsigned)_mm_movemask_epi8(_mm_cmpeq_epi8(line, tags)) & SLOTS_ALL;
#else
	return bucket_match(b, hash_tag(hash));
#endif
}

/* ---------------------------------------------------------------- the table (index.c) */

/* 0 or a negative errno; index_fini also takes what a failed index_init leaves. */
int index_init(struct store *st);
void index_fini(struct store *st);

static inline struct bucket *
overflow_at(const struct store *st, uint32_t n)
{
	return (struct bucket *)(void *)st->overflow.base + n;
}

static inline struct bucket *
bucket_next(const struct store *st, const struct bucket *b)
{
	uint32_t next = load_relaxed(&b->next);

	return next == 0 ? NULL : overflow_at(st, next);
}

/* The reference of the item under KEY, and its place in *SLOT; 0 = there is none. With the stripe
 * of KEY locked the answer is right. Without the lock, the caller must not believe it before it has
 * seen that the sequence of the stripe is even and the same as before the call. */
uint32_t index_find(const struct store *st, const struct store_key *key, struct slot *slot);

/* Whether the index names the item REF under HASH, and where. The caller holds the stripe of
 * HASH. */
bool index_find_ref(const struct store *st, uint64_t hash, uint32_t ref, struct slot *slot);

/* Enters REF under HASH, or clears SLOT, which holds an item with HASH. The caller holds the stripe
 * of HASH and has called stripe_change. False = there is no memory for an overflow bucket; nothing
 * is changed then. */
bool index_insert(struct store *st, uint64_t hash, uint32_t ref);
void index_remove(struct store *st, uint64_t hash, struct slot slot);

/* Ensures that this thread's index_insert of REF finds memory, for a value that cannot go back to its
 * previous key. False if the kernel has none. Each call replaces the thread's last reservation. */
bool index_reserve(struct store *st, uint32_t ref);

/* This thread has made the table too full, and calls index_split_some after each entry until it is
 * not. Other threads need not read the count of items, whose cache line every writer changes. */
extern _Thread_local bool thread_grows_index;

/* Adds a few buckets. Those whose memory is not prefaulted wait for the maintenance thread, unless
 * the table is much too full. */
void index_split_some(struct store *st);

/* Fetches the items of bucket NUMBER into the CPU cache. It needs no lock: a reference that is gone
 * costs a useless fetch. */
void index_prefetch_items(const struct store *st, uint32_t number);

/* The same for the buckets that a walk reaches soon after NUMBER (walk.c). */
void index_prefetch_after(const struct store *st, uint32_t number, uint32_t nbuckets);

/* Prefaults what the table will take next; for the maintenance thread. */
void index_prefault(struct store *st);

/* How many items the present table is made for. */
static inline uint64_t
index_room(const struct store *st)
{
	return (uint64_t)load_relaxed(&st->nbuckets) * INDEX_LOAD;
}

/* Adds a few buckets where the table is fuller than it should be. The caller holds no lock. */
static inline void
index_grow(struct store *st)
{
	if (unlikely(items_roughly(st) > index_room(st)))
		index_split_some(st);
}

#endif
