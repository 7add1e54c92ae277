/* ringctl/shared_pools.h: refuses what would harm pools that other regions share. */
#ifndef RINGCTL_SHARED_POOLS_H
#define RINGCTL_SHARED_POOLS_H

#include "ringctl/fleet.h"

/* The pools of a target, with which a dry run predicts shared_pools_end_load. */
struct shared_pools;

/* If FLEET is NULL or does not list its pools, no key is refused. */
struct shared_pools *shared_pools_new(const struct fleet *fleet);
void shared_pools_free(struct shared_pools **p);

enum share { SHARE_NONE, SHARE_DELETES, SHARE_VALUES };

/* Returns the name of a pool that shares at least LEAST, or NULL. P owns it. */
json_t *shared_pools_first(const struct shared_pools *p, enum share least);

/* Returns whether the item that is stored under NAME belongs to a pool with share=values, and notes
 * that pool. Any thread. */
bool shared_pools_refuse(struct shared_pools *p, struct slice name);

/* Returns a new string that explains the noted refusal, or NULL if there was none. */
json_t *shared_pools_refusal(const struct shared_pools *p);

/* Ends a load after the server has refused an item of POOL, which has share=values. */
_Noreturn void shared_pools_end_load(struct slice pool);

/* For an import that replays Redis commands, which the server cannot tell from a client's. Dies if a
 * pool has share=values, unless --force is given. */
void shared_pools_check_replay(const struct options *o);

/* For a change of the ring, which all regions must have in common. Dies if a pool is shared. */
void shared_pools_check_ring(const struct options *o);

/* For a change that ends automatic failover. Dies if a pool is shared, unless --force is given. */
void shared_pools_check_manual(const struct options *o);

#endif
