/* server/command/lifetime.c: see lifetime.h. */
#include "server/command/lifetime.h"

#define SHARE_BITS 16u

/* The cut is rounded down and below 100 %, so no TTL becomes 0. */
uint64_t
lifetime_in_pool(
    const struct quota_rules *rules, const struct store_key *key, uint64_t ttl, unsigned per_second)
{
	const struct quota_pool *pool =
	    rules->pools[quota_match(rules, slice_of(key->data, key->len))];
	const uint64_t share = key->hash >> (64 - SHARE_BITS);

	if (ttl == 0)
		ttl = (uint64_t)pool->ttl * per_second;
	if (pool->jitter == 0 || ttl > STORE_EXPIRY_MS_MAX)
		return ttl;
	return ttl - ((ttl * pool->jitter / 100 + 1) * share >> SHARE_BITS);
}

uint32_t
lifetime_exptime_in_pool(const struct worker *w, const struct store_key *key, int64_t exptime,
    const struct quota_rules *rules)
{
	const struct clock *clock = w->server->clock;
	uint64_t ttl;

	if (exptime < 0 || exptime > CLOCK_RELATIVE_MAX)
		return clock_exptime(clock, exptime);
	ttl = lifetime_in_pool(rules, key, (uint64_t)exptime, 1);
	return ttl == 0 ? 0 : clock_now(clock) + (uint32_t)ttl;
}
