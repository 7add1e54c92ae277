/* slab/pending.h: new items for structures and compressed strings (pending.c).
 */
#ifndef SLAB_PENDING_H
#define SLAB_PENDING_H

#include "slab/state.h"

/* Makes the fresh chunk of PENDING an item with the bits EXT, the length field VLEN and no expiry. */
void item_init_ext(struct store *st, const struct store_pending *pending,
    const struct store_key *key, unsigned ext, uint32_t vlen);

#endif
