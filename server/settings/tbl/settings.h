/* server/settings/tbl/settings.h: every setting of the server, once. The command line, --help, the manual page and
 * `stats settings` follow from these rows; the order is the one of memcached's `stats settings`.
 *
 * SETTING(symbol, kind, place, effect, letter, name, default, min, max, unit, stat, refusal, text)
 *
 * symbol   the field in struct settings
 * kind     BOOL    a flag: giving it turns the default round; suboptions and our own take no_name or no-name
 *          SWITCH  a BOOL that stats print as on or off
 *          COUNT   a flag that counts how often it is given
 *          I32 U32 OCTAL CHAR DOUBLE DOUBLE3   numbers (stats print 2 or 3 decimals of the last two)
 *          SIZE    bytes; a plain number counts in UNIT, a suffix k, m or g says it itself
 *          STRING  text, NULL as default
 *          LIST    a STRING that grows by a comma and the new text each time it is given
 *          an enumeration: its name in capitals, see CHOICES in server/settings/settings.c
 * place    OPTION  memcached's: -letter and --name
 *          SUB     memcached's: -o name or name=value
 *          OWN     --name, which memcached does not have (OWNSUB: the same as a suboption)
 *          STATE   no option at all: what the server itself changes and stats show among the settings
 * effect   ACTS    does what it says
 *          LIVE    the same, and a reload applies a change: read it with load_relaxed, and see server/main/process_reload.c
 *          COMPAT  accepted for compatibility, no effect
 *          UNNAMED the same, and --help does not name it: by these names others tell a memcached that was built with the part
 *          ABSENT  refused: its absence would deceive (no TLS where TLS was asked for)
 * min, max inclusive; of a DOUBLE the minimum is exclusive
 * unit     what a number counts, or what a STRING is; help shows it as the option's argument
 * stat     its name in `stats settings`, NULL where memcached does not print it
 * refusal  memcached's message for a value out of range, NULL = one made from the row; one that says "greater than"
 *          is not used for values above the range
 */
#define MIB (1024.0 * 1024)

SETTING(memory_limit, SIZE, OPTION, LIVE, 'm', "memory-limit", 64 << 20, 1 * MIB, 16.0 * MIB * MIB,
    "megabytes", "maxbytes", NULL, "memory limit for items")
SETTING(conn_limit, U32, OPTION, LIVE, 'c', "conn-limit", 1024, 1, INT32_MAX, "connections",
    "maxconns", "Maximum connections must be greater than 0",
    "maximum number of simultaneous connections")
SETTING(port, I32, OPTION, ACTS, 'p', "port", 11211, -1, 65535, "port", "tcpport",
    "ERROR: Invalid port number %s.", "TCP port to listen on; 0 disables TCP, -1 picks a free port")
SETTING(udp_port, I32, OPTION, ACTS, 'U', "udp-port", 0, -1, 65535, "port", "udpport",
    "ERROR: Invalid port number %s.",
    "UDP is not supported; a port other than 0 is ignored with a warning")
SETTING(listen, LIST, OPTION, ACTS, 'l', "listen", NULL, 0, 0, "address", "inter", NULL,
    "comma-separated addresses to listen on: host, host:port or [v6]:port. Prefix an address with proto[ascii]:, proto[binary]:, "
    "proto[memcached]:, proto[resp]: or proto[negotiating]: to set its protocol, with tag[name]: to tag it, or with optional: to skip it if the machine lacks it (default: all interfaces)")
SETTING(verbosity, COUNT, OPTION, LIVE, 'v', "verbose", 0, 0, 3, "level", "verbosity", NULL,
    "log more detail: -v adds events, -vv also adds connections, commands and replies")
SETTING(oldest_live, U32, STATE, ACTS, 0, NULL, 0, 0, UINT32_MAX, "seconds", "oldest", NULL,
    "when the last flush_all took effect")
SETTING(evictions, SWITCH, OPTION, ACTS, 'M', "disable-evictions", true, 0, 0, "", "evictions",
    NULL,
    "return an error when memory is full instead of evicting (the same as --eviction=noeviction)")
SETTING(unix_socket, STRING, OPTION, ACTS, 's', "unix-socket", NULL, 0, 0, "file", "domain_socket",
    NULL, "listen on this Unix socket instead of TCP; the socket is created as the -u user")
SETTING(unix_mask, OCTAL, OPTION, ACTS, 'a', "unix-mask", 0700, 0, 0777, "mode", "umask", NULL,
    "permissions of the Unix socket, in octal")
SETTING(shutdown_command, BOOL, OPTION, LIVE, 'A', "enable-shutdown", false, 0, 0, "",
    "shutdown_command", NULL, "allow clients to stop the server with the shutdown command")
SETTING(growth_factor, DOUBLE, OPTION, ACTS, 'f', "slab-growth-factor", 1.08, 1.0, 1024.0, "factor",
    "growth_factor", "Factor must be greater than 1",
    "chunk size growth factor between slab classes (default: built-in classes, about 1.08 apart)")
SETTING(chunk_size, U32, OPTION, ACTS, 'n', "slab-min-size", 48, 1, 524288, "bytes", "chunk_size",
    "Chunk size must be greater than 0",
    "minimum space allocated for key, value and flags; values above 4096 are treated as 4096")
SETTING(threads, U32, OPTION, ACTS, 't', "threads", 4, 1, 250, "threads", "num_threads",
    "Number of threads must be greater than 0", "number of worker threads")
SETTING(threads_per_udp, U32, STATE, ACTS, 0, NULL, 0, 0, UINT32_MAX, "threads",
    "num_threads_per_udp", NULL, "always 0, because UDP is not supported")
SETTING(prefix_delimiter, CHAR, OPTION, ACTS, 'D', "prefix-delimiter", ':', 0, 0, "character",
    "stat_key_prefix", "No delimiter specified",
    "delimiter between a key's prefix and the rest; also enables per-prefix statistics, like \"stats detail on\"")
SETTING(detail_enabled, BOOL, STATE, ACTS, 0, NULL, false, 0, 0, "", "detail_enabled", NULL,
    "whether per-prefix statistics are collected")
SETTING(reqs_per_event, U32, OPTION, LIVE, 'R', "max-reqs-per-event", 20, 1, INT32_MAX, "requests",
    "reqs_per_event", "Number of requests per event must be greater than 0",
    "maximum requests to process from one connection before serving other connections")
SETTING(cas, BOOL, OPTION, ACTS, 'C', "disable-cas", true, 0, 0, "", "cas_enabled", NULL,
    "disable CAS: tokens are not reported and cas never stores (this saves no memory)")
SETTING(backlog, U32, OPTION, ACTS, 'b', "listen-backlog", 1024, 0, INT32_MAX, "connections",
    "tcp_backlog", NULL, "length of the queue of connections waiting to be accepted")
SETTING(protocol, PROTOCOL, OPTION, ACTS, 'B', "protocol", BINDING_AUTO, 0, 0, "name",
    "binding_protocol",
    "Invalid value for binding protocol: %s\n -- should be one of auto, binary, or ascii\n"
    " -- or resp (only Redis clients), or memcached (no Redis clients)",
    "protocol to accept")
