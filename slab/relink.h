/* slab/relink.h: the items of a loaded memory file (relink.c). No other thread uses the store.
 *
 * REACHED has a bit for each chunk that the pages would have in the smallest class, all 0 at first.
 */
#ifndef SLAB_RELINK_H
#define SLAB_RELINK_H

#include "slab/class.h"

/* Links the items of MORE behind those of the saved queue TO. MORE cannot be used afterwards. */
void queue_join(const struct store *st, struct queue *to, const struct queue *more);

/* Checks and indexes the items of the saved queue FROM. Each goes into the MAIN or the small queue of
 * the subclass of FIRST that has its page. */
bool queue_load(struct store *st, struct slab_class *first, uint64_t *reached, bool main,
    const struct queue *from);

/* Frees the chunks of items that were pinned or in the making when the store was saved. */
void free_unreached(struct store *st, uint64_t *reached);

#endif
