/* slab/relocate.h: moves an item, a piece or a node to another chunk. The caller holds MOVE and no
 * stripe. COPY is a fresh chunk, which is freed if it is not used.
 */
#ifndef SLAB_RELOCATE_H
#define SLAB_RELOCATE_H

#include "slab/class.h"
#include "slab/index.h"

/* Puts COPY in the place of the detached item REF and frees REF. If another thread has unlinked the
 * item meanwhile, frees both. If it is pinned or does not fit, puts it back and returns false. */
bool item_relocate(struct store *st, uint32_t ref, uint32_t copy);

/* Detaches what the chunk REF holds if that is a live, queued item, and returns whether it did. */
bool item_try_detach(struct store *st, uint32_t ref);

/* item_try_detach, and then item_relocate. */
bool item_try_relocate(struct store *st, uint32_t ref, uint32_t copy);

/* Puts COPY in the SLOT of the detached structure REF, with the same entries stored as VALUE. Here the
 * caller holds the stripe and has announced a change. It calls deferred_free after the unlock. */
void item_reencode(
    struct store *st, uint32_t ref, uint32_t copy, struct slot slot, struct slice value);

/* Puts the detached item REF back into its queue, or frees it if it was unlinked meanwhile. */
void item_put_back(struct store *st, uint32_t ref);

/* Whether IT has so many pieces that only the maintenance thread should move its head. */
bool pieces_many(const struct store *st, struct item *it);

/* The item of the piece or node REF; 0 = none. */
uint32_t part_owner(const struct store *st, uint32_t ref);

/* Moves the piece or node REF to COPY. False if it does not fit, or cannot move now. */
bool part_relocate(struct store *st, uint32_t ref, uint32_t copy);

enum swap_standing { SWAP_KEEPS_STANDING, SWAP_ARRIVES /* in eviction, like a new item */ };

/* Links REF, which is another form of the same string, in place of OLD, which stands in SLOT. All but
 * the value is taken from OLD. The caller holds the stripe of HASH, has called stripe_change, and
 * calls deferred_free later. */
void item_swap(struct store *st, uint64_t hash, uint32_t ref, uint32_t old, struct slot slot,
    enum swap_standing standing);

#endif
