/* slab/compress/all.c: compresses a whole store at once, for tests. */
#include "base/buffer.h"
#include "slab/compress/codec.h"
#include "slab/item.h"

static void
note_plain(void *names, const struct store_key *key, const struct store_view *view, int slab_class)
{
	(void)slab_class;
	if (view->size >= CODEC_VALUE_MIN && !item_is_compressed(view->item))
		buffer_append_counted(names, slice_of(key->data, key->len));
}

/* A slot without a dictionary gets its first value as one. */
static bool
compress_one(struct store *st, struct slice name, struct codec_item *item)
{
	const struct store_key key = store_key(st, name.ptr, name.len);
	const struct codec_dictionary *current;
	struct codec_dictionary *made;

	if (!codec_take_key(st, &key, item))
		return false;
	if (codec_current(st, item->slot) == NULL &&
	    (made = codec_dictionary_new(item->value, 1)) != NULL)
		(void)codec_install(st, item->slot, &made);
	return (current = codec_current(st, item->slot)) != NULL &&
	    codec_compress(item, current) > 0 && codec_swap(st, item, false) == CODEC_SWAPPED;
}

uint64_t
store_compress_all(struct store *st)
{
	struct codec_item *item = codec_item_new();
	struct buffer names = {0};
	uint64_t cursor = 0, count = 0;

	for (bool more = item != NULL; more; buffer_clear(&names)) {
		struct slice rest, name;

		more = store_walk(st, &cursor, note_plain, &names);
		for (rest = buffer_bytes(&names); slice_take_counted(&rest, &name);)
			count += compress_one(st, name, item);
	}
	buffer_fini(&names);
	codec_item_free(&item);
	return count;
}