SETTING(sasl, BOOL, OPTION, ACTS, 'S', "enable-sasl", false, 0, 0, "", "auth_enabled_sasl", NULL,
    "require SASL authentication and refuse the text protocol. Redis clients must send AUTH. The users are those of saslpasswd2, or of the file of user:password lines in MEMCACHED_SASL_PWDB. See also --users")
SETTING(auth_file, STRING, OPTION, ACTS, 'Y', "auth-file", NULL, 0, 0, "file", "auth_enabled_ascii",
    NULL,
    "require authentication against this file of user:password lines and refuse the binary protocol. Redis clients must send AUTH. SIGHUP reloads the file. See also --users")
SETTING(item_size_max, SIZE, OPTION, ACTS, 'I', "max-item-size", 1 << 20, 0, 1024 * 1024 * MIB,
    "bytes", "item_size_max", NULL, "maximum item size, from 1k to 1024m")
SETTING(maxconns_fast, BOOL, SUB, LIVE, 0, "maxconns_fast", true, 0, 0, "", "maxconns_fast", NULL,
    "reject connections above the limit with an error; with no_maxconns_fast they wait instead")
SETTING(hashpower, U32, SUB, ACTS, 0, "hashpower", 0, 12, 32, "power of 2", "hashpower_init",
    "Initial hashtable multiplier of %s is not between 12 and 32",
    "initial capacity of the hash table, as a power of two; the table grows automatically")
SETTING(hashexpand, BOOL, SUB, COMPAT, 0, "hashexpand", true, 0, 0, "", NULL, NULL,
    "allow the hash table to grow")
SETTING(slab_reassign, BOOL, SUB, COMPAT, 0, "slab_reassign", true, 0, 0, "", "slab_reassign", NULL,
    "allow pages to move between slab classes")
SETTING(slab_automove, U32, SUB, LIVE, 0, "slab_automove", 1, 0, 2, "level", "slab_automove",
    "slab_automove must be between 0 and 2",
    "rebalance pages between slab classes automatically; 0 disables rebalancing")
SETTING(slab_automove_ratio, DOUBLE, SUB, COMPAT, 0, "slab_automove_ratio", 0.8, 0, 1, "ratio",
    "slab_automove_ratio", "slab_automove_ratio must be > 0 and < 1",
    "age ratio at which pages move")
SETTING(slab_automove_window, U32, SUB, COMPAT, 0, "slab_automove_window", 10, 3, INT32_MAX,
    "seconds", "slab_automove_window", "slab_automove_window must be > 2",
    "time window of the slab rebalancer")
SETTING(slab_chunk_max, SIZE, SUB, COMPAT, 0, "slab_chunk_max", 512 << 10, 1024, 1024 * MIB,
    "kilobytes", "slab_chunk_max", "could not parse argument to slab_chunk_max",
    "maximum chunk size")
SETTING(slab_sizes, STRING, SUB, COMPAT, 0, "slab_sizes", NULL, 0, 0, "sizes", NULL, NULL,
    "chunk sizes, separated by dashes")
SETTING(chunked_items, BOOL, SUB, COMPAT, 0, "chunked_items", true, 0, 0, "", NULL, NULL,
    "chain chunks for large items")
SETTING(lru_crawler, BOOL, SUB, COMPAT, 0, "lru_crawler", true, 0, 0, "", "lru_crawler", NULL,
    "free expired items in the background (always done here)")
SETTING(lru_crawler_sleep, U32, SUB, COMPAT, 0, "lru_crawler_sleep", 100, 0, 1000000,
    "microseconds", "lru_crawler_sleep", "LRU crawler sleep must be between 0 and 1 second",
    "crawler pause between items")
SETTING(lru_crawler_tocrawl, U32, SUB, COMPAT, 0, "lru_crawler_tocrawl", 0, 0, UINT32_MAX, "items",
    "lru_crawler_tocrawl", "lru_crawler_tocrawl takes a numeric 32bit value",
    "maximum items to crawl per slab class and run")
SETTING(tail_repair_time, U32, SUB, COMPAT, 0, "tail_repair_time", 0, 10, INT32_MAX, "seconds",
    "tail_repair_time", "Cannot set tail_repair_time to less than 10 seconds",
    "age at which a stuck item is freed")
SETTING(flush_enabled, BOOL, OPTION, LIVE, 'F', "disable-flush-all", true, 0, 0, "",
    "flush_enabled", NULL, "disable flush_all, flush_prefix, FLUSHDB and FLUSHALL")
SETTING(dump_enabled, BOOL, OPTION, LIVE, 'X', "disable-dumping", true, 0, 0, "", "dump_enabled",
    NULL,
    "disable stats cachedump, stats bigkeys, stats clients, lru_crawler metadump and backups, and hide keys in stats hotkeys and stats slow")
SETTING(watch_enabled, BOOL, OPTION, LIVE, 'W', "disable-watch", true, 0, 0, "", NULL, NULL,
    "disable the watch command")
SETTING(hash_algorithm, HASH, SUB, COMPAT, 0, "hash_algorithm", HASH_XXH3, 0, 0, "name",
    "hash_algorithm", "Unknown hash_algorithm option (jenkins, murmur3, xxh3)",
    "hash function; xxh3 is always used")
SETTING(lru_maintainer, BOOL, SUB, COMPAT, 0, "lru_maintainer", true, 0, 0, "",
    "lru_maintainer_thread", NULL, "segmented LRU and its background thread")
SETTING(lru_segmented, BOOL, STATE, COMPAT, 0, NULL, true, 0, 0, "", "lru_segmented", NULL,
    "as lru_maintainer")
SETTING(hot_lru_pct, U32, SUB, COMPAT, 0, "hot_lru_pct", 20, 1, 79, "percent", "hot_lru_pct",
    "hot_lru_pct must be > 1 and < 80", "share of the hot LRU")
SETTING(warm_lru_pct, U32, SUB, COMPAT, 0, "warm_lru_pct", 40, 1, 79, "percent", "warm_lru_pct",
    "warm_lru_pct must be > 1 and < 80", "share of the warm LRU")
SETTING(hot_max_factor, DOUBLE, SUB, COMPAT, 0, "hot_max_factor", 0.2, 0, 1e9, "factor",
    "hot_max_factor", "hot_max_factor must be > 0", "idle time at which an item leaves the hot LRU")
SETTING(warm_max_factor, DOUBLE, SUB, COMPAT, 0, "warm_max_factor", 2.0, 0, 1e9, "factor",
    "warm_max_factor", "warm_max_factor must be > 0",
    "idle time at which an item leaves the warm LRU")
SETTING(temp_lru, BOOL, STATE, COMPAT, 0, NULL, false, 0, 0, "", "temp_lru", NULL,
    "whether temporary_ttl was given")
SETTING(temporary_ttl, U32, SUB, COMPAT, 0, "temporary_ttl", 61, 0, UINT32_MAX, "seconds",
    "temporary_ttl", NULL, "items with a shorter TTL go to a separate LRU")
SETTING(idle_timeout, U32, SUB, ACTS, 0, "idle_timeout", 0, 0, INT32_MAX, "seconds", "idle_timeout",
    NULL, "close connections that are idle for this long; 0 disables the timeout")
