/* slab/look.h: a second face of the store, for the fast path: reads prepared keys one after the
 * other, in line.
 *
 * It is for the few loops in which a call and a struct store_view in memory for each key would be a
 * good part of the work; t/house/layers.py names them. All others call store_read_begin. The
 * headers that this one includes are for slab/ alone.
 *
 *	look = look_of(st);
 *	for each KEY, if look_hinted says so of those prepared with it:
 *		look_plain(&look, KEY, how, &view), or else look_any
 *		... copy what is needed out of VIEW, to where it can be thrown away ...
 *		look_end(&look, &view, how)
 *
 * Between look and end the caller may do what it may between store_read_begin and its end. The
 * difference is that these functions refuse all that is not simple: large, expired, flushed or torn
 * items, and those that a writer changes. Then nothing has to be undone, and the caller asks
 * store_read_begin. A look sees the clock and flushes as they were at look_of. No assert belongs
 * here. The proof stands in index.c.
 */
#ifndef SLAB_LOOK_H
#define SLAB_LOOK_H

#include "slab/compress/hooks.h"
#include "slab/compress/value.h"
#include "slab/expire.h"
#include "slab/hot.h"

/* What the steps need to know of the store. The caller keeps it in a local variable, which no store
 * through a pointer can change: so it stays in registers. */
struct look {
	struct store *store;
	struct stripe *stripes;
	const char *base; /* one byte behind that of the chunks, as in item_class */
	const uint16_t *page_class;
	uint64_t *hits; /* hits of this thread, by class */
	uint64_t stripe_bits;
	uint32_t page_shift;
	uint32_t mortal;    /* an item with an expiry from here on may be dead; 0 after a flush */
	uint32_t heat_full; /* a hit does not raise an item's hit counter from here on */
	uint16_t now;
};

static ALWAYS_INLINE struct look
look_of(struct store *st)
{
	return (struct look){
	    .store = st,
	    .stripes = st->stripes,
	    .base = st->chunk_base + 1,
	    .page_class = st->page_class,
	    .hits = thread_counters_unchecked(st)->hits,
	    .stripe_bits = st->stripe_bits,
	    .page_shift = st->page_shift,
	    .mortal = load_relaxed(&st->flush_horizon) == 0,
	    .now = (uint16_t)load_relaxed(&st->now),
	    .heat_full = load_relaxed(&st->heat_full),
	};
}

/* Whether the hints of keys that were prepared together with KEY can be believed. If not, look_any
 * finds the items. */
static ALWAYS_INLINE bool
look_hinted(const struct store_key *key)
{
	return likely(key->lapses == thread_lapses);
}

/* look_fetch works so many keys ahead of a loop. */
#define LOOK_AHEAD 5u

/* Fewer items mostly stay in the CPU's caches. */
#define LOOK_FETCH_ITEMS 100000u

/* The first of N KEYS for which look_fetch does nothing. */
static ALWAYS_INLINE const struct store_key *
look_fetch_end(const struct look *look, const struct store_key *keys, unsigned n)
{
	const bool pays = index_room(look->store) > LOOK_FETCH_ITEMS && n > LOOK_AHEAD;

	return pays ? keys + (n - LOOK_AHEAD) : keys;
}

/* Fetches the first two and the last two cache lines of a later key's item, assuming that it is as
 * large as that of KEY, whose value has SIZE bytes. In store_prepare's burst, so many prefetches
 * have little effect. */
static ALWAYS_INLINE void
look_fetch(const struct store_key *key, const struct store_key *end, size_t size)
{
	uintptr_t first, last;

	if (key >= end)
		return;
	first = (uintptr_t)key[LOOK_AHEAD].hint;
	last = first + offsetof(struct item, data) + key->len + size - 1;
	__builtin_prefetch((const void *)first);
	__builtin_prefetch((const void *)(first + CACHE_LINE));
	__builtin_prefetch((const void *)(last - CACHE_LINE));
	__builtin_prefetch((const void *)last);
}

