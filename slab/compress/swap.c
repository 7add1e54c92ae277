/* slab/compress/swap.c: replaces an item with its compressed or plain form.
 *
 * The new item is made from a private copy, with no lock held. Under the stripe's lock, the copy is
 * then compared with the present value, and all other fields are taken from the present item. Equal
 * versions would not be enough: clients choose versions, and a restore can repeat a sequence number.
 */
#include <stdlib.h>

#include "slab/alloc.h"
#include "slab/compress/dictionary.h"
#include "slab/compress/frame.h"
#include "slab/compress/value.h"
#include "slab/expire.h"
#include "slab/hot.h"
#include "slab/large.h"
#include "slab/pending.h"
#include "slab/queue.h"
#include "slab/quota/slot.h"
#include "slab/release.h"
#include "slab/relocate.h"
#include "slab/subclass.h"
#include "slab/thread.h"
#include "slab/unlink.h"

static_assert(CODEC_OVERHEAD == COMPRESSED_HEAD + 1, "the head and the ext byte");

struct copy {
	struct codec_item item;
	unsigned ext;
	size_t tail_len;
	ZSTD_CCtx *context;

	/* The result of codec_compress, and its dictionary. */
	struct slice block;
	uint64_t serial;
	uint8_t number;

	char name[UINT8_MAX], value[CODEC_VALUE_MAX], frame[FRAME_ROOM];
};

static struct copy *
copy_of(struct codec_item *item)
{
	return (struct copy *)item;
}

struct codec_item *
codec_item_new(void)
{
	struct copy *copy = calloc(1, sizeof(*copy));

	if (copy != NULL && (copy->context = ZSTD_createCCtx()) != NULL)
		return &copy->item;
	free(copy);
	return NULL;
}

void
codec_item_free(struct codec_item **item)
{
	if (*item != NULL)
		ZSTD_freeCCtx(copy_of(*item)->context);
	free(*item);
	*item = NULL;
}

/* ---------------------------------------------------------------- taking */

static bool
take_locked(struct store *st, uint32_t ref, struct copy *copy)
{
	struct codec_item *item = &copy->item;
	struct item *it = item_at(st, ref);
	struct store_view view;

	item_view(st, ref, &view);
	if (view.type != STORE_STRING || view.size < CODEC_VALUE_MIN ||
	    view.size > CODEC_VALUE_MAX || item_dead(st, it) || item_is_stub(it))
		return false;
	store_view_read(st, &view, 0, copy->value, view.size);
	copy->ext = item_ext_kind(it) & EXT_SHARED;
	copy->tail_len = key_name_tail_len(slice_of(copy->name, item->key.len));
	item->ref = ref;
	item->value = slice_of(copy->value, view.size);
	item->slot = quota_slot(st, &item->key);
	item->is_compressed = item_is_compressed(it);
	item->is_outdated = item->is_compressed &&
	    dictionary_at(st, compressed_dictionary(item_value(it))) !=
		codec_current(st, item->slot);
	return true;
}

/* Takes the item under NAME, if it lies in chunk WANTED or that is 0. */
static bool
take(struct store *st, struct slice name, uint32_t wanted, struct copy *copy)
{
	struct stripe *s;
	struct slot slot;
	uint32_t ref;
	bool taken;

	copy->block.len = 0;
	if (name.len == 0 || name.len > STORE_KEY_MAX)
		return false;
	if (name.ptr != copy->name)
		chunk_read(copy->name, name.ptr, name.len);
	copy->item.key = store_key(st, copy->name, name.len);
	s = stripe_of(st, copy->item.key.hash);
	stripe_lock(s);
	ref = index_find(st, &copy->item.key, &slot);
	taken = ref != 0 && (wanted == 0 || ref == wanted) && take_locked(st, ref, copy);
	stripe_unlock(s);
	return taken;
}

bool
codec_take(struct store *st, uint32_t ref, struct codec_item *item)
{
	const struct item *it = item_at(st, ref);

	return take(st, slice_of(it->data, load_relaxed(&it->nkey)), ref, copy_of(item));
}

bool
codec_take_key(struct store *st, const struct store_key *key, struct codec_item *item)
{
	return take(st, slice_of(key->data, key->len), 0, copy_of(item));
}

/* ---------------------------------------------------------------- compressing */

static size_t
compress(struct copy *copy, const struct codec_dictionary *d, struct slice value, size_t tail_len)
{
	copy->block.len = 0;
	if (tail_len >= value.len || value.len > CODEC_VALUE_MAX)
		return 0;
	slice_advance(&value, tail_len);
	copy->block = frame_compress(copy->context, d->writing, value, copy->frame);
	if (CODEC_OVERHEAD + copy->block.len >= value.len)
		copy->block.len = 0;
	return copy->block.len > 0 ? CODEC_OVERHEAD + tail_len + copy->block.len : 0;
}

size_t
codec_compress(struct codec_item *item, const struct codec_dictionary *d)
{
	struct copy *copy = copy_of(item);

	copy->number = d->number;
	copy->serial = d->serial;
	return compress(copy, d, item->value, copy->tail_len);
}

size_t
codec_measure(struct codec_item *item, const struct codec_dictionary *d, struct slice value)
{
	const size_t size = compress(copy_of(item), d, value, 0);

	copy_of(item)->block.len = 0;
	return size;
}

/* ---------------------------------------------------------------- swapping */

static bool
has_value(struct store *st, struct item *it, struct slice value)
{
	uint32_t cursor = 0;
	struct slice part;

	if (item_is_compressed(it))
		return compressed_size(item_value(it)) == value.len &&
		    memcmp(compressed_plain(st, it, value.len), value.ptr, value.len) == 0;
	/* The stripe's lock serves as a pin. */
	while (store_pin_next(st, (struct store_pin *)it, &cursor, &part.ptr, &part.len)) {
		if (part.len > value.len || memcmp(part.ptr, value.ptr, part.len) != 0)
			return false;
		slice_advance(&value, part.len);
	}
	return value.len == 0;
}

