/* server/core/hotkeys.c: see hotkeys.h.
 *
 * Samples lie one behind the other in a ring of words, of which the newest overwrite the oldest:
 *
 *	[key, 1 to 32 words][hash][about]   ABOUT: [milliseconds 39][distance 15][missed 1][kind 1][length of the key 8]
 *	                                 ^
 *	                                 end: a sample is read from its end, and the one before it ends where it begins
 *
 * HOTKEYS_CACHED is stored with the bits of both MISSED and KIND.
 *
 * Positions grow for ever. A sample that ends at END has its last word in front of ring[LEAD + END % RING]; one that ends
 * soon behind the beginning of the ring reaches into the lead in front of it, and so none is cut in two.
 *
 * The worker alone writes, and never waits. A reader can tell whether what it has read was overwritten meanwhile, as with a
 * sequence lock: the worker raises `taken`, and then writes; the reader reads, and then looks at `taken`. If a word that it
 * has read was new, it sees the new `taken`, too (fence_stores_after pairs with load_after_loads). It begins at `end`, which
 * is stored with release behind the words.
 *
 * A sample is to cost the worker well below 100 instructions, so it reads the clock for some of them only.
 */
#include "server/core/hotkeys.h"

#include <assert.h>
#include <stdlib.h>
#include <string.h>

#include "base/atomics.h"
#include "server/core/clock.h"

#define RING         ((uint64_t)1 << 15) /* words: 256 KiB */
#define KEY_WORDS    ((STORE_KEY_MAX + 7u) / 8)
#define LEAD         (KEY_WORDS + 2)
#define DISTANCE_MAX INT16_MAX

/* The samples of a millisecond may take so many words, for the ring is to hold those of HOTKEYS_MS. */
#define WORDS_MS (RING / HOTKEYS_MS)

/* No more than one of DISTANCE_LEAST keys is a sample, where that gives ENOUGH a second. */
#define DISTANCE_LEAST 64u
#define ENOUGH         800u

/* Where BUSY or more clients wait for the worker at a time, each with a single request, and it has BUSY_MS or more requests a
 * millisecond, no more than one of DISTANCE_BUSY is a sample. */
#define BUSY          3u
#define BUSY_MS       2u
#define DISTANCE_BUSY 48u

/* The distance follows the load after so many samples or milliseconds; the clock is read for one of CLOCK samples, and for
 * each where these are rare. */
#define PACE    128u
#define PACE_MS 50u
#define CLOCK   16u

static_assert(STORE_KEY_MAX <= UINT8_MAX, "the length of a key has 8 bits");

/* ---------------------------------------------------------------- the worker */

bool
hotkeys_init(struct hotkeys *h, uint64_t seed)
{
	*h = (struct hotkeys){.distance = 1, .clock = 1, .chance = seed};
	h->ring = calloc(LEAD + RING, sizeof(*h->ring));
	return h->ring != NULL;
}

void
hotkeys_fini(struct hotkeys *h)
{
	free(h->ring);
	h->ring = NULL;
}

/* Whether clients wait for each other: by the samples of the last PASSED milliseconds. */
static bool
is_busy(const struct hotkeys *h, uint64_t passed)
{
	uint64_t singles = (uint64_t)h->distance * h->singles;

	return singles >= BUSY_MS * passed && singles >= (uint64_t)BUSY * h->turns;
}

/* Returns how far apart samples are to be, after PASSED milliseconds with the last ones. */
static uint32_t
distance_for(const struct hotkeys *h, uint64_t passed)
{
	uint64_t keys = (uint64_t)h->distance * h->samples, enough = passed * ENOUGH;
	uint64_t least = (keys * 1000 + enough - 1) / enough, room = passed * WORDS_MS;
	uint64_t distance = (h->distance * (h->end - h->began_at) + room - 1) / room;

	least = least < DISTANCE_LEAST ? least : DISTANCE_LEAST;
	if (least < DISTANCE_BUSY && is_busy(h, passed))
		least = DISTANCE_BUSY;
	distance = distance > least ? distance : least;
	distance = distance > 0 ? distance : 1;
	return distance < DISTANCE_MAX ? (uint32_t)distance : DISTANCE_MAX;
}

