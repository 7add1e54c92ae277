/* server/http/history/tbl/series.h: the series of a chart point, and the statistic of a node that each
 * comes from.
 *
 * SERIES(name, statistic, rule). The rules combine the nodes that have answered:
 *
 *	RATE   the growth of a counter, per second
 *	FAULTS the same, but without a gap if a node comes or goes: that is when requests fail
 *	SUM    the sum at the end of the interval
 *	PEAK   the highest value of any node in the interval
 *
 * Items, bytes and the lag are unknown while a primary is down.
 */
SERIES(hits,         get_hits,         RATE)
SERIES(misses,       get_misses,       RATE)
SERIES(writes,       cmd_set,          RATE)
SERIES(evictions,    evictions,        RATE)
SERIES(bytes,        bytes,            SUM)
SERIES(limit_bytes,  limit_maxbytes,   SUM)
SERIES(items,        own_items,        SUM)
SERIES(connections,  curr_connections, SUM)
SERIES(p99_ns,       latency_p99_10s,  PEAK)
SERIES(lag_us,       lag_us,           PEAK)
SERIES(errors,       failed_requests,  FAULTS)
SERIES(refused_writes, refused_writes, FAULTS)
