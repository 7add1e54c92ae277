/* ringctl/commands/forecast.h: what one node evicts and refuses under other limits and pools.
 *
 * This is a model without I/O. It takes the items of a pool to be of one size, and pools above their
 * minimum to give up memory in proportion. slab/quota has the real rules.
 */
#ifndef RINGCTL_COMMANDS_FORECAST_H
#define RINGCTL_COMMANDS_FORECAST_H

#include "slab/quota/quota_table.h"

/* The items of a pool, including replicas. */
struct forecast_content {
	double items, bytes; /* BYTES includes padding */
	bool has_newcomers;  /* from another pool; they can be evicted under any policy */
};

struct forecast_node {
	uint64_t limit;
	enum store_eviction eviction; /* of the pools without their own policy */
	const struct quota_table *table;
	struct forecast_content pools[QUOTA_POOLS_MAX]; /* in the order of TABLE */
};

struct forecast {
	double evicted;      /* items */
	bool is_upper_bound; /* of EVICTED: the policy spares some items */
	double missing; /* bytes that the fullest pool that refuses writes lacks; 0 = none does */
	unsigned pool;  /* that pool */
	uint64_t pool_limit; /* its max, or the node's limit if that is what refuses */
	double pool_items;   /* under that limit, and not evictable */
	double pool_bytes;
};

struct forecast forecast_of(const struct forecast_node *n);

/* Moves N's items to the pools of NEXT, which differs from N's table in at most one pool. MATCHING
 * is the share of N's memory under the prefix of that pool in NEXT. NEXT must outlive N. */
void forecast_regroup(struct forecast_node *n, const struct quota_table *next, double matching);

/* Returns the pool of NEXT that has a prefix which it lacks in NOW, or NULL. */
const struct quota_pool *forecast_new_prefix(
    const struct quota_table *now, const struct quota_table *next);

#endif
