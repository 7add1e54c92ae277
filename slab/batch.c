/* slab/batch.c: hashes keys, and prepares the look-ups of many at once.
 *
 * A look-up would be short if it did not wait for memory. So the keys of a pipeline or a multi-get
 * are looked up in steps, each for all keys: the hash, which needs only the key; the bucket, which
 * the processor has fetched meanwhile; the item, likewise; the copy; and the check that all that
 * was read belongs together (index.c). So what is the same for all keys also stays in registers.
 * The caller does the last two steps as one, in line (look.h).
 */
#include "slab/expire.h"
#include "slab/look.h"

/* XXH3's short forms are a few instructions if the compiler knows the range of the length. */
#define XXH_INLINE_ALL
#include <xxhash.h>

#define HASH_SHORT 128u /* the longest key for a short form */

/* Most keys have a length from here to there. */
#define HASH_MOST    17u
#define HASH_MOST_TO 32u

/* The CPU's own prefetcher takes over after LINES_MAX cache lines of a value. */
#define LINES_MAX 24u

/* If more keys of a batch need an overflow bucket, the rest gets no hint. */
#define DEFERRED_MAX 64u

static_assert(HASH_SECRET_SIZE == XXH3_SECRET_DEFAULT_SIZE, "what is made of a seed");

struct item hint_none;

/* ---------------------------------------------------------------- keys */

void
hash_init(struct store *st, uint64_t seed)
{
	XXH3_generateSecret_fromSeed(st->hash_secret, seed);
}

static __attribute__((noinline)) uint64_t
hash_long(const struct store *st, const char *data, size_t len)
{
	return XXH3_64bits_withSecret(data, len, st->hash_secret, HASH_SECRET_SIZE);
}

static ALWAYS_INLINE uint64_t
hash_short(const struct store *st, const char *data, size_t len)
{
	if (unlikely(len > HASH_SHORT))
		return hash_long(st, data, len);
	return XXH3_64bits_withSecret(data, len, st->hash_secret, HASH_SECRET_SIZE);
}

static ALWAYS_INLINE bool
hash_is_most(size_t len)
{
	return likely(len - HASH_MOST <= HASH_MOST_TO - HASH_MOST);
}

static ALWAYS_INLINE uint64_t
hash_most(const struct store *st, const char *data, size_t len)
{
	if (len < HASH_MOST || len > HASH_MOST_TO)
		__builtin_unreachable(); /* tells the compiler which form it is */
	return XXH3_64bits_withSecret(data, len, st->hash_secret, HASH_SECRET_SIZE);
}

static ALWAYS_INLINE uint64_t
hash_of(const struct store *st, const char *data, size_t len)
{
	return hash_is_most(len) ? hash_most(st, data, len) : hash_short(st, data, len);
}

__attribute__((flatten, noinline)) static uint64_t
hash_other(const struct store *st, const char *data, size_t len)
{
	return hash_short(st, data, len);
}

__attribute__((flatten)) struct store_key
store_key(const struct store *st, const char *data, size_t len)
{
	return (struct store_key){data, (uint16_t)len, 0, hash_of(st, data, len), &hint_none};
}

void
store_key_hide(struct store_key *key)
{
	key->hash = ~key->hash;
	key->hint = &hint_none;
}

struct store_key
item_key(const struct store *st, const struct item *it)
{
	size_t nkey = load_relaxed(&it->nkey);
#if defined(TSAN_BUILD)
	static _Thread_local char copy[UINT8_MAX];

	chunk_read(copy, it->data, nkey);
	return store_key(st, copy, nkey);
#else
	return store_key(st, it->data, nkey);
#endif
}

/* The item in the first of the slots HITS of B. Stores by unit give BASE, stores by page give MAP;
 * the other is NULL. */
static ALWAYS_INLINE void *
first_item(const struct bucket *b, unsigned hits, char *base, const struct page_map *map)
{
	const uint32_t ref = load_relaxed(b->refs + __builtin_ctzl(hits));

	if (unlikely(ref == 0))
		return &hint_none;
	return map != NULL ? chunk_by_page(map, ref) : chunk_by_unit(base, ref);
}

/* Where the item with HASH is likely to be, as bucket B or the next one says. */
static ALWAYS_INLINE void *
bucket_guess(const struct store *st, const struct bucket *b, uint64_t hash, char *base,
    const struct page_map *map)
{
	unsigned hits = bucket_match_hash(b, hash);

	if (unlikely(hits == 0) &&
	    ((b = bucket_next(st, b)) == NULL || (hits = bucket_match_hash(b, hash)) == 0))
		return &hint_none;
	return first_item(b, hits, base, map);
}

