# t/http/alerts.yml: which alerts of contrib/prometheus fire, and which do not (promtool test rules).
rule_files:
  - ../../contrib/prometheus/ringcache.rules.yml
evaluation_interval: 5m

tests:
  - name: a healthy cluster of three nodes
    interval: 1m
    input_series:
      - series: 'up{job="ringcache", instance="a:9150"}'
        values: 1x2000
      - series: 'ringcache_cluster_nodes{job="ringcache", instance="a:9150"}'
        values: 3x2000
      - series: 'ringcache_cluster_voters{job="ringcache", instance="a:9150", node="a"}'
        values: 3x2000
      - series: 'ringcache_cluster_voters_heard{job="ringcache", instance="a:9150", node="a"}'
        values: 3x2000
      - series: 'ringcache_cluster_due_seconds{job="ringcache", instance="a:9150", node="a"}'
        values: 0x2000
      - series: 'ringcache_replication_lag_seconds{job="ringcache", instance="a:9150", node="b"}'
        values: 0.001x2000
      - series: 'memcached_commands_total{job="ringcache", instance="a:9150", command="get", status="hit"}'
        values: 0+90000x2000
      - series: 'memcached_commands_total{job="ringcache", instance="a:9150", command="get", status="miss"}'
        values: 0+10000x2000
      - series: 'memcached_items_total{job="ringcache", instance="a:9150"}'
        values: 0+10000x2000
      - series: 'ringcache_ghost_hits_total{job="ringcache", instance="a:9150"}'
        values: 0+100x2000
      - series: 'memcached_item_no_memory_total{job="ringcache", instance="a:9150"}'
        values: 0x2000
      - series: 'memcached_connections_rejected_total{job="ringcache", instance="a:9150"}'
        values: 0x2000
    promql_expr_test:
      - expr: count(ALERTS) or vector(0)
        eval_time: 30h
        exp_samples:
          - value: 0

  - name: a node is down, and one voter is not heard
    interval: 1m
    input_series:
      - series: 'up{job="ringcache", instance="c:9150"}'
        values: 1x10 0x20
      - series: 'ringcache_cluster_voters{job="ringcache", instance="a:9150", node="a"}'
        values: 3x30
      - series: 'ringcache_cluster_voters_heard{job="ringcache", instance="a:9150", node="a"}'
        values: 3x10 2x20
    promql_expr_test:
      - expr: count by (alertname) (ALERTS{alertstate="firing"})
        eval_time: 20m
        exp_samples:
          - labels: '{alertname="RingcacheNodeDown"}'
            value: 1
          - labels: '{alertname="RingcacheTooFewVoters"}'
            value: 1

  - name: full memory and limited durability last, and a pause is short
    interval: 1m
    input_series:
      - series: 'ringcache_problem{job="ringcache", instance="a:9150", cause="memory_full", severity="failing"}'
        values: 0x5 1x25
      - series: 'ringcache_problem{job="ringcache", instance="a:9150", cause="paused", severity="failing"}'
        values: 0x19 1 0x10
      - series: 'ringcache_problem{job="ringcache", instance="a:9150", cause="durability_limited", severity="warning"}'
        values: 1x30
    promql_expr_test:
      - expr: count by (alertname, cause) (ALERTS)
        eval_time: 20m
        exp_samples:
          - labels: '{alertname="RingcacheRequestsFail", cause="memory_full"}'
            value: 1
          - labels: '{alertname="RingcacheDataAtRisk", cause="durability_limited"}'
            value: 1

  - name: an etcd decides, and does not answer one node
    interval: 1m
    input_series:
      - series: 'ringcache_cluster_voters{job="ringcache", instance="a:9150", node="a"}'
        values: 1x30
      - series: 'ringcache_cluster_voters_heard{job="ringcache", instance="a:9150", node="a"}'
        values: 1x30
      - series: 'ringcache_cluster_voters{job="ringcache", instance="b:9150", node="b"}'
        values: 1x30
      - series: 'ringcache_cluster_voters_heard{job="ringcache", instance="b:9150", node="b"}'
        values: 1x10 0x20
    promql_expr_test:
      - expr: count by (alertname, instance) (ALERTS{alertstate="firing"})
        eval_time: 20m
        exp_samples:
          - labels: '{alertname="RingcacheNoAuthority", instance="b:9150"}'
            value: 1

  - name: nobody votes, copies are behind, and a node has not caught up
    interval: 1m
    input_series:
      - series: 'ringcache_cluster_nodes{job="ringcache", instance="a:9150"}'
        values: 2x30
      - series: 'ringcache_cluster_voters{job="ringcache", instance="a:9150", node="a"}'
        values: 0x30
      - series: 'ringcache_replication_lag_seconds{job="ringcache", instance="a:9150", node="b"}'
        values: 5x30
      - series: 'ringcache_cluster_due_seconds{job="ringcache", instance="a:9150", node="a"}'
        values: 0+60x30
    promql_expr_test:
      - expr: count by (alertname) (ALERTS{alertstate="firing"})
        eval_time: 20m
        exp_samples:
          - labels: '{alertname="RingcacheNoFailover"}'
            value: 1
          - labels: '{alertname="RingcacheCopiesBehind"}'
            value: 1
          - labels: '{alertname="RingcacheCatchesUp"}'
            value: 1

  - name: misses rise above those of the day before, and evicted items are wanted again
    interval: 1m
    input_series:
      - series: 'memcached_commands_total{job="ringcache", instance="a:9150", command="get", status="hit"}'
        values: 0+90000x1500 135000000+60000x300
      - series: 'memcached_commands_total{job="ringcache", instance="a:9150", command="get", status="miss"}'
        values: 0+10000x1500 15000000+40000x300
      - series: 'memcached_items_total{job="ringcache", instance="a:9150"}'
        values: 0+10000x1800
      - series: 'ringcache_ghost_hits_total{job="ringcache", instance="a:9150"}'
        values: 0+3000x1800
      - series: 'memcached_item_no_memory_total{job="ringcache", instance="a:9150"}'
        values: 0+1x1800
      - series: 'memcached_connections_rejected_total{job="ringcache", instance="a:9150"}'
        values: 0+1x1800
    promql_expr_test:
      - expr: count by (alertname) (ALERTS{alertstate="firing"})
        eval_time: 27h
        exp_samples:
          - labels: '{alertname="RingcacheMissesRise"}'
            value: 1
          - labels: '{alertname="RingcacheMemoryTooSmall"}'
            value: 1
          - labels: '{alertname="RingcacheRefusesItems"}'
            value: 1
          - labels: '{alertname="RingcacheRefusesConnections"}'
            value: 1

  - name: a slow p99 counts, but not on an idle node or for administrative commands
    interval: 1m
    input_series:
      - series: 'ringcache_request_duration_seconds_bucket{job="ringcache", instance="slow", request="get_hit", le="0.008192"}'
        values: 0+58000x60
      - series: 'ringcache_request_duration_seconds_bucket{job="ringcache", instance="slow", request="get_hit", le="0.065536"}'
        values: 0+60000x60
      - series: 'ringcache_request_duration_seconds_bucket{job="ringcache", instance="slow", request="get_hit", le="+Inf"}'
        values: 0+60000x60
      - series: 'ringcache_request_duration_seconds_count{job="ringcache", instance="slow", request="get_hit"}'
        values: 0+60000x60
      - series: 'ringcache_request_duration_seconds_bucket{job="ringcache", instance="fast", request="get_hit", le="0.008192"}'
        values: 0+59700x60
      - series: 'ringcache_request_duration_seconds_bucket{job="ringcache", instance="fast", request="get_hit", le="0.065536"}'
        values: 0+60000x60
      - series: 'ringcache_request_duration_seconds_bucket{job="ringcache", instance="fast", request="get_hit", le="+Inf"}'
        values: 0+60000x60
      - series: 'ringcache_request_duration_seconds_count{job="ringcache", instance="fast", request="get_hit"}'
        values: 0+60000x60
      - series: 'ringcache_request_duration_seconds_bucket{job="ringcache", instance="fast", request="other", le="0.008192"}'
        values: 0+0x60
      - series: 'ringcache_request_duration_seconds_bucket{job="ringcache", instance="fast", request="other", le="0.065536"}'
        values: 0+6000x60
      - series: 'ringcache_request_duration_seconds_bucket{job="ringcache", instance="fast", request="other", le="+Inf"}'
        values: 0+6000x60
      - series: 'ringcache_request_duration_seconds_count{job="ringcache", instance="fast", request="other"}'
        values: 0+6000x60
      - series: 'ringcache_request_duration_seconds_bucket{job="ringcache", instance="idle", request="get_hit", le="0.008192"}'
        values: 0+0x60
      - series: 'ringcache_request_duration_seconds_bucket{job="ringcache", instance="idle", request="get_hit", le="0.065536"}'
        values: 0+6x60
      - series: 'ringcache_request_duration_seconds_bucket{job="ringcache", instance="idle", request="get_hit", le="+Inf"}'
        values: 0+6x60
      - series: 'ringcache_request_duration_seconds_count{job="ringcache", instance="idle", request="get_hit"}'
        values: 0+6x60
    promql_expr_test:
      - expr: count by (alertname, instance) (ALERTS{alertstate="firing"})
        eval_time: 30m
        exp_samples:
          - labels: '{alertname="RingcacheHighLatency", instance="slow"}'
            value: 1

  - name: fast turnover is memory pressure, and steady eviction is not
    interval: 1m
    input_series:
      - series: 'memcached_items_evicted_total{job="ringcache", instance="churning"}'
        values: 0+20000x60
      - series: 'memcached_items_evicted_total{job="ringcache", instance="steady"}'
        values: 0+2000x60
      - series: 'memcached_current_items{job="ringcache", instance="churning"}'
        values: 100000x60
      - series: 'memcached_current_items{job="ringcache", instance="steady"}'
        values: 100000x60
    promql_expr_test:
      - expr: count by (alertname, instance) (ALERTS{alertstate="firing"})
        eval_time: 40m
        exp_samples:
          - labels: '{alertname="RingcacheMemoryPressure", instance="churning"}'
            value: 1

  - name: a process outgrows its memory budget
    interval: 1m
    input_series:
      - series: 'memcached_process_resident_memory_bytes{job="ringcache", instance="bloated"}'
        values: 1750000000x60
      - series: 'memcached_process_resident_memory_bytes{job="ringcache", instance="full"}'
        values: 1550000000x60
      - series: 'memcached_limit_bytes{job="ringcache", instance="bloated"}'
        values: 1073741824x60
      - series: 'memcached_limit_bytes{job="ringcache", instance="full"}'
        values: 1073741824x60
    promql_expr_test:
      - expr: count by (alertname, instance) (ALERTS{alertstate="firing"})
        eval_time: 20m
        exp_samples:
          - labels: '{alertname="RingcacheMemoryOverBudget", instance="bloated"}'
            value: 1

  - name: a key is hot by both its rate and its share
    interval: 1m
    input_series:
      - series: 'ringcache_hotkeys_top_rate{job="ringcache", instance="hot"}'
        values: 20000x60
      - series: 'ringcache_hotkeys_top_rate{job="ringcache", instance="busy"}'
        values: 20000x60
      - series: 'ringcache_hotkeys_top_rate{job="ringcache", instance="quiet"}'
        values: 90x60
      - series: 'ringcache_hotkeys_key_rate{job="ringcache", instance="hot"}'
        values: 40000x60
      - series: 'ringcache_hotkeys_key_rate{job="ringcache", instance="busy"}'
        values: 400000x60
      - series: 'ringcache_hotkeys_key_rate{job="ringcache", instance="quiet"}'
        values: 100x60
    promql_expr_test:
      - expr: count by (alertname, instance) (ALERTS{alertstate="firing"})
        eval_time: 20m
        exp_samples:
          - labels: '{alertname="RingcacheHotKey", instance="hot"}'
            value: 1

  - name: oversized values count if they keep coming
    interval: 1m
    input_series:
      - series: 'ringcache_hotkeys_largest_value_bytes{job="ringcache", instance="often"}'
        values: 900000x60
      - series: 'ringcache_hotkeys_largest_value_bytes{job="ringcache", instance="once"}'
        values: 100x25 900000 100x30
      - series: 'memcached_item_too_large_total{job="ringcache", instance="often"}'
        values: 0+1x60
      - series: 'memcached_item_too_large_total{job="ringcache", instance="once"}'
        values: 0x25 1x30
    promql_expr_test:
      - expr: count by (alertname, instance) (ALERTS{alertstate="firing"})
        eval_time: 30m
        exp_samples:
          - labels: '{alertname="RingcacheLargeKey", instance="often"}'
            value: 1
          - labels: '{alertname="RingcacheItemTooLarge", instance="often"}'
            value: 1

  - name: one node has over twice the median load, which a witness does not lower
    interval: 1m
    input_series:
      - series: 'memcached_commands_total{job="ringcache", instance="a", command="get", status="hit"}'
        values: 0+500000x60
      - series: 'memcached_commands_total{job="ringcache", instance="b", command="get", status="hit"}'
        values: 0+600000x60
      - series: 'memcached_commands_total{job="ringcache", instance="c", command="get", status="hit"}'
        values: 0+700000x60
      - series: 'memcached_commands_total{job="ringcache", instance="d", command="get", status="hit"}'
        values: 0+1250000x60
      - series: 'memcached_commands_total{job="ringcache", instance="e", command="get", status="hit"}'
        values: 0+1500000x60
      - series: 'memcached_commands_total{job="ringcache", instance="witness", command="get", status="hit"}'
        values: 0x60
      - series: 'memcached_commands_total{job="ringcache", instance="spare", command="get", status="hit"}'
        values: 0x60
    promql_expr_test:
      - expr: count by (alertname, instance) (ALERTS{alertstate="firing"})
        eval_time: 30m
        exp_samples:
          - labels: '{alertname="RingcacheUnevenLoad", instance="e"}'
            value: 1

  - name: keys stay without a primary
    interval: 1m
    input_series:
      - series: 'ringcache_cluster_unserved_ratio{job="ringcache", instance="a"}'
        values: 0x10 0.33x20
      - series: 'ringcache_cluster_unserved_ratio{job="ringcache", instance="b"}'
        values: 0x30
    promql_expr_test:
      - expr: count by (alertname, instance) (ALERTS{alertstate="firing"})
        eval_time: 20m
        exp_samples:
          - labels: '{alertname="RingcacheKeysUnserved"}'
            value: 1

  - name: a durable cluster lacks copies, and another is not durable yet
    interval: 1m
    input_series:
      - series: 'ringcache_cluster_underreplicated_ratio{job="on", instance="a"}'
        values: 0.5x30
      - series: 'ringcache_cluster_durable{job="on", instance="a"}'
        values: 1x30
      - series: 'ringcache_cluster_durable_in_effect{job="on", instance="a"}'
        values: 1x30
      - series: 'ringcache_cluster_underreplicated_ratio{job="pending", instance="a"}'
        values: 0.5x30
      - series: 'ringcache_cluster_durable{job="pending", instance="a"}'
        values: 1x30
      - series: 'ringcache_cluster_durable_in_effect{job="pending", instance="a"}'
        values: 0x30
    promql_expr_test:
      - expr: count by (alertname, job) (ALERTS{alertstate="firing"})
        eval_time: 20m
        exp_samples:
          - labels: '{alertname="RingcacheRedundancyReduced", job="on"}'
            value: 1
          - labels: '{alertname="RingcacheDurabilityNotInEffect", job="pending"}'
            value: 1

  - name: certificates expire in 1, 10 and 60 days
    interval: 1m
    input_series:
      - series: 'ringcache_ssl_cert_ends_seconds{job="ringcache", instance="urgent"}'
        values: 86400x30
      - series: 'ringcache_ssl_cert_ends_seconds{job="ringcache", instance="soon"}'
        values: 864000x30
      - series: 'ringcache_ssl_cert_ends_seconds{job="ringcache", instance="fresh"}'
        values: 5184000x30
    promql_expr_test:
      - expr: count by (alertname, instance) (ALERTS{alertstate="firing"})
        eval_time: 10m
        exp_samples:
          - labels: '{alertname="RingcacheCertificateExpiring", instance="urgent"}'
            value: 1
          - labels: '{alertname="RingcacheCertificateExpiring", instance="soon"}'
            value: 1
          - labels: '{alertname="RingcacheCertificateAboutToExpire", instance="urgent"}'
            value: 1

  - name: a node is not ready and drops log lines
    interval: 1m
    input_series:
      - series: 'ringcache_health{job="ringcache", instance="a", state="no_quorum"}'
        values: 1x30
      - series: 'ringcache_health{job="ringcache", instance="b", state="no_quorum"}'
        values: 0x30
      - series: 'ringcache_health{job="ringcache", instance="a", state="ok"}'
        values: 0x30
      - series: 'ringcache_health{job="ringcache", instance="b", state="ok"}'
        values: 1x30
      - series: 'ringcache_log_lines_dropped_total{job="ringcache", instance="a"}'
        values: 0+5x30
      - series: 'ringcache_log_lines_dropped_total{job="ringcache", instance="b"}'
        values: 7x30
    promql_expr_test:
      - expr: count by (alertname, instance) (ALERTS{alertstate="firing"})
        eval_time: 20m
        exp_samples:
          - labels: '{alertname="RingcacheNotReady", instance="a"}'
            value: 1
          - labels: '{alertname="RingcacheLogBlocked", instance="a"}'
            value: 1

  - name: one journal is behind, one has a full disk and refuses writes, and one is healthy
    interval: 1m
    input_series:
      - series: 'ringcache_journal_behind_seconds{job="ringcache", instance="a:9150"}'
        values: 0+60x30
      - series: 'ringcache_journal_healthy{job="ringcache", instance="b:9150"}'
        values: 0x30
      - series: 'ringcache_journal_refused_writes_total{job="ringcache", instance="b:9150"}'
        values: 0+10x30
      - series: 'ringcache_journal_sync_timeouts_total{job="ringcache", instance="b:9150"}'
        values: 0x30
      - series: 'ringcache_journal_behind_seconds{job="ringcache", instance="c:9150"}'
        values: 1x30
      - series: 'ringcache_journal_healthy{job="ringcache", instance="c:9150"}'
        values: 1x30
      - series: 'ringcache_journal_refused_writes_total{job="ringcache", instance="c:9150"}'
        values: 7x30
      - series: 'ringcache_journal_sync_timeouts_total{job="ringcache", instance="c:9150"}'
        values: 0x30
    promql_expr_test:
      - expr: count by (alertname, instance) (ALERTS{alertstate="firing"})
        eval_time: 20m
        exp_samples:
          - labels: '{alertname="RingcacheJournalBehind", instance="a:9150"}'
            value: 1
          - labels: '{alertname="RingcacheJournalBehind", instance="b:9150"}'
            value: 1
          - labels: '{alertname="RingcacheWritesNotSynced", instance="b:9150"}'
            value: 1

  - name: one flash disk has failed, one is behind, and one had a short burst
    interval: 1m
    input_series:
      - series: 'ringcache_flash_healthy{job="ringcache", instance="a:9150"}'
        values: 0x30
      - series: 'ringcache_flash_evictions_behind_total{job="ringcache", instance="a:9150"}'
        values: 0+100x30
      - series: 'ringcache_flash_healthy{job="ringcache", instance="b:9150"}'
        values: 1x30
      - series: 'ringcache_flash_evictions_behind_total{job="ringcache", instance="b:9150"}'
        values: 0+100x30
      - series: 'ringcache_flash_healthy{job="ringcache", instance="c:9150"}'
        values: 1x30
      - series: 'ringcache_flash_evictions_behind_total{job="ringcache", instance="c:9150"}'
        values: 0x15 500x15
    promql_expr_test:
      - expr: count by (alertname, instance) (ALERTS{alertstate="firing"})
        eval_time: 20m
        exp_samples:
          - labels: '{alertname="RingcacheFlashFailed", instance="a:9150"}'
            value: 1
          - labels: '{alertname="RingcacheFlashBehind", instance="b:9150"}'
            value: 1

  - name: one history was cut short, one is young, and one has grown back
    interval: 1m
    input_series:
      - series: 'ringcache_journal_retain_seconds{job="ringcache", instance="a:9150"}'
        values: 3600x30
      - series: 'ringcache_journal_retained_seconds{job="ringcache", instance="a:9150"}'
        values: 600x30
      - series: 'ringcache_journal_early_deletions_total{job="ringcache", instance="a:9150"}'
        values: 0+1x30
      - series: 'ringcache_journal_retain_seconds{job="ringcache", instance="b:9150"}'
        values: 3600x30
      - series: 'ringcache_journal_retained_seconds{job="ringcache", instance="b:9150"}'
        values: 0+60x30
      - series: 'ringcache_journal_early_deletions_total{job="ringcache", instance="b:9150"}'
        values: 0x30
      - series: 'ringcache_journal_retain_seconds{job="ringcache", instance="c:9150"}'
        values: 3600x30
      - series: 'ringcache_journal_retained_seconds{job="ringcache", instance="c:9150"}'
        values: 3600x30
      - series: 'ringcache_journal_early_deletions_total{job="ringcache", instance="c:9150"}'
        values: 0 5x29
    promql_expr_test:
      - expr: count by (alertname, instance) (ALERTS{alertstate="firing"})
        eval_time: 20m
        exp_samples:
          - labels: '{alertname="RingcacheJournalHistoryShort", instance="a:9150"}'
            value: 1

  - name: one write finds the reserve used up; the alert ends after an hour
    interval: 1m
    input_series:
      - series: 'ringcache_reserve_exhausted_total{job="ringcache", instance="a:9150"}'
        values: 0x10 1x80
      - series: 'ringcache_reserve_exhausted_total{job="ringcache", instance="b:9150"}'
        values: 7x90
    promql_expr_test:
      - expr: count by (alertname, instance) (ALERTS{alertstate="firing"})
        eval_time: 15m
        exp_samples:
          - labels: '{alertname="RingcacheReserveExhausted", instance="a:9150"}'
            value: 1
      - expr: ALERTS
        eval_time: 80m
        exp_samples: []

  - name: a node loses items at startup, and restarts; the alert ends after an hour
    interval: 1m
    input_series:
      - series: 'ringcache_losses_last_timestamp_seconds{job="ringcache", instance="a:9150", reason="load_no_room"}'
        values: _x5 290x3 0x70
      - series: 'ringcache_losses_last_timestamp_seconds{job="ringcache", instance="a:9150", reason="resync"}'
        values: 0x80
    promql_expr_test:
      - expr: count by (alertname, reason) (ALERTS{alertstate="firing"})
        eval_time: 20m
        exp_samples:
          - labels: '{alertname="RingcacheItemsLost", reason="load_no_room"}'
            value: 1
      - expr: ALERTS
        eval_time: 66m
        exp_samples: []

  - name: one cluster stops warming from an old server; another resumes at once
    interval: 1m
    input_series:
      - series: 'ringcache_warm_servers_stopped{job="ringcache", instance="a:9150"}'
        values: 0x5 1x30
      - series: 'ringcache_warm_servers_stopped{job="ringcache", instance="b:9150"}'
        values: 0x5 1x30
      - series: 'ringcache_warm_servers_stopped{job="other", instance="c:9150"}'
        values: 0x19 1 0x15
    promql_expr_test:
      - expr: count by (alertname, job) (ALERTS{alertstate="firing"})
        eval_time: 20m
        exp_samples:
          - labels: '{alertname="RingcacheWarmingStopped", job="ringcache"}'
            value: 1

  - name: backups stop, and the node restarts; another cluster has never had a backup
    interval: 1h
    input_series:
      - series: 'ringcache_last_backup_timestamp_seconds{job="ringcache", instance="a:9150"}'
        values: 0 3600x5 0x30
      - series: 'ringcache_last_backup_timestamp_seconds{job="other", instance="b:9150"}'
        values: 0x36
    promql_expr_test:
      - expr: count(ALERTS) or vector(0)
        eval_time: 26h
        exp_samples:
          - value: 0
      - expr: count by (alertname, job) (ALERTS{alertstate="firing"})
        eval_time: 28h
        exp_samples:
          - labels: '{alertname="RingcacheBackupTooOld", job="ringcache"}'
            value: 1

  - name: one pool is full and cannot evict, one was full, one evicts fast and one slowly
    interval: 1m
    input_series:
      - series: 'ringcache_pools_memory_bytes{job="ringcache", instance="a:9150", pool="sessions"}'
        values: 95x60
      - series: 'ringcache_pools_bytes{job="ringcache", instance="a:9150", pool="sessions"}'
        values: 80x60
      - series: 'ringcache_pools_max_bytes{job="ringcache", instance="a:9150", pool="sessions"}'
        values: 100x60
      - series: 'ringcache_pools_evicts{job="ringcache", instance="a:9150", pool="sessions"}'
        values: 0x60
      - series: 'ringcache_pools_refused_writes_total{job="ringcache", instance="a:9150", pool="sessions"}'
        values: 0+5x60
      - series: 'ringcache_pools_memory_bytes{job="ringcache", instance="a:9150", pool="emptied"}'
        values: 100x60
      - series: 'ringcache_pools_bytes{job="ringcache", instance="a:9150", pool="emptied"}'
        values: 10x60
      - series: 'ringcache_pools_max_bytes{job="ringcache", instance="a:9150", pool="emptied"}'
        values: 100x60
      - series: 'ringcache_pools_evicts{job="ringcache", instance="a:9150", pool="emptied"}'
        values: 0x60
      - series: 'ringcache_pools_refused_writes_total{job="ringcache", instance="a:9150", pool="emptied"}'
        values: 7x60
      - series: 'ringcache_pools_memory_bytes{job="ringcache", instance="a:9150", pool="pages"}'
        values: 100x60
      - series: 'ringcache_pools_bytes{job="ringcache", instance="a:9150", pool="pages"}'
        values: 90x60
      - series: 'ringcache_pools_max_bytes{job="ringcache", instance="a:9150", pool="pages"}'
        values: 100x60
      - series: 'ringcache_pools_evicts{job="ringcache", instance="a:9150", pool="pages"}'
        values: 1x60
      - series: 'ringcache_pools_items{job="ringcache", instance="a:9150", pool="pages"}'
        values: 1000x60
      - series: 'ringcache_pools_evictions_total{job="ringcache", instance="a:9150", pool="pages"}'
        values: 0+200x60
      - series: 'ringcache_pools_items{job="ringcache", instance="a:9150", pool="calm"}'
        values: 1000x60
      - series: 'ringcache_pools_evictions_total{job="ringcache", instance="a:9150", pool="calm"}'
        values: 0+20x60
    promql_expr_test:
      - expr: count by (alertname, pool) (ALERTS{alertstate="firing"})
        eval_time: 50m
        exp_samples:
          - labels: '{alertname="RingcachePoolRefusesWrites", pool="sessions"}'
            value: 1
          - labels: '{alertname="RingcachePoolNearlyFull", pool="sessions"}'
            value: 1
          - labels: '{alertname="RingcachePoolTooSmall", pool="pages"}'
            value: 1

  - name: two nodes are nearly full, and one of them can evict
    interval: 1m
    input_series:
      - series: 'memcached_limit_bytes{job="ringcache", instance="a:9150"}'
        values: 100x30
      - series: 'ringcache_pools_bytes{job="ringcache", instance="a:9150", pool="default"}'
        values: 50x30
      - series: 'ringcache_pools_evicts{job="ringcache", instance="a:9150", pool="default"}'
        values: 0x30
      - series: 'ringcache_pools_bytes{job="ringcache", instance="a:9150", pool="sessions"}'
        values: 30x30
      - series: 'ringcache_pools_evicts{job="ringcache", instance="a:9150", pool="sessions"}'
        values: 0x30
      - series: 'memcached_limit_bytes{job="ringcache", instance="b:9150"}'
        values: 100x30
      - series: 'ringcache_pools_bytes{job="ringcache", instance="b:9150", pool="default"}'
        values: 10x30
      - series: 'ringcache_pools_evicts{job="ringcache", instance="b:9150", pool="default"}'
        values: 0x30
      - series: 'ringcache_pools_bytes{job="ringcache", instance="b:9150", pool="pages"}'
        values: 85x30
      - series: 'ringcache_pools_evicts{job="ringcache", instance="b:9150", pool="pages"}'
        values: 1x30
    promql_expr_test:
      - expr: count by (alertname, instance) (ALERTS{alertstate="firing"})
        eval_time: 20m
        exp_samples:
          - labels: '{alertname="RingcacheNearlyFull", instance="a:9150"}'
            value: 1

  - name: one node keeps running slow commands
    interval: 1m
    input_series:
      - series: 'ringcache_slow_requests_total{job="ringcache", instance="a:9150"}'
        values: 0+30x30
      - series: 'ringcache_slow_requests_total{job="ringcache", instance="b:9150"}'
        values: 0+2x30
    promql_expr_test:
      - expr: count by (alertname) (ALERTS{alertstate="firing"})
        eval_time: 25m
        exp_samples:
          - labels: '{alertname="RingcacheSlowCommands"}'
            value: 1

  - name: one node waits for a restart, and another ignores a setting
    interval: 1m
    input_series:
      - series: 'ringcache_config_restart_needed{job="ringcache", instance="a:9150"}'
        values: 1+0x70
      - series: 'ringcache_config_ignored{job="ringcache", instance="b:9150"}'
        values: 1+0x30 0+0x40
    promql_expr_test:
      - expr: count by (alertname) (ALERTS{alertstate="firing"})
        eval_time: 20m
        exp_samples:
          - labels: '{alertname="RingcacheSettingIgnored"}'
            value: 1
      - expr: count by (alertname) (ALERTS{alertstate="firing"})
        eval_time: 65m
        exp_samples:
          - labels: '{alertname="RingcacheRestartPending"}'
            value: 1

  - name: clients stop sending requests
    interval: 1m
    input_series:
      - series: 'ringcache_request_duration_seconds_count{job="ringcache", instance="a:9150", request="other"}'
        values: 0+60000x120 7200000+600x40
    promql_expr_test:
      - expr: count by (alertname) (ALERTS{alertstate="firing"})
        eval_time: 115m
        exp_samples: []
      - expr: count by (alertname) (ALERTS{alertstate="firing"})
        eval_time: 135m
        exp_samples:
          - labels: '{alertname="RingcacheTrafficDropped"}'
            value: 1

  - name: traffic drops at the same time as yesterday
    interval: 1m
    input_series:
      - series: 'ringcache_request_duration_seconds_count{job="ringcache", instance="a:9150", request="other"}'
        values: 0+60000x120 7200000+600x1200 7920000+60000x238 22200000+600x60
    promql_expr_test:
      - expr: count by (alertname) (ALERTS{alertstate="firing"})
        eval_time: 1575m
        exp_samples: []

  - name: a region is down for longer than max-stale
    interval: 5m
    input_series:
      - series: 'ringcache_regions_state{job="ringcache", instance="a:9150", pool="pages", source="east", state="down"}'
        values: 0 0 0 1+0x12 0+0x20
      - series: 'ringcache_regions_max_stale_seconds{job="ringcache", instance="a:9150", pool="pages", source="east"}'
        values: 3000+0x36
      - series: 'ringcache_regions_lag_seconds{job="ringcache", instance="a:9150", pool="pages", source="east"}'
        values: 0 0 0 300+300x8 0 300 600 900 0+0x20
      - series: 'ringcache_regions_outage_seconds{job="ringcache", instance="a:9150", pool="pages", source="east"}'
        values: 0 0 0 300+300x12 0+0x20
      - series: 'ringcache_regions_flushes_total{job="ringcache", instance="a:9150", pool="pages", source="east"}'
        values: 0+0x11 1+0x3 2+0x20
      - series: 'ringcache_regions_gaps_total{job="ringcache", instance="a:9150", pool="pages", source="east"}'
        values: 0+0x15 1+0x20
    promql_expr_test:
      - expr: count by (alertname) (ALERTS{alertstate="firing"})
        eval_time: 10m
        exp_samples: []
      - expr: count by (alertname) (ALERTS{alertstate="firing"})
        eval_time: 25m
        exp_samples:
          - labels: '{alertname="RingcacheRegionUnreachable"}'
            value: 1
      - expr: count by (alertname) (ALERTS{alertstate="firing"})
        eval_time: 40m
        exp_samples:
          - labels: '{alertname="RingcacheRegionUnreachable"}'
            value: 1
          - labels: '{alertname="RingcacheRegionFlushImminent"}'
            value: 1
      - expr: count by (alertname) (ALERTS{alertstate="firing"})
        eval_time: 65m
        exp_samples:
          - labels: '{alertname="RingcacheRegionUnreachable"}'
            value: 1
          - labels: '{alertname="RingcacheRegionFlushImminent"}'
            value: 1
          - labels: '{alertname="RingcacheRegionFlushed"}'
            value: 1
      - expr: count by (alertname) (ALERTS{alertstate="firing"})
        eval_time: 85m
        exp_samples:
          - labels: '{alertname="RingcacheRegionFlushed"}'
            value: 1
      - expr: count by (alertname) (ALERTS{alertstate="firing"})
        eval_time: 175m
        exp_samples: []

  - name: a follower lags, though the source streams
    interval: 5m
    input_series:
      - series: 'ringcache_regions_max_stale_seconds{job="ringcache", instance="a:9150", pool="pages", source="east"}'
        values: 60+0x5
      - series: 'ringcache_regions_lag_seconds{job="ringcache", instance="a:9150", pool="pages", source="east"}'
        values: 0.3 29 31 31 0.3 0.3
      - series: 'ringcache_regions_outage_seconds{job="ringcache", instance="a:9150", pool="pages", source="east"}'
        values: 0+0x5
    promql_expr_test:
      - expr: count by (alertname) (ALERTS{alertstate="firing"})
        eval_time: 5m
        exp_samples: []
      - expr: count by (alertname) (ALERTS{alertstate="firing"})
        eval_time: 15m
        exp_samples:
          - labels: '{alertname="RingcacheRegionFlushImminent"}'
            value: 1
      - expr: count by (alertname) (ALERTS{alertstate="firing"})
        eval_time: 25m
        exp_samples: []

  - name: a gap with max-stale=off
    interval: 5m
    input_series:
      - series: 'ringcache_regions_max_stale_seconds{job="ringcache", instance="a:9150", pool="pages", source="east"}'
        values: 0+0x10
      - series: 'ringcache_regions_lag_seconds{job="ringcache", instance="a:9150", pool="pages", source="east"}'
        values: 100+0x10
      - series: 'ringcache_regions_outage_seconds{job="ringcache", instance="a:9150", pool="pages", source="east"}'
        values: 0+0x10
      - series: 'ringcache_regions_gaps_total{job="ringcache", instance="a:9150", pool="pages", source="east"}'
        values: 0+0x5 1+0x5
    promql_expr_test:
      - expr: count by (alertname) (ALERTS{alertstate="firing"})
        eval_time: 20m
        exp_samples: []
      - expr: count by (alertname) (ALERTS{alertstate="firing"})
        eval_time: 35m
        exp_samples:
          - labels: '{alertname="RingcacheRegionGap"}'
            value: 1

  - name: the clock of a source falls behind
    interval: 1m
    input_series:
      - series: 'ringcache_regions_clock_offset_seconds{job="ringcache", instance="a:9150", pool="pages", source="east"}'
        values: -0.05+0x10 -0.2+0x10
    promql_expr_test:
      - expr: count by (alertname) (ALERTS{alertstate="firing"})
        eval_time: 10m
        exp_samples: []
      - expr: count by (alertname) (ALERTS{alertstate="firing"})
        eval_time: 20m
        exp_samples:
          - labels: '{alertname="RingcacheRegionClockOffset"}'
            value: 1

  - name: a young region log is short, and later one that overflows
    interval: 1m
    input_series:
      - series: 'ringcache_regions_max_stale_seconds{job="ringcache", instance="a:9150", pool="pages", source="east"}'
        values: 300+0x50
      - series: 'ringcache_regions_log_reach_seconds{job="ringcache", instance="a:9150"}'
        values: 100+0x50
      - series: 'ringcache_regions_log_overwritten_total{job="ringcache", instance="a:9150"}'
        values: 0+0x20 1000+1000x30
    promql_expr_test:
      - expr: count by (alertname) (ALERTS{alertstate="firing"})
        eval_time: 20m
        exp_samples: []
      - expr: count by (alertname) (ALERTS{alertstate="firing"})
        eval_time: 40m
        exp_samples:
          - labels: '{alertname="RingcacheRegionLogTooShort"}'
            value: 1

  - name: users files that stay different, and one that is being copied
    interval: 1m
    input_series:
      - series: 'ringcache_problem{job="forgotten", cause="users_differ", severity="warning"}'
        values: 1x20
      - series: 'ringcache_problem{job="edited", cause="users_file_ignored", severity="warning"}'
        values: 1x20
      - series: 'ringcache_problem{job="copying", cause="users_differ", severity="warning"}'
        values: 0x16 1x3
    promql_expr_test:
      - expr: count by (alertname, job) (ALERTS{alertstate="firing"})
        eval_time: 20m
        exp_samples:
          - labels: '{alertname="RingcacheUsersDiffer", job="forgotten"}'
            value: 1
          - labels: '{alertname="RingcacheUsersDiffer", job="edited"}'
            value: 1

  - name: a stop that stays blocked, and one that waits for its turn
    interval: 1m
    input_series:
      - series: 'ringcache_problem{job="stuck", cause="stop_blocked", severity="warning"}'
        values: 1x10
      - series: 'ringcache_problem{job="turn", cause="stop_blocked", severity="warning"}'
        values: 0x7 1x2
    promql_expr_test:
      - expr: count by (alertname, job) (ALERTS{alertstate="firing"})
        eval_time: 10m
        exp_samples:
          - labels: '{alertname="RingcacheStopBlocked", job="stuck"}'
            value: 1
