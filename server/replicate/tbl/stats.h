/* server/replicate/tbl/stats.h: what `stats replication` tells of each other node ("the peer"), once.
 *
 * REPLICATE_STAT(name, kind, unit, text): name is a member of struct replicate_stats, too; kind and unit as in
 * server/stats/stats.h.
 */
REPLICATE_STAT(links,           GAUGE,   "links",        "workers with a replication stream to the peer")
REPLICATE_STAT(down_us,         GAUGE,   "microseconds", "time since the last stream to the peer closed, or since startup; 0 while a stream is up")
REPLICATE_STAT(lag_operations,  GAUGE,   "changes",      "writes not yet acknowledged by the peer (maximum over workers)")
REPLICATE_STAT(lag_bytes,       GAUGE,   "bytes",        "backlog memory used by unacknowledged writes (maximum over workers)")
REPLICATE_STAT(lag_us,          GAUGE,   "microseconds", "replication lag: age of the oldest write not yet acknowledged by the peer")
REPLICATE_STAT(lag_p50_us,      GAUGE,   "microseconds", "median time from a write to its acknowledgement, rounded up to a power of two")
REPLICATE_STAT(lag_p99_us,      GAUGE,   "microseconds", "p99 time from a write to its acknowledgement, rounded up to a power of two")
REPLICATE_STAT(sent,            COUNTER, "records",      "records sent to the peer")
REPLICATE_STAT(applied,         COUNTER, "records",      "records from the peer that were applied because they were newer")
REPLICATE_STAT(stale,           COUNTER, "records",      "records from the peer that were ignored because they were not newer")
REPLICATE_STAT(refused,         COUNTER, "records",      "records from the peer that were rejected for lack of memory or because the peer was not allowed to send them")
REPLICATE_STAT(resumes,         COUNTER, "streams",      "streams to the peer that resumed from the backlog after a disconnect")
REPLICATE_STAT(overruns,        COUNTER, "streams",      "streams to the peer that could not resume because the backlog overflowed")
REPLICATE_STAT(comparisons,     COUNTER, "comparisons",  "resyncs with the peer")
REPLICATE_STAT(parts_compared,  COUNTER, "parts",        "key ranges compared by digest during resyncs")
REPLICATE_STAT(parts_differing, COUNTER, "parts",        "key ranges compared key by key because their digests differed")
REPLICATE_STAT(compared_sent,   COUNTER, "records",      "records sent to the peer because a resync found them missing")
REPLICATE_STAT(checks,          COUNTER, "resyncs",      "background resyncs with the peer that ran to their end (--resync-interval)")
REPLICATE_STAT(differences,     COUNTER, "items",        "items that a background resync with the peer found missing, stale or superfluous on this node, and repaired")
REPLICATE_STAT(compared,        GAUGE,   "number",       "topology epoch of the last completed resync; 0 while a resync is pending or running")
REPLICATE_STAT(due_us,          GAUGE,   "microseconds", "age of the pending resync with the peer; 0 if there is none")
REPLICATE_STAT(heat_sent,       COUNTER, "keys",         "read hints sent to the peer, which keep hot replicas from being evicted")
REPLICATE_STAT(heat_applied,    COUNTER, "keys",         "read hints from the peer that matched a local replica")
REPLICATE_STAT(declined,        COUNTER, "items",        "cold items of a resync that were evicted on arrival because this node's memory was full")