SETTING(watcher_logbuf_size, SIZE, SUB, ACTS, 0, "watcher_logbuf_size", 256 << 10, 1024, 1024 * MIB,
    "kilobytes", "watcher_logbuf_size", "could not parse argument to watcher_logbuf_size",
    "size of each watcher's output buffer")
SETTING(worker_logbuf_size, SIZE, SUB, COMPAT, 0, "worker_logbuf_size", 64 << 10, 1024, 1024 * MIB,
    "kilobytes", "worker_logbuf_size", "could not parse argument to worker_logbuf_size",
    "size of each worker's buffer for watch events")
SETTING(read_buf_mem_limit, SIZE, SUB, COMPAT, 0, "read_buf_mem_limit", 0, 0, 1024 * MIB * 1024,
    "megabytes", "read_buf_mem_limit", "could not parse argument to read_buf_mem_limit",
    "memory limit for all connection buffers; 0 is unlimited")
SETTING(resp_obj_mem_limit, SIZE, SUB, COMPAT, 0, "resp_obj_mem_limit", 0, 0, 1024 * MIB * 1024,
    "megabytes", NULL, NULL, "deprecated in memcached in favor of read_buf_mem_limit")
SETTING(track_sizes, BOOL, SUB, LIVE, 0, "track_sizes", false, 0, 0, "", "track_sizes", NULL,
    "enable the stats sizes command")
SETTING(inline_ascii_resp, BOOL, SUB, COMPAT, 0, "inline_ascii_resp", false, 0, 0, "",
    "inline_ascii_response", NULL, "store the response header in the item")
SETTING(drop_privileges, BOOL, SUB, ACTS, 0, "drop_privileges", true, 0, 0, "", NULL, NULL,
    "block system calls that the server never needs: running programs, tracing processes, changing users, creating namespaces, mounting and loading modules")
SETTING(relaxed_privileges, BOOL, SUB, COMPAT, 0, "relaxed_privileges", false, 0, 0, "", NULL, NULL,
    "with drop_privileges, keep the privileges that memcached's tests need")
SETTING(modern, BOOL, SUB, ACTS, 0, "modern", false, 0, 0, "", NULL, NULL,
    "use current defaults; no_modern selects the memcached 1.4 defaults that apply here (no_maxconns_fast)")
SETTING(sock_cookie_id, U32, SUB, COMPAT, 0, "sock_cookie_id", 0, 0, UINT32_MAX, "number", NULL,
    NULL, "socket cookie for packet filters")
SETTING(strict, BOOL, OWNSUB, ACTS, 0, "strict", false, 0, 0, "", NULL, NULL,
    "close the connection if an error leaves a data block unread; by default the data is parsed as commands, as in memcached")

SETTING(ext_path, LIST, SUB, ACTS, 0, "ext_path", NULL, 0, 0, "file:size", NULL, NULL,
    "like --flash, but it overwrites any file, and is ignored with a warning if it cannot work. Repeat it for several files")
SETTING(ext_page_size, U32, SUB, UNNAMED, 0, "ext_page_size", 64, 0, INT32_MAX, "megabytes", NULL,
    NULL, "page size of external storage")
SETTING(ext_wbuf_size, U32, SUB, UNNAMED, 0, "ext_wbuf_size", 4, 0, INT32_MAX, "megabytes", NULL,
    NULL, "write buffer of external storage")
SETTING(ext_threads, U32, SUB, UNNAMED, 0, "ext_threads", 1, 0, INT32_MAX, "threads", NULL, NULL,
    "threads of external storage")
SETTING(ext_io_depth, U32, SUB, UNNAMED, 0, "ext_io_depth", 1, 0, INT32_MAX, "requests", NULL, NULL,
    "I/O queue depth of external storage")
SETTING(ext_item_size, U32, SUB, ACTS, 0, "ext_item_size", 512, 0, INT32_MAX, "bytes", NULL,
    NULL, "with ext_path, items of about this size and more move to flash, unless --flash-min is given")
SETTING(ext_item_age, U32, SUB, UNNAMED, 0, "ext_item_age", UINT32_MAX, 0, UINT32_MAX, "seconds",
    NULL, NULL, "items idle for longer go to external storage")
SETTING(ext_low_ttl, U32, SUB, UNNAMED, 0, "ext_low_ttl", 0, 0, UINT32_MAX, "seconds", NULL, NULL,
    "items with a shorter TTL are stored separately in external storage")
SETTING(ext_drop_unread, BOOL, SUB, UNNAMED, 0, "ext_drop_unread", false, 0, 0, "", NULL, NULL,
    "drop unread values in external storage")
SETTING(ext_recache_rate, U32, SUB, UNNAMED, 0, "ext_recache_rate", 2000, 0, UINT32_MAX, "accesses",
    NULL, NULL, "move an item back to memory once per this number of accesses")
SETTING(ext_compact_under, U32, SUB, UNNAMED, 0, "ext_compact_under", 0, 0, UINT32_MAX, "pages",
    NULL, NULL, "free pages at which external storage is compacted")
SETTING(ext_drop_under, U32, SUB, UNNAMED, 0, "ext_drop_under", 0, 0, UINT32_MAX, "pages", NULL,
    NULL, "free pages at which external storage drops items")
SETTING(ext_max_frag, DOUBLE, SUB, UNNAMED, 0, "ext_max_frag", 0.8, 0, 1e9, "ratio", NULL, NULL,
    "fragmentation of external storage")
SETTING(ext_max_sleep, U32, SUB, UNNAMED, 0, "ext_max_sleep", 1000000, 0, UINT32_MAX,
    "microseconds", NULL, NULL, "longest pause of external storage's threads")
SETTING(slab_automove_freeratio, DOUBLE3, SUB, COMPAT, 0, "slab_automove_freeratio", 0.01, 0, 1e9,
    "ratio", "slab_automove_freeratio", "could not parse argument to slab_automove_freeratio",
    "share of memory to keep free")

SETTING(ssl_enabled, BOOL, OPTION, ACTS, 'Z', "enable-ssl", false, 0, 0, "", "ssl_enabled", NULL,
    "enable TLS 1.2 and 1.3 with the certificate in -o ssl_chain_cert. In -l, prefix an address with notls: for plaintext, btls: for "
    "TLS without client certificates, or mtls: to require them")
SETTING(ssl_chain_cert, STRING, SUB, ACTS, 0, "ssl_chain_cert", NULL, 0, 0, "file", NULL, NULL,
    "server certificate, followed by its intermediates (PEM)")
SETTING(ssl_key, STRING, SUB, ACTS, 0, "ssl_key", NULL, 0, 0, "file", NULL, NULL,
    "private key (default: read from the ssl_chain_cert file)")
SETTING(ssl_verify_mode, U32, SUB, ACTS, 0, "ssl_verify_mode", 0, 0, 3, "mode", NULL,
    "Invalid ssl_verify_mode. Use help to see valid options.",
    "client certificates: 0 ignores them, 1 verifies them if presented, 2 and 3 require them")
SETTING(ssl_keyformat, STRING, SUB, ACTS, 0, "ssl_keyformat", NULL, 0, 0, "format", NULL, NULL,
    "format of the key, PEM or DER (default: PEM)")
