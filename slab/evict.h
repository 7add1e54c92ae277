/* slab/evict.h: which item goes when memory is full (evict.c).
 */
#ifndef SLAB_EVICT_H
#define SLAB_EVICT_H

#include "slab/class.h"

/* Evicts the item of C that the policy likes least; false = there is none. The caller holds no
 * stripe and no class.
 * With IS_FORCED, that may be a shielded item (see evict.c). With flash, it moves a value out instead. */
bool evict_one(struct store *st, struct slab_class *c, bool is_forced);

/* Evicts enough to refill the calling thread's stash. False if C has no victim. Locks as evict_one. */
bool evict_for_stash(struct store *st, struct slab_class *c);

/* Evicts some tree that has a node in C, wherever it is queued. Locks as evict_one. */
void evict_node_owner(struct store *st, struct slab_class *c);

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
