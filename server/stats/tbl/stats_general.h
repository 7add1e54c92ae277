/* server/stats/tbl/stats_general.h: the figures of `stats`. Names and order are memcached's; this server's own stand
 * last.
 *
 * Rows are those of server/stats/stats.h, and
 *
 *	COUNTED(name)            the counter of that name (server/core/tbl/counters.h), summed over all workers
 *	COUNTED_IF(shown, name)  the same, told only where SHOWN is true
 *
 * Values are expressions over SERVER, SUM (struct counters), LISTEN (struct accept_stats), STORE (struct store_stats),
 * WATCH (struct watch_stats), USAGE (struct rusage), COMPRESSED and BUFFER (for one text). Names of parts that memcached may be
 * built without are left out.
 */
STAT(pid, GAUGE, "number", (uint64_t)getpid(), "process ID")
STAT(uptime, GAUGE, "seconds", clock_uptime(server->clock), "time since the process started")
STAT(time, GAUGE, "seconds", (uint64_t)clock_wall(server->clock), "current Unix time")
STAT_TEXT(version, TEXT, "", slice_of_string(SERVER_VERSION),
    "memcached version that this server is compatible with")
STAT_TEXT(libevent, TEXT, "", slice_of_string(event_get_version()), "version of libevent")
STAT(pointer_size, GAUGE, "bits", 8 * sizeof(void *), "size of a pointer")
STAT_TEXT(
    rusage_user, COUNTER, "seconds", decimal_of(&usage.ru_utime, buffer), "CPU time in user mode")
STAT_TEXT(rusage_system, COUNTER, "seconds", decimal_of(&usage.ru_stime, buffer),
    "CPU time in the kernel")

STAT(max_connections, GAUGE, "connections", load_relaxed(&server->settings->conn_limit),
    "maximum client connections (-c)")
STAT(curr_connections, GAUGE, "connections", workers_connections(server), "open client connections")
COUNTED(total_connections)
STAT(rejected_connections, COUNTER, "connections", listen.rejected,
    "connections rejected because of the connection limit")
STAT(connection_structures, GAUGE, "connections", workers_connections(server),
    "allocated connection structures, equal to open connections")
STAT_ABSENT(
    response_obj_oom, COUNTER, "connections", "connections closed for lack of a response object")
STAT_ABSENT(response_obj_count, GAUGE, "objects", "response objects in use")
STAT_ABSENT(response_obj_bytes, GAUGE, "bytes", "memory used by response objects")
STAT(read_buf_count, GAUGE, "buffers", pools(server).count,
    "input and output buffers in use by connections")
STAT(read_buf_bytes, GAUGE, "bytes", pools(server).bytes, "memory used by all connection buffers")
STAT(read_buf_bytes_free, GAUGE, "bytes", pools(server).bytes_free,
    "memory in unused connection buffers")
COUNTED(read_buf_oom)
STAT_ABSENT(
    reserved_fds, GAUGE, "files", "file descriptors reserved for purposes other than connections")

STAT(cmd_get, COUNTER, "keys", sum.get_hits + sum.get_misses, "keys requested by read commands")
COUNTED(cmd_set)
COUNTED(cmd_flush)
COUNTED(cmd_touch)
COUNTED(cmd_meta)
COUNTED(get_hits)
COUNTED(get_misses)
STAT(get_expired, COUNTER, "keys", store.found_expired, "lookups that found an expired item")
STAT(get_flushed, COUNTER, "keys", store.found_flushed, "lookups that found a flushed item")
COUNTED(delete_misses)
COUNTED(delete_hits)
COUNTED(incr_misses)
COUNTED(incr_hits)
COUNTED(decr_misses)
COUNTED(decr_hits)
COUNTED(cas_misses)
COUNTED(cas_hits)
COUNTED(cas_badval)
COUNTED(touch_hits)
COUNTED(touch_misses)
COUNTED(store_too_large)
COUNTED(store_no_memory)
COUNTED(auth_cmds)
COUNTED(auth_errors)

COUNTED_IF(load_relaxed(&server->settings->idle_timeout) > 0, idle_kicks)
COUNTED(bytes_read)
COUNTED(bytes_written)
STAT(limit_maxbytes, GAUGE, "bytes", store.memory_limit, "memory limit for items (-m)")
STAT(memory_configured_bytes, GAUGE, "bytes", container.configured,
    "memory limit for items before it was fitted to the container")
STAT(memory_container_bytes, GAUGE, "bytes", container.memory, "memory limit of the cgroup, or 0")
STAT(memory_needed_bytes, GAUGE, "bytes", container.needed,
    "memory limit of the cgroup that the server needs when it is full")
STAT(memory_limit_max_bytes, GAUGE, "bytes", store_limit_max(server->store),
    "highest memory limit that can be set without a restart (--max-memory-limit)")
STAT(memory_ceiling_bytes, GAUGE, "bytes", store.memory_ceiling,
    "item memory that replication and the load of a journal may use (--memory-ceiling), or 0")
