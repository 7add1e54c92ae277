/* slab/release.h: freeing items that nobody holds any more (release.c).
 */
#ifndef SLAB_RELEASE_H
#define SLAB_RELEASE_H

#include "base/assert.h"
#include "slab/state.h"

/* Drops one hold of the item REF, that of its maker, of its link or of a pin, and frees the item
 * when this was the last. The caller holds no stripe and no class. */
void item_release(struct store *st, uint32_t ref);

/* The same with a stripe locked: a large item is only noted in thread_deferred. The caller unlocks
 * the stripe and calls deferred_free. */
void item_release_later(struct store *st, uint32_t ref);

/* The large items that this thread has to free, linked by NEXT; 0 = none. */
extern _Thread_local uint32_t thread_deferred;

/* Frees the items in thread_deferred. The caller holds no stripe. */
void deferred_free_all(struct store *st);

static inline void
deferred_free(struct store *st)
{
	if (unlikely(thread_deferred != 0))
		deferred_free_all(st);
}

/* Frees up to MOST pieces of values that were too long for the threads that released them; false =
 * there are none. For the maintenance thread, and for allocations that need pieces. The caller
 * holds no stripe. */
bool lazyfree_some(struct store *st, unsigned most);

/* The same before a write is refused. If another thread is freeing those values, this first waits
 * for its slice. */
void lazyfree_catch_up(struct store *st, unsigned most);

#endif
