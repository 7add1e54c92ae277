/* server/stats/tbl/stats_pools.h: the statistics of one pool in `stats pools`.
 *
 * The rows are those of server/stats/stats.h, over the variables of tell_pool in pools.c.
 */
STAT_TEXT(prefix, TEXT, "", setting(text, &pool, QUOTA_SETTING_PREFIX), "prefix of the pool's keys")
STAT_TEXT(eviction, TEXT, "", setting(text, &pool, QUOTA_SETTING_EVICTION), "eviction policy")
STAT(evicts, GAUGE, "flag", s->eviction != STORE_EVICT_NONE, "0 if the policy is noeviction")
STAT(ttl, GAUGE, "seconds", pool.ttl, "TTL of items that are written without one; 0 = none")
STAT(jitter, GAUGE, "percent", pool.jitter, "percentage by which a TTL may be shortened")
STAT(compress, GAUGE, "flag", quota_switch_is_on(pool.compress, server->settings->compress),
    "1 if compression is on for the pool")
STAT(journal, GAUGE, "flag", server->journal != NULL && quota_switch_is_on(pool.journal, true),
    "1 if the pool's items are journaled")

STAT(min_bytes, GAUGE, "bytes", s->min_bytes, "memory that is guaranteed to the pool")
STAT(max_bytes, GAUGE, "bytes", s->max_bytes, "memory limit of the pool")
STAT(memory, GAUGE, "bytes", s->memory, "memory of the pool's pages, to which the quota applies")
STAT(bytes, GAUGE, "bytes", s->bytes, "size of the pool's items, including replicas")
STAT(items, GAUGE, "items", s->items, "items in the pool, including replicas")

STAT(hits, COUNTER, "keys", s->hits, "keys found by read commands")
STAT(misses, COUNTER, "keys", s->misses, "keys not found by read commands")
STAT_TEXT(hit_ratio, GAUGE, "ratio", ratio(text, s->hits, s->hits + s->misses, 4),
    "share of reads that were hits")
STAT(latency_p50, GAUGE, "nanoseconds", latency.p50, "median read latency in the last minute")
STAT(latency_p99, GAUGE, "nanoseconds", latency.p99, "p99 read latency in the last minute")

STAT(evictions, COUNTER, "items", s->evictions, "items evicted for any reason")
STAT(evictions_max, COUNTER, "items", s->evictions_max, "items evicted because the pool was at its maximum")
STAT(evictions_memory, COUNTER, "items", s->evictions_memory, "items evicted because the node was full")
STAT(evictions_rebalance, COUNTER, "items", s->evictions_rebalance, "items evicted because their page left the pool")
STAT(evictions_peer, COUNTER, "items", s->evictions_peer, "items removed because another node had evicted them")
STAT(eviction_age, GAUGE, "seconds", (uint64_t)s->eviction_age,
    "mean time from last write to eviction, over the latest evictions")
STAT(expired, COUNTER, "items", s->expired, "expired or flushed items that were removed")
STAT(refused_writes, COUNTER, "commands", s->refused_commands, "writes refused for lack of memory")

STAT(compressed_items, GAUGE, "items", s->compressed_items, "compressed items")
STAT(compressed_bytes, GAUGE, "bytes", s->compressed_bytes, "stored size of the compressed values")
STAT(compressed_plain_bytes, GAUGE, "bytes", s->plain_bytes, "original size of the compressed values")
STAT_TEXT(compression_ratio, GAUGE, "ratio", ratio(text, s->plain_bytes, s->compressed_bytes, 2),
    "original size of the compressed values, divided by their stored size")
