/* t/slab/compressed.h: text that compresses, and the background events that must not change an item. */
#ifndef T_SLAB_COMPRESSED_H
#define T_SLAB_COMPRESSED_H

#include "slab/compress/codec.h"
#include "slab/flush.h"
#include "slab/move.h"
#include "slab/queue.h"
#include "slab/quota.h"
#include "t/slab/model.h"

#define TEXT_MAX 70000u /* bytes of a value */

static char text[3 * TEXT_MAX];

static inline uint32_t
below(struct random_state *r, uint64_t n)
{
	return (uint32_t)random_below(r, n);
}

/* Words, with noise in the last part. Values are pieces of it. */
static inline void
text_make(void)
{
	struct random_state r = {1};

	for (size_t i = 0; i < sizeof(text); i += 16)
		model_fill(text + i, 16, i < sizeof(text) / 2 ? below(&r, 200) : i);
}

static inline struct slice
text_piece(struct random_state *r)
{
	static const uint32_t edges[] = {1, CODEC_VALUE_MIN, 256, PIN_MIN, 30000, CODEC_VALUE_MAX};
	const uint32_t len =
	    below(r, 6) > 0 ? below(r, 1500) : edges[below(r, 6)] - 1 + below(r, 3);

	return slice_of(text + below(r, sizeof(text) - TEXT_MAX), len);
}

/* Key N begins with a, b or c. Every fifth is a long one, with a tail of 100 + N bytes. */
static inline struct store_key
key_make(const struct store *st, char name[KEY_NAME_MAX], uint32_t n)
{
	char *head = n % 5 == 0 ? name + KEY_AT_HEAD : name;

	memset(name, 0, KEY_NAME_MAX);
	head[0] = (char)('a' + n % 3);
	memcpy(head + 1, &n, sizeof(n));
	if (head == name)
		return store_key(st, name, 5 + n % 40);
	memcpy(name, KEY_MAGIC, KEY_AT_FORM);
	name[KEY_AT_FORM] = (char)KEY_FORM_LONG;
	name[KEY_AT_TAIL_LEN] = (char)(100 + n);
	return store_key(st, name, KEY_NAME_MAX);
}

/* Reads as the loops of the server do. */
static inline bool
value_get(
    struct store *st, const struct store_key *key, bool looks, struct store_view *view, char *to)
{
	const unsigned how = STORE_READ_VALUE | STORE_READ_COUNT | STORE_READ_META;
	const struct look look = look_of(st);

	if (looks &&
	    ((look_hinted(key) && look_timed(&look, key, how, view) && look_copies(view->size)) ||
		look_any(&look, key, how | LOOK_SINGLE, view) == LOOK_ITEM)) {
		store_copy(to, view->value, view->size);
		if (look_end(&look, view, how))
			return true;
	}
	do {
		if (!store_read_begin(st, key, how, view))
			return false;
		store_view_read(st, view, 0, to, view->size);
	} while (!store_read_end(st, view));
	if (view->pin != NULL)
		store_unpin(st, view->pin);
	return true;
}

static inline bool
dictionary_install(struct store *st, unsigned slot, struct random_state *r)
{
	struct codec_dictionary *d = codec_dictionary_new(
	    slice_of(text + below(r, TEXT_MAX), (size_t)below(r, 4) * 2000), 1 + (int)below(r, 6));

	ASSERT(d != NULL);
	return codec_install(st, slot, &d);
}

/* Prepares ITEM for codec_swap. */
static inline bool
compress_key(
    struct store *st, const struct store_key *key, struct codec_item *item, struct random_state *r)
{
	const struct codec_dictionary *d;

	if (!codec_take_key(st, key, item))
		return false;
	if (codec_current(st, item->slot) == NULL)
		(void)dictionary_install(st, item->slot, r);
	return (d = codec_current(st, item->slot)) != NULL && codec_compress(item, d) > 0;
}

static inline void
change_dictionary(struct store *st, struct random_state *r)
{
	if (below(r, 2) == 0)
		codec_retire(st, below(r, 3));
	else
		(void)dictionary_install(st, below(r, 3), r);
}

static inline void
change_pools(struct store *st, struct random_state *r)
{
	static const char *const tables[] = {"", "one,prefix=a",
	    "one,prefix=b,max=50%,eviction=lfu", "one,prefix=a,min=20%;two,prefix=c,eviction=lru",
	    "two,prefix=a,max=50%,eviction=noeviction"};
	const char *chosen = tables[below(r, sizeof(tables) / sizeof(tables[0]))];
	char error[QUOTA_ERROR_SIZE];
	struct quota_table table;

	ASSERT(quota_table_parse(&table, slice_of(chosen, strlen(chosen)), error));
	ASSERT(quota_install(st, &table));
}

/* Begins to empty a page of the class of KEY's item. */
static inline void
move_page_of(struct store *st, const struct store_key *key)
{
	struct store_entry entry;
	unsigned id = 0;

	store_enter(st, key, &entry);
	if (entry.found)
		id = queue_class(st, entry.view.item)->id;
	store_leave(&entry);
	if (id != 0 && lock_try(&st->mover.lock)) {
		if (st->mover.page == NONE)
			(void)move_start(st, id, STORE_POOL);
		lock_release(&st->mover.lock);
	}
}

/* Without items, no retired dictionary may be left. */
static inline void
expect_nothing_left(struct store *st)
{
	store_flush(st, 0);
	store_sweep_all(st);
	for (unsigned slot = 0; slot < QUOTA_SLOTS; slot++)
		codec_retire(st, slot);
	for (unsigned i = 0; i < 2 * CODEC_DICTIONARIES; i++)
		(void)store_maintenance(st);
	for (unsigned slot = 0; slot < QUOTA_SLOTS; slot++) {
		const struct codec_stats stats = codec_stats(st, slot), none = {0};

		assert_memory_equal(&stats, &none, sizeof(none));
	}
	store_check(st);
}

#endif