/* Reads the clock for the next samples, and makes the distance follow the load. The sample at hand, which the old distance has
 * led to, stands for as many keys as those behind it: one of many. */
static void
pace(struct hotkeys *h)
{
	uint64_t now = monotonic_ms(), passed = now - h->began;

	if (h->samples >= PACE || passed >= PACE_MS) {
		h->distance = distance_for(h, passed > 0 ? passed : 1);
		h->clock = h->samples >= CLOCK ? CLOCK : 1;
		h->samples = 0;
		h->singles = 0;
		h->turns = 0;
		h->began = now;
		h->began_at = h->end;
	}
	h->samples += h->clock;
	h->left = h->clock;
	h->about = now << 25 | (uint64_t)h->distance << 10;
}

static ALWAYS_INLINE uint64_t
word_at(const char *p)
{
	uint64_t word;

	memcpy(&word, p, sizeof(word));
	return word;
}

/* Writes a key of LEN bytes. The last word has the last 8 bytes, and so may repeat some of the one before. */
static ALWAYS_INLINE void
put_name(uint64_t *to, const char *name, size_t len)
{
	const char *last = name + len - 8;
	uint64_t word = 0;

	if (unlikely(len < 8)) {
		while (len-- > 0)
			word = word << 8 | (unsigned char)name[len];
		store_relaxed(to, word);
		return;
	}
	for (; name < last; name += 8)
		store_relaxed(to++, word_at(name));
	store_relaxed(to, word_at(last));
}

static ALWAYS_INLINE void
put(struct hotkeys *h, const struct store_key *key, enum hotkeys_kind kind, uint64_t missed)
{
	uint64_t words = (key->len + 7u) / 8, end = h->end + words + 2;
	uint64_t *behind = &h->ring[LEAD + end % RING];

	store_relaxed(&h->taken, end);
	fence_stores_after(&h->taken);
	put_name(behind - 2 - words, key->data, key->len);
	store_relaxed(behind - 2, key->hash);
	store_relaxed(behind - 1, h->about | missed << 9 | (uint64_t)kind << 8 | key->len);
	store_release(&h->end, end);
}

/* How many keys to pass over until the next sample: 0 to twice the distance, by Knuth's generator for MMIX. */
static ALWAYS_INLINE int32_t
gap(struct hotkeys *h)
{
	h->chance = h->chance * 6364136223846793005u + 1442695040888963407u;
	return (int32_t)((h->chance >> 32) * (2 * h->distance - 1) >> 32);
}

static __attribute__((noinline)) void
pace_and_sample(struct hotkeys *h, const struct store_key *keys, unsigned n, enum hotkeys_kind kind,
    uint64_t missed)
{
	pace(h);
	hotkeys_sample(h, keys, n, kind, missed);
}

/* No call is in here but the last one, so that no register has to be saved. */
__attribute__((noinline)) void
hotkeys_sample(struct hotkeys *h, const struct store_key *keys, unsigned n, enum hotkeys_kind kind,
    uint64_t missed)
{
	int32_t count = (int32_t)n, at = h->skip + count;

	do {
		if (unlikely(h->left == 0)) {
			h->skip = at - count;
			pace_and_sample(h, keys, n, kind, missed);
			return;
		}
		h->left--;
		h->singles += n == 1;
		put(h, &keys[at], kind, missed >> at & 1);
		at += 1 + gap(h);
	} while (at < count);
	h->skip = at - count;
}

void
hotkeys_add(struct hotkeys *h, const struct store_key *key, uint64_t times, enum hotkeys_kind kind)
{
	const uint64_t about = h->about, end = h->end, now = monotonic_ms();
	const bool is_cached = kind == HOTKEYS_CACHED;

	/* Fewer than a sample stands for are sampled too. */
	if (times < h->distance)
		times = (uint64_t)gap(h) < 2 * times ? h->distance : 0;
	for (unsigned i = 0; i < PACE && times > 0; i++) {
		const uint64_t part = times < DISTANCE_MAX ? times : DISTANCE_MAX;

		h->about = now << 25 | part << 10;
		put(h, key, is_cached ? HOTKEYS_WRITE : kind, is_cached);
		times -= part;
	}
	h->about = about;
	h->seen += h->end - end; /* these samples do not show that the worker is busy */
}