SETTING(ssl_ciphers, STRING, SUB, ACTS, 0, "ssl_ciphers", NULL, 0, 0, "list", NULL, NULL,
    "allowed ciphers, in the format of openssl-ciphers(1)")
SETTING(ssl_ciphersuites, STRING, OWNSUB, ACTS, 0, "ssl_ciphersuites", NULL, 0, 0, "list", NULL, NULL,
    "allowed cipher suites of TLS 1.3, separated by colons")
SETTING(ssl_ca_cert, STRING, SUB, ACTS, 0, "ssl_ca_cert", NULL, 0, 0, "file", NULL, NULL,
    "CA certificates for verifying clients and peers, with optional CRLs (PEM)")
SETTING(ssl_wbuf_size, U32, SUB, COMPAT, 0, "ssl_wbuf_size", 16, 0, INT32_MAX, "kilobytes", NULL,
    NULL, "TLS output buffer")
SETTING(ssl_session_cache, BOOL, SUB, ACTS, 0, "ssl_session_cache", false, 0, 0, "", NULL, NULL,
    "cache TLS 1.2 sessions for clients without session tickets")
SETTING(ssl_kernel_tls, BOOL, SUB, ACTS, 0, "ssl_kernel_tls", false, 0, 0, "", NULL, NULL,
    "use kernel TLS offload if available")
SETTING(ssl_min_version, STRING, SUB, ACTS, 0, "ssl_min_version", NULL, 0, 0, "version", NULL, NULL,
    "minimum TLS version: 0 to 3 for TLS 1.0 to 1.3 (default: 2)")

SETTING(napi_ids, U32, OPTION, COMPAT, 'N', "napi-ids", 0, 1, INT32_MAX, "number", "num_napi_ids",
    "Maximum number of NAPI IDs must be greater than 0", "number of NAPI identifiers")
SETTING(memory_file, STRING, OPTION, ACTS, 'e', "memory-file", NULL, 0, 0, "file", "memory_file",
    NULL,
    "keep items in this file (on a tmpfs) for a warm restart. Every clean shutdown saves the cache; restoring it also requires <file>.meta")
SETTING(
    daemonize, BOOL, OPTION, ACTS, 'd', "daemon", false, 0, 0, "", NULL, NULL, "run as a daemon")
SETTING(core_dumps, BOOL, OPTION, ACTS, 'r', "enable-coredumps", false, 0, 0, "", NULL, NULL,
    "raise the core file size limit to its maximum")
SETTING(user, STRING, OPTION, ACTS, 'u', "user", NULL, 0, 0, "user", NULL, NULL,
    "run as this user (required when started as root)")
SETTING(lock_memory, BOOL, OPTION, ACTS, 'k', "lock-memory", false, 0, 0, "", NULL, NULL,
    "lock all memory to prevent swapping")
SETTING(large_pages, BOOL, OPTION, ACTS, 'L', "enable-largepages", false, 0, 0, "", NULL, NULL,
    "preallocate all memory, using explicit huge pages if available")
SETTING(pid_file, STRING, OPTION, ACTS, 'P', "pidfile", NULL, 0, 0, "file", NULL, NULL,
    "write the process ID to this file, as the -u user; for use with -d")
SETTING(
    help, BOOL, OPTION, ACTS, 'h', "help", false, 0, 0, "", NULL, NULL, "print this help and exit")
SETTING(license, BOOL, OPTION, ACTS, 'i', "license", false, 0, 0, "", NULL, NULL,
    "print the license and exit")
SETTING(version, BOOL, OPTION, ACTS, 'V', "version", false, 0, 0, "", NULL, NULL,
    "print the version and exit")

SETTING(config, STRING, OWN, ACTS, 0, "config", NULL, 0, 0, "file", NULL, NULL,
    "read options from this file, one per line, such as \"memory-limit 4096\". RINGCACHE_OPT_* variables override the file, and the "
    "command line overrides both. SIGHUP reloads the file")
SETTING(check_config, BOOL, OWN, ACTS, 0, "check-config", false, 0, 0, "", NULL, NULL,
    "check the options and the files that they specify, and exit without opening a port or creating a file")
SETTING(profile, PROFILE, OWN, ACTS, 0, "profile", PROFILE_CACHE, 0, 0, "name", "profile", NULL,
    "choose a set of defaults, each of which an option overrides; --check-config shows the result")
SETTING(redis_conf, STRING, OWN, ACTS, 0, "redis-conf", NULL, 0, 0, "file", NULL, NULL,
    "read settings and users from this redis.conf or valkey.conf, which implies --profile=redis, or redis-cluster if it has cluster-enabled yes. All other options override the file. SIGHUP reloads it")
SETTING(ignore_redis_data, BOOL, OWN, ACTS, 0, "ignore-redis-data", false, 0, 0, "", NULL, NULL,
    "do not load the RDB file or AOF in --data-dir or in Redis' dir at the first start")
SETTING(rdb_file, BOOL, OWN, ACTS, 0, "rdb-file", true, 0, 0, "", NULL, NULL,
    "as a standalone redis-server or valkey-server, write dump.rdb when Redis would")
SETTING(keep_tcp, BOOL, OWN, ACTS, 0, "keep-tcp", false, 0, 0, "", NULL, NULL,
    "with -s, listen on TCP as well as on the Unix socket")
SETTING(protected_mode, BOOL, OWN, ACTS, 0, "protected-mode", false, 0, 0, "", "protected_mode", NULL,
    "serve only clients on loopback addresses and Unix sockets while the server requires no password")
SETTING(share_config, BOOL, OWN, LIVE, 0, "share-config", false, 0, 0, "", NULL, NULL,
    "apply CONFIG SET of maxmemory, maxmemory-policy, maxclients, timeout and the slow log to all nodes, not only to this one")
SETTING(local_settings, BOOL, OWN, ACTS, 0, "local-settings", false, 0, 0, "", NULL, NULL,
    "ignore the cluster-wide values of \"ringctl config set\", and use only this node's own options")
SETTING(config_ignored, U32, STATE, ACTS, 0, NULL, 0, 0, UINT32_MAX, "options", NULL, NULL,
    "cluster-wide values that this node does not use")
SETTING(config_reloads, U32, STATE, ACTS, 0, NULL, 0, 0, UINT32_MAX, "times", NULL, NULL,
    "attempts to reload the file")
SETTING(config_reload_failed, BOOL, STATE, ACTS, 0, NULL, false, 0, 0, "", NULL, NULL,
    "whether the last reload failed")
SETTING(config_restart_needed, U32, STATE, ACTS, 0, NULL, 0, 0, UINT32_MAX, "options", NULL, NULL,
    "changed options that need a restart")

SETTING(eviction, EVICTION, OWN, ACTS, 0, "eviction", STORE_EVICT_S3FIFO, 0, 0, "policy",
    "eviction", NULL, "eviction policy when memory is full")
SETTING(max_memory_limit, SIZE, OWN, ACTS, 0, "max-memory-limit", 0, 0, 16.0 * MIB * MIB, "megabytes", NULL, NULL,
    "reserve addresses so that -m can rise at run time to this size, or to the memory of the cgroup or machine if that is less. "
    "Above 16g, requests take about 5% more instructions. No effect with -e or -L")
