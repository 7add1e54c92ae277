/* slab/structure_skip.h: speeds up a linear search through an open structure (tree/skip.c). */
#ifndef SLAB_STRUCTURE_SKIP_H
#define SLAB_STRUCTURE_SKIP_H

#include "slab/structure.h"

/* Returns a number of adjacent entries that do not have KEY, at most MOST. They begin at RANK, and
 * go towards rank 0 if IS_BACKWARD; S has MOST entries there. It takes a short time, and decodes no
 * integer. The next entry need not have KEY either. */
uint32_t structure_skip(
    struct structure *s, uint32_t rank, uint32_t most, bool is_backward, struct slice key);

#endif
