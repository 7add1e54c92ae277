/* slab/sampling/sampled.c: why reads miss, seen on a sample of the keys.
 *
 * The table has a fixed number of keys. It knows those that one of the miniatures holds, and for
 * the rest those that left last. So it remembers a key for longer than a store of twice the memory
 * would keep it. Where a quarter of the table is too little for those that left, the sample gives
 * up one half of its keys, and from then on each of the others stands for twice as many.
 *
 * What is counted are the first misses after a key has left. If clients ask for it again before
 * anybody has stored it, that says nothing new, and a single key could outweigh all others.
 *
 * A lock guards the whole. Threads take it with a stripe locked; the sample is small enough that they
 * hardly ever meet.
 */
#include <errno.h>
#include <limits.h>
#include <stdlib.h>

#include "slab/queue.h"
#include "slab/sampling/miniature.h"
#include "slab/sampling/sampled.h"
#include "slab/split.h"

#define KEYS_MOST     16384u
#define KEYS_LEAST    1024u
#define BYTES_PER     4096u /* the table has a key for so many bytes of the limit */
#define ASKED         256u
#define ASKED_WAYS    4u
#define WINDOW        3600u /* seconds */
#define SWEPT         2u  /* keys that are looked at for each that is stored: have they expired? */
#define LARGEST       16u /* no miniature takes a key that fills more than one part in so many */
#define SAMPLED_LEAST (STORE_SAMPLED_BITS / (STORE_SAMPLED_BITS & -STORE_SAMPLED_BITS) + 1)

/* What the miniatures have missed in a window. */
struct window {
	uint64_t misses[MINIATURES];
};

struct sampled {
	struct lock lock;
	unsigned halvings; /* atomic: how often the sample has given up half of its keys */
	uint32_t capacity; /* a power of two */
	uint32_t swept;    /* the key looked at last */
	uint16_t free;     /* the first of the free keys */
	uint16_t *buckets; /* by hash: the first key; CAPACITY of them */
	struct miniatures miniatures;

	/* Hashes of keys that were missed and are not in the table; each bucket begins with the
	 * latest. */
	uint32_t asked[ASKED][ASKED_WAYS];
	uint64_t misses[STORE_MISSES];
	struct window window, before;
	uint32_t window_end; /* the clock when WINDOW becomes BEFORE */
};

/* ---------------------------------------------------------------- the table */

static struct sampled_key *
key_at(const struct sampled *s, uint16_t k)
{
	return &s->miniatures.keys[k];
}

/* Whether the sample still has the keys with HASH. Bits decide that choose neither bucket nor
 * stripe. */
static bool
is_in(const struct sampled *s, uint64_t hash)
{
	return (hash >> 40 & ((1u << load_relaxed(&s->halvings)) - 1)) == 0;
}

static uint16_t *
bucket_for(const struct sampled *s, uint64_t hash)
{
	return &s->buckets[hash >> 12 & (s->capacity - 1)];
}

/* The key with HASH; 0 = the table does not know it. */
static uint16_t
find(const struct sampled *s, uint64_t hash)
{
	uint16_t k = *bucket_for(s, hash);

	while (k != 0 && key_at(s, k)->hash != hash)
		k = key_at(s, k)->next;
	return k;
}

/* Forgets the key K. */
static void
forget(struct sampled *s, uint16_t k)
{
	struct sampled_key *key = key_at(s, k);
	uint16_t *at = bucket_for(s, key->hash);

	while (*at != k) {
		ASSERT(*at != 0);
		at = &key_at(s, *at)->next;
	}
	*at = key->next;
	miniatures_forget(&s->miniatures, k);
	miniatures_remove(&s->miniatures, k);
	*key = (struct sampled_key){.next = s->free};
	s->free = k;
}

static void
halve(struct sampled *s)
{
	store_relaxed(&s->halvings, s->halvings + 1);
	for (uint32_t k = 1; k <= s->miniatures.made; k++)
		if (key_at(s, (uint16_t)k)->hash != 0 && !is_in(s, key_at(s, (uint16_t)k)->hash))
			forget(s, (uint16_t)k);
}

/* The key with HASH is stored. If the table forgets it later, its next miss is a first miss again. */
static void
clear_asked(struct sampled *s, uint64_t hash)
{
	uint32_t *asked = s->asked[hash >> 12 & (ASKED - 1)];

	for (unsigned i = 0; i < ASKED_WAYS; i++)
		if (asked[i] == (uint32_t)(hash >> 32))
			asked[i] = 0;
}