SETTING(memory_ceiling, SIZE, OWN, ACTS, 0, "memory-ceiling", 0, 0, 16.0 * MIB * MIB, "megabytes", NULL, NULL,
    "item memory that replication and the load of a journal may use in pools that do not evict; -m then limits only clients' writes. "
    "It is never below -m. 0 means as much as fits the cgroup or machine")
SETTING(memory_fit, SIZE, STATE, ACTS, 0, NULL, 0, 0, 16.0 * MIB * MIB, "megabytes", NULL, NULL,
    "with --profile=redis, the memory limit that fits the machine")
SETTING(first_eviction, EVICTION, STATE, ACTS, 0, NULL, STORE_EVICT_S3FIFO, 0, 0, "policy", NULL, NULL,
    "the policy before any CONFIG SET")
SETTING(keep_previous, BOOL, OWN, LIVE, 0, "keep-previous", false, 0, 0, "", NULL, NULL,
    "keep a key's previous value if an overwrite is refused, as Redis does; memcached deletes it. --durable always keeps it")
SETTING(pool, LIST, OWN, LIVE, 0, "pool", NULL, 0, 0, "name,settings", NULL, NULL,
    "give the keys with a prefix their own quota and policies, as in sessions,prefix=sess:,min=20%,max=40%. The other settings are "
    "eviction, ttl, jitter, compress, flash and journal, and for regions share, follow, max-stale and redelete. "
    "Repeat the option for up to 16 pools. The pool named default holds all other keys")
SETTING(eviction_samples, U32, OWN, ACTS, 0, "eviction-samples", 5, 1, 64, "items",
    "eviction_samples", NULL,
    "number of items that the sampling eviction policies examine per eviction")
SETTING(compress, BOOL, OWN, ACTS, 0, "compress", false, 0, 0, "", "compress", NULL,
    "compress strings of 128 bytes to 64 KiB in memory, unless they are read often. Clients see plain values. A pool's own setting overrides this option")
SETTING(flash, STRING, OWN, ACTS, 0, "flash", NULL, 0, 0, "file:size", "flash", NULL,
    "move cold strings to this file on a local SSD instead of evicting them, as in /ssd/cache:100g. Separate several files with commas. Keys stay in memory, and take "
    "about 60 bytes plus their length. The value off also overrides -o ext_path")
SETTING(flash_min, SIZE, OWN, ACTS, 0, "flash-min", 1024, 64, 8 * MIB, "bytes", "flash_min", NULL,
    "the smallest value that moves to flash")
SETTING(flash_write_rate, SIZE, OWN, ACTS, 0, "flash-write-rate", 0, 0, MIB * MIB, "bytes", "flash_write_rate", NULL,
    "write at most this much per second to each flash file, such as 50m, to limit the wear of the disk. Further items are evicted. 0 sets no limit")
SETTING(balance, BALANCE, OWN, ACTS, 0, "balance", STORE_BALANCE_HITS, 0, 0, "goal", "balance",
    NULL, "what to optimize when rebalancing memory between slab classes")
SETTING(promote_hits, U32, OWN, ACTS, 0, "promote-hits", 1, 1, 3, "hits", "promote_hits", NULL,
    "hits that a new item needs to enter the main queue of s3fifo; 1 is raised to 2 if many items are written long before their first read")
SETTING(pin, BOOL, OWN, ACTS, 0, "pin", true, 0, 0, "", "pin", NULL,
    "pin each worker thread to a CPU (default: on if the workers use most of the CPUs)")
SETTING(io, IO, OWN, ACTS, 0, "io", IO_AUTO, 0, 0, "driver", "io", NULL, "network I/O backend")

SETTING(http, LIST, OWN, ACTS, 0, "http", NULL, 0, 0, "address", "http", NULL,
    "serve HTTP on these comma-separated host:port addresses: the dashboard at /, Prometheus metrics at /metrics, health checks at "
    "/healthz and /readyz, and the REST API under /v1")
SETTING(http_token, STRING, OWN, ACTS, 0, "http-token", NULL, 0, 0, "file", "http_token", NULL,
    "bearer tokens for the /v1 API, one per line. With --users, clients can also log in as a user. With -Y or -S, a token is "
    "required. Without any of these options, /v1 needs no credentials, and admin routes accept only local requests")
SETTING(http_hosts, LIST, OWN, ACTS, 0, "http-hosts", NULL, 0, 0, "names", "http_hosts", NULL,
    "additional comma-separated host names under which clients without credentials may use the /v1 API on a loopback address. IP "
    "addresses, localhost and the machine's host name are always accepted")
SETTING(http_browser, BOOL, OWN, LIVE, 0, "http-browser", false, 0, 0, "", NULL, NULL,
    "enable the dashboard's read-only key browser, with /v1/keys and /v1/key. It shows keys and values of all types and databases, as far "
    "as the user's permissions allow")

SETTING(warm_from, LIST, OWN, ACTS, 0, "warm-from", NULL, 0, 0, "servers", "warm_from", NULL,
    "migrate from these comma-separated memcached servers, given as [name=]host[:port] in the clients' order: fetch misses from them, "
    "and delete written keys there. Use the same list on every node")
SETTING(warm_hash, STRING, OWN, ACTS, 0, "warm-hash", NULL, 0, 0, "name", "warm_hash", NULL,
    "how clients spread keys over the --warm-from servers; required for more than one. One of modula, python-memcached, perl, "
    "gomemcache, pymemcache, dalli, or a value of --ring")
SETTING(warm_timeout, U32, OWN, ACTS, 0, "warm-timeout", 400, 20, 60000, "milliseconds",
    "warm_timeout", NULL,
    "timeout for requests to the --warm-from servers; a cluster uses at most half of --peer-timeout")
SETTING(warm_max_ttl, U32, OWN, ACTS, 0, "warm-max-ttl", 0, 0, 2592000, "seconds", "warm_max_ttl",
    NULL, "maximum TTL of items fetched from the --warm-from servers; 0 keeps their remaining TTL")

SETTING(users, STRING, OWN, ACTS, 0, "users", NULL, 0, 0, "file", "users", NULL,
    "require authentication on all protocols, using this ACL file of users, password hashes and permissions. Manage the file with "
    "\"ringctl users\". Without --users, --password-file, -Y or -S, every client has full access")
SETTING(password_file, STRING, OWN, ACTS, 0, "password-file", NULL, 0, 0, "file", NULL, NULL,
    "require the password in this file on all protocols, like Redis' requirepass. The user's name is default. "
    "The password has at most 255 bytes, and clients may omit a final line end. A change applies within two seconds")
SETTING(default_user, STRING, OWN, ACTS, 0, "default-user", NULL, 0, 0, "name", NULL, NULL,
    "log in clients that send only a password, or the name default, as this user, unless a user named default exists. "
    "Set it on sidecars too")
SETTING(cluster_users, BOOL, OWN, ACTS, 0, "cluster-users", false, 0, 0, "", NULL, NULL,
    "make the users cluster state, so that \"ringctl users\" and ACL SETUSER change all nodes and sidecars. Set it on each of them. "
    "--users or --redis-conf then only supplies the first users. A node needs --data-dir or --state-dir")
