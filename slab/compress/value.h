/* slab/compress/value.h: what the rest of the store does with a compressed item (value.c).
 *
 * The item has the type EXT_COMPRESSED and lies in one chunk. Its VLEN bytes are:
 *
 *	 0            1                3
 *	 +------------+----------------+--------------------+------------+
 *	 | dictionary | plain size - 1 | tail of a long key | zstd block |
 *	 +------------+----------------+--------------------+------------+
 *
 * They never change while the item is linked. A plain value is returned in the thread's decoder, and
 * is valid until that thread reads another compressed item.
 *
 * Dictionary 0 marks a stub, which has another layout and no value: see slab/flash/hooks.h.
 */
#ifndef SLAB_COMPRESS_VALUE_H
#define SLAB_COMPRESS_VALUE_H

#include "slab/flash/hooks.h"
#include "slab/item.h"

#define COMPRESSED_HEAD 3u

static inline uint8_t
compressed_dictionary(const char *stored)
{
	return load_relaxed((const uint8_t *)stored);
}

/* The plain size, given the STORED bytes. */
static inline uint32_t
compressed_size(const char *stored)
{
	uint16_t last;

	if (unlikely(compressed_dictionary(stored) == 0))
		return stub_size(stored);
	chunk_read(&last, stored + 1, sizeof(last));
	return last + 1u;
}

/* Turns what view_fill has made of a compressed item into a string's view without VALUE. */
static inline void
compressed_show(struct store_view *view)
{
	view->type = STORE_STRING;
	view->size = compressed_size(view->value);
	view->value = NULL;
}

/* The same for a reader without a lock, with VALUE if HOW asks for it. VIEW has STRIPE and SEQUENCE.
 * False if the read was torn, or needs the value of a stub. */
bool compressed_read(
    const struct store *st, const struct store_key *key, unsigned how, struct store_view *view);

/* Returns at least the first N bytes of the plain value of IT. The caller holds the stripe. */
const char *compressed_plain(const struct store *st, struct item *it, size_t n);

/* Returns a decoder from malloc with the plain value of IT, and leaves the thread's own as it is.
 * NULL if memory is out. The caller holds the stripe. */
struct decoder *compressed_decode_apart(const struct store *st, struct item *it);

/* Counts that IT enters the index, or leaves it. The caller holds the stripe. To enter, the
 * dictionary must have another hold, unless the store is being loaded. */
void compressed_link(const struct store *st, struct item *it);
void compressed_unlink(const struct store *st, struct item *it);

/* Whether IT, which comes from a memory file, has a dictionary and possible lengths. */
bool compressed_is_sound(const struct store *st, struct item *it);

/* For store_check. */
void compressed_check(struct store *st);

#endif