/* The key with HASH, which is new where the table does not know it. */
static uint16_t
find_or_add(struct sampled *s, uint64_t hash)
{
	uint16_t k = find(s, hash);

	if (k != 0)
		return k;
	clear_asked(s, hash);
	if (s->free == 0 && s->miniatures.made == s->capacity)
		forget(s, s->miniatures.gone.oldest);
	k = s->free;
	if (k != 0)
		s->free = key_at(s, k)->next;
	else
		k = (uint16_t)++s->miniatures.made;
	*key_at(s, k) = (struct sampled_key){.hash = hash, .next = *bucket_for(s, hash)};
	*bucket_for(s, hash) = k;
	miniatures_add(&s->miniatures, k);
	return k;
}

/* ---------------------------------------------------------------- what happens to a key */

/* Locks the sample if HASH is in it; else NULL. */
static struct sampled *
enter(const struct store *st, uint64_t hash) NO_LOCK_ANALYSIS
{
	struct sampled *s = st->sampled;

	if (!is_in(s, hash))
		return NULL;
	lock_take(&s->lock);
	if (likely(is_in(s, hash)))
		return s;
	lock_release(&s->lock);
	return NULL;
}

/* Ends what enter began. Where hardly any key is left that no miniature holds, the sample gives up
 * half of its keys, so that the next one finds room. */
static void
leave(struct sampled *s) NO_LOCK_ANALYSIS
{
	while (s->free == 0 && s->miniatures.made == s->capacity &&
	    s->miniatures.gone.count < s->capacity / 4)
		halve(s);
	lock_release(&s->lock);
}

static uint64_t
weight(const struct sampled *s)
{
	return (uint64_t)SAMPLED_LEAST << s->halvings;
}

/* The share of the store's memory that falls to the sample. */
static uint64_t
room(const struct store *st, const struct sampled *s)
{
	return ((uint64_t)load_relaxed(&st->pages_limit) << st->page_shift) / weight(s);
}

/* Counts a read that the miniatures in the bits MISSING have missed. */
static void
count(struct sampled *s, unsigned missing)
{
	for (unsigned n = 0; n < MINIATURES; n++)
		s->window.misses[n] += missing >> n & 1 ? weight(s) : 0;
}

static void
resize(const struct store *st, struct sampled *s, uint16_t k, uint64_t size)
{
	uint64_t all = room(st, s), most = all / LARGEST;

	miniatures_set_room(&s->miniatures, all);
	miniatures_resize(&s->miniatures, k, (uint32_t)(size < most ? size : most));
}

static void
store(const struct store *st, struct sampled *s, uint16_t k, uint64_t size)
{
	resize(st, s, k, size);
	miniatures_store(&s->miniatures, k);
}

/* Whether the item of KEY, which was evicted, would be dead by now. */
static enum fate
fate_since(const struct store *st, const struct sampled_key *key)
{
	if (key->fate != FATE_EVICTED)
		return key->fate;
	if (key->seqno <= load_relaxed(&st->flush_seqno))
		return FATE_FLUSHED;
	return key->expiry != 0 && key->expiry <= load_relaxed(&st->now) ? FATE_EXPIRED
									 : FATE_EVICTED;
}

/* Takes what is dead by now out of the miniatures, as the walk of the maintenance thread does for
 * the store. */
static void
sweep(const struct store *st, struct sampled *s)
{
	for (unsigned i = 0; i < SWEPT; i++) {
		struct sampled_key *key;

		s->swept = s->swept % s->miniatures.made + 1;
		key = key_at(s, (uint16_t)s->swept);
		if (key->held > 0 && fate_since(st, key) != (enum fate)key->fate)
			miniatures_forget(&s->miniatures, (uint16_t)s->swept);
	}
}

static void
note(struct sampled_key *key, const struct item *it, enum fate fate)
{
	key->seqno = item_seqno(it);
	key->expiry = item_expiry(it);
	key->fate = (uint8_t)fate;
	key->missed = false;
}

static uint64_t
memory_of(const struct store *st, struct item *it)
{
	return item_is_large(it) ? item_asks(it) : st->classes[item_class(st, it)].chunk_size;
}

