/* server/replicate/pool_set.c: see pool_set.h. */
#include "server/replicate/pool_set.h"

#include <xxhash.h>

uint32_t
pool_set_bit(const struct quota_rules *rules, struct slice key)
{
	return UINT32_C(1) << (rules->pools[quota_match(rules, key)] - rules->table.pools);
}

uint64_t
pool_set_from(const struct quota_rules *rules, uint32_t bits)
{
	const struct quota_pool *pools = rules->table.pools;
	uint64_t hash = 1;

	for (unsigned i = 1; i < rules->table.count; i++)
		hash = XXH3_64bits_withSeed(pools[i].prefix, pools[i].prefix_len, hash);
	return (hash | 1) << QUOTA_POOLS_MAX | bits;
}

uint64_t
pool_set_of(const struct store *st, struct slice key)
{
	const struct quota_rules *rules = quota_rules(st);

	return rules != NULL ? pool_set_from(rules, pool_set_bit(rules, key)) : POOL_SET_ALL;
}

uint64_t
pool_set_union(uint64_t a, uint64_t b)
{
	return (a ^ b) >> QUOTA_POOLS_MAX == 0 ? a | b : POOL_SET_ALL;
}

bool
pool_sets_overlap(uint64_t a, uint64_t b)
{
	return pool_set_union(a, b) >> QUOTA_POOLS_MAX == 0 || (a & b & POOL_SET_BITS) != 0;
}

bool
pool_set_has(uint64_t set, const struct store *st, struct slice key)
{
	return set == POOL_SET_ALL || pool_sets_overlap(set, pool_set_of(st, key));
}
