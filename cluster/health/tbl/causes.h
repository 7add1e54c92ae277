/* cluster/health/tbl/causes.h: every cause of a problem. Causes come before their effects, and
 * failures before warnings: the first problem is the dashboard's headline.
 *
 * CAUSE(symbol, name, severity, log, predicate, effect, advice)
 *
 * name       for scripts, metrics and other nodes; it never changes
 * severity   FAILING: some requests fail or wait. WARNING: they succeed
 * log        the level of its log line; not WARN if it can be planned, or another line warns
 * predicate  follows the names of the nodes, and begins with "is", "has" or "cannot"
 * advice     NULL: it depends on the cluster, see remedy.h
 */
CAUSE(THREAD_HUNG, "thread_hung", FAILING, NOTICE, "has a hung thread",
    "Requests time out", "End a long script with SCRIPT KILL, or restart the process")
CAUSE(REJECTED, "rejected_by_peers", FAILING, NOTICE, "is rejected by the other nodes",
    "Requests fail", "Give all nodes the same secret, CA and cluster options")
CAUSE(NO_QUORUM, "no_quorum", FAILING, NOTICE, "has no quorum",
    "By default, writes fail, and reads can fail too",
    "Start the nodes that are down, or restore the network to them")
CAUSE(DATA_INCOMPLETE, "data_incomplete", FAILING, NOTICE, "has an empty, old or damaged data directory",
    "Requests fail for the keys that no replica has", NULL)
CAUSE(LINK_DOWN, "link_down", FAILING, NOTICE, "cannot reach a primary",
    "Requests fail", "Check the network, and that the peer ports are open")
CAUSE(PRIMARY_DOWN, "primary_down", FAILING, NOTICE, "is down",
    "Some keys have no primary, so requests for them fail", NULL)
CAUSE(WAITING, "waiting_for_peers", FAILING, INFO, "is waiting for other nodes",
    "Some requests fail", "Start the nodes that are down")
CAUSE(RECOVERING, "recovering", FAILING, NOTICE, "is recovering from a restart",
    "Requests wait or fail", "Start all nodes, then run: ringctl wait")
CAUSE(NO_LEASE, "no_lease", FAILING, NOTICE, "has no lease from the voters",
    "Requests wait or fail", "Start the nodes that are down, and check the network")
CAUSE(WRITES_BLOCKED, "writes_blocked", FAILING, NOTICE, "is stuck in a topology change",
    "Writes wait or fail", "Start the nodes that are down, and see the change with: ringctl jobs")
CAUSE(USERS_NOT_CURRENT, "users_not_current", FAILING, NOTICE, "cannot confirm that the users are current",
    "Logins fail", "Start a majority of the nodes, or restore the network to them")
CAUSE(DISK_FULL, "disk_full", FAILING, WARN, "has a full disk",
    "Writes are refused", "Free space on the disk of --data-dir; do not delete the journal")
CAUSE(DISK_FAILING, "disk_failing", FAILING, WARN, "has a failing disk",
    "Writes are refused", "Repair the disk of --data-dir; the log has the error")
CAUSE(DISK_SLOW, "disk_slow", FAILING, WARN, "has a slow or hung disk",
    "Writes wait or fail", "Check the disk of --data-dir")
CAUSE(MEMORY_FULL, "memory_full", FAILING, WARN, "is out of memory",
    "Writes that add data are refused, because no item may be evicted",
    "Delete keys, or raise the limit with: ringctl config set memory-limit SIZE")
CAUSE(POOL_FULL, "pool_full", FAILING, WARN, "has a full pool",
    "Writes that add data to the pool are refused",
    "Delete keys, or raise the quota with: ringctl pools set POOL --max=SIZE")
CAUSE(KEY_FULL, "key_full", FAILING, WARN, "has a key of the maximum size",
    "Writes that add data to that key are refused",
    "Shrink the key, or raise the limit that the error names, as in: ringctl config set memory-limit SIZE")
CAUSE(TOO_FEW_REPLICAS, "too_few_replicas", FAILING, WARN, "has too few replicas that are up to date",
    "Writes fail because of --min-replicas, --sync-replicas or --durable",
    "Start the nodes that are down, and let them catch up")
CAUSE(PAUSED, "paused", FAILING, NOTICE, "is paused",
    "Writes wait", "To end the pause now, run: ringctl unpause")
CAUSE(DATABASE_PAUSED, "database_paused", FAILING, NOTICE, "has a paused database",
    "Commands in that database fail", "Repeat ringctl databases group or ungroup if it was interrupted")
CAUSE(DOWNGRADED, "downgraded", FAILING, NOTICE, "is prepared for a rollback",
    "Redis commands are refused", "To accept them again, run: ringctl upgrade")
CAUSE(CERTIFICATE_EXPIRED, "certificate_expired", FAILING, NOTICE, "has an expired certificate",
    "New TLS connections fail", "Replace the certificate files; they are reloaded automatically")
CAUSE(CONNECTION_LIMIT, "connection_limit", FAILING, WARN, "has reached the connection limit",
    "New connections are refused", "Close leaked connections, or raise -c and the limit on open files")
