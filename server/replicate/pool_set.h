/* server/replicate/pool_set.h: a set of pools in 64 bits, for refused writes and for waits.
 *
 * One ACK covers many writes, and a full pool must not fail the waits for other pools. The low bits
 * are indexes in the table of pools, and the other bits are a hash of that table's prefixes. To a
 * node with other prefixes, the set has all pools. The calling thread has joined the store. */
#ifndef SERVER_REPLICATE_POOL_SET_H
#define SERVER_REPLICATE_POOL_SET_H

#include "slab/quota.h"

#define POOL_SET_ALL  UINT64_C(0)
#define POOL_SET_BITS ((UINT64_C(1) << QUOTA_POOLS_MAX) - 1)

/* The bit for the pool of KEY, and the set of such BITS. */
uint32_t pool_set_bit(const struct quota_rules *rules, struct slice key);
uint64_t pool_set_from(const struct quota_rules *rules, uint32_t bits);

/* The set with only the pool of KEY, or POOL_SET_ALL if the store has no pools. */
uint64_t pool_set_of(const struct store *st, struct slice key);

uint64_t pool_set_union(uint64_t a, uint64_t b);
bool pool_sets_overlap(uint64_t a, uint64_t b);
bool pool_set_has(uint64_t set, const struct store *st, struct slice key);

#endif
