/* slab/headroom/overdraft.h: lets a store take back all items of a log, if they have fitted before.
 *
 * A replay needs more memory than the original writes did: its clock lags, no thread frees memory
 * in the background, its pages are cut differently, and inserts split the full leaves that a
 * snapshot has left. So before an allocation evicts or fails, it
 *
 *  1. compresses, and frees all dead items and all pages that classes can spare;
 *  2. takes a page above the limit, or above its pool's: up to the ceiling (memory_ceiling.h), or
 *     else a sixteenth more, and the reserve (write_reserve.h) that the writes may have used;
 *  3. compacts the trees, or else moves the clock on by a second, and begins again.
 *
 * The clock comes last, because a later record may extend the life of an item that is due. If the
 * items exceed even the overdraft, they cannot all have been alive when this record was made.
 *
 * From overdraft_begin to overdraft_end, only one thread and its crew (slab/crew.h) use the store. */
#ifndef SLAB_HEADROOM_OVERDRAFT_H
#define SLAB_HEADROOM_OVERDRAFT_H

#include <stdbool.h>
#include <stdint.h>

struct slab_class;
struct store;

void overdraft_begin(struct store *st);

/* The writes that follow were made no later than TIME. */
void overdraft_date(struct store *st, uint32_t time);

/* Whether a crew may replay writes of so many BYTES out of order. The overdraft then has ample room
 * for them, so the order decides no eviction and no move of the clock. Never with compression or
 * flash, where the order decides which values stay plain or in memory. */
bool overdraft_covers(const struct store *st, uint64_t bytes);

/* Gives back the pages that it can. A store that stays above its limit behaves as after
 * store_limit_set. */
void overdraft_end(struct store *st);

/* For the allocator. True if C may find a chunk now. The caller holds no lock. */
bool overdraft_make_room(struct store *st, struct slab_class *c);

#endif
