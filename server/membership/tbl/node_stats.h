/* server/membership/tbl/node_stats.h: what nodes tell each other for `stats cluster`, once.
 *
 * NODE_STAT(name, kind, unit, value, text): kind and unit as in server/stats/stats.h. VALUE is a number, an expression
 * over W, SERVER, SUM (struct counters), STORE (struct store_stats), LAG (struct replicate_stats: the worst of all
 * nodes that have copies of the node's items), VOTES (struct votes_figures), and CLIENTS and RECENT (struct client_count).
 */
NODE_STAT(epoch, GAUGE, "number", topology_epoch(load_acquire(&server->cluster->topology)),
    "topology epoch")
NODE_STAT(uptime, GAUGE, "seconds", clock_uptime(server->clock), "time since the process started")
NODE_STAT(threads, GAUGE, "threads", server->worker_count, "worker threads")
NODE_STAT(
    curr_connections, GAUGE, "connections", workers_connections(server), "open client connections")
NODE_STAT(curr_items, GAUGE, "items", store.items, "items stored, including replicas")
NODE_STAT(bytes, GAUGE, "bytes", store.bytes, "memory used by items, including headers")
NODE_STAT(own_items, GAUGE, "items", less(store.items, store.copies),
    "items for which the node is the primary")
NODE_STAT(own_keys, GAUGE, "keys", count_keys(server->store),
    "own_items without the server's internal records; the node's share of DBSIZE in all databases")
NODE_STAT(own_bytes, GAUGE, "bytes", less(store.bytes, store.copy_bytes),
    "memory used by items for which the node is the primary")
NODE_STAT(copy_items, GAUGE, "items", store.copies, "items stored as replicas")
NODE_STAT(copy_bytes, GAUGE, "bytes", store.copy_bytes, "memory used by items stored as replicas")
NODE_STAT(limit_maxbytes, GAUGE, "bytes", store.memory_limit, "memory limit for items (-m)")
NODE_STAT(evictions, COUNTER, "items", store.evictions, "items evicted to free memory")
NODE_STAT(cmd_set, COUNTER, "commands", sum.cmd_set, "storage commands")
NODE_STAT(get_hits, COUNTER, "keys", sum.get_hits, "keys found by read commands")
NODE_STAT(get_misses, COUNTER, "keys", sum.get_misses, "keys not found by read commands")
NODE_STAT(cmd_flush, COUNTER, "commands", sum.cmd_flush, "flushes of all keys")
NODE_STAT(cmd_flush_prefix, COUNTER, "commands", sum.cmd_flush_prefix,
    "flushes of a prefix or a database")
NODE_STAT(last_action, GAUGE, "number", last_action(server),
    "serial number of the latest entry of stats actions; 0 if there is none")
NODE_STAT(lost_items, COUNTER, "items", losses_total().items,
    "items dropped other than by eviction, expiry or a client's command")
NODE_STAT(losses_uncounted, COUNTER, "events", losses_total().uncounted,
    "losses of an unknown number of items")
NODE_STAT(latency_p99_10s, GAUGE, "nanoseconds", latency_recent_p99(server->latency),
    "p99 latency of requests in the last ten seconds; 0 if there were none")
NODE_STAT(forwarded_out, COUNTER, "requests", sum.forwarded_out,
    "commands and get keys forwarded to other nodes")
NODE_STAT(forwarded_in, COUNTER, "requests", sum.forwarded_in,
    "commands and get keys received from other nodes")
NODE_STAT(forward_errors, COUNTER, "requests", sum.forward_errors,
    "forwarded commands that failed on this node")
NODE_STAT(client_requests, COUNTER, "requests", clients.local + clients.forwarded,
    "requests with keys from the node's own clients")
NODE_STAT(client_forwards, COUNTER, "requests", clients.forwarded,
    "requests from the node's own clients that needed another node, including transactions and scripts")
NODE_STAT(client_requests_10s, GAUGE, "requests", recent.local + recent.forwarded,
    "client_requests in the last 10 seconds")
NODE_STAT(client_forwards_10s, GAUGE, "requests", recent.forwarded,
    "client_forwards in the last 10 seconds")
NODE_STAT(lag_operations, GAUGE, "changes", lag.lag_operations,
    "writes not yet acknowledged by the slowest replica")
NODE_STAT(lag_us, GAUGE, "microseconds", lag.lag_us,
    "replication lag: age of the oldest unacknowledged write")
