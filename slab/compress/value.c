/* slab/compress/value.c: see value.h. */
#include "slab/compress/value.h"

#include <stdlib.h>

#include "slab/compress/dictionary.h"
#include "slab/compress/frame.h"
#include "slab/compress/hooks.h"
#include "slab/index.h"
#include "slab/queue.h"

/* ---------------------------------------------------------------- reading */

static void
decoder_fill(struct decoder *d, struct slice stored, size_t tail_len)
{
	d->serial = 0;
	d->tail_len = tail_len;
	d->block_len = stored.len - COMPRESSED_HEAD - tail_len;
	if (tail_len > 0)
		chunk_read(d->plain, stored.ptr + COMPRESSED_HEAD, tail_len);
	chunk_read(d->frame + FRAME_HEADERS, stored.ptr + COMPRESSED_HEAD + tail_len, d->block_len);
}

/* Pairs with the fence in stripe_change. */
static bool
is_torn(const struct store_view *view)
{
	struct stripe *s = view->stripe;

	return load_after_loads(&s->sequence) != view->sequence;
}

/* The first check vouches for the lengths and the dictionary, the second for the copy. */
bool
compressed_read(
    const struct store *st, const struct store_key *key, unsigned how, struct store_view *view)
{
	const struct slice stored = slice_of(view->value, view->size);
	const struct codec_dictionary *dictionary;
	struct decoder *d;

	compressed_show(view);
	if (!(how & STORE_READ_VALUE))
		return true;
	dictionary = dictionary_at(st, compressed_dictionary(stored.ptr));
	if (dictionary == NULL || is_torn(view))
		return false;
	d = decoder_mine();
	decoder_fill(d, stored, key_name_tail_len(slice_of(key->data, key->len)));
	if (is_torn(view))
		return false;
	frame_decompress(d, dictionary, view->size);
	view->value = d->plain;
	if (store_compresses(st) && (how & STORE_READ_COUNT))
		compressor_note_read(st, ref_of(st, view->item), key->hash);
	return true;
}

static bool
decoder_has(const struct decoder *d, struct slice stored, size_t tail_len)
{
	const char *tail = stored.ptr + COMPRESSED_HEAD;

	return d->tail_len == tail_len && COMPRESSED_HEAD + tail_len + d->block_len == stored.len &&
	    memcmp(d->plain, tail, tail_len) == 0 &&
	    memcmp(d->frame + FRAME_HEADERS, tail + tail_len, d->block_len) == 0;
}

/* BITFIELD, or several observers, ask for one value many times. It is decompressed once. */
const char *
compressed_plain(const struct store *st, struct item *it, size_t n)
{
	const struct slice stored = slice_of(item_value(it), it->vlen);
	const struct codec_dictionary *dictionary =
	    dictionary_at(st, compressed_dictionary(stored.ptr));
	const size_t tail_len = key_name_tail_len(slice_of(it->data, it->nkey));
	struct decoder *d;

	if (n <= tail_len)
		return stored.ptr + (item_is_stub(it) ? STUB_HEAD : COMPRESSED_HEAD);
	ASSERT(!item_is_stub(it));
	d = decoder_mine();
	if (d->serial != dictionary->serial || !decoder_has(d, stored, tail_len)) {
		decoder_fill(d, stored, tail_len);
		frame_decompress(d, dictionary, compressed_size(stored.ptr));
		d->serial = dictionary->serial;
	}
	return d->plain;
}

struct decoder *
compressed_decode_apart(const struct store *st, struct item *it)
{
	const struct slice stored = slice_of(item_value(it), it->vlen);
	struct decoder *d = malloc(sizeof(*d));

	if (d == NULL)
		return NULL;
	memcpy(d->contexts, decoder_mine()->contexts, sizeof(d->contexts));
	decoder_fill(d, stored, key_name_tail_len(slice_of(it->data, it->nkey)));
	frame_decompress(
	    d, dictionary_at(st, compressed_dictionary(stored.ptr)), compressed_size(stored.ptr));
	return d;
}