STAT(memory_above_limit_bytes, GAUGE, "bytes", store.memory_above_limit,
    "item memory in use above the memory limit")
STAT(latest_expiry, GAUGE, "seconds",
    (uint64_t)(clock_epoch_ms(server->clock) / 1000) + STORE_EXPTIME_MAX,
    "Unix time to which a later expiry of a key is shortened")
STAT(reserve_bytes, GAUGE, "bytes", store.reserve_bytes,
    "memory with which admitted transactions can finish in a full pool")
STAT(reserve_used_bytes, GAUGE, "bytes", store.reserve_used, "the part of that reserve in use")
STAT(reserve_exhausted, COUNTER, "writes", store.reserve_exhausted,
    "writes of admitted transactions that failed because the reserve was used up")
STAT(accepting_conns, GAUGE, "flag", listen.accepting, "1 while new connections are accepted")
STAT(listen_disabled_num, COUNTER, "times", listen.disabled_num,
    "times the server stopped accepting connections because of the limit")
STAT(time_in_listen_disabled_us, COUNTER, "microseconds", listen.disabled_us,
    "time spent not accepting connections")
STAT(threads, GAUGE, "threads", server->worker_count, "worker threads")
COUNTED(conn_yields)
STAT(blocked_clients, GAUGE, "connections", load_relaxed(&server->blocked_clients),
    "Redis clients that are waiting in a blocking command")
COUNTED(blocked_wakeups)
COUNTED(pops_undelivered)
COUNTED(expired_fields)
COUNTED(lock_waits)
COUNTED(txn_commits)
COUNTED(txn_conflicts)
COUNTED(txn_failures)
COUNTED(scripts_run)
COUNTED(scripts_stopped)
COUNTED(scripts_refused)

STAT(hash_power_level, GAUGE, "power of 2", power_of(store.index_buckets *BUCKET_ITEMS),
    "size that memcached's hash table would have")
STAT(hash_bytes, GAUGE, "bytes", store.index_bytes, "memory used by the hash table")
STAT_ABSENT(hash_is_expanding, GAUGE, "flag", "1 while the hash table grows")
STAT(slab_reassign_rescues, COUNTER, "items", store.rescued,
    "items rescued from pages that moved to another slab class, or compacted")
STAT(slab_reassign_chunk_rescues, COUNTER, "chunks", store.rescued_pieces,
    "chunks of large items rescued from moved pages, or compacted")
STAT(slab_reassign_inline_reclaim, COUNTER, "items", store.reclaimed_in_moves,
    "expired or flushed items reclaimed from moved pages")
STAT(slab_reassign_busy_items, COUNTER, "items", store.busy_in_moves,
    "busy items that delayed a page move")
STAT_ABSENT(slab_reassign_busy_deletes, COUNTER, "items", "items deleted because they stayed busy")
STAT_ABSENT(slab_reassign_busy_nomem, COUNTER, "items",
    "items that could not be rescued for lack of memory")
STAT_TEXT(slab_reassign_last_busy_status, TEXT, "", SLICE_LITERAL("none"),
    "most recent reason for a busy item")
STAT(slab_reassign_running, GAUGE, "flag", store.moving, "1 while a page is being moved")
STAT(slabs_moved, COUNTER, "pages", store.pages_moved, "pages moved between slab classes")
STAT_ABSENT(lru_crawler_running, GAUGE, "flag", "1 while the crawler runs")
STAT_ABSENT(lru_crawler_starts, COUNTER, "times", "crawler runs")
STAT_ABSENT(lru_maintainer_juggles, COUNTER, "times", "LRU maintainer runs")
STAT_ABSENT(malloc_fails, COUNTER, "times", "failed allocations outside item memory")
STAT_ABSENT(
    log_worker_dropped, COUNTER, "lines", "watch events dropped because a worker's buffer was full")
STAT(log_worker_written, COUNTER, "lines", watch.lines, "watch events generated")
STAT(log_watcher_skipped, COUNTER, "lines", watch.skipped,
    "watch events skipped because a watcher read too slowly")
STAT(log_watcher_sent, COUNTER, "lines", watch.sent, "watch events sent")
STAT(log_watchers, GAUGE, "connections", watch.watchers, "connected watchers")
STAT_ABSENT(unexpected_napi_ids, COUNTER, "connections",
    "connections from a receive queue that has no assigned thread")
STAT_ABSENT(round_robin_fallback, COUNTER, "connections",
    "connections assigned round-robin because of an unexpected NAPI ID")

STAT(bytes, GAUGE, "bytes", store.bytes, "memory used by items, including headers")
STAT(curr_items, GAUGE, "items", store.items, "items")
STAT(total_items, COUNTER, "items", store.total_items, "items stored since startup")
STAT(slab_global_page_pool, GAUGE, "pages",
    store.page_size == 0 ? 0 : store.memory_free / store.page_size,
    "pages not assigned to a slab class")
STAT(slab_classes_split, GAUGE, "classes", store.classes_split,
    "large slab classes that are split, so that several workers can write to them at once")
STAT(expired_unfetched, COUNTER, "items", store.expired_unfetched,
    "expired items that were never read")
