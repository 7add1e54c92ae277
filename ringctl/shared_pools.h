/* ringctl/shared_pools.h: refuses what would harm pools that other regions share. */
#ifndef RINGCTL_SHARED_POOLS_H
#define RINGCTL_SHARED_POOLS_H

#include "ringctl/ringctl.h"

/* Ends a load after the server has refused an item of POOL, which has share=values. */
_Noreturn void shared_pools_end_load(struct slice pool);

/* For an import that replays Redis commands, which the server cannot tell from a client's. Dies if a
 * pool has share=values, unless --force is given. */
void shared_pools_check_replay(const struct options *o);

/* For a change that ends automatic failover. Dies if a pool is shared, unless --force is given. */
void shared_pools_check_manual(const struct options *o);

#endif
