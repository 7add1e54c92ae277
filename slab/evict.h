/* slab/evict.h: chunks for new items, and which items go for them (evict.c).
 */
#ifndef SLAB_EVICT_H
#define SLAB_EVICT_H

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

/* Evicts the item of C that the policy likes least; false = there is none. The caller holds no
 * stripe and no class.
 * With IS_FORCED, that may be a shielded item (see evict.c). With flash, it moves a value out instead. */
bool evict_one(struct store *st, struct slab_class *c, bool is_forced);

/* A random item that is queued in C, or 0. */
uint32_t evict_draw(struct store *st, struct slab_class *c) REQUIRES(c->lock);

/* For slab/flash: the policy's choice, which stays queued, or 0; and evict_one without flash. */
uint32_t evict_choose(struct store *st, struct slab_class *c) REQUIRES(c->lock);
bool evict_victim(struct store *st, struct slab_class *c);

/* The item that evict_one is likely to take; the newest item if C evicts none; 0 if C is empty. The
 * reference may be stale. Locks as evict_one. */
uint32_t evict_next(struct store *st, struct slab_class *c);

/* Whether the policy ever evicts IT. The caller holds the item's stripe or the class that guards
 * its links. */
bool evictable(const struct store *st, const struct item *it);

/* Describes the item that C's sampling policy would evict. False if there is none. */
struct victim;
bool evict_preview(struct store *st, struct slab_class *c, struct victim *v);

#endif
