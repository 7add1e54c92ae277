/* server/core/tbl/counters.h: every counter of a worker, once. Names are memcached's where it has the same.
 *
 * COUNTER(name, unit, text)          of any server
 * CLUSTER_COUNTER(name, unit, text)  of one of several nodes; without a definition of its own it is a COUNTER
 *
 * unit is what it counts, in the plural; text completes the sentence "the number of ...".
 */
#ifndef CLUSTER_COUNTER
#define CLUSTER_COUNTER(name, unit, text) COUNTER(name, unit, text)
#endif
COUNTER(total_connections, "connections", "connections accepted")
COUNTER(cmd_set,           "commands",    "storage commands")
COUNTER(cmd_flush,         "commands",    "flush_all commands")
COUNTER(cmd_flush_prefix,  "commands",    "flush_prefix and FLUSHDB commands")
COUNTER(cmd_touch,         "keys",        "touch requests, including gat and meta commands")
COUNTER(cmd_meta,          "commands",    "meta commands")
COUNTER(get_hits,          "keys",        "keys found by read commands")
COUNTER(get_misses,        "keys",        "keys not found by read commands")
COUNTER(delete_misses,     "commands",    "deletes of missing keys")
COUNTER(delete_hits,       "commands",    "deletes of existing keys")
COUNTER(incr_misses,       "commands",    "increments of missing keys")
COUNTER(incr_hits,         "commands",    "increments of existing keys")
COUNTER(decr_misses,       "commands",    "decrements of missing keys")
COUNTER(decr_hits,         "commands",    "decrements of existing keys")
COUNTER(cas_misses,        "commands",    "cas requests for missing keys")
COUNTER(cas_hits,          "commands",    "cas requests that succeeded")
COUNTER(cas_badval,        "commands",    "cas requests rejected because the CAS token did not match")
COUNTER(touch_hits,        "keys",        "touches of existing keys")
COUNTER(touch_misses,      "keys",        "touches of missing keys")
COUNTER(store_too_large,   "commands",    "storage commands rejected because the value was too large")
COUNTER(store_no_memory,   "commands",    "storage commands rejected for lack of memory")
COUNTER(auth_cmds,         "commands",    "authentication commands")
COUNTER(auth_errors,       "commands",    "failed authentication commands")
COUNTER(idle_kicks,        "connections", "connections closed by the idle timeout")
COUNTER(bytes_read,        "bytes",       "bytes received")
COUNTER(bytes_written,     "bytes",       "bytes sent")
COUNTER(slow_requests,     "requests",    "requests that took longer than --slow-threshold")
COUNTER(slow_waits,        "requests",    "requests that were slow only because they queued behind other requests")
COUNTER(conn_yields,       "turns",       "times a connection yielded to other connections with work still pending")
COUNTER(lock_waits,        "requests",    "commands and transactions that waited for a key that a transaction had locked")
COUNTER(txn_commits,       "transactions", "transactions and commands with several keys that ran to their end")
COUNTER(txn_conflicts,     "transactions", "transactions that did not run because a watched key had changed")
COUNTER(txn_failures,      "transactions", "transactions and commands with several keys that failed, possibly after a part had run")
CLUSTER_COUNTER(txn_expired,    "transactions", "transactions whose locks on this node ended because their coordinator was silent or disconnected")
CLUSTER_COUNTER(forwarded_out,  "requests", "commands and get keys forwarded to other nodes")
CLUSTER_COUNTER(forwarded_in,   "requests", "commands and get keys received from other nodes")
CLUSTER_COUNTER(sync_writes,    "requests", "writes whose reply waited for replicas because of --sync-replicas or --sync=always")
CLUSTER_COUNTER(sync_failures,  "requests", "writes that failed because too few replicas acknowledged them in time (--sync-replicas, --sync=always)")
CLUSTER_COUNTER(stale_replica_misses, "requests", "reads answered with a miss because the primary was unreachable and the replica may be stale")
CLUSTER_COUNTER(forward_errors, "requests", "forwarded commands that failed on this node")
CLUSTER_COUNTER(route_misses,   "keys",     "key lookups that missed the routing cache and used the ring")
COUNTER(read_buf_oom,      "connections", "connections closed for lack of buffer memory")
#undef CLUSTER_COUNTER
