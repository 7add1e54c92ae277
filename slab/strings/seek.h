/* slab/strings/seek.h: finds a piece of a large value by its number, without a walk from the head.
 *
 * All pieces but the last are full, so an offset gives the number. One table per store remembers
 * the pieces that walks have passed, by a hash of owner and number. A collision overwrites a hint,
 * and the walk then begins at the nearest earlier hint.
 *
 * Only a thread that keeps the owner's pieces in place (by its stripe or a pin) adds or uses hints of
 * that owner. A hint is removed before its piece is freed or changes its owner. So a hint that has
 * the right owner always leads to one of its pieces, and relaxed accesses are enough.
 */
#ifndef SLAB_STRINGS_SEEK_H
#define SLAB_STRINGS_SEEK_H

#include "slab/item.h"
#include "slab/state.h"

/* The bytes in a full piece. */
static inline uint32_t
piece_capacity(const struct store *st)
{
	return st->chunk_max - PIECE_HEADER;
}

/* 0 or a negative errno. */
int seek_init(struct store *st);
void seek_fini(struct store *st);

/* Returns the piece of the large item IT that has the byte at OFFSET. The caller holds the stripe or
 * a pin, or makes the item. */
uint32_t seek_piece(const struct store *st, struct item *it, size_t offset);

/* The piece REF is about to leave its owner. */
void seek_forget(const struct store *st, uint32_t ref);

/* The large item OWNER, whose stripe is locked, is about to leave its chunk. */
void seek_forget_all(const struct store *st, uint32_t owner);

#endif
