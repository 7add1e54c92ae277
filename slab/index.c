/* slab/index.c: the table of buckets, and the stripes that guard it.
 *
 * Linear hashing (Litwin, VLDB 1980): the table grows by one bucket at a time, in a range of
 * addresses that never moves. So there is no second table, no pause, and no thread has to wait.
 * With n buckets, 2^k <= n < 2^(k+1), one more bit of the hash has split those below n - 2^k. Low
 * bits of the hash choose bucket and stripe, and there are never more stripes than buckets. So a
 * bucket and the one split from it belong to one stripe.
 *
 * Why reads without a lock are sound (read.c): a writer makes the sequence of the stripe odd before
 * its first change and even after the last (stripe_change, stripe_unlock). A reader notes an even
 * sequence before it reads, and looks whether the sequence is the same afterwards. If it is, no
 * writer of the stripe was at work in between, and all that was read belongs together. The thread
 * that adds a bucket publishes the new number of buckets while the sequence of that stripe is odd
 * whose keys it moves.
 *
 *	writer: sequence := odd; release fence; changes; sequence := even (release)
 *	reader: sequence (acquire); reads; acquire fence; sequence
 *
 * Each access in between is a relaxed atomic one. A stale reference leads into memory that is
 * always readable.
 */
#include <errno.h>
#include <stdlib.h>
#include <sys/param.h>

#include "slab/class.h"
#include "slab/hot.h"
#include "slab/maintenance.h"
#include "slab/presence.h"

#define STRIPES_PER_THREAD 64u
#define CHAIN_MAX          64   /* buckets; a reader that passes more follows stale links */
#define SPLITS             4    /* buckets that one write splits */
#define SPLIT_LATE         2    /* so many times too full, and the index grows at once */
#define SLACK_PART         128u /* all threads together keep back at most this part of the count, */
#define SLACK_MOST         63u  /* and each at most so many items */
#define PREFAULT           ((size_t)1 << 20) /* bytes prefaulted */
#define PREFAULT_THRIFTY   ((size_t)64 << 10)

/* ---------------------------------------------------------------- looking up */

uint32_t
index_find(const struct store *st, const struct store_key *key, struct slot *slot)
{
	struct bucket *b = bucket_of(st, key->hash);
	uint8_t tag = hash_tag(key->hash);

	for (int chain = 0; b != NULL && chain < CHAIN_MAX; chain++) {
		for (unsigned hits = bucket_match(b, tag); hits != 0; hits &= hits - 1) {
			unsigned n = (unsigned)__builtin_ctz(hits);
			uint32_t ref = load_relaxed(&b->refs[n]);

			if (likely(ref != 0) && item_matches(item_at(st, ref), key)) {
				*slot = (struct slot){b, n};
				return ref;
			}
		}
		b = bucket_next(st, b);
	}
	return 0;
}

bool
index_find_ref(const struct store *st, uint64_t hash, uint32_t ref, struct slot *slot)
{
	ASSERT(lock_is_held(&stripe_of(st, hash)->lock));
	for (struct bucket *b = bucket_of(st, hash); b != NULL; b = bucket_next(st, b)) {
		for (unsigned n = 0; n < BUCKET_SLOTS; n++) {
			if (b->refs[n] == ref) {
				*slot = (struct slot){b, n};
				return true;
			}
		}
	}
	return false;
}

/* ---------------------------------------------------------------- changing */

/* How many bytes behind the used ones maintenance prefaults. */
static size_t
prefault_size(const struct store *st)
{
	return store_thrifty(st) ? PREFAULT_THRIFTY : PREFAULT;
}

static size_t
overflow_bytes(const struct store *st)
{
	return load_relaxed(&st->overflow_made) * sizeof(struct bucket);
}

static size_t
table_bytes(const struct store *st)
{
	return load_relaxed(&st->nbuckets) * sizeof(struct bucket);
}

/* The item of this thread's last index_reserve. */
static _Thread_local uint32_t thread_reserved;

/* Whether there is memory for COUNT new overflow buckets, besides a spare one for each thread. */
static bool
overflow_has_room(struct store *st, size_t count)
{
	return reserve_grow(&st->overflow,
	    overflow_bytes(st) + (count + st->options.threads) * sizeof(struct bucket));
}

