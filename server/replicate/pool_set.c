/* server/replicate/pool_set.c: see pool_set.h. */
#include "server/replicate/pool_set.h"

#include <xxhash.h>

#include "slab/quota.h"

uint64_t
pool_set_of(const struct store *st, struct slice key)
{
	const struct quota_rules *rules = quota_rules(st);
	const struct quota_pool *pools;
	uint64_t hash = 1;

	if (rules == NULL)
		return POOL_SET_ALL;
	pools = rules->table.pools;
	for (unsigned i = 1; i < rules->table.count; i++)
		hash = XXH3_64bits_withSeed(pools[i].prefix, pools[i].prefix_len, hash);
	return (hash | 1) << QUOTA_POOLS_MAX |
	    UINT64_C(1) << (rules->pools[quota_match(rules, key)] - pools);
}

uint64_t
pool_set_union(uint64_t a, uint64_t b)
{
	return (a ^ b) >> QUOTA_POOLS_MAX == 0 ? a | b : POOL_SET_ALL;
}

bool
pool_set_has(uint64_t set, const struct store *st, struct slice key)
{
	const uint64_t both = pool_set_union(set, pool_set_of(st, key));

	return both == set || both == POOL_SET_ALL;
}
