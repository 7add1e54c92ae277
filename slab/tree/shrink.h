/* slab/tree/shrink.h: stores a tree in less memory after removals, for slab/compact.c. */
#ifndef SLAB_TREE_SHRINK_H
#define SLAB_TREE_SHRINK_H

#include "slab/class.h"

/* If the chunk REF holds a linked tree, makes it dense, or packs some of its leaves from *RANK on.
 * Sets *RANK to where the next call continues, or to 0 at the end. Returns the bytes saved. The
 * caller holds MOVE and no stripe. */
uint64_t tree_shrink(struct store *st, uint32_t ref, uint32_t *rank);

#endif
