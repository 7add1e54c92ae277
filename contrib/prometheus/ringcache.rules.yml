# Prometheus alerting rules for the metrics that Ringcache serves with --http. See doc/monitoring.md.
groups:
  - name: ringcache
    rules:
      - alert: RingcacheNodeDown
        expr: up{job="ringcache"} == 0
        for: 1m
        labels:
          severity: critical
        annotations:
          summary: "{{ $labels.instance }} is down"
          description: "Prometheus has been unable to scrape this node for a minute. With automatic failover, replicas serve its keys. Run ringctl status and restart the node."

      - alert: RingcacheRequestsFail
        expr: max by (job, cause) (avg_over_time(ringcache_problem{severity="failing"}[2m])) > 0.5
        for: 1m
        labels:
          severity: critical
        annotations:
          summary: "Requests to {{ $labels.job }} fail: {{ $labels.cause }}"
          description: "Run ringctl status, or open the dashboard, to see the nodes and the remedy."

      - alert: RingcacheDataAtRisk
        expr: ringcache_problem{cause=~"durability_limited|replica_incomplete|replica_full"} == 1
        for: 10m
        labels:
          severity: warning
        annotations:
          summary: "{{ $labels.instance }} may not keep all writes: {{ $labels.cause }}"
          description: "Run ringctl status, or open the dashboard, to see the remedy."

      - alert: RingcacheStopBlocked
        expr: ringcache_problem{cause="stop_blocked"} == 1
        for: 5m
        labels:
          severity: warning
        annotations:
          summary: "{{ $labels.instance }} cannot stop safely, so its restart or update waits"
          description: "Run ringctl status to see which node it waits for. The wait ends with the pod's grace period."

      - alert: RingcacheUsersDiffer
        expr: max by (job, cause) (ringcache_problem{cause=~"users_differ|users_file_ignored"}) == 1
        for: 10m
        labels:
          severity: warning
        annotations:
          summary: "An old password may still be valid in {{ $labels.job }}: {{ $labels.cause }}"
          description: "Run ringctl status, or open the dashboard, to see the nodes and the remedy."

      - alert: RingcacheNotReady
        expr: ringcache_health{state!~"ok|starting|stopping"} == 1
        for: 1m
        labels:
          severity: critical
        annotations:
          summary: "{{ $labels.instance }} is not ready: {{ $labels.state }}"
          description: "Run ringctl status, or request /readyz from the node, to see the reason."

      - alert: RingcacheLogBlocked
        expr: increase(ringcache_log_lines_dropped_total[10m]) > 0
        labels:
          severity: warning
        annotations:
          summary: "{{ $labels.instance }} is dropping log lines"
          description: "The node's stderr or syslog is blocked or failing. Check the log collector and the disk."

      - alert: RingcacheNoFailover
        expr: ringcache_cluster_voters == 0 and on (job, instance) ringcache_cluster_nodes > 1
        for: 10m
        labels:
          severity: warning
        annotations:
          summary: "Automatic failover is off on {{ $labels.instance }}"
          description: "The cluster has fewer than three nodes, no replicas, or a node with --failover=off. Run ringctl status to see which."

      - alert: RingcacheTooFewVoters
        expr: ringcache_cluster_voters > 1 and 2 * (ringcache_cluster_voters_heard - 1) <= ringcache_cluster_voters
        for: 1m
        labels:
          severity: critical
        annotations:
          summary: "{{ $labels.instance }} has lost quorum or is about to"
          description: "This node reaches no more voters than a quorum needs. Without quorum, failover stops and writes may fail. Restore the missing voters before you stop any node."

      - alert: RingcacheNoAuthority
        expr: ringcache_cluster_voters == 1 and ringcache_cluster_voters_heard == 0
        for: 1m
        labels:
          severity: warning
        annotations:
          summary: "{{ $labels.instance }} cannot reach etcd"
          description: "The cluster keeps working while all nodes can reach each other, but automatic failover is suspended. Check etcd and the node's log."

      - alert: RingcacheCopiesBehind
        expr: max by (job, instance, node) (ringcache_replication_lag_seconds) > 1
        for: 2m
        labels:
          severity: warning
        annotations:
          summary: "Replication from {{ $labels.instance }} to {{ $labels.node }} is lagging"
          description: "The replication lag is {{ $value | humanizeDuration }}. Unreplicated writes are lost if {{ $labels.instance }} fails. Check the replica's load and the network."

      - alert: RingcacheCatchesUp
        expr: max by (job, instance) (ringcache_cluster_due_seconds) > 600
        labels:
          severity: warning
        annotations:
          summary: "{{ $labels.instance }} has been catching up for {{ $value | humanizeDuration }}"
          description: "A resync with another node has not finished. Do not stop other nodes until it does; ringctl status shows the progress."

      - alert: RingcacheMissesRise
        expr: |
          (
            sum by (job) (rate(memcached_commands_total{job="ringcache", command="get", status="miss"}[10m]))
              / sum by (job) (rate(memcached_commands_total{job="ringcache", command="get"}[10m]))
          ) > 0.05 + 1.5 * (
            sum by (job) (rate(memcached_commands_total{job="ringcache", command="get", status="miss"}[1h] offset 1d))
              / sum by (job) (rate(memcached_commands_total{job="ringcache", command="get"}[1h] offset 1d))
          )
        for: 10m
        labels:
          severity: warning
        annotations:
          summary: "{{ $value | humanizePercentage }} of gets are misses"
          description: "The miss ratio is much higher than a day ago, which adds load to the backend. Run ringctl misses to see why."

      - alert: RingcacheMemoryTooSmall
        expr: |
          sum by (job, instance) (rate(ringcache_ghost_hits_total[30m]))
            > 0.1 * sum by (job, instance) (rate(memcached_items_total[30m]))
        for: 30m
        labels:
          severity: info
        annotations:
          summary: "{{ $labels.instance }} is evicting items that are still needed"
          description: "More than 10% of the stored items had been evicted shortly before. More memory (-m) would raise the hit ratio."

      # Padding, or a memory ceiling close to -m, can make writes fail from about 80%.
      - alert: RingcacheNearlyFull
        expr: >-
          sum by (job, instance) (ringcache_pools_bytes and ringcache_pools_evicts == 0)
          / on (job, instance) memcached_limit_bytes > 0.75
        for: 10m
        labels:
          severity: warning
        annotations:
          summary: "Items that cannot be evicted fill {{ $value | humanizePercentage }} of {{ $labels.instance }}"
          description: "The node will reject writes when it is full. Run ringctl memory, then delete items or raise -m."

      - alert: RingcacheRefusesItems
        expr: rate(memcached_item_no_memory_total[5m]) > 0
        for: 5m
        labels:
          severity: warning
        annotations:
          summary: "{{ $labels.instance }} is rejecting writes for lack of memory"
          description: "Eviction is off (-M, --eviction=noeviction), or clients are sending many large values at once. Raise -m or enable eviction."

      - alert: RingcacheReserveExhausted
        expr: increase(ringcache_reserve_exhausted_total[1h]) > 0
        labels:
          severity: warning
        annotations:
          summary: "{{ $labels.instance }} ran out of memory in the middle of a transaction"
          description: "A transaction or script used up the reserve, and may be half done. Check its keys, and raise -m or the pool's max."

      - alert: RingcachePoolRefusesWrites
        expr: sum by (job, pool) (rate(ringcache_pools_refused_writes_total{pool!="default"}[5m])) > 0
        for: 5m
        labels:
          severity: warning
        annotations:
          summary: "Pool {{ $labels.pool }} is full and is rejecting writes"
          description: "Raise its quota, shorten its TTL or allow eviction, with ringctl pools set."

      # A pool keeps its pages when items are deleted, so the items must fill them too.
      - alert: RingcachePoolNearlyFull
        expr: >-
          max by (job, pool) (ringcache_pools_memory_bytes{pool!="default"} / ringcache_pools_max_bytes
          and ringcache_pools_bytes > 0.6 * ringcache_pools_max_bytes and ringcache_pools_evicts == 0) > 0.9
        for: 10m
        labels:
          severity: warning
        annotations:
          summary: "Pool {{ $labels.pool }} cannot evict, and has {{ $value | humanizePercentage }} of its maximum"
          description: "It will reject writes when its pages are full. Raise its maximum or shorten its TTL, with ringctl pools set."

      - alert: RingcachePoolTooSmall
        expr: sum by (job, pool) (increase(ringcache_pools_evictions_total{pool!="default"}[10m])) > sum by (job, pool) (ringcache_pools_items)
        for: 30m
        labels:
          severity: warning
        annotations:
          summary: "Pool {{ $labels.pool }} evicts as many items as it holds every ten minutes"
          description: "See ringctl stats pools. If evictions_max rises, raise the pool's maximum; otherwise raise its minimum or -m."

      - alert: RingcacheRefusesConnections
        expr: rate(memcached_connections_rejected_total[5m]) > 0 or rate(memcached_connections_listener_disabled_total[5m]) > 0
        for: 1m
        labels:
          severity: warning
        annotations:
          summary: "{{ $labels.instance }} has reached its connection limit"
          description: "New connections are rejected or delayed. Raise -c, or find the clients with ringctl stats conns."

      - alert: RingcacheKeysUnserved
        expr: max by (job) (ringcache_cluster_unserved_ratio) > 0
        for: 1m
        labels:
          severity: critical
        annotations:
          summary: "{{ $value | humanizePercentage }} of the keys have no reachable primary"
          description: "Writes to these keys fail. Run ringctl status, then start the node that is down or follow its advice."

      - alert: RingcacheRedundancyReduced
        expr: max by (job) (ringcache_cluster_underreplicated_ratio) > 0 and max by (job) (ringcache_cluster_durable_in_effect) == 1
        for: 5m
        labels:
          severity: warning
        annotations:
          summary: "{{ $value | humanizePercentage }} of the keys of a durable cluster have too few complete copies"
          description: "The loss of one more disk can lose confirmed writes. Run ringctl status, then start or fail back the node that it names."

      - alert: RingcacheDurabilityNotInEffect
        expr: max by (job) (ringcache_cluster_durable) > max by (job) (ringcache_cluster_durable_in_effect)
        for: 15m
        labels:
          severity: warning
        annotations:
          summary: "Nodes run with --durable, but it is not in effect"
          description: "A failover can still lose acknowledged writes. Run ringctl status to see which nodes lack the option."

      - alert: RingcacheHighLatency
        expr: |
          histogram_quantile(0.99, sum by (job, instance, le) (rate(ringcache_request_duration_seconds_bucket{request!="other"}[5m]))) > 0.01
            and sum by (job, instance) (rate(ringcache_request_duration_seconds_count{request!="other"}[5m])) > 10
        for: 10m
        labels:
          severity: warning
        annotations:
          summary: "The p99 latency of {{ $labels.instance }} is {{ $value | humanizeDuration }}"
          description: "Run ringctl slow to see where requests spend their time."

      - alert: RingcacheSlowCommands
        expr: 60 * rate(ringcache_slow_requests_total{job="ringcache"}[5m]) > 10
        for: 10m
        labels:
          severity: warning
        annotations:
          summary: "{{ $labels.instance }} runs {{ $value | humanize }} slow commands per minute"
          description: "These commands exceed --slow-threshold, even if the p99 latency is fine. Run ringctl slow to see them."

      # Traffic that was as low at this time yesterday or last week is a quiet hour, not a fault.
      - alert: RingcacheTrafficDropped
        expr: |
          sum by (job) (rate(ringcache_request_duration_seconds_count{job="ringcache"}[5m]))
            < 0.5 * (sum by (job) (rate(ringcache_request_duration_seconds_count{job="ringcache"}[1h] offset 15m)) > 100)
          unless sum by (job) (rate(ringcache_request_duration_seconds_count{job="ringcache"}[5m]))
            > 0.5 * sum by (job) (rate(ringcache_request_duration_seconds_count{job="ringcache"}[5m] offset 1d))
          unless sum by (job) (rate(ringcache_request_duration_seconds_count{job="ringcache"}[5m]))
            > 0.5 * sum by (job) (rate(ringcache_request_duration_seconds_count{job="ringcache"}[5m] offset 1w))
        for: 5m
        labels:
          severity: warning
        annotations:
          summary: "Traffic has dropped to {{ $value | humanize }} req/s"
          description: "That is less than half of the last hour's rate. Check that the clients run, and can connect and log in."

      - alert: RingcacheMemoryPressure
        expr: |
          sum by (job, instance) (increase(memcached_items_evicted_total{job="ringcache"}[10m]))
            > sum by (job, instance) (memcached_current_items{job="ringcache"})
        for: 15m
        labels:
          severity: warning
        annotations:
          summary: "{{ $labels.instance }} evicts as many items as it holds every ten minutes"
          description: "Items are evicted soon after they are stored. Run ringctl misses to see what more memory would gain, then raise -m or add nodes."

      - alert: RingcacheMemoryOverBudget
        expr: |
          memcached_process_resident_memory_bytes{job="ringcache"}
            > on (job, instance) 4 / 3 * memcached_limit_bytes{job="ringcache"} + 256 * 1024 * 1024
        for: 5m
        labels:
          severity: warning
        annotations:
          summary: "{{ $labels.instance }} uses {{ $value | humanize1024 }}B, far more than -m"
          description: "The process may be killed for lack of memory. Look in ringctl stats conns for too many connections or clients that do not read."

      - alert: RingcacheHotKey
        expr: ringcache_hotkeys_top_rate > 5000 and ringcache_hotkeys_top_rate > 0.25 * ringcache_hotkeys_key_rate
        for: 5m
        labels:
          severity: warning
        annotations:
          summary: "One key on {{ $labels.instance }} gets {{ $value | humanize }} requests per second"
          description: "Run ringctl hotkeys to find the key. Cache it briefly in the application, or split it."

      - alert: RingcacheLargeKey
        expr: quantile_over_time(0.5, ringcache_hotkeys_largest_value_bytes[10m]) > 512 * 1024
        for: 10m
        labels:
          severity: warning
        annotations:
          summary: "A frequently used value on {{ $labels.instance }} has {{ $value | humanize1024 }}B"
          description: "Run ringctl hotkeys and ringctl bigkeys to find the key. Compress or split the value."

      - alert: RingcacheItemTooLarge
        expr: rate(memcached_item_too_large_total{job="ringcache"}[10m]) > 0
        for: 15m
        labels:
          severity: warning
        annotations:
          summary: "{{ $labels.instance }} keeps rejecting oversized values"
          description: "These values are never cached. Compress or split them, or raise -I."

      - alert: RingcacheUnevenLoad
        expr: |
          sum by (job, instance) (rate(memcached_commands_total{job="ringcache"}[5m])) > 1000
            > on (job) group_left 2 * quantile by (job) (0.5, sum by (job, instance) (rate(memcached_commands_total{job="ringcache"}[5m])) > 0)
        for: 15m
        labels:
          severity: warning
        annotations:
          summary: "{{ $labels.instance }} has more than twice the median load"
          description: "Run ringctl hotkeys. If no key stands out, compare the nodes' shares with ringctl ring."

      # A loss at startup precedes the first scrape, so increase() would miss it.
      - alert: RingcacheItemsLost
        expr: time() - (max_over_time(ringcache_losses_last_timestamp_seconds[1h]) > 0) < 3600
        for: 1m
        labels:
          severity: warning
        annotations:
          summary: "{{ $labels.instance }} has lost items ({{ $labels.reason }})"
          description: "Run ringctl status. If it shows a journal that is set aside, ringctl restore can bring the items back."

      - alert: RingcacheJournalBehind
        expr: ringcache_journal_behind_seconds > 10 or ringcache_journal_healthy == 0
        for: 2m
        labels:
          severity: warning
        annotations:
          summary: "The journal of {{ $labels.instance }} is behind"
          description: "The disk is slow, full or failing, so a crash would undo more writes than --sync allows. See ringctl stats journal and the node's log."

      - alert: RingcacheJournalHistoryShort
        expr: ringcache_journal_retained_seconds < ringcache_journal_retain_seconds and increase(ringcache_journal_early_deletions_total[1d]) > 0
        for: 5m
        labels:
          severity: warning
        annotations:
          summary: "The journal's history on {{ $labels.instance }} covers only {{ $value | humanizeDuration }}"
          description: "The disk is too small for --journal-retain, so ringctl restore --until cannot go back that far. Free some space, enlarge the disk, or lower the option."

      - alert: RingcacheWritesNotSynced
        expr: rate(ringcache_journal_refused_writes_total[5m]) + rate(ringcache_journal_sync_timeouts_total[5m]) > 0
        for: 5m
        labels:
          severity: critical
        annotations:
          summary: "Writes on {{ $labels.instance }} fail because of its disk"
          description: "With --sync=always, a write fails unless it can be synced. Repair the disk, or drain the node with ringctl failover NODE."

      # A failed disk is retried every ten seconds, so its state can flap.
      - alert: RingcacheFlashFailed
        expr: min_over_time(ringcache_flash_healthy[1m]) == 0
        for: 2m
        labels:
          severity: warning
        annotations:
          summary: "The flash disk of {{ $labels.instance }} has failed"
          description: "The node evicts cold items, and reads of the items on flash can miss. See last_error in ringctl stats flash, and repair the disk."

      - alert: RingcacheFlashBehind
        expr: rate(ringcache_flash_evictions_behind_total[5m]) > 0 and min_over_time(ringcache_flash_healthy[5m]) == 1
        for: 15m
        labels:
          severity: warning
        annotations:
          summary: "{{ $labels.instance }} evicts items because its flash disk is behind"
          description: "Values come faster than they are written. Raise --flash-write-rate or --flash-min, use a faster disk, or add nodes."

      # A restart resets the timestamp to 0, hence the long range. Without any backup this never fires.
      - alert: RingcacheBackupTooOld
        expr: time() - (max by (job) (max_over_time(ringcache_last_backup_timestamp_seconds[7d])) > 0) > 26 * 3600
        labels:
          severity: warning
        annotations:
          summary: "The last complete backup is {{ $value | humanizeDuration }} old"
          description: "Check the job that runs ringctl backup. This rule expects one backup a day."

      - alert: RingcacheWarmingStopped
        expr: max by (job) (ringcache_warm_servers_stopped) > 0
        for: 2m
        labels:
          severity: warning
        annotations:
          summary: "Warming has stopped for {{ $value }} servers of --warm-from"
          description: "Their keys are misses. Read the reason in ringctl stats warm, then follow Resume warming in migration.md."

      - alert: RingcacheRegionUnreachable
        expr: max by (job, pool, source) (ringcache_regions_state{state=~"down|refused"}) > 0
        for: 1m
        labels:
          severity: warning
        annotations:
          summary: "Pool {{ $labels.pool }} gets no changes from region {{ $labels.source }}"
          description: "Run ringctl regions for the cause: the network, a login, a certificate, a clock or a setting."

      # It has no delay, because half of max-stale is all the time there is. A flush resets the lag, but not the outage.
      - alert: RingcacheRegionFlushImminent
        expr: |
          max by (job, pool, source) (
            (ringcache_regions_lag_seconds > ringcache_regions_outage_seconds or ringcache_regions_outage_seconds)
              >= (ringcache_regions_max_stale_seconds > 0) / 2)
        labels:
          severity: critical
        annotations:
          summary: "Pool {{ $labels.pool }} is {{ $value | humanizeDuration }} behind region {{ $labels.source }}, and is flushed at max-stale"
          description: "Run ringctl regions for the cause. If the region stays down, clear the pool's follow as ringctl status shows."

      - alert: RingcacheRegionFlushed
        expr: max by (job, pool, source) (increase(ringcache_regions_flushes_total[15m])) > 0
        labels:
          severity: warning
        annotations:
          summary: "Pool {{ $labels.pool }} was flushed, because changes of region {{ $labels.source }} were missing"
          description: "Expect more misses, and more load on the database. The node's log has the cause."

      - alert: RingcacheRegionGap
        expr: max by (job, pool, source) (increase(ringcache_regions_gaps_total[15m]) > 0 and ringcache_regions_max_stale_seconds == 0)
        labels:
          severity: warning
        annotations:
          summary: "Pool {{ $labels.pool }} has missed changes of region {{ $labels.source }}, and may have stale values"
          description: "With max-stale=off, a gap flushes nothing. Follow Repair a standby in regions.md."

      - alert: RingcacheRegionClockOffset
        expr: max by (job, source) (abs(ringcache_regions_clock_offset_seconds)) > 0.125
        for: 5m
        labels:
          severity: warning
        annotations:
          summary: "A clock of region {{ $labels.source }} is {{ $value | humanizeDuration }} off"
          description: "Beyond 250 ms the region counts as down. Check NTP in both regions."

      # The max-stale that counts is the followers'. If this Prometheus scrapes none, the rule assumes 60 s.
      - alert: RingcacheRegionLogTooShort
        expr: |
          ringcache_regions_log_reach_seconds < scalar(max(ringcache_regions_max_stale_seconds > 0) or vector(60))
            and increase(ringcache_regions_log_overwritten_total[5m]) > 0
        for: 10m
        labels:
          severity: warning
        annotations:
          summary: "The region log of {{ $labels.instance }} reaches back only {{ $value | humanizeDuration }}"
          description: "A longer outage makes the followers flush, even within max-stale. Raise --region-backlog."

      - alert: RingcacheRestartPending
        expr: ringcache_config_restart_needed > 0
        for: 1h
        labels:
          severity: warning
        annotations:
          summary: "{{ $value }} changed settings of {{ $labels.instance }} wait for a restart"
          description: "Run ringctl config diff to see them, then restart one node at a time."

      - alert: RingcacheSettingIgnored
        expr: ringcache_config_ignored > 0
        for: 10m
        labels:
          severity: warning
        annotations:
          summary: "{{ $labels.instance }} ignores {{ $value }} cluster-wide settings"
          description: "Run ringctl config diff for the reason. Change the node's own options, or unset the value."

      - alert: RingcacheCertificateExpiring
        expr: ringcache_ssl_cert_ends_seconds - time() < 14 * 86400
        labels:
          severity: warning
        annotations:
          summary: "The certificate of {{ $labels.instance }} expires in {{ $value | humanizeDuration }}"
          description: "Renew the certificate. If it has been renewed, the node's log says why the new files were not loaded."

      - alert: RingcacheCertificateAboutToExpire
        expr: ringcache_ssl_cert_ends_seconds - time() < 2 * 86400
        labels:
          severity: critical
        annotations:
          summary: "The certificate of {{ $labels.instance }} has expired or expires within two days"
          description: "Clients and peers reject an expired certificate. Renew it now; no restart is needed."