CAUSE(REQUESTS_FAILING, "requests_failing", FAILING, WARN, "is failing requests",
    "Clients keep getting errors", "Look up their error in the troubleshooting guide, and check the other nodes")

CAUSE(NODE_DOWN, "node_down", WARNING, NOTICE, "is down",
    "The cluster has less redundancy", NULL)
CAUSE(UNSAFE_SETTINGS, "unsafe_settings", WARNING, NOTICE, "has settings that would harm the cluster",
    "The rolling update has stopped", "Roll the change back; the node's log names the setting")
CAUSE(REPLICA_INCOMPLETE, "replica_incomplete", WARNING, NOTICE, "is missing items",
    "Some keys have too few complete copies", "Stop no other node until this has ended")
CAUSE(KEEPER_DOWN, "keeper_down", WARNING, NOTICE, "has no running keeper (failover agent)",
    "The cluster has fewer voters", "Restart the node")
CAUSE(STATE_DIR_FAILED, "state_dir_failed", WARNING, NOTICE, "cannot write to the state directory",
    "The cluster has fewer voters", "Free or repair the disk of --state-dir")
CAUSE(NO_COORDINATOR, "no_coordinator", WARNING, NOTICE, "cannot reach etcd",
    "Automatic failover is suspended", "Restore etcd")
CAUSE(JOURNAL_BEHIND, "journal_behind", WARNING, NOTICE, "has a journal that is behind",
    "A restart can lose writes", "Free or repair the disk of --data-dir")
CAUSE(FLASH_FAILED, "flash_failed", WARNING, NOTICE, "has a failed flash disk",
    "Cold items are evicted, and reads of the items on flash can miss",
    "Repair the disk of --flash; the log has the error")
CAUSE(FLASH_STRANDED, "flash_stranded", WARNING, WARN, "has values on flash in a pool that does not use flash",
    "If those values do not fit into memory, reads miss, and other commands lose the items",
    "Undo the change of the eviction policy or the pool, or delete or rewrite those keys; see flash_items in: ringctl stats pools")
CAUSE(REPLICA_FULL, "replica_full", WARNING, NOTICE, "has no free memory for replicas",
    "Writes would be refused after a failover or failback",
    "Delete keys, or raise -m or the pool's max")
CAUSE(DURABILITY_LIMITED, "durability_limited", WARNING, NOTICE, "has limited durability",
    "Confirmed writes can be lost, because a pool evicts or has journal=no",
    "Run ringctl config set eviction noeviction, and check: ringctl pools")
CAUSE(USERS_DIFFER, "users_differ", WARNING, NOTICE, "has different users than the other nodes",
    "A changed password can still be valid on some nodes", "Copy the same --users file to all nodes")
CAUSE(USERS_IGNORED, "users_file_ignored", WARNING, NOTICE, "has an edited users file, which is ignored",
    "The users are cluster state, so the previous passwords and permissions still apply",
    "Repeat the change with ringctl users, without its option --users; or undo the edit")
CAUSE(STARTING, "starting", WARNING, INFO, "is starting",
    "Some items have yet to arrive", "To wait for that, run: ringctl wait")
CAUSE(STOP_BLOCKED, "stop_blocked", WARNING, INFO, "is waiting to stop",
    "Its restart or update cannot go on safely yet",
    "Let the other nodes catch up, and repair or restart those that cannot. To stop anyway, run on the waiting node: ringctl prepare-stop --force")
CAUSE(STOPPING, "stopping", WARNING, INFO, "is shutting down",
    "Clients will be disconnected", "Stop no other node meanwhile")
CAUSE(CATCHING_UP, "catching_up", WARNING, INFO, "is catching up",
    "Some replicas are not up to date", "To wait for them, run: ringctl wait")
CAUSE(DRAINED, "drained", WARNING, INFO, "is drained",
    "A drained node is the primary of no key", NULL)
CAUSE(FAILBACK_DELAYED, "failback_delayed", WARNING, INFO, "is waiting to fail back",
    "Other nodes serve the keys while clients reconnect", NULL)
CAUSE(RELAYED, "link_relayed", WARNING, INFO, "cannot reach a peer directly",
    "Requests take a detour through a third node", "Check the network between the nodes")
CAUSE(DURABILITY_OFF, "durability_not_in_effect", WARNING, NOTICE, "has --durable, but durability is not in effect",
    "Acknowledged writes can be lost", "Run all nodes with --durable and automatic failover")
CAUSE(FEW_CONNECTIONS, "few_connections", WARNING, NOTICE, "has few connections left",
    "New connections may soon be refused", "Raise -c, or look for leaks with: ringctl stats conns")
CAUSE(CERTIFICATE_EXPIRING, "certificate_expiring", WARNING, INFO, "has a certificate that expires within 14 days",
    "New TLS connections will then fail", "Replace the certificate files; they are reloaded automatically")
CAUSE(UNKNOWN, "unknown", WARNING, INFO, "has a problem that this release does not know",
    "Requests may fail", "Ask with the newest ringctl")