#define LOOK_VALUES_AHEAD 3u

/* If KEY may have to be decompressed, fetches the values of the next keys before END meanwhile. */
static ALWAYS_INLINE void
look_fetch_values(const struct look *look, const struct store_key *key, const struct store_key *end)
{
	if (!store_compresses(look->store))
		return;
	for (unsigned i = 0; i < LOOK_VALUES_AHEAD && ++key != end; i++)
		store_prepare_value(key, load_relaxed(&((const struct item *)key->hint)->vlen));
}

/* Whether IT, which has an expiry or may be flushed, is dead. */
bool look_is_dead(const struct store *st, const struct item *it);

/* Whether IT has neither expired nor been flushed. Most items need no call. */
static ALWAYS_INLINE bool
look_is_alive(const struct look *look, const struct item *it)
{
	const uint32_t expiry = item_expiry(it);

	return likely(expiry < look->mortal) ||
	    likely(look->mortal != 0 && expiry > load_relaxed(&look->store->now)) ||
	    !look_is_dead(look->store, it);
}

/* Whether a value of SIZE can be copied out of a view. */
static inline bool
look_copies(uint32_t size)
{
	return likely(!vlen_pinnable(size));
}

/* May be added to what a look is asked for: an item with the mark STORE_COPY is not simple. */
#define LOOK_OWN 0x100u

/* For look_any: the caller ends this view before it opens another, so the value may be decompressed.
 * It can then have up to STORE_COMPRESSED_MAX bytes. */
#define LOOK_SINGLE 0x200u

/* Whether the hint of KEY leads to its item, and that has no flags, as most items. Then this fills
 * in VERSION, FLAGS, SIZE and VALUE; with STORE_READ_META all fields. The caller has to ask
 * look_copies before it copies the value. */
static ALWAYS_INLINE bool
look_plain(
    const struct look *look, const struct store_key *key, unsigned how, struct store_view *view)
{
	const char *data = key->data;
	size_t len = key->len;
	struct stripe *s = stripe_at(look->stripes, key->hash, look->stripe_bits);
	/* A writer makes the sequence odd. An even one in its place differs from what look_end
	 * finds. */
	uint32_t sequence = load_acquire(&s->sequence) & ~UINT32_C(1);
	struct item *it = key->hint;
	uint64_t version;

	/* As in item_is_of. VERSION_COPY is the bit below the sign. */
	version = version_load_first(it);
	if (unlikely((how & LOOK_OWN ? version - 1 >= VERSION_COPY - 1 : (int64_t)version <= 0) ||
		load_relaxed(&it->nkey) != len || !bytes_equal(it->data, data, len) ||
		version_load_last(it) != version))
		return false;
	*view = (struct store_view){
	    .version = version & ~VERSION_COPY,
	    .size = load_relaxed(&it->vlen),
	    .value = it->data + len,
	    .stripe = s,
	    .sequence = sequence,
	    .item = it,
	};
	if (how & STORE_READ_META)
		view_fill_meta(look->store, it, version, view);
	return look_is_alive(look, it);
}

/* look_timed for a caller that asks look_is_alive later. */
static ALWAYS_INLINE bool
look_dead_or_alive(
    const struct look *look, const struct store_key *key, unsigned how, struct store_view *view)
{
	const char *data = key->data;
	size_t len = key->len, ext_size = 0;
	struct stripe *s = stripe_at(look->stripes, key->hash, look->stripe_bits);
	uint32_t sequence = load_acquire(&s->sequence) & ~UINT32_C(1);
	struct item *it = key->hint;
	uint64_t version = version_load_first(it);

	if (unlikely(version << 1 == 0 || load_relaxed(&it->nkey) != len ||
		!bytes_equal(it->data, data, len) || version_load_last(it) != version))
		return false;
	if (version & VERSION_EXT) {
		const unsigned kind = load_relaxed((const unsigned char *)it->data + len);

		if (unlikely((how & LOOK_OWN ? kind : kind & ~EXT_COPY) != EXT_MS))
			return false;
		ext_size = item_ext_size(EXT_MS);
	} else if (unlikely((how & LOOK_OWN) && (version & VERSION_COPY))) {
		return false;
	}
	*view = (struct store_view){
	    .version = version & ~(VERSION_EXT | VERSION_COPY),
	    .size = load_relaxed(&it->vlen),
	    .value = it->data + len + ext_size,
	    .stripe = s,
	    .sequence = sequence,
	    .item = it,
	};
	if (how & STORE_READ_META)
		view_fill_meta(look->store, it, version, view);
	return true;
}