SETTING(sidecar_users, LIST, OWN, ACTS, 0, "sidecar-users", NULL, 0, 0, "names", NULL, NULL,
    "with --cluster-users, the users that every sidecar gets and may act for, or * for all except administrators (default: none). A "
    "sidecar also gets the users whose current password hash is in its own --users")
SETTING(audit_keys, LIST, OWN, ACTS, 0, "audit-keys", NULL, 0, 0, "prefixes", NULL, NULL,
    "log every read and write of keys with these comma-separated prefixes, with the user and the client address but never the value. "
    "* selects all keys")

SETTING(data_dir, STRING, OWN, ACTS, 0, "data-dir", NULL, 0, 0, "directory", "data_dir", NULL,
    "keep a journal of all items in this directory and load it at startup, so that the cache is warm after a crash or a power loss. "
    "Plan for four times -m of disk space")
SETTING(sync, SYNC, OWN, ACTS, 0, "sync", JOURNAL_SYNC_SECOND, 0, 0, "mode", "sync", NULL,
    "when the journal in --data-dir is synced to the disk")
SETTING(journal, SCOPE, OWN, ACTS, 0, "journal", JOURNAL_ALL, 0, 0, "mode", "journal", NULL,
    "what the journal in --data-dir records")
SETTING(journal_retain, U32, OWN, LIVE, 0, "journal-retain", 0, 0, 3650 * 86400, "seconds", "journal_retain", NULL,
    "keep the journal's history for this long, such as 24h, so that \"ringctl restore --until\" can rebuild any second of it. "
    "Deleted values stay on the disk meanwhile. The oldest history is deleted early if the disk is nearly full. An explicit 0 deletes all of it; without the option, an existing history stays")
SETTING(durable, BOOL, OWN, ACTS, 0, "durable", false, 0, 0, "", "durable", NULL,
    "keep every confirmed write: wait or refuse rather than lose data. Requires --data-dir, and changes the defaults to "
    "--eviction=noeviction and --sync=always. With --profile=redis, --data-dir implies it, with --sync=second. Set it on every node. --durable=no turns a durable directory into a cache")

SETTING(peers, LIST, OWN, ACTS, 0, "peers", NULL, 0, 0, "nodes", "peers", NULL,
    "form a cluster of these comma-separated nodes, including this one: [name=]host[:port][/peer-port][@zone][*weight]. The port defaults to that of -p. Use the same "
    "list on every node. Nodes connect to each other on the peer port (default: port + 10000). Replicas are placed in different zones")
SETTING(join, LIST, OWN, ACTS, 0, "join", NULL, 0, 0, "nodes", "join", NULL,
    "join a running cluster through any of these nodes, given as host[:port][/peer-port]. With --peers, bootstrap a cluster of those "
    "peers, or join it if it already runs without this node")
SETTING(sidecar, BOOL, OWN, ACTS, 0, "sidecar", false, 0, 0, "", "sidecar", NULL,
    "run beside an application as a local cache for the cluster in --join. A sidecar is not a member: it forwards writes, and caches "
    "what its clients read within -m. It defaults to -l 127.0.0.1 and -t 1. \"ringctl sidecar-secret\" prints its --secret")
SETTING(node, STRING, OWN, ACTS, 0, "node", NULL, 0, 0, "name", "node", NULL,
    "this node's name or host:port in --peers (default: the entry that matches a listening address and port)")
SETTING(zone, STRING, OWN, ACTS, 0, "zone", NULL, 0, 0, "name", "zone", NULL,
    "this node's zone, if it is not known when --peers is written. After it starts, the node asks the cluster to move it to this "
    "zone. Takes effect when the cluster has automatic failover")
SETTING(secret, STRING, OWN, ACTS, 0, "secret", NULL, 0, 0, "file", "secret", NULL,
    "file containing the cluster's shared secret: at least 16 bytes, the same on every node. Other users may read the file only if "
    "they cannot write it and it belongs to root or to the server's user")
SETTING(watch_secret, BOOL, OWN, ACTS, 0, "watch-secret", false, 0, 0, "", "watch_secret", NULL,
    "load the --secret file whenever it changes. The previous secret stays valid until the next change, SIGHUP or restart")
SETTING(peer_tls, PEERTLS, OWN, ACTS, 0, "peer-tls", PEER_TLS_OFF, 0, 0, "mode", "peer_tls", NULL,
    "mutual TLS between nodes. The certificate in -o ssl_chain_cert must be valid for server and client authentication and signed by a "
    "CA in --peer-ca or -o ssl_ca_cert")
SETTING(peer_ca, STRING, OWN, ACTS, 0, "peer-ca", NULL, 0, 0, "file", "peer_ca", NULL,
    "CA certificates that sign nodes only, with optional CRLs (PEM). The peer port trusts no other CA (default: -o ssl_ca_cert)")
SETTING(peer_names, LIST, OWN, ACTS, 0, "peer-names", NULL, 0, 0, "names", "peer_names", NULL,
    "accept only peers whose certificate has one of these comma-separated host names or addresses; *.example.org matches one label")
SETTING(cluster_id, STRING, OWN, ACTS, 0, "cluster-id", NULL, 0, 0, "name", "cluster_id", NULL,
    "cluster name; nodes with a different name are rejected (default: ringcache)")
SETTING(ring, RING, OWN, ACTS, 0, "ring", RING_NATIVE, 0, 0, "kind", "ring", NULL,
    "consistent hashing scheme. Match your client library so that client-side sharding reaches each key's primary directly")
SETTING(ring_points, U32, OWN, ACTS, 0, "ring-points", 0, 0, 1000, "points", "ring_points", NULL,
    "virtual nodes per unit of weight on the native and slots rings; 0 uses the built-in number")
SETTING(placement, PLACEMENT, OWN, ACTS, 0, "placement", PLACEMENT_SHARDED, 0, 0, "mode", "placement", NULL,
    "which nodes hold the keys. After the cluster is bootstrapped, only ringctl placement sharded changes it")
SETTING(hash_tags, BOOL, OWN, ACTS, 0, "hash-tags", false, 0, 0, "", "hash_tags", NULL,
    "keep keys with the same {tag} on one node, also in Redis database 0 and for memcached clients. --ring=slots implies it. After the cluster is bootstrapped, only ringctl placement sharded turns it on")
SETTING(replicas, U32, OWN, ACTS, 0, "replicas", 1, 0, 8, "replicas", "replicas", NULL,
    "number of replicas of each item, in addition to the primary")
SETTING(read_replicas, BOOL, OWN, ACTS, 0, "read-replicas", false, 0, 0, "", "read_replicas", NULL,
    "serve reads from local replicas instead of forwarding them to the primary; reads may be slightly stale")
SETTING(hot_keys, BOOL, OWN, ACTS, 0, "hot-keys", false, 0, 0, "", "hot_keys", NULL,
    "cache the keys that this node forwards most. Cached copies are as fresh as the primary, because a write waits until they are invalidated. "
    "Reads can still be stale during a failure. Requires automatic failover, and makes a failover about 100 ms slower")
SETTING(hot_keys_rate, U32, OWN, ACTS, 0, "hot-keys-rate", 1000, 1, 1000000, "reads",
    "hot_keys_rate", NULL, "with --hot-keys, cache a key at this many forwarded reads per second")