const char *
store_view_decompress(const struct store *st, const struct store_view *view)
{
	uint32_t size;

	if (view->size == 0 || !item_is_compressed(view->item))
		return NULL;
	ASSERT(view->locked);
	size = compressed_size(item_value(view->item));
	return compressed_plain(st, view->item, size) + (size - view->size);
}

/* A loan has no item. */
bool
store_view_is_copied(const struct store_view *view)
{
	return view->size <= PIN_MIN || view->item == NULL ||
	    (item_is_compressed(view->item) && !item_is_stub(view->item));
}

/* ---------------------------------------------------------------- counting */

static struct codec_dictionary *
dictionary_of(const struct store *st, struct item *it)
{
	return dictionary_at(st, compressed_dictionary(item_value(it)));
}

/* SIGN is 1, or -1 modulo 2^64. */
static void
count(const struct store *st, struct codec_totals *totals, struct item *it, uint64_t sign)
{
	struct codec_totals *t = &totals[queue_class(st, it)->slot];

	(void)add_relaxed(&t->items, sign);
	(void)add_relaxed(&t->stored_bytes, sign * it->vlen);
	(void)add_relaxed(&t->plain_bytes, sign * compressed_size(item_value(it)));
}

void
compressed_link(const struct store *st, struct item *it)
{
	if (item_is_stub(it)) {
		stub_count(st, it, 1);
		return;
	}
	(void)add_relaxed(&dictionary_of(st, it)->holds, 1);
	count(st, st->codec->totals, it, 1);
}

void
compressed_unlink(const struct store *st, struct item *it)
{
	if (item_is_stub(it)) {
		stub_count(st, it, -1);
		return;
	}
	count(st, st->codec->totals, it, UINT64_MAX);
	dictionary_release(dictionary_of(st, it));
}

/* ---------------------------------------------------------------- checking */

bool
compressed_is_sound(const struct store *st, struct item *it)
{
	if (!item_is_large(it) && item_is_stub(it))
		return stub_is_sound(it);
	return !item_is_large(it) &&
	    it->vlen > COMPRESSED_HEAD + key_name_tail_len(slice_of(it->data, it->nkey)) &&
	    it->vlen < compressed_size(item_value(it)) && dictionary_of(st, it) != NULL;
}

struct census {
	uint64_t items[CODEC_DICTIONARIES + 1];
	uint64_t stubs, stub_bytes;
	struct codec_totals totals[QUOTA_SLOTS];
};

static void
census_add(const struct store *st, struct census *census, const struct queue *q)
{
	for (uint32_t ref = q->head; ref != 0; ref = item_at(st, ref)->next) {
		struct item *it = item_at(st, ref);

		if (!item_is_compressed(it))
			continue;
		ASSERT(compressed_is_sound(st, it));
		if (item_is_stub(it)) {
			census->stubs++;
			census->stub_bytes += stub_size(item_value(it));
			continue;
		}
		census->items[dictionary_of(st, it)->number]++;
		count(st, census->totals, it, 1);
	}
}

void
compressed_check(struct store *st)
{
	const struct store_flash_stats flash = store_flash_stats(st);
	const bool has_any = st->codec->count > 0 || store_has_flash(st);
	struct census census = {0};

	for (uint32_t id = 1; has_any && id <= classes_made(st); id++) {
		census_add(st, &census, &st->classes[id].small);
		census_add(st, &census, &st->classes[id].main);
	}
	ASSERT(!has_any || (census.stubs == flash.items && census.stub_bytes == flash.bytes));
	ASSERT(memcmp(census.totals, st->codec->totals, sizeof(census.totals)) == 0);
	for (unsigned n = 1; n <= CODEC_DICTIONARIES; n++)
		if (st->codec->numbered[n] != NULL)
			ASSERT(dictionary_items(st, st->codec->numbered[n]) == census.items[n]);
}
