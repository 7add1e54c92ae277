/* slab/alloc.h: where a chunk comes from when its class has no free one (alloc.c). */
#ifndef SLAB_ALLOC_H
#define SLAB_ALLOC_H

#include "slab/class.h"

/* A chunk of class SLAB_CLASS for PENDING, or a larger one. Evicts items and empties pages where it
 * must; 0 = there is no memory. The chunk is the caller's. The caller holds no lock but JOIN:
 * evicting locks stripes, and the thread may wait for readers. */
uint32_t chunk_alloc(struct store *st, uint32_t slab_class, struct store_pending *pending);

/* The same for a node of a tree. A full-sized node never gets a chunk of another class. */
uint32_t chunk_alloc_node(struct store *st, struct slab_class *c);

/* The same for a chunk of C that replaces one in another pool. It prefers a page to an eviction. */
uint32_t chunk_alloc_stray(struct store *st, struct slab_class *c);

/* Works towards a page for the next pieces of PENDING, so that none of them has to go all the way:
 * where their class has nothing to evict, and where it evicts for want of pages, since only the
 * first pieces of a value find something to evict. Locks as chunk_alloc. */
void chunk_reserve(struct store *st, struct store_pending *pending);

#endif
