/* slab/structure_skip.h: speeds up searches through an open structure (tree/skip.c). */
#ifndef SLAB_STRUCTURE_SKIP_H
#define SLAB_STRUCTURE_SKIP_H

#include "slab/structure.h"

/* Returns a number of adjacent entries that do not have KEY, at most MOST. They begin at RANK, and
 * go towards rank 0 if IS_BACKWARD; S has MOST entries there. It takes a short time, and decodes no
 * integer. The next entry need not have KEY either. */
uint32_t structure_skip(
    struct structure *s, uint32_t rank, uint32_t most, bool is_backward, struct slice key);

/* For a packed S whose keys are ascending integers: sets *RANK to the number of keys below N. False if
 * S has no faster way than reading its keys. */
bool structure_count_below(struct structure *s, int64_t n, uint32_t *rank);

#endif