void
sampled_swap(const struct store *st, uint64_t hash, struct item *it)
{
	struct sampled *s = store_samples(hash) ? enter(st, hash) : NULL;
	uint16_t k;

	if (s == NULL)
		return;
	if ((k = find(s, hash)) != 0)
		resize(st, s, k, memory_of(st, it));
	leave(s);
}

void
sampled_take_put(const struct store *st, uint64_t hash, struct item *it)
{
	struct sampled *s = enter(st, hash);
	uint16_t k;

	if (s == NULL)
		return;
	k = find_or_add(s, hash);
	note(key_at(s, k), it, FATE_PRESENT);
	store(st, s, k, memory_of(st, it));
	sweep(st, s);
	leave(s);
}

void
sampled_take_hit(const struct store *st, const struct item *it)
{
	uint64_t hash = item_key(st, it).hash;
	struct sampled *s =
	    store_samples(hash) && load_relaxed(&st->options.eviction) == STORE_EVICT_S3FIFO
	    ? enter(st, hash)
	    : NULL;
	const uint32_t id = item_class(st, it);
	unsigned missing;
	uint16_t k;

	if (s == NULL)
		return;
	k = find_or_add(s, hash);
	missing = miniatures_read(&s->miniatures, k);
	count(s, missing);
	if (missing != 0)
		store(st, s, k,
		    key_at(s, k)->size != 0 ? key_at(s, k)->size
					    : st->classes[class_id_number(st, id)].chunk_size);
	leave(s);
}

void
sampled_take_gone(const struct store *st, uint64_t hash, const struct item *it, enum fate fate)
{
	struct sampled *s = enter(st, hash);
	uint16_t k;

	if (s == NULL)
		return;
	if (fate == FATE_MOVED) {
		k = find(s, hash);
		if (k != 0)
			forget(s, k);
	} else {
		k = find_or_add(s, hash);
		note(key_at(s, k), it, fate);
		if (fate == FATE_EVICTED)
			miniatures_evict(&s->miniatures, k);
		else
			miniatures_forget(&s->miniatures, k);
	}
	leave(s);
}

/* ---------------------------------------------------------------- misses */

/* Whether clients have asked lately for the key with HASH, which the table does not know. */
static bool
asked_before(struct sampled *s, uint64_t hash)
{
	uint32_t *asked = s->asked[hash >> 12 & (ASKED - 1)], name = (uint32_t)(hash >> 32);
	unsigned i = 0;
	bool before;

	while (i < ASKED_WAYS - 1 && asked[i] != name)
		i++;
	before = asked[i] == name;
	memmove(asked + 1, asked, i * sizeof(*asked));
	asked[0] = name;
	return before;
}

static void
count_miss(const struct store *st, struct sampled *s, uint64_t hash)
{
	static const enum store_miss reasons[] = {
	    [FATE_EVICTED] = STORE_MISS_EVICTED,
	    [FATE_EXPIRED] = STORE_MISS_EXPIRED,
	    [FATE_DELETED] = STORE_MISS_DELETED,
	    [FATE_FLUSHED] = STORE_MISS_FLUSHED,
	};
	uint16_t k = find(s, hash);
	struct sampled_key *key = key_at(s, k);
	enum fate fate;

	if (k == 0 && !asked_before(s, hash)) {
		s->misses[STORE_MISS_UNKNOWN] += weight(s);
		count(s, UINT_MAX);
	}
	/* Where the key is present, another client has stored it since. */
	if (k == 0 || key->missed || key->fate == FATE_PRESENT)
		return;
	fate = fate_since(st, key);
	if (fate != FATE_EVICTED)
		miniatures_forget(&s->miniatures, k);
	key->missed = true;
	s->misses[reasons[fate]] += weight(s);
	count(s, miniatures_read(&s->miniatures, k));
}

void
sampled_take_miss(const struct store *st, uint64_t hash)
{
	struct sampled *s = enter(st, hash);

	if (s == NULL)
		return;
	count_miss(st, s, hash);
	leave(s);
}

/* ---------------------------------------------------------------- figures */

/* Whether the miniatures tell how a larger store would do. Of what a policy evicts by chance, or by
 * expiry, they would make too much. */
static bool
can_advise(const struct store *st)
{
	const enum store_eviction eviction = load_relaxed(&st->options.eviction);

	/* They know nothing of quotas, or of another policy than the node's. */
	if (store_has_pools(st) || load_relaxed(&st->slots[0].eviction) != eviction)
		return false;
	switch (eviction) {
	case STORE_EVICT_S3FIFO:
	case STORE_EVICT_LRU:
	case STORE_EVICT_LFU:
	case STORE_EVICT_VOLATILE_LRU:
	case STORE_EVICT_VOLATILE_LFU:
		return true;
	default:
		return false;
	}
}