STAT(evicted_unfetched, COUNTER, "items", store.evicted_unfetched,
    "evicted items that were never read")
STAT(evicted_active, COUNTER, "items", store.evicted_active,
    "evicted items that were recently read more than once")
STAT(evictions, COUNTER, "items", store.evictions, "items evicted to free memory")
STAT(reclaimed, COUNTER, "items", store.reclaimed - store.walked,
    "expired items reclaimed by requests and evictions")
STAT(crawler_reclaimed, COUNTER, "items", store.walked, "expired items reclaimed in the background")
STAT_ABSENT(crawler_items_checked, COUNTER, "items", "items checked by the crawler")
STAT_ABSENT(lrutail_reflocked, COUNTER, "items", "items at the tail of a queue that were in use")
STAT_ABSENT(moves_to_cold, COUNTER, "items", "items moved to the cold queue")
STAT_ABSENT(moves_to_warm, COUNTER, "items", "items moved to the warm queue")
STAT_ABSENT(moves_within_lru, COUNTER, "items", "items moved to the front of their queue")
STAT(direct_reclaims, COUNTER, "items", store.direct_reclaims,
    "evictions that a request had to wait for")
STAT_ABSENT(lru_bumps_dropped, COUNTER, "items", "LRU bumps that were dropped")
STAT(ghost_hits, COUNTER, "items", store.ghost_hits,
    "items stored again soon after their key was evicted")
STAT(promotions, COUNTER, "items", store.promotions,
    "new items promoted to the main queue because they were read")
STAT(read_retries, COUNTER, "times", store.read_retries, "lock-free reads that had to be retried")
COUNTED(slow_requests)
COUNTED(slow_waits)
STAT(ready, GAUGE, "number", health_passes_probe(c->worker->server, health.state),
    "1 if the node is ready, as /readyz reports it, otherwise 0")
STAT_TEXT(
    health, TEXT, "", slice_of_string(health_name(health.state)), "ok, or the name of the fault")
STAT_TEXT(release, TEXT, "", slice_of_string(PACKAGE_VERSION), "Ringcache release")
STAT(audited_keys, COUNTER, "keys", audited_keys_count(server->audited),
    "key accesses logged because of --audit-keys")
STAT(config_reloads, COUNTER, "times", load_relaxed(&server->settings->config_reloads),
    "attempts to reload the configuration file")
STAT(config_reload_failed, GAUGE, "number", load_relaxed(&server->settings->config_reload_failed),
    "1 if the last reload of the configuration file failed, otherwise 0")
STAT(config_restart_needed, GAUGE, "options",
    load_relaxed(&server->settings->config_restart_needed),
    "options that changed in the configuration file or with ringctl config, and need a restart")
STAT(config_ignored, GAUGE, "options", load_relaxed(&server->settings->config_ignored),
    "values of ringctl config set that this node ignores")
STAT(log_lines_dropped, COUNTER, "lines", log_dropped(),
    "log lines dropped because stderr or syslog was blocked or failed")
STAT(last_backup_timestamp, GAUGE, "seconds", load_relaxed(&server->last_backup),
    "Unix time at which the last backup was completed, or 0 if none was since the process started")
COUNTED(cmd_flush_prefix)
STAT(flush_marks, GAUGE, "number", store_flush_stats(server->store).marks,
    "prefix and database flushes that the node remembers; at 65536, new ones are refused")
STAT(flush_marks_sweeping, GAUGE, "number", store_flush_stats(server->store).active,
    "prefix and database flushes whose items are still being freed")
STAT(compressed_items, GAUGE, "items", compressed.items, "items that are stored compressed")
STAT(compressed_bytes, GAUGE, "bytes", compressed.stored_bytes, "size of the compressed values")
STAT(compressed_plain_bytes, GAUGE, "bytes", compressed.plain_bytes,
    "size of the compressed values before compression")
STAT(compressions, COUNTER, "items", compressed.n.compressions, "items that were compressed")
STAT(compressions_by_writers, COUNTER, "items", compressed.n.by_writers,
    "items that a write had to compress, because the background thread was behind")
STAT(compression_rejections, COUNTER, "times", compressed.n.rejections,
    "attempts to compress a value that saved less than a quarter")
STAT(compression_expansions, COUNTER, "items", compressed.n.expansions,
    "compressed items that became plain again because they were read often")
STAT(compression_trainings, COUNTER, "times", compressed.n.trainings,
    "dictionaries trained, including those that were no improvement")
STAT(compression_dictionaries, GAUGE, "number", compressed.dictionaries, "dictionaries in use")
STAT(compression_dictionary_bytes, GAUGE, "bytes", compressed.dictionary_bytes,
    "memory of the dictionaries, in addition to -m")
STAT(refused_writes, COUNTER, "commands", counters_refused_writes(&sum),
    "writes refused because of full memory, the disk or too few replicas")
STAT(failed_requests, COUNTER, "requests", counters_failed_requests(&sum),
    "requests that failed through no fault of the client, including refused writes")