SETTING(hot_keys_memory, SIZE, OWN, ACTS, 0, "hot-keys-memory", 16 << 20, 1 * MIB, 65536 * MIB,
    "megabytes", "hot_keys_memory", NULL, "memory for --hot-keys, in addition to -m")
SETTING(share_reads, BOOL, OWN, ACTS, 0, "share-reads", true, 0, 0, "", "share_reads", NULL,
    "let identical concurrent reads share one forwarded request; they are never stale")
SETTING(min_replicas, U32, OWN, ACTS, 0, "min-replicas", 0, 0, 8, "replicas", "min_replicas", NULL,
    "reject writes while fewer than this number of replicas are available")
SETTING(sync_replicas, U32, OWN, ACTS, 0, "sync-replicas", 0, 0, 8, "replicas", "sync_replicas",
    NULL,
    "acknowledge a write only after this many replicas have it, and return an error if they do not in time. Use the same value on every node")
SETTING(replication_backlog, SIZE, OWN, ACTS, 0, "replication-backlog", 64 << 20, 1 * MIB,
    65536 * MIB, "megabytes", "replication_backlog", NULL,
    "memory for writes that a briefly disconnected replica has missed; an overflow triggers a full resync. "
    "Structures and keys with hash tags can use as much again, and so can the changed keys around a failover. "
    "Below -m 512, the default is an eighth of -m, and at least 4. Above -m 16g, it is 1/256 of -m")
SETTING(refill_rate, SIZE, OWN, ACTS, 0, "refill-rate", 0, 0, 65536 * MIB, "megabytes",
    "refill_rate", NULL,
    "maximum megabytes per second sent to nodes that join or resync; 0 adapts to the client load")
SETTING(region, STRING, OWN, ACTS, 0, "region", NULL, 0, 0, "name", NULL, NULL,
    "name of this cluster or server among the regions that share pools. Use the same name on every node")
SETTING(remote, LIST, OWN, LIVE, 0, "remote", NULL, 0, 0, "name,settings", NULL, NULL,
    "a region that pools can follow, as in east,servers=e1,e2,e3,user=east.login,ca=east.pem. user is a file with a NAME:PASSWORD line. "
    "The other settings are cert, key, tls-name and tls=no. Repeat the option for each region")
SETTING(region_backlog, SIZE, OWN, ACTS, 0, "region-backlog", 64 << 20, 1 * MIB, 65536 * MIB,
    "megabytes", NULL, NULL,
    "memory for the changes of shared pools that other regions have yet to read; after an overflow, those regions flush the pool. "
    "64 MB can hold about 900,000 changes. The default is at most an eighth of -m")
SETTING(held_keys_max, U32, OWN, ACTS, 0, "held-keys-max", 0, 0, 1000000000, "keys", NULL, NULL,
    "let sidecars and nodes with --hot-keys cache at most this many of this node's keys, and invalidate the oldest beyond that. "
    "A key counts once for each holder, and takes about 120 bytes outside -m. 0 = one for each KiB of -m, but at least 250,000")
SETTING(peer_timeout, U32, OWN, ACTS, 0, "peer-timeout", 1000, 10, 60000, "milliseconds",
    "peer_timeout", NULL, "timeout for requests to other nodes")
SETTING(failover_wait, U32, OWN, ACTS, 0, "failover-wait", 2000, 0, 600000, "milliseconds",
    "failover_wait", NULL,
    "how long writes wait for a failover or for their primary to return, counted from when it went down; later writes fail")
SETTING(failover_grace, U32, OWN, ACTS, 0, "failover-grace", 3000, 0, 600000, "milliseconds",
    "failover_grace", NULL,
    "how long to delay the failover of an unreachable or hung node if its replicas are too far behind to keep its items; requests for its keys wait or fail meanwhile")
SETTING(failback_delay, I32, OWN, LIVE, 0, "failback-delay", -1, -1, 3600, "seconds",
    "failback_delay", NULL,
    "how long a node that has returned after an automatic failover waits before it takes its keys back, unless redundancy needs it. "
    "-1 waits only on a node with a cluster port or sentinel port that was down for more than 5 s: about as long again, and at most 35 s")
SETTING(failover, FAILOVER, OWN, ACTS, 0, "failover", FAILOVER_AUTO, 0, 0, "mode", "failover", NULL,
    "automatic failover, which requires at least three nodes or --authority")
SETTING(witness, BOOL, OWN, ACTS, 0, "witness", false, 0, 0, "", "witness", NULL,
    "run as a witness, which votes but stores no items; lets a cluster with two data nodes keep quorum")
SETTING(minority, MINORITY, OWN, ACTS, 0, "minority", MINORITY_READONLY, 0, 0, "mode", "minority",
    NULL, "what a node serves while it has no quorum")
SETTING(state_dir, STRING, OWN, ACTS, 0, "state-dir", NULL, 0, 0, "directory", "state_dir", NULL,
    "directory for this node's pools, cluster-wide settings and voting state, so that they survive a restart "
    "(default: $STATE_DIRECTORY, which the systemd unit sets; an empty value means none)")
SETTING(authority, STRING, OWN, ACTS, 0, "authority", NULL, 0, 0, "etcd:urls", "authority", NULL,
    "use etcd (3.4 or later) as the coordinator: it stores the topology and decides failovers in place of voting. Give comma-separated "
    "URLs, as in etcd:https://host:2379; an optional path sets the key prefix (default: /ringcache)")
SETTING(authority_ca, STRING, OWN, ACTS, 0, "authority-ca", NULL, 0, 0, "file", "authority_ca",
    NULL, "CA certificates for verifying etcd, in PEM (default: the system trust store)")
SETTING(authority_cert, STRING, OWN, ACTS, 0, "authority-cert", NULL, 0, 0, "file",
    "authority_cert", NULL, "client certificate for etcd (PEM)")
SETTING(authority_key, STRING, OWN, ACTS, 0, "authority-key", NULL, 0, 0, "file", "authority_key",
    NULL, "private key for --authority-cert, in PEM (default: read from the certificate file)")
SETTING(authority_login, STRING, OWN, ACTS, 0, "authority-login", NULL, 0, 0, "file",
    "authority_login", NULL, "file with one user:password line for authenticating to etcd")
SETTING(replace_after, U32, OWN, ACTS, 0, "replace-after", 60, 0, 86400, "seconds", "replace_after",
    NULL,
    "re-replicate a node's items to other nodes after it has been down for this long; 0 disables re-replication")
SETTING(resync_interval, U32, OWN, ACTS, 0, "resync-interval", 3600, 0, 2592000, "seconds",
    "resync_interval", NULL,
    "compare the items with each peer in the background this often, and repair and count any differences (0 disables the check)")
SETTING(recover_wait, U32, OWN, ACTS, 0, "recover-wait", 10, 0, 3600, "seconds", "recover_wait",
    NULL,
    "after a restart of the whole cluster with -e or --data-dir, how long to wait for the other nodes before continuing without their items")
SETTING(slow_threshold, U32, OWN, LIVE, 0, "slow-threshold", 10000, 0, 60000000, "microseconds",
    "slow_threshold", NULL,
    "record requests that take longer than this in the slow log, shown by \"stats slow\"; 0 disables the log. The slow_threshold "
    "command changes it at run time")