void
store_misses(const struct store *st, struct store_misses *misses)
{
	struct sampled *s = st->sampled;

	lock_take(&s->lock);
	memcpy(misses->first, s->misses, sizeof(misses->first));
	misses->one_in = weight(s);
	misses->advises = can_advise(st);
	misses->lately = s->window.misses[0] + s->before.misses[0];
	for (unsigned n = 0; n < ADVICES; n++) {
		uint64_t left = s->window.misses[n + 1] + s->before.misses[n + 1];

		misses->saved[n] = misses->lately > left ? misses->lately - left : 0;
	}
	lock_release(&s->lock);
}

void
sampled_reset(struct store *st)
{
	struct sampled *s = st->sampled;

	lock_take(&s->lock);
	memset(s->misses, 0, sizeof(s->misses));
	s->window = s->before = (struct window){{0}};
	lock_release(&s->lock);
}

/* ---------------------------------------------------------------- the whole */

/* Begins with an empty table. Its memory is touched as keys come. */
static void
begin(struct sampled *s)
{
	struct miniatures *m = &s->miniatures;

	*m = (struct miniatures){
	    .keys = m->keys, .promote_hits = m->promote_hits, .share = m->share};
	memset(s->buckets, 0, s->capacity * sizeof(*s->buckets));
	store_relaxed(&s->halvings, 0u);
	s->free = 0;
	s->swept = 0;
}

/* Whether the sample could well be larger: keys have become fewer since it gave up some. */
static bool
is_thin(const struct sampled *s)
{
	const struct miniature *largest = &s->miniatures.all[MINIATURES - 1];

	return s->halvings > 0 && largest->small.count + largest->main.count < s->capacity / 16;
}

void
sampled_maintenance(struct store *st)
{
	struct sampled *s = st->sampled;
	uint32_t now = load_relaxed(&st->now);

	store_relaxed(&s->miniatures.share, split_mean_share(st));
	if (now < s->window_end)
		return;
	lock_take(&s->lock);
	if (is_thin(s))
		begin(s);
	s->before = s->window;
	s->window = (struct window){{0}};
	s->window_end = now + WINDOW;
	lock_release(&s->lock);
}

void
sampled_check(const struct store *st)
{
	const struct sampled *s = st->sampled;
	uint32_t known = 0, free = 0;

	miniatures_check(&s->miniatures);
	for (uint32_t i = 0; i < s->capacity; i++) {
		for (uint16_t k = s->buckets[i]; k != 0; k = key_at(s, k)->next) {
			uint64_t hash = key_at(s, k)->hash;

			ASSERT(++known <= s->miniatures.made);
			ASSERT(store_samples(hash) && is_in(s, hash) && find(s, hash) == k);
		}
	}
	for (uint16_t k = s->free; k != 0; k = key_at(s, k)->next)
		ASSERT(++free <= s->miniatures.made && key_at(s, k)->hash == 0);
	ASSERT(known + free == s->miniatures.made && s->miniatures.made <= s->capacity);
}

int
sampled_init(struct store *st)
{
	struct sampled *s = calloc(1, sizeof(*s));
	uint32_t capacity = KEYS_LEAST;

	st->sampled = s;
	if (s == NULL)
		return -ENOMEM;
	lock_init(&s->lock, LOCK_SAMPLED);
	while (capacity < KEYS_MOST && capacity < st->options.memory_limit / BYTES_PER)
		capacity *= 2;
	s->capacity = capacity;
	s->miniatures.share = SPLIT_LEAST;
	s->buckets = calloc(capacity, sizeof(*s->buckets));
	s->miniatures.keys = calloc(capacity + 1, sizeof(*s->miniatures.keys));
	if (st->options.eviction == STORE_EVICT_S3FIFO)
		s->miniatures.promote_hits = st->options.promote_hits;
	return s->buckets != NULL && s->miniatures.keys != NULL ? 0 : -ENOMEM;
}

void
sampled_fini(struct store *st)
{
	struct sampled *s = st->sampled;

	if (s == NULL)
		return;
	free(s->buckets);
	free(s->miniatures.keys);
	lock_fini(&s->lock);
	free(s);
}