/* A pinned item stays: the holder may recognize it by its address. */
static bool
may_replace(struct store *st, struct item *it, const struct copy *copy)
{
	return item_type(it) == STORE_STRING && (item_ext_kind(it) & EXT_SHARED) == copy->ext &&
	    (!vlen_pinnable(it->vlen) || load_acquire(&item_aux(it)->references) == 1) &&
	    !item_dead(st, it) && !item_is_stub(it) && has_value(st, it, copy->item.value);
}

/* Links the complete PENDING, or frees it. */
static enum codec_result
finish(struct store *st, struct copy *copy, struct store_pending *pending)
{
	struct stripe *s = stripe_of(st, copy->item.key.hash);
	enum codec_result result = CODEC_CHANGED;
	struct slot slot;
	uint32_t old;

	stripe_lock(s);
	old = index_find(st, &copy->item.key, &slot);
	if (old != 0 && may_replace(st, item_at(st, old), copy)) {
		stripe_change(s);
		item_swap(st, copy->item.key.hash, pending->ref, old, slot, SWAP_KEEPS_STANDING);
		copy->item.ref = pending->ref;
		pending->ref = 0;
		result = CODEC_SWAPPED;
	}
	stripe_unlock(s);
	deferred_free(st);
	store_abort(st, pending);
	return result;
}

static uint32_t
chunk_need(const struct copy *copy, unsigned ext, uint32_t vlen)
{
	return value_offset(copy->item.key.len, item_ext_size(ext), vlen) +
	    (vlen == VLEN_LARGE ? 0 : vlen);
}

static bool
fits_chunk(const struct store *st, const struct copy *copy, unsigned ext, uint32_t size)
{
	return size < VLEN_LARGE && chunk_need(copy, ext, size) <= st->chunk_max;
}

/* An item that is never evicted keeps its chunk for good. So unlike a write, this takes a larger chunk
 * only if that still saves memory, and a failure does not count as a refused write. */
static uint32_t
chunk_for_good(struct store *st, struct slab_class *c, size_t plain_size)
{
	uint32_t ref = chunk_take_any(st, subclass_with_room(st, c));

	if (ref == 0)
		ref = chunk_alloc_stray(st, c);
	while (ref == 0 && c->number < st->nclasses && (++c)->chunk_size < plain_size)
		ref = chunk_take(st, c);
	return ref;
}

/* store_alloc with the bits EXT, for PENDING->size bytes. */
static bool
allocate(struct store *st, struct copy *copy, unsigned ext, bool may_evict,
    struct store_pending *pending)
{
	const uint32_t vlen = fits_chunk(st, copy, ext, pending->size) ? pending->size : VLEN_LARGE;
	const uint32_t protected = thread_protected;
	struct codec_item *item = &copy->item;
	struct slab_class *c;

	item->slab_class = quota_class_of_key(st, &item->key, chunk_need(copy, ext, vlen));
	if (vlen == VLEN_LARGE && !may_evict &&
	    store_would_evict(st, &item->key, &(struct store_head){.size = pending->size}))
		return false;
	thread_protected = protected != 0 ? protected : item->ref;
	c = &st->classes[item->slab_class];
	if (!may_evict)
		pending->ref = chunk_take_for_item(st, c);
	else if (class_eviction(c) == STORE_EVICT_NONE)
		pending->ref = chunk_for_good(st, c, item->value.len);
	else
		pending->ref = chunk_alloc(st, c->id, pending);
	thread_protected = protected;
	if (pending->ref != 0)
		item_init_ext(st, pending, &item->key, ext, vlen);
	return pending->ref != 0;
}

static void
write_compressed(char *to, const struct copy *copy)
{
	const uint16_t last = (uint16_t)(copy->item.value.len - 1);

	chunk_write(to, &copy->number, 1);
	chunk_write(to + 1, &last, sizeof(last));
	chunk_write(to + COMPRESSED_HEAD, copy->value, copy->tail_len);
	chunk_write(to + COMPRESSED_HEAD + copy->tail_len, copy->block.ptr, copy->block.len);
}

enum codec_result
codec_swap(struct store *st, struct codec_item *item, bool may_evict)
{
	struct copy *copy = copy_of(item);
	const unsigned ext = copy->ext | EXT_COMPRESSED;
	struct store_pending pending = {
	    .size = (uint32_t)(COMPRESSED_HEAD + copy->tail_len + copy->block.len)};
	enum codec_result result = CODEC_NO_ROOM;
	struct codec_dictionary *d;

	ASSERT(copy->block.len > 0);
	if (!fits_chunk(st, copy, ext, pending.size))
		return CODEC_TOO_LARGE;
	if ((d = dictionary_hold(st, copy->number, copy->serial)) == NULL)
		return CODEC_CHANGED;
	if (allocate(st, copy, ext, may_evict, &pending)) {
		write_compressed(item_value(item_at(st, pending.ref)), copy);
		result = finish(st, copy, &pending);
	}
	dictionary_release(d);
	return result;
}

enum codec_result
codec_swap_plain(struct store *st, struct codec_item *item, bool may_evict)
{
	struct store_pending pending = {.size = (uint32_t)item->value.len};
	struct copy *copy = copy_of(item);

	if (!allocate(st, copy, copy->ext, may_evict, &pending) ||
	    store_pending_write(st, &pending, copy->value, item->value.len) != STORE_OK)
		return CODEC_NO_ROOM;
	return finish(st, copy, &pending);
}
