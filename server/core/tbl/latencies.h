/* server/core/tbl/latencies.h: what latency is counted of, for each protocol: once.
 *
 * LATENCY(symbol, name, text)
 */
LATENCY(GET_HIT, "get_hit", "get hits")
LATENCY(GET_MISS, "get_miss", "get misses")
LATENCY(SET, "set", "storage commands")
LATENCY(DELETE, "delete", "deletes")
LATENCY(COUNT, "count", "increments and decrements")
LATENCY(TOUCH, "touch", "touches")
LATENCY(OTHER, "other", "other commands")
LATENCY(FORWARDED_READ, "forwarded_read", "forwarded reads")
LATENCY(FORWARDED_CHANGE, "forwarded_change", "forwarded writes")
