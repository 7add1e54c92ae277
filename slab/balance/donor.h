/* slab/balance/donor.h: chooses the class that gives a page, within the quotas of the pools. balance.c
 * explains the rules. A result of 0 means none. As TO, class 0 stands for the free pages.
 */
#ifndef SLAB_BALANCE_DONOR_H
#define SLAB_BALANCE_DONOR_H

#include "slab/class.h"

static inline bool
class_serves_sessions(const struct slab_class *c)
{
	return (c->is_read_late || c->topped_up > 0) && load_relaxed(&c->split.holds_sessions);
}

/* A class that can give a page without evicting. */
uint32_t donor_with_spare(struct store *st, const struct slab_class *to) REQUIRES(st->mover.lock);

/* The class that loses least with a page, whatever that is. */
uint32_t donor_any(struct store *st, const struct slab_class *to) REQUIRES(st->mover.lock);

/* If TO's pool is below its equal share: a class that nobody reads, in a pool above that share. */
uint32_t donor_for_share(struct store *st, const struct slab_class *to) REQUIRES(st->mover.lock);

/* A class that has no use for a page; failing that and with ANY, donor_any. */
uint32_t donor_choose(struct store *st, struct slab_class *to, bool any) REQUIRES(st->mover.lock);

/* Whether C, which is evicting, should give a page to subclass_poorest. Its lock would otherwise get
 * most of the writes, as after the load of a memory file from a node with one worker. */
bool donor_is_too_large(struct store *st, struct slab_class *c) REQUIRES(st->mover.lock);

/* The classes that would gain most and lose least by a move; false = no move is worth it. */
bool donor_pair(struct store *st, uint32_t *from, uint32_t *to) REQUIRES(st->mover.lock);

/* A class with much more room than it uses, as after many items were deleted or have expired. While
 * some memory was never used and there are no pools, only a vacant_sparse_class. */
uint32_t donor_loose(struct store *st);

/* The class that gives a page because the store holds too many. */
uint32_t donor_for_limit(struct store *st) REQUIRES(st->mover.lock);

/* A class with a spare page, in a pool that has yet to repay an advance (compact.h). */
uint32_t donor_for_advance(struct store *st) REQUIRES(st->mover.lock);

/* The class that gives a page because its pool is above its ceiling, or was removed. */
uint32_t donor_for_quota(struct store *st) REQUIRES(st->mover.lock);

#endif