/* look_plain for protocols that set expiries in milliseconds: it also accepts an item whose ext has
 * nothing else. */
static ALWAYS_INLINE bool
look_timed(
    const struct look *look, const struct store_key *key, unsigned how, struct store_view *view)
{
	return look_dead_or_alive(look, key, how, view) && look_is_alive(look, view->item);
}

enum look_result {
	LOOK_ITEM,
	LOOK_NONE, /* there is no item */
	LOOK_HARD, /* not simple: ask store_read_begin */
};

static ALWAYS_INLINE bool
look_compressed(
    const struct look *look, const struct store_key *key, unsigned how, struct store_view *view)
{
	if (view->type != TYPE_COMPRESSED || !look_is_alive(look, view->item))
		return false;
	if (how & STORE_READ_VALUE)
		return (how & LOOK_SINGLE) && compressed_read(look->store, key, how, view);
	compressed_show(view);
	return true;
}

/* Does the same for any KEY, with more work. Without an item SIZE is 0. */
static inline enum look_result
look_any(
    const struct look *look, const struct store_key *key, unsigned how, struct store_view *view)
{
	struct stripe *s = stripe_of(look->store, key->hash);
	uint32_t sequence = load_acquire(&s->sequence);
	struct slot slot;
	struct item *it;
	uint64_t version;

	if (unlikely(sequence & 1))
		return LOOK_HARD;
	it = index_find_item(look->store, key, &slot);
	*view = (struct store_view){.stripe = s, .sequence = sequence, .item = it};
	if (it == NULL)
		return LOOK_NONE;
	version = view_fill(it, view);
	if (how & STORE_READ_META)
		view_fill_meta(look->store, it, version, view);
	if (unlikely(how & LOOK_OWN) && item_is_copy(it))
		return LOOK_HARD;
	if (unlikely(view->type != STORE_STRING))
		return look_compressed(look, key, how, view) ? LOOK_ITEM : LOOK_HARD;
	return vlen_pinnable(view->size) || item_dead(look->store, it) ? LOOK_HARD : LOOK_ITEM;
}

/* Counts the read of VIEW, which has an item and was sound. */
static ALWAYS_INLINE void
look_count(const struct look *look, const struct store_view *view)
{
	struct item *it = view->item;
	const size_t page = (size_t)((const char *)it - look->base) >> look->page_shift;
	uint64_t *hits = &look->hits[load_relaxed(&look->page_class[page])];

	bump_relaxed(hits, 1);
	if (unlikely(load_relaxed(&it->heat) < look->heat_full))
		item_count(look->store, it, view->stripe);
	else if (unlikely(load_relaxed(&it->atime) != look->now))
		store_relaxed(&it->atime, look->now);
}

/* Whether what was copied out of VIEW is sound. If it is, and HOW has STORE_READ_COUNT, counts the
 * read. */
static ALWAYS_INLINE bool
look_end(const struct look *look, const struct store_view *view, unsigned how)
{
	struct stripe *s = view->stripe;

	/* Pairs with the fence in stripe_change. */
	if (unlikely(load_after_loads(&s->sequence) != view->sequence)) {
		bump_relaxed(&thread_counters(look->store)->read_retries, 1);
		return false;
	}
	if (likely(view->item != NULL) && (how & STORE_READ_COUNT))
		look_count(look, view);
	return true;
}

#endif