bool
index_reserve(struct store *st, uint32_t ref)
{
	bool has_room;

	lock_take(&st->overflow_lock);
	has_room = overflow_has_room(st, 0);
	lock_release(&st->overflow_lock);
	thread_reserved = has_room ? ref : 0;
	return has_room;
}

static bool
overflow_claim_spare(struct store *st, uint32_t ref)
{
	if (ref != thread_reserved)
		return false;
	thread_reserved = 0;
	return reserve_grow(&st->overflow, overflow_bytes(st) + sizeof(struct bucket));
}

/* Takes an empty overflow bucket for the item REF: its number, 0 = there is no memory. */
static uint32_t
overflow_take(struct store *st, uint32_t ref)
{
	struct bucket *all = (struct bucket *)(void *)st->overflow.base;
	uint32_t n = 0;

	lock_take(&st->overflow_lock);
	if (st->overflow_free != 0) {
		n = st->overflow_free;
		st->overflow_free = all[n].next;
	} else if (overflow_has_room(st, 1) || overflow_claim_spare(st, ref)) {
		n = st->overflow_made;
		store_relaxed(&st->overflow_made, n + 1);
	}
	if (reserve_lags(&st->overflow, overflow_bytes(st), prefault_size(st) / 2))
		(void)prefault_request(st);
	if (n != 0) {
		fence_stores_after(&all[n].next); /* as in chunk_take */
		store_relaxed(&all[n].next, 0u);
		st->overflow_used++;
	}
	lock_release(&st->overflow_lock);
	return n;
}

static void
overflow_release(struct store *st, uint32_t n)
{
	struct bucket *all = (struct bucket *)(void *)st->overflow.base;

	ASSERT(n > 0 && n < load_relaxed(&st->overflow_made));
	lock_take(&st->overflow_lock);
	store_relaxed(&all[n].next, st->overflow_free);
	st->overflow_free = n;
	st->overflow_used--;
	lock_release(&st->overflow_lock);
}

static void
bucket_set(struct bucket *b, unsigned n, uint8_t tag, uint32_t ref)
{
	store_relaxed(&b->refs[n], ref);
	store_relaxed(&b->tags[n], tag);
}

/* Puts REF into the chain that begins at B; false = the chain has CHAIN_MAX buckets, or there is no
 * memory for one more. */
static bool
chain_insert(struct store *st, struct bucket *b, uint8_t tag, uint32_t ref)
{
	for (int chain = 1;; chain++) {
		unsigned empty = bucket_match(b, 0);
		struct bucket *next = bucket_next(st, b);
		uint32_t n;

		if (empty != 0) {
			bucket_set(b, (unsigned)__builtin_ctz(empty), tag, ref);
			return true;
		}
		if (next != NULL) {
			b = next;
			continue;
		}
		n = chain < CHAIN_MAX ? overflow_take(st, ref) : 0;
		if (n == 0)
			return false;
		bucket_set(overflow_at(st, n), 0, tag, ref);
		store_relaxed(&b->next, n);
		return true;
	}
}

/* The first bucket of the chain before LAST that has an empty slot; NULL = none. */
static struct bucket *
chain_gap(const struct store *st, struct bucket *first, const struct bucket *last)
{
	for (struct bucket *b = first; b != last; b = overflow_at(st, b->next))
		if (bucket_match(b, 0) != 0)
			return b;
	return NULL;
}

/* Fills the gaps of a chain from its end and releases the overflow buckets that become empty.
 * Without that, a bucket would stay for the few items in it that live long. */
static void
chain_close(struct store *st, struct bucket *first)
{
	while (first->next != 0) {
		struct bucket *before = first, *last = overflow_at(st, first->next), *gap;
		unsigned used, from;

		for (; last->next != 0; last = overflow_at(st, last->next))
			before = last;
		used = SLOTS_ALL & ~bucket_match(last, 0);
		if (used == 0) {
			overflow_release(st, before->next);
			store_relaxed(&before->next, 0u);
			continue;
		}
		gap = chain_gap(st, first, last);
		if (gap == NULL)
			return;
		from = (unsigned)__builtin_ctz(used);
		bucket_set(gap, (unsigned)__builtin_ctz(bucket_match(gap, 0)), last->tags[from],
		    last->refs[from]);
		bucket_set(last, from, 0, 0);
	}
}

_Thread_local bool thread_grows_index;

