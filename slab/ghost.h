/* slab/ghost.h: the keys that were evicted lately (ghost.c).
 */
#ifndef SLAB_GHOST_H
#define SLAB_GHOST_H

#include "slab/class.h"

#define GHOST_WAYS        8    /* entries of a bucket */
#define GHOST_STEPS       64u  /* of a class's clock in a window */
#define GHOST_PAGES_LEAST 4ull /* a window has the items of at least this many pages */

/* The age, in windows, at which RANGE ends. */
static inline double
ghost_reach(unsigned range)
{
	return (double)(1u << range) / (1u << (GHOST_NEAR_RANGES - 1));
}

/* Makes the table of SLOT: 0 or a negative errno. ghost_fini frees all tables. */
int ghost_init(struct store *st, unsigned slot);
void ghost_fini(struct store *st);

static inline bool
class_leaves_ghosts(const struct store *st, const struct slab_class *c)
{
	return class_eviction(c) == STORE_EVICT_S3FIFO || store_has_pools(st);
}

/* Prefetches what ghost_take of HASH reads. */
void ghost_prefetch(const struct slab_class *c, uint64_t hash);

/* Prefetches what the eviction of HASH from C writes: its stripe, its bucket and its ghost. */
void ghost_prefetch_victim(const struct store *st, const struct slab_class *c, uint64_t hash);

/* Remembers that C has evicted the key with HASH, from its MAIN queue or its small queue. */
void ghost_add(struct store *st, struct slab_class *c, uint64_t hash, bool main) REQUIRES(c->lock);

/* A read of the key with HASH has missed. The caller holds no class. */
void ghost_read(struct store *st, unsigned slot, uint64_t hash);

/* The key with HASH is being stored in C. Forgets its ghost; returns whether that was in the window. */
bool ghost_take(struct store *st, struct slab_class *c, uint64_t hash) REQUIRES(c->lock);

/* How many evictions of C are remembered. */
uint64_t ghost_window(const struct slab_class *c) REQUIRES(c->lock);

/* Adds buckets where there are too few; while memory is not full, prefaults the first ones. For the
 * maintenance thread, which holds GROW. */
void ghost_grow(struct store *st) REQUIRES(st->grow_lock);

#endif