__attribute__((flatten)) void
store_prepare_one(const struct store *st, struct store_key *key)
{
	uint64_t hash = hash_is_most(key->len) ? hash_most(st, key->data, key->len)
					       : hash_other(st, key->data, key->len);

	key->hash = hash;
	key->lapses = thread_lapses;
	if (unlikely(st->by_page)) {
		struct page_map map = page_map_of(st);

		key->hint = bucket_guess(st, bucket_of(st, hash), hash, NULL, &map);
	} else {
		key->hint = bucket_guess(st, bucket_of(st, hash), hash, st->chunk_base, NULL);
	}
}

/* The first step for KEY, which has HASH. HINT holds its bucket until the second step. */
static ALWAYS_INLINE void
prepare_bucket(const struct store *st, struct store_key *key, uint64_t hash, uint32_t nbuckets)
{
	key->hash = hash;
	key->lapses = thread_lapses;
	key->hint = bucket_at(st->buckets, hash, nbuckets);
	__builtin_prefetch(stripe_of(st, hash));
	__builtin_prefetch(key->hint);
}

/* The first step for KEYS up to END, as long as their lengths are those of most keys, or not:
 * returns where that ended. There are two loops, so that one need not save its registers for the
 * calls of the other. */
__attribute__((flatten, noinline)) static struct store_key *
prepare_most(const struct store *st, struct store_key *keys, const struct store_key *end)
{
	const uint32_t nbuckets = load_acquire(&st->nbuckets);

	for (; keys != end && hash_is_most(keys->len); keys++)
		prepare_bucket(st, keys, hash_most(st, keys->data, keys->len), nbuckets);
	return keys;
}

__attribute__((flatten, noinline)) static struct store_key *
prepare_others(const struct store *st, struct store_key *keys, const struct store_key *end)
{
	const uint32_t nbuckets = load_acquire(&st->nbuckets);

	for (; keys != end && !hash_is_most(keys->len); keys++)
		prepare_bucket(st, keys, hash_short(st, keys->data, keys->len), nbuckets);
	return keys;
}

/* An address in cache line N of the item that KEY hints at. It may lie behind the item. */
static ALWAYS_INLINE const void *
line_of(const struct store_key *key, size_t n)
{
	return (const void *)((uintptr_t)key->hint + n * CACHE_LINE);
}

static ALWAYS_INLINE void
fetch_item(const struct store_key *key)
{
	__builtin_prefetch(key->hint);
	__builtin_prefetch(line_of(key, 1));
}

/* The second step for KEYS up to END: HINT becomes the item. Keys that need an overflow bucket come
 * last, so that the others do not wait for it. */
static ALWAYS_INLINE void
prepare_items(const struct store *st, struct store_key *keys, const struct store_key *end,
    char *base, const struct page_map *map)
{
	struct store_key *deferred[DEFERRED_MAX];
	size_t count = 0;

	for (struct store_key *key = keys; key != end; key++) {
		const struct bucket *b = key->hint;
		const unsigned hits = bucket_match_hash(b, key->hash);

		if (likely(hits != 0)) {
			key->hint = first_item(b, hits, base, map);
			fetch_item(key);
		} else if ((key->hint = bucket_next(st, b)) != NULL && count < DEFERRED_MAX) {
			__builtin_prefetch(key->hint);
			deferred[count++] = key;
		} else {
			key->hint = &hint_none;
		}
	}
	for (size_t i = 0; i < count; i++) {
		struct store_key *key = deferred[i];

		key->hint = bucket_guess(st, key->hint, key->hash, base, map);
		fetch_item(key);
	}
}

__attribute__((noinline)) static void
prepare_items_by_page(const struct store *st, struct store_key *keys, const struct store_key *end)
{
	const struct page_map map = page_map_of(st);

	prepare_items(st, keys, end, NULL, &map);
}

__attribute__((flatten)) void
store_prepare(const struct store *st, struct store_key *keys, unsigned n)
{
	const struct store_key *end = keys + n;
	struct store_key *key = keys;

	if (n == 1) {
		store_prepare_one(st, key);
		fetch_item(key);
		return;
	}
	while ((key = prepare_most(st, key, end)) != end)
		key = prepare_others(st, key, end);
	if (unlikely(st->by_page))
		prepare_items_by_page(st, keys, end);
	else
		prepare_items(st, keys, end, st->chunk_base, NULL);
}

void
store_prepare_value(const struct store_key *key, size_t size)
{
	const size_t last = (sizeof(struct item) + key->len + size) / CACHE_LINE + 1;

	for (size_t i = 2; i <= last && i < LINES_MAX && key->hint != &hint_none; i++)
		__builtin_prefetch(line_of(key, i), 1);
}

/* ---------------------------------------------------------------- reading */

bool
look_is_dead(const struct store *st, const struct item *it)
{
	return item_dead(st, it);
}
