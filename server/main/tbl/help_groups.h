/* server/main/tbl/help_groups.h: the headings of --help, in order.
 *
 * GROUP(title, names): the options under the heading, in order. A name that ends in * is a prefix.
 * An option appears under the first heading that has it, so the last heading takes all others.
 */
GROUP("Configure and run",
    "config check-config profile redis-conf user daemon pidfile threads local-settings share-config "
    "help version license")
GROUP("Accept clients",
    "port listen conn-limit unix-socket unix-mask keep-tcp protocol idle_timeout listen-backlog "
    "maxconns_fast")
GROUP("Size the memory",
    "memory-limit max-memory-limit memory-ceiling max-item-size eviction disable-evictions pool "
    "keep-previous compress flash* ext_*")
GROUP("Keep items across restarts",
    "data-dir sync journal* durable memory-file recover-wait rdb-file ignore-redis-data")
GROUP("Form a cluster",
    "peers join secret watch-secret node zone cluster-id state-dir replicas min-replicas "
    "sync-replicas placement ring* hash-tags peer-timeout replication-backlog refill-rate "
    "resync-interval")
GROUP("Fail over", "failover* failback-delay witness minority replace-after authority*")
GROUP("Require a login, and restrict commands",
    "password-file users default-user cluster-users sidecar-users auth-file enable-sasl "
    "protected-mode audit-keys enable-shutdown disable-flush-all disable-dumping disable-watch "
    "drop_privileges")
GROUP("Encrypt connections", "enable-ssl ssl_* peer-tls peer-ca peer-names")
GROUP("Monitor",
    "http* verbose log-* slow-* sample-slow-log latency-threshold prefix-delimiter track_sizes "
    "watcher_logbuf_size")
GROUP("Serve Redis clients",
    "databases redis-* sentinel-* announce script* max-script-time finish-scripts "
    "notify-keyspace-events retryable-errors subscriber-buffer ungrouped-transactions bcast "
    "tracking-table-max-keys")
GROUP("Cache near the clients", "sidecar hot-keys* held-keys-max read-replicas share-reads")
GROUP("Replicate between regions", "region* remote")
GROUP("Migrate from memcached", "warm-*")
GROUP("Tuning, and compatibility with memcached", "*")
