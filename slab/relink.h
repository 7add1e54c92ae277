/* slab/relink.h: the items of a loaded memory file (relink.c). No other thread uses the store.
 *
 * REACHED has a bit for each chunk that the pages would have in the smallest class, all 0 at first.
 */
#ifndef SLAB_RELINK_H
#define SLAB_RELINK_H

#include "slab/class.h"

/* Checks and indexes the items of the saved queue FROM, which becomes C's queue TO. */
bool queue_load(struct store *st, struct slab_class *c, uint64_t *reached, struct queue *to,
    const struct queue *from);

/* Frees the chunks of items that were pinned or in the making when the store was saved. */
void free_unreached(struct store *st, uint64_t *reached);

#endif
