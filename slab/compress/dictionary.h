/* slab/compress/dictionary.h: the dictionaries of a store (dictionary.c).
 *
 * A dictionary has one hold for being current and one for each linked item. Once the holds are 0, they
 * never rise again. Threads that have no hold rely on RCU.
 */
#ifndef SLAB_COMPRESS_DICTIONARY_H
#define SLAB_COMPRESS_DICTIONARY_H

#include <zstd.h>

#include "base/buffer.h"
#include "slab/compress/codec.h"
#include "slab/item.h"
#include "slab/quota.h"
#include "slab/state.h"

struct codec_dictionary {
	ZSTD_DDict *reading;
	ZSTD_CDict *writing; /* freed soon after the dictionary is retired */
	uint64_t serial;     /* unique in the process, from 1 */
	char *bytes;         /* kept only for a memory file */
	size_t len;
	uint8_t number, slot;
	uint64_t holds __attribute__((aligned(CACHE_LINE))); /* atomic */
};

/* Atomic; see struct codec_stats. */
struct codec_totals {
	uint64_t items, stored_bytes, plain_bytes;
};

/* LOCK guards changes of the two tables. Readers use acquire loads. */
struct codec {
	struct codec_dictionary *numbered[CODEC_DICTIONARIES + 1]; /* 0 is not used */
	struct codec_dictionary *current[QUOTA_SLOTS];
	unsigned count; /* atomic: of NUMBERED */
	struct lock lock;
	struct codec_totals totals[QUOTA_SLOTS];
};

int codec_init(struct store *st);
void codec_fini(struct store *st);

/* Frees what retired dictionaries no longer need. May wait for readers. */
void codec_maintenance(struct store *st);

static inline struct codec_dictionary *
dictionary_at(const struct store *st, uint8_t number)
{
	return load_acquire(&st->codec->numbered[number]);
}

/* Takes a hold of the dictionary NUMBER. NULL if that no longer has SERIAL, or is about to be freed. */
struct codec_dictionary *dictionary_hold(const struct store *st, uint8_t number, uint64_t serial);
void dictionary_release(struct codec_dictionary *d);

/* The section of the memory file. It is empty if no item is compressed. dictionaries_load returns
 * false if it is malformed or memory is out. */
void dictionaries_save(const struct store *st, struct buffer *section);
bool dictionaries_load(struct store *st, struct slice section);

/* How many linked items use D. */
uint64_t dictionary_items(const struct store *st, const struct codec_dictionary *d);

#endif
