/* slab/compress/codec.h: how a string is compressed in the store. Private to slab/.
 *
 *	if (codec_take(st, ref, item) && (d = codec_current(st, item->slot)) != NULL &&
 *	    codec_compress(item, d) > 0)
 *		result = codec_swap(st, item, may_evict);
 *
 * The caller decides which items, and when. Any thread that has joined may call these functions,
 * with no lock of the store held. A slot is that of slab/quota.h. For a guess without a lock, see
 * item_is_compressed in slab/item.h.
 */
#ifndef SLAB_COMPRESS_CODEC_H
#define SLAB_COMPRESS_CODEC_H

#include "slab/store.h"

/* Bytes of a plain value, with the tail of a long key. */
#define CODEC_VALUE_MIN 128u
#define CODEC_VALUE_MAX STORE_COMPRESSED_MAX

#define CODEC_OVERHEAD     4u   /* bytes that an item needs beside those of zstd, at most */
#define CODEC_DICTIONARIES 255u /* in a store, including retired ones that still have items */

/* ---------------------------------------------------------------- dictionaries */

struct codec_dictionary;

/* Copies BYTES, which are a trained dictionary, any other text, or empty. LEVEL is zstd's, from 1 to
 * 12. NULL if memory is out or the dictionary is malformed. */
struct codec_dictionary *codec_dictionary_new(struct slice bytes, int level);
void codec_dictionary_free(struct codec_dictionary **d);

/* Makes *D the current dictionary of SLOT and retires the previous one. *D is NULL afterwards. False,
 * and *D is freed, if there is no free number, no memory, or no room beside the memory file. */
bool codec_install(struct store *st, unsigned slot, struct codec_dictionary **d);

/* Leaves SLOT without a current dictionary. store_maintenance frees a retired dictionary after its
 * last item. Dictionaries from a memory file are retired. */
void codec_retire(struct store *st, unsigned slot);

/* NULL if SLOT has none. Valid until the caller's next quiescent point; codec_swap can be one. */
const struct codec_dictionary *codec_current(const struct store *st, unsigned slot);

/* ---------------------------------------------------------------- items */

/* A private copy of an item, and the means to compress it. One thread uses it at a time. */
struct codec_item {
	struct store_key key;
	struct slice value;  /* plain */
	uint32_t ref;        /* its chunk; the new one after CODEC_SWAPPED */
	unsigned slot;       /* of KEY */
	bool is_compressed;  /* in the store, when it was taken */
	bool is_outdated;    /* compressed, but not with the current dictionary of SLOT */
	uint32_t slab_class; /* after CODEC_NO_ROOM: the class that lacks a chunk */
};

struct codec_item *codec_item_new(void); /* NULL if memory is out */
void codec_item_free(struct codec_item **item);

/* Copies the item in chunk REF, which may be stale, or under KEY. This is no access. False unless it
 * is a live string of CODEC_VALUE_MIN to CODEC_VALUE_MAX bytes, compressed or not. */
bool codec_take(struct store *st, uint32_t ref, struct codec_item *item);
bool codec_take_key(struct store *st, const struct store_key *key, struct codec_item *item);

/* Compresses the copy and returns the bytes that its value would take, with CODEC_OVERHEAD. 0 if
 * that saves nothing. */
size_t codec_compress(struct codec_item *item, const struct codec_dictionary *d);

/* The same for any VALUE, to judge D, which need not be installed. codec_swap cannot follow. */
size_t codec_measure(struct codec_item *item, const struct codec_dictionary *d, struct slice value);

enum codec_result {
	CODEC_SWAPPED,
	CODEC_CHANGED, /* the item has changed, is gone or is pinned, or the dictionary is gone */
	CODEC_NO_ROOM,
	CODEC_TOO_LARGE, /* a compressed item must fit one chunk */
};

/* Replace the item in the store with the result of codec_compress, or with its plain form. It keeps
 * its version, expiry, marks, heat and access time, and becomes the newest item in the same kind of
 * queue of its new class. No observer is told. With MAY_EVICT, memory is found as for a write;
 * otherwise only a free chunk or page is used. */
enum codec_result codec_swap(struct store *st, struct codec_item *item, bool may_evict);
enum codec_result codec_swap_plain(struct store *st, struct codec_item *item, bool may_evict);

/* ---------------------------------------------------------------- statistics */

struct codec_stats {
	uint64_t items;                     /* compressed items in the slot's classes */
	uint64_t stored_bytes, plain_bytes; /* of their values */
	uint64_t dictionaries;              /* current and retired */
	uint64_t dictionary_bytes;          /* from malloc, with zstd's tables */
};

struct codec_stats codec_stats(const struct store *st, unsigned slot);

#endif
