/* slab/pending.h: new items for structures (pending.c).
 */
#ifndef SLAB_PENDING_H
#define SLAB_PENDING_H

#include "slab/state.h"

/* Makes the fresh chunk of PENDING an item of TYPE, with the length field VLEN and no expiry. */
void item_init_typed(struct store *st, const struct store_pending *pending,
    const struct store_key *key, unsigned type, uint32_t vlen);

#endif