SETTING(slow_logs_all, BOOL, STATE, ACTS, 0, NULL, false, 0, 0, "", NULL, NULL,
    "whether a threshold of 1 stands for Redis' 0")
SETTING(slow_length, U32, OWN, ACTS, 0, "slow-length", 256, 0, 16384, "requests", "slow_length",
    NULL, "maximum number of entries in the slow log")
SETTING(sample_slow_log, BOOL, OWN, ACTS, 0, "sample-slow-log", true, 0, 0, "", NULL, NULL,
    "keep only the slowest requests of each second in the slow log, so that it covers at least a minute")
SETTING(slow_arguments, BOOL, OWN, ACTS, 0, "slow-arguments", false, 0, 0, "", NULL, NULL,
    "show the arguments of a command, including values, and the client's name in SLOWLOG GET")
SETTING(latency_threshold, U32, OWN, LIVE, 0, "latency-threshold", 1, 0, UINT32_MAX, "milliseconds", NULL, NULL,
    "LATENCY reports the entries of the slow log that took at least this long; 0 reports none")
SETTING(databases, U32, OWN, ACTS, 0, "databases", 16, 1, INT32_MAX, "number", "databases", NULL,
    "number of Redis databases, the same on all nodes; there are at least 16 and at most 1024. After a database above 15 was used, release 0.4.0 can neither join nor read the files")
SETTING(notify_keyspace_events, STRING, OWN, ACTS, 0, "notify-keyspace-events", NULL, 0, 0,
    "letters", NULL, NULL,
    "publish keyspace notifications to Redis clients, with the letters of Redis: for example, Ex for expired keys or KEA for all events. "
    "CONFIG SET changes it on all nodes (default: none)")
SETTING(retryable_errors, BOOL, OWN, ACTS, 0, "retryable-errors", false, 0, 0, "", NULL, NULL,
    "begin the errors that a failover causes with LOADING instead of ERR, so that Redis clients treat them like a lost connection")
SETTING(subscriber_buffer, SIZE, OWN, LIVE, 0, "subscriber-buffer", 32 << 20, 64 << 10, 256 * MIB,
    "megabytes", "subscriber_buffer", NULL,
    "disconnect a Redis subscriber that has more unread messages than this")
SETTING(ungrouped_transactions, BOOL, OWN, LIVE, 0, "ungrouped-transactions", true, 0, 0, "", NULL, NULL,
    "in a cluster, accept Redis transactions, scripts and commands that write keys without a common hash tag. A failure can leave a part of those")
SETTING(tracking_bcast, BOOL, OWN, LIVE, 0, "bcast", true, 0, 0, "", "bcast", NULL,
    "accept CLIENT TRACKING with BCAST, which shows a client the names of all keys that are written")
SETTING(tracking_keys, U32, OWN, LIVE, 0, "tracking-table-max-keys", 1000000, 1, 1000000000, "keys",
    NULL, NULL,
    "remember at most this many keys for Redis clients with CLIENT TRACKING, and invalidate the oldest beyond that. "
    "A key counts once for each client, and takes about 150 bytes outside -m")
SETTING(redis_cluster_port, U32, OWN, ACTS, 0, "redis-cluster-port", 0, 0, 65535, "port", "redis_cluster_port", NULL,
    "TCP port for Redis Cluster clients, on which this node appears as a primary. Set it on all nodes; 0 disables it. With --profile=redis-cluster it is 6379, and replaces the client port unless -p is given")
SETTING(redis_replica_port, U32, OWN, ACTS, 0, "redis-replica-port", 0, 0, 65535, "port", "redis_replica_port", NULL,
    "TCP port on which this node appears to Redis Cluster clients as its own replica; 0 uses the port after --redis-cluster-port")
SETTING(sentinel_port, U32, OWN, ACTS, 0, "sentinel-port", 0, 0, 65535, "port", "sentinel_port", NULL,
    "TCP port for Redis Sentinel clients, on which this node appears as a sentinel; 0 disables it")
SETTING(sentinel_replica_port, U32, OWN, ACTS, 0, "sentinel-replica-port", 0, 0, 65535, "port", "sentinel_replica_port", NULL,
    "TCP port on which this node reports the replica role unless it is the master, and at which sentinels list it as a replica. StackExchange.Redis needs it to fail over. Set it on all nodes; 0 disables it")
SETTING(sentinel_names, LIST, OWN, ACTS, 0, "sentinel-names", NULL, 0, 0, "names", "sentinel_names", NULL,
    "comma-separated master names that the sentinel port knows (default: mymaster)")
SETTING(sentinel_anonymous, BOOL, OWN, ACTS, 0, "sentinel-anonymous", false, 0, 0, "", NULL, NULL,
    "let clients without a password ask the sentinel port for the nodes' addresses, and subscribe to its events")
SETTING(announce, STRING, OWN, ACTS, 0, "announce", NULL, 0, 0, "host[:offset]", "announce", NULL,
    "the host that Redis Cluster and Sentinel clients are told for this node, and a number to add to each of its ports, for NAT (default: the host in the topology)")
SETTING(redis_version, STRING, OWN, ACTS, 0, "redis-version", NULL, 0, 0, "version", NULL, NULL,
    "report this Redis version in HELLO and INFO. It changes no command; the client-side caches of redis-py and Jedis require 7.4.0 (default: 7.2.4, or 7.4.0 with --profile=redis)")
SETTING(scripts, BOOL, OWN, LIVE, 0, "scripts", false, 0, 0, "", "scripts", NULL,
    "let Redis clients run Lua scripts and functions (EVAL, FCALL). With --users, a user also needs the permission script")
SETTING(script_timeout, U32, OWN, LIVE, 0, "script-timeout", 5000, 1, 3600000, "milliseconds",
    "script_timeout", NULL,
    "stop a Lua script that runs for longer than this. The default limit does not count waits for other nodes, and adds 50 microseconds per key")
SETTING(script_max_time, U32, OWN, LIVE, 0, "max-script-time", 600000, 1, 86400000, "milliseconds",
    "max_script_time", NULL, "without --script-timeout, stop a Lua script after this total time, including waits")
SETTING(finish_scripts, BOOL, OWN, LIVE, 0, "finish-scripts", false, 0, 0, "", NULL, NULL,
    "apply no time limit to a Lua script that has written, as in Redis; SCRIPT KILL FORCE still stops it. --durable always does this")
SETTING(script_memory, SIZE, OWN, LIVE, 0, "script-memory", 64 << 20, 1 * MIB, 1024 * MIB,
    "megabytes", "script_memory", NULL,
    "stop a Lua script that needs more memory than this. All scripts together may take four times as much, in addition to -m. "
    "The default also allows 128 MB for arguments and the replies of commands")
SETTING(log_file, STRING, OWN, ACTS, 0, "log-file", NULL, 0, 0, "file", NULL, NULL,
    "append the log to this file, as the -u user and with timestamps. SIGHUP reopens the file (default: standard error)")
SETTING(log_format, LOG, OWN, ACTS, 0, "log-format", LOG_FORMAT_TEXT, 0, 0, "format", "log_format",
    NULL, "format of the log on standard error or in --log-file")

#undef MIB
