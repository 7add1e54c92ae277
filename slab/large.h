/* slab/large.h: values in pieces (large.c).
 */
#ifndef SLAB_LARGE_H
#define SLAB_LARGE_H

#include "slab/item.h"
#include "slab/state.h"

/* False, and counts a refusal, if a value of SIZE bytes would empty KEY's pool and still not fit. */
bool pieces_admit(struct store *st, const struct store_key *key, size_t size);

/* store_pending_write for a value in pieces. */
enum store_result pieces_write(
    struct store *st, struct store_pending *pending, const char *data, size_t n);

/* These two let a linked string grow at its end. The first begins PENDING, which is large and still
 * empty, at the last piece of the pinned IT. When PENDING is complete, the second exchanges its pieces
 * for that piece of the item of ENTRY, which is not pinned any more. */
enum store_result pieces_copy_last(
    struct store *st, struct store_pending *pending, struct item *it);
void pieces_swap_last(struct store_entry *entry, struct store_pending *pending);

/* Frees up to MOST pieces, from *FIRST on, and returns how many; *FIRST is then the first of the
 * rest, 0 = there is none. The pieces are the caller's alone, and it holds no stripe. */
unsigned pieces_free(struct store *st, uint32_t *first, unsigned most);

/* The pieces of PENDING no longer count as those of an unfinished value. */
void pieces_unhold(struct store *st, struct store_pending *pending);

#endif
