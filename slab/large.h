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

/* Exchanges the last piece of the string OWNER for the pieces of PENDING, the first of which gets its
 * bytes. The caller holds the stripe, and nobody has a pin. */
void pieces_swap_last(struct store *st, uint32_t owner, struct store_pending *pending);

/* Frees up to MOST pieces, from *FIRST on, and returns how many; *FIRST is then the first of the
 * rest, 0 = there is none. The pieces are the caller's alone, and it holds no stripe. */
unsigned pieces_free(struct store *st, uint32_t *first, unsigned most);

/* The pieces of PENDING no longer count as those of an unfinished value. */
void pieces_unhold(struct store *st, struct store_pending *pending);

#endif