/* Adds the calling thread's last changes to the store's count, which all writers share. */
static __attribute__((noinline)) void
items_publish(struct store *st, struct thread_counters *mine)
{
	const uint64_t change = mine->items;
	int64_t items;

	store_relaxed(&mine->items, UINT64_C(0));
	items = (int64_t)(add_relaxed(&st->items, change) + change);
	mine->items_slack = 0;
	if (items > 0)
		mine->items_slack =
		    MIN((uint64_t)items / SLACK_PART / st->options.threads, SLACK_MOST);
	if (items > (int64_t)index_room(st))
		thread_grows_index = true;
}

/* CHANGE is 1 or -1. A thread that evicts as many items as it adds writes nothing shared. */
static inline void
items_count(struct store *st, int change)
{
	struct thread_counters *mine = thread_counters_unchecked(st);
	const uint64_t own = mine->items + (uint64_t)(int64_t)change;

	store_relaxed(&mine->items, own);
	if (unlikely((int64_t)own * change > (int64_t)mine->items_slack))
		items_publish(st, mine);
}

bool
index_insert(struct store *st, uint64_t hash, uint32_t ref)
{
	ASSERT(load_relaxed(&stripe_of(st, hash)->sequence) & 1);
	if (!chain_insert(st, bucket_of(st, hash), hash_tag(hash), ref))
		return false;
	items_count(st, 1);
	return true;
}

void
index_remove(struct store *st, uint64_t hash, struct slot slot)
{
	struct bucket *first = bucket_of(st, hash);

	ASSERT(load_relaxed(&stripe_of(st, hash)->sequence) & 1);
	bucket_set(slot.bucket, slot.n, 0, 0);
	if (first->next != 0)
		chain_close(st, first);
	items_count(st, -1);
}

/* ---------------------------------------------------------------- growing */

/* Moves the items that belong to bucket NUMBER of a table of N from one chain to another; false =
 * there is no memory for an overflow bucket. */
static bool
chain_move(struct store *st, struct bucket *from, struct bucket *to, uint32_t number, uint32_t n)
{
	for (; from != NULL; from = bucket_next(st, from)) {
		for (unsigned i = 0; i < BUCKET_SLOTS; i++) {
			uint32_t ref = from->refs[i];

			if (ref == 0 ||
			    bucket_number(item_key(st, item_at(st, ref)).hash, n) != number)
				continue;
			if (!chain_insert(st, to, from->tags[i], ref))
				return false;
			bucket_set(from, i, 0, 0);
		}
	}
	return true;
}

void
index_prefetch_items(const struct store *st, uint32_t number)
{
	const uint32_t *refs = st->buckets[number].refs;

	for (unsigned i = 0; i < BUCKET_SLOTS; i++) {
		uint32_t ref = load_relaxed(&refs[i]);

		if (ref != 0)
			__builtin_prefetch(item_at(st, ref));
	}
}

/* Gets the memory for a table of so many BUCKETS. */
static bool
table_grow(struct store *st, uint64_t buckets)
{
	return reserve_grow(&st->table, buckets * sizeof(struct bucket)) &&
	    reserve_grow(&st->presence, presence_bytes(buckets));
}

/* Adds one bucket and moves its items there, from the bucket that it splits. */
static bool
index_split(struct store *st) REQUIRES(st->grow_lock)
{
	uint32_t to = st->nbuckets;
	uint32_t from = to & ~(1u << (31 - __builtin_clz(to)));
	struct stripe *s = stripe_of_bucket(st, to);
	bool done;

	ASSERT(lock_is_held(&st->grow_lock) && from < to);
	if (to % PRESENCE_GROUP == 0 && !table_grow(st, (uint64_t)to + PRESENCE_GROUP))
		return false;
	stripe_lock(s);
	stripe_change(s);
	done = chain_move(st, &st->buckets[from], &st->buckets[to], to, to + 1);
	if (done) {
		presence_review(st, to, from);
		store_release(&st->nbuckets, to + 1);
		presence_review(st, from, from);
	} else {
		/* There is no memory for an overflow bucket: the items go back to the slots that
		 * they have just left. */
		bool back = chain_move(st, &st->buckets[to], &st->buckets[from], from, to);

		ASSERT(back);
	}
	chain_close(st, &st->buckets[from]);
	chain_close(st, &st->buckets[to]);
	stripe_unlock(s);
	index_prefetch_items(st, from + 1); /* the next split reads their keys */
	return done;
}