/* ---------------------------------------------------------------- reading samples */

struct sample {
	uint64_t begin, hash, ms;
	uint32_t distance;
	enum hotkeys_kind kind;
	bool missed;
	size_t len;
};

/* Whether the worker has not begun to overwrite what lies at BEGIN. */
static bool
is_whole(struct hotkeys *h, uint64_t begin)
{
	return load_after_loads(&h->taken) <= begin + RING;
}

/* Reads all but the key of the sample that ends at END. False where there is none, or none any more. */
static bool
sample_read(struct hotkeys *h, uint64_t end, struct sample *s)
{
	const uint64_t *behind = &h->ring[LEAD + end % RING];
	uint64_t about, words;

	if (end == 0)
		return false;
	about = load_relaxed(behind - 1);
	s->hash = load_relaxed(behind - 2);
	s->ms = about >> 25;
	s->distance = about >> 10 & DISTANCE_MAX;
	s->missed = about >> 9 & 1;
	s->kind = !(about >> 8 & 1) ? HOTKEYS_READ : s->missed ? HOTKEYS_CACHED : HOTKEYS_WRITE;
	s->len = about & UINT8_MAX;
	words = (s->len + 7) / 8 + 2;
	s->begin = end > words ? end - words : 0;
	return is_whole(h, s->begin);
}

/* Copies the key of the sample that ends at END. False where it is overwritten. */
static bool
sample_name(struct hotkeys *h, uint64_t end, struct hotkeys_key *key)
{
	const uint64_t *behind = &h->ring[LEAD + end % RING];
	struct sample s;
	size_t words;

	if (!sample_read(h, end, &s) || s.len > sizeof(key->name))
		return false;
	words = (s.len + 7) / 8;
	key->len = s.len;
	if (s.len < 8) {
		uint64_t word = load_relaxed(behind - 3);

		for (size_t i = 0; i < s.len; i++, word >>= 8)
			key->name[i] = (char)word;
	}
	for (size_t i = 0; i < words && s.len >= 8; i++) {
		uint64_t word = load_relaxed(behind - 2 - words + i);

		memcpy(key->name + (i + 1 < words ? 8 * i : s.len - 8), &word, sizeof(word));
	}
	return is_whole(h, s.begin);
}

void
hotkeys_reads(struct hotkeys *h, hotkeys_visitor *visit, void *context)
{
	uint64_t end = load_acquire(&h->end);
	struct hotkeys_key key;
	struct sample s;

	for (uint64_t at = end; at > h->visited && sample_read(h, at, &s); at = s.begin)
		if (s.kind == HOTKEYS_READ && sample_name(h, at, &key))
			visit(context, slice_of(key.name, key.len), s.distance, !s.missed);
	h->visited = end;
}

void
hotkeys_uses(
    struct hotkeys *h, void (*visit)(void *context, uint64_t hash, uint32_t uses), void *context)
{
	const uint64_t end = load_acquire(&h->end);
	struct sample s;

	for (uint64_t at = end; at > h->summed && sample_read(h, at, &s); at = s.begin)
		visit(context, s.hash, s.distance);
	h->summed = end;
}

/* ---------------------------------------------------------------- the ranking */

/* Different keys of one worker that are counted. Its newest samples come first. */
#define MET_MAX 8192u

/* A key that was met. The hash stands for it: nobody can choose keys that have the same. */
struct met {
	uint64_t hash;
	uint64_t weights[HOTKEYS_KINDS];
	struct hotkeys *worker;
	uint64_t end;  /* of its newest sample */
	uint32_t seen; /* in so many samples */
	bool sure;     /* one of them was no sample, but all */
};

struct ranking {
	uint64_t now;
	uint64_t weight; /* of all keys */
	uint32_t count, capacity;
	uint32_t mask;
	uint32_t *slots; /* by hash: index in MET plus 1; 0 = empty. At least half of them are. */
	struct met met[];
};

