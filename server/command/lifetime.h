/* server/command/lifetime.h: turns a client's TTL into an expiry, with the default TTL and the
 * jitter of the key's pool.
 *
 * Only executors call these functions, so only the primary does. Replicas, the journal and restores
 * get the result. The jitter depends on the key alone: a command may ask twice, and renewing a TTL
 * never brings the expiry forward. The caller may hold any lock. */
#ifndef SERVER_COMMAND_LIFETIME_H
#define SERVER_COMMAND_LIFETIME_H

#include "server/core/clock.h"
#include "server/core/worker.h"
#include "slab/quota.h"

/* Returns the TTL for KEY; 0 = none. TTL is the client's, or 0. Both have PER_SECOND units a second. */
uint64_t lifetime_in_pool(const struct quota_rules *rules, const struct store_key *key,
    uint64_t ttl, unsigned per_second);

uint32_t lifetime_exptime_in_pool(const struct worker *w, const struct store_key *key,
    int64_t exptime, const struct quota_rules *rules);

/* Like clock_exptime, for an EXPTIME of memcached's protocols. A point in time stays exact. */
static inline uint32_t
lifetime_exptime(const struct worker *w, const struct store_key *key, int64_t exptime)
{
	const struct quota_rules *rules = quota_rules(w->store);

	if (unlikely(rules != NULL))
		return lifetime_exptime_in_pool(w, key, exptime, rules);
	return exptime == 0 ? 0 : clock_exptime(w->server->clock, exptime);
}

/* The time for store_head_expire, counted from w->now_ms. TTL_MS is 0 if the client gave none. */
static inline uint64_t
lifetime_deadline(const struct worker *w, const struct store_key *key, uint64_t ttl_ms)
{
	const struct quota_rules *rules = quota_rules(w->store);

	if (unlikely(rules != NULL))
		ttl_ms = lifetime_in_pool(rules, key, ttl_ms, 1000);
	return ttl_ms == 0 ? 0 : w->now_ms + ttl_ms;
}

#endif