/* Whether to add a bucket now. The thread that adds it touches its memory with a stripe locked. So
 * a request leaves that to a later one until the maintenance thread has prefaulted the memory,
 * unless the index is much too full. */
static bool
split_due(struct store *st) REQUIRES(st->grow_lock)
{
	uint64_t items = items_roughly(st), room = index_room(st);
	size_t used = table_bytes(st);

	if (items <= room)
		return false;
	if (!reserve_lags(&st->table, used, prefault_size(st)) || !prefault_request(st))
		return true;
	return !reserve_lags(&st->table, used + sizeof(struct bucket), 0) ||
	    items > room * SPLIT_LATE;
}

void
index_split_some(struct store *st)
{
	if (!lock_try(&st->grow_lock))
		return;
	for (int i = 0; i < SPLITS && split_due(st); i++)
		if (!index_split(st))
			break;
	thread_grows_index = items_roughly(st) > index_room(st);
	lock_release(&st->grow_lock);
}

void
store_expect(struct store *st, uint64_t items)
{
	const uint64_t most = ((uint64_t)st->pages_limit << st->page_shift) / HEAD_MIN;
	const uint64_t buckets =
	    (items < most ? items : most) / INDEX_LOAD / PRESENCE_GROUP * PRESENCE_GROUP;

	ASSERT(items_exactly(st) == 0);
	if (buckets > st->nbuckets && buckets <= 1u << 31 && table_grow(st, buckets))
		st->nbuckets = (uint32_t)buckets;
}

void
index_prefault(struct store *st)
{
	reserve_prefault(&st->table, table_bytes(st), prefault_size(st));
	reserve_prefault(&st->overflow, overflow_bytes(st), prefault_size(st) / 2);
}

/* ---------------------------------------------------------------- making */

static uint32_t
power_of_two_at_least(uint64_t n)
{
	uint32_t p = 1;

	while (p < n && p < 1u << 30)
		p <<= 1;
	return p;
}

int
index_init(struct store *st)
{
	uint32_t stripes =
	    power_of_two_at_least(STRIPES_PER_THREAD * (uint64_t)st->options.threads);
	uint64_t most = ((uint64_t)st->pages_max << st->page_shift) / HEAD_MIN / 4;
	uint32_t buckets = power_of_two_at_least((1ull << st->options.index_power) / 8);
	int error;

	if (stripes > 1u << 14)
		stripes = 1u << 14;
	if (buckets < stripes)
		buckets = stripes;
	if (most > 1u << 31)
		most = 1u << 31;
	if (buckets > most)
		most = buckets;
	error = reserve_init(&st->table, most * sizeof(struct bucket), -1, store_thrifty(st));
	if (error == 0)
		error = reserve_init(
		    &st->overflow, (most / 2 + 1) * sizeof(struct bucket), -1, store_thrifty(st));
	if (error == 0)
		error = reserve_init(&st->presence, presence_bytes(most), -1, true);
	if (error != 0)
		return error;
	if (!table_grow(st, buckets))
		return -ENOMEM;
	/* A table that begins large is not prefaulted: it may be far more than the store ever uses. */
	if (buckets * sizeof(struct bucket) > PREFAULT)
		reserve_touched(&st->table, buckets * sizeof(struct bucket));
	st->buckets = (struct bucket *)(void *)st->table.base;
	st->nbuckets = buckets;
	st->overflow_made = 1;
	/* The address of a stripe tells whether the sample has its keys. */
	st->stripes =
	    aligned_alloc(STORE_SAMPLED_BITS + CACHE_LINE, stripes * sizeof(struct stripe));
	if (st->stripes == NULL)
		return -ENOMEM;
	st->stripe_bits = HASH_LINES(stripes - 1);
	for (uint32_t i = 0; i < stripes; i++) {
		st->stripes[i] = (struct stripe){0};
		lock_init(&st->stripes[i].lock, LOCK_STRIPE);
	}
	lock_init(&st->grow_lock, LOCK_GROW);
	lock_init(&st->claims_lock, LOCK_CLAIMS);
	for (unsigned i = 0; i < JOIN_LOCKS; i++)
		lock_init(&st->joins[i], LOCK_JOIN);
	lock_init(&st->overflow_lock, LOCK_OVERFLOW);
	return 0;
}

void
index_fini(struct store *st)
{
	reserve_fini(&st->table);
	reserve_fini(&st->overflow);
	reserve_fini(&st->presence);
	free(st->stripes);
}
