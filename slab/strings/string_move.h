/* slab/strings/string_move.h: gives the pieces of a large string to another key. */
#ifndef SLAB_STRINGS_STRING_MOVE_H
#define SLAB_STRINGS_STRING_MOVE_H

#include "slab/store.h"

/* A string of this size lies in pieces in every store. */
#define STRING_MOVE_SIZE_MIN 65536u

/* Deletes the string under SOURCE, and gives its bytes to TO, which store_alloc has just made. They
 * are copied only if a reader has pinned them. Neither key may have a tail, because that is a part
 * of the value. The caller holds no entry.
 *
 * Returns STORE_NOT_FOUND unless the string has SEQNO and the size of TO; else as
 * store_pending_write. After an error the string stays, and TO is empty. */
enum store_result string_move(struct store *st, const struct store_key *source, uint64_t seqno,
    enum store_origin origin, struct store_pending *to);

#endif
