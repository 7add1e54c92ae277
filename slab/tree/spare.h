/* slab/tree/spare.h: the chunks that a structure has set aside for nodes.
 *
 * A thread that holds a stripe takes only free chunks. It evicts for spare ones between two tries.
 * A draft holds no stripe, and evicts at once.
 */
#ifndef SLAB_TREE_SPARE_H
#define SLAB_TREE_SPARE_H

#include "slab/tree/tree.h"

/* The class for a node of SIZE. */
struct slab_class *spare_class(const struct structure *s, uint32_t size);

/* Makes sure of NODES full-sized spare chunks. After STRUCTURE_AGAIN, T notes what it lacks. */
enum structure_result spare_provide(struct tree *t, uint32_t nodes);

/* Sets *REF to a chunk for a node of SIZE, in a step for which NODES were provided. */
enum structure_result spare_provide_small(
    struct tree *t, uint32_t nodes, uint32_t size, uint32_t *ref);

/* Takes a full-sized chunk that was provided. */
uint32_t spare_pop(struct structure *s);
void spare_push(struct structure *s, uint32_t ref, uint32_t size);

/* Evicts for the chunks that T has lacked, and for half as many again as are spare. False if memory
 * is out before it has the former. The caller holds no stripe. */
bool spare_nodes_fill(struct tree *t);
void spare_nodes_free(struct structure *s);

#endif