NODE_STAT(due_us, GAUGE, "microseconds", lag.due_us,
    "age of the oldest pending resync; 0 if the node has caught up")
NODE_STAT(voters, GAUGE, "nodes", votes.voters, "number of voters; 0 if automatic failover is off")
NODE_STAT(voters_heard, GAUGE, "nodes", votes.voters_heard, "voters that the node can reach")
NODE_STAT(authority, GAUGE, "number", votes.authority,
    "1 if etcd is the coordinator (--authority) and counts as the only voter, otherwise 0")
NODE_STAT(lease_us, GAUGE, "microseconds", votes.lease_us,
    "time left on the node's lease, during which it may serve its keys without quorum")
NODE_STAT(failovers, COUNTER, "nodes", votes.failovers, "failovers that this node has observed")
NODE_STAT(failovers_delayed, COUNTER, "nodes", votes.failovers_delayed,
    "failovers that this node has delayed because a replica may have been behind (--failover-grace)")
NODE_STAT(
    failover_node, GAUGE, "number", votes.failover_node, "ID of the node that last failed over")
NODE_STAT(failover_us, GAUGE, "microseconds", votes.failover_us,
    "duration of the last failover, from the failed node's last heartbeat")
NODE_STAT(failover_ended, GAUGE, "number", votes.failover_ended,
    "cause of the last failover: 1 if the process exited, 0 if it stopped responding")
NODE_STAT(failover_at, GAUGE, "seconds", votes.failover_at, "Unix time of the last failover")
NODE_STAT(keeper_down, GAUGE, "number", votes.keeper_down,
    "1 if the node's keeper (failover agent) has exited or is hung, otherwise 0")
NODE_STAT(state_dir_failed, GAUGE, "number", votes.state_dir_failed,
    "1 if the node cannot write to --state-dir, otherwise 0")
NODE_STAT(ready, GAUGE, "number", health_passes_probe(server, health.state),
    "1 if the node is ready, as /readyz reports it, otherwise 0")
NODE_STAT(relayed_peers, GAUGE, "nodes", cluster_relayed_peers(server->cluster),
    "peers that the node reaches only through a third node (partial partition)")
NODE_STAT(older_sidecar_links, GAUGE, "links",
    load_relaxed(&server->cluster->sidecars.links_before_0_6),
    "connections from sidecars that run a release before 0.6.0")
NODE_STAT(max_connections, GAUGE, "connections", load_relaxed(&server->settings->conn_limit),
    "maximum client connections (-c)")
NODE_STAT(ssl_cert_ends, GAUGE, "seconds", certificate_expiry(server),
    "Unix time at which the node's certificate expires; 0 without TLS")
NODE_STAT(durable, GAUGE, "number", server->settings->durable,
    "1 if the node runs with --durable, otherwise 0")
NODE_STAT(sync_always, GAUGE, "number",
    server->settings->data_dir != NULL && server->settings->sync == JOURNAL_SYNC_ALWAYS,
    "1 if the node runs with --sync=always")
NODE_STAT(
    sync_replicas, GAUGE, "nodes", server->settings->sync_replicas, "value of --sync-replicas")
NODE_STAT(last_backup_timestamp, GAUGE, "seconds", load_relaxed(&server->last_backup),
    "Unix time at which the last backup was completed, or 0 if none was since the process started")
NODE_STAT(withheld, GAUGE, "number", load_relaxed(&server->cluster->withheld),
    "1 while the node serves no keys because it is recovering or incomplete, otherwise 0")
NODE_STAT(incomplete, GAUGE, "number", load_relaxed(&server->cluster->incomplete),
    "1 if the node's data directory may lack confirmed writes (--durable), otherwise 0")
NODE_STAT(learning, GAUGE, "number", coverage_is_learner(w->cluster),
    "1 while the node has yet to copy the items of keys that it has begun to hold, otherwise 0")
NODE_STAT(lacks_writes, GAUGE, "number", coverage_lacks_writes(w->cluster),
    "1 if the node has refused or missed a replicated write and has not caught up, otherwise 0")
NODE_STAT(txn_ungrouped, COUNTER, "transactions", sum.txn_ungrouped,
    "transactions that wrote keys without a common hash tag, so that a failure could have left a part")
NODE_STAT(refused_writes, COUNTER, "commands", counters_refused_writes(&sum),
    "writes refused because of full memory, the disk or too few replicas")
NODE_STAT(failed_requests, COUNTER, "requests", counters_failed_requests(&sum),
    "requests that failed through no fault of the client, including refused writes")
