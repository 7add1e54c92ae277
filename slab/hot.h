/* slab/hot.h: what each read does, in line: comparing keys, following hints, filling views,
 * counting hits.
 *
 * This is the innermost part of the fast path: no assert belongs here, and what is rare is a call.
 * index.c argues why the order of the accesses is sound.
 */
#ifndef SLAB_HOT_H
#define SLAB_HOT_H

#include "slab/index.h"
#include "slab/read.h"
#include "slab/ref.h"
#include "slab/sampling/sampled.h"
#include "slab/split.h"
#include "slab/thread.h"

/* ---------------------------------------------------------------- comparing */

#if defined(TSAN_BUILD)
static inline bool
bytes_equal(const char *a, const char *b, size_t n)
{
	while (n > 0 && load_relaxed(&a[n - 1]) == b[n - 1])
		n--;
	return n == 0;
}
#else
#if defined(__SSE2__)
static inline __m128i
chunk_of(const char *p)
{
	return _mm_loadu_si128((const __m128i_u *)p);
}
#endif

static inline bool
words_equal(const char *a, const char *b)
{
	uint64_t x, y;

	memcpy(&x, a, sizeof(x));
	memcpy(&y, b, sizeof(y));
	return x == y;
}

/* Keys are short: comparing by words, of which the last two overlap, beats a call of memcmp. */
static inline bool
words_all_equal(const char *a, const char *b, size_t n)
{
	if (likely(n >= 8)) {
		for (size_t i = 0; i + 8 < n; i += 8)
			if (!words_equal(a + i, b + i))
				return false;
		return words_equal(a + n - 8, b + n - 8);
	}
	for (size_t i = 0; i < n; i++)
		if (a[i] != b[i])
			return false;
	return true;
}

static ALWAYS_INLINE bool
bytes_equal(const char *a, const char *b, size_t n)
{
#if defined(__SSE2__)
	if (likely(n - 16 <= 16)) {
		__m128i first = _mm_cmpeq_epi8(chunk_of(a), chunk_of(b));
		__m128i last = _mm_cmpeq_epi8(chunk_of(a + n - 16), chunk_of(b + n - 16));

		if (likely(_mm_movemask_epi8(_mm_and_si128(first, last)) == 0xffff))
			return true;
		return false;
	}
#endif
	return words_all_equal(a, b, n);
}
#endif

static inline bool
item_matches(const struct item *it, const struct store_key *key)
{
	return load_relaxed(&it->nkey) == key->len && bytes_equal(it->data, key->data, key->len);
}

/* Whether IT is the item under KEY: its version says that it is linked, and no two linked items
 * have one key. Without the stripe's lock the answer counts only if the sequence stays the same, as
 * for index_find. A writer that takes the chunk anew meanwhile cannot deceive the reader: once the
 * reader sees the new key, the version is that of an item in the making, and not the one it saw
 * before. */
static inline bool
item_is_of(struct item *it, const struct store_key *key)
{
	uint64_t version = version_load_first(it);

	return version << 1 != 0 && item_matches(it, key) && version_load_last(it) == version;
}

/* The hint of a key that was not seen: an item that is never linked. No thread writes to it. */
extern struct item hint_none;

/* Whether the hint of KEY leads to its item. */
static inline bool
index_hint_holds(const struct store_key *key)
{
	return key->lapses == thread_lapses && item_is_of(key->hint, key);
}

/* The item under KEY, by its hint if that leads there, else as index_find; NULL = there is none.
 * *SLOT is set only in the latter case. */
static inline struct item *
index_find_item(const struct store *st, const struct store_key *key, struct slot *slot)
{
	uint32_t ref;

	if (likely(index_hint_holds(key)))
		return key->hint;
	ref = index_find(st, key, slot);
	return ref == 0 ? NULL : item_at(st, ref);
}

/* ---------------------------------------------------------------- hit counters */

/* Notes for store_heat_take that this thread has raised the hit counter of IT. */
static inline void
heat_note(const struct store *st, const struct item *it)
{
	struct thread_counters *mine = thread_counters(st);

	mine->heated[mine->heats++ % HEATED_MAX] = ref_of(st, it);
}

/* Raises the hit counter of IT, whose stripe is S; HEAT is what that field held. */
static inline void
item_heat(const struct store *st, struct item *it, const struct stripe *s, unsigned heat)
{
	store_relaxed(&it->heat, (uint8_t)((heat + 1) | HEAT_FETCHED));
	if (heat == 0 && load_relaxed(&st->has_ghosts))
		split_note_first_read(st, it);
	sampled_hit(st, it, s);
	if (unlikely(load_relaxed(&st->replicated)))
		heat_note(st, it);
}

/* Counts a read of IT, whose stripe is S. It writes only what changes, so that the cache line of a hot item stays
 * shared between the cores. */
static inline void
item_count(const struct store *st, struct item *it, const struct stripe *s)
{
	unsigned heat = load_relaxed(&it->heat);
	uint16_t now = (uint16_t)load_relaxed(&st->now);

	if (item_is_lfu(st, it))
		item_count_lfu(st, it);
	else if (heat < (HEAT_FETCHED | HITS_MAX))
		item_heat(st, it, s, heat);
	if (load_relaxed(&it->atime) != now)
		store_relaxed(&it->atime, now);
}

/* Fills in what each reader wants to know of IT. A reader without a lock may get nonsense, but SIZE
 * stays within what a chunk can hold. Returns the version with its marks, for view_fill_meta. */
static inline uint64_t
view_fill(const struct item *it, struct store_view *view)
{
	uint64_t version = version_load(it), shown = version & ~VERSION_COPY;
	uint32_t nkey = load_relaxed(&it->nkey), vlen = load_relaxed(&it->vlen);
	uint32_t flags = 0, ext_size = 0;

	view->type = STORE_STRING;
	if (unlikely(version & VERSION_EXT)) {
		const char *ext = it->data + nkey;
		const unsigned kind = load_relaxed((const unsigned char *)ext);

		view->type = (uint8_t)(kind >> EXT_TYPE_SHIFT);
		ext_size = item_ext_size(kind & EXT_ALL);
		flags = ext_flags(ext);
		shown = version & ~VERSION_EXT;
	}
	view->version = shown;
	view->flags = flags;
	view->size = vlen;
	view->value = (const char *)it + value_offset(nkey, ext_size, vlen);
	return version;
}

/* Adds what STORE_READ_META asks for. */
static inline void
view_fill_meta(
    const struct store *st, const struct item *it, uint64_t version, struct store_view *view)
{
	uint32_t life = load_relaxed(&it->life);
	uint64_t kind = version & VERSION_EXT
	    ? load_relaxed((const unsigned char *)it->data + load_relaxed(&it->nkey))
	    : version >> 59 & EXT_COPY;

	static_assert(VERSION_COPY >> 59 == EXT_COPY, "bits");
	static_assert(EXT_TAGGED == STORE_TAGGED && EXT_COPY == STORE_COPY, "bits");
	view->exptime = life & LIFE_EXPIRY;
	view->ms = unlikely(kind & EXT_MS) ? ext_ms(it->data + load_relaxed(&it->nkey)) : 0;
	view->marks = (uint8_t)(((life & LIFE_STALE) ? STORE_STALE : 0) |
	    ((life & LIFE_WON) ? STORE_WON : 0) | (kind & (STORE_TAGGED | STORE_COPY)));
	view->fetched = load_relaxed(&it->heat) & HEAT_FETCHED;
	view->age = (uint16_t)(load_relaxed(&st->now) - load_relaxed(&it->atime));
}

#endif