struct ranking *
ranking_new(unsigned workers, uint64_t now)
{
	uint32_t capacity = workers * MET_MAX, slots = 2;
	struct ranking *r = malloc(sizeof(*r) + capacity * sizeof(r->met[0]));

	while (slots < 2 * capacity)
		slots *= 2;
	if (r == NULL)
		return NULL;
	*r = (struct ranking){.now = now, .capacity = capacity, .mask = slots - 1};
	if ((r->slots = calloc(slots, sizeof(*r->slots))) == NULL)
		ranking_free(&r);
	return r;
}

void
ranking_free(struct ranking **ranking)
{
	if (*ranking != NULL)
		free((*ranking)->slots);
	free(*ranking);
	*ranking = NULL;
}

/* Finds the key of this hash, or makes one. NULL where there are too many. */
static struct met *
met_find(struct ranking *r, uint64_t hash)
{
	uint32_t slot = (uint32_t)hash & r->mask;
	struct met *met;

	for (; r->slots[slot] != 0; slot = (slot + 1) & r->mask) {
		met = &r->met[r->slots[slot] - 1];
		if (met->hash == hash)
			return met;
	}
	if (r->count == r->capacity)
		return NULL;
	met = &r->met[r->count];
	*met = (struct met){.hash = hash};
	r->slots[slot] = ++r->count;
	return met;
}

/* Adds a sample of H, which ends at END, with WEIGHT. */
static void
meet(struct ranking *r, struct hotkeys *h, const struct sample *s, uint64_t end, uint64_t weight)
{
	struct met *met = met_find(r, s->hash);

	r->weight += s->kind != HOTKEYS_CACHED ? weight : 0;
	if (met == NULL)
		return;
	if (met->seen++ == 0) {
		met->worker = h;
		met->end = end;
	}
	met->weights[s->kind] += weight;
	met->sure |= s->distance == 1;
}

void
ranking_add(struct ranking *r, struct hotkeys *h)
{
	uint64_t end = load_acquire(&h->end);
	struct sample s;

	for (; sample_read(h, end, &s); end = s.begin) {
		uint64_t age = r->now > s.ms ? r->now - s.ms : 0;

		if (age >= HOTKEYS_MS)
			return;
		meet(r, h, &s, end, s.distance * (HOTKEYS_MS - age));
	}
}

static uint64_t
weight_of(const struct met *met)
{
	return met->weights[HOTKEYS_READ] + met->weights[HOTKEYS_WRITE] +
	    met->weights[HOTKEYS_CACHED];
}

/* Puts MET into the N best, at its place; returns how many there are. */
static unsigned
insert(const struct met *best[HOTKEYS_TOP], unsigned n, const struct met *met)
{
	unsigned i = n < HOTKEYS_TOP ? n++ : HOTKEYS_TOP - 1;

	for (; i > 0 && weight_of(best[i - 1]) < weight_of(met); i--)
		best[i] = best[i - 1];
	best[i] = met;
	return n;
}

/* Of N requests a second the weights are N * HOTKEYS_MS^2 / 2000 together. Rounded up: what was asked for is not 0. */
static uint64_t
rate_of(uint64_t weight)
{
	const uint64_t one = (uint64_t)HOTKEYS_MS * HOTKEYS_MS / 2000;

	return (weight + one - 1) / one;
}

unsigned
ranking_top(struct ranking *r, struct hotkeys_key top[HOTKEYS_TOP])
{
	const struct met *best[HOTKEYS_TOP];
	unsigned n = 0, named = 0;

	for (uint32_t i = 0; i < r->count; i++) {
		const struct met *met = &r->met[i];

		if ((met->seen >= 3 || met->sure) &&
		    (n < HOTKEYS_TOP || weight_of(met) > weight_of(best[n - 1])))
			n = insert(best, n, met);
	}
	for (unsigned i = 0; i < n; i++) {
		if (!sample_name(best[i]->worker, best[i]->end, &top[named]))
			continue;
		top[named].reads = rate_of(best[i]->weights[HOTKEYS_READ]);
		top[named++].writes = rate_of(best[i]->weights[HOTKEYS_WRITE]);
	}
	return named;
}

uint64_t
ranking_rate(const struct ranking *r)
{
	return rate_of(r->weight);
}
