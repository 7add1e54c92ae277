/* proto/tbl/text_commands.h: the commands of memcached's text protocol. commands.h explains the
 * columns. Nodes send each other the numbers of the first four rows, so these must stay first.
 */

/* ---------------------------------------------------------------- classic: reading */
COMMAND(GET, CLASSIC, "get", "<key>*", keys, get,
    CMD_READ | CMD_KEYS, READ, GET_HIT, "values with their client flags")
COMMAND(GETS, CLASSIC, "gets", "<key>*", keys, get,
    CMD_READ | CMD_KEYS, READ, GET_HIT, "as get, with the CAS token")
COMMAND(GAT, CLASSIC, "gat", "<exptime> <key>*", exptime_keys, get,
    CMD_READ | CMD_WRITE | CMD_KEYS, READ_WRITE, TOUCH, "as get, and sets the expiry")
COMMAND(GATS, CLASSIC, "gats", "<exptime> <key>*", exptime_keys, get,
    CMD_READ | CMD_WRITE | CMD_KEYS, READ_WRITE, TOUCH, "as gets, and sets the expiry")

/* ---------------------------------------------------------------- classic: writing */
COMMAND(SET, CLASSIC, "set", "<key> <flags> <exptime> <bytes> [noreply]", data, set,
    CMD_WRITE | CMD_KEY | CMD_VALUE | CMD_SET, WRITE, SET, "store, whatever was there")
COMMAND(ADD, CLASSIC, "add", "<key> <flags> <exptime> <bytes> [noreply]", data, store,
    CMD_WRITE | CMD_KEY | CMD_VALUE, WRITE, SET, "store where there is nothing")
COMMAND(REPLACE, CLASSIC, "replace", "<key> <flags> <exptime> <bytes> [noreply]", data, store,
    CMD_WRITE | CMD_KEY | CMD_VALUE, WRITE, SET, "store where there is something")
COMMAND(APPEND, CLASSIC, "append", "<key> <flags> <exptime> <bytes> [noreply]", data, store,
    CMD_WRITE | CMD_KEY | CMD_VALUE, WRITE, SET, "put behind the value that is there")
COMMAND(PREPEND, CLASSIC, "prepend", "<key> <flags> <exptime> <bytes> [noreply]", data, store,
    CMD_WRITE | CMD_KEY | CMD_VALUE, WRITE, SET, "put in front of the value that is there")
COMMAND(CAS, CLASSIC, "cas", "<key> <flags> <exptime> <bytes> <cas> [noreply]", data_cas, store,
    CMD_WRITE | CMD_KEY | CMD_VALUE, WRITE, SET, "store where the CAS token is still the same")
COMMAND(INCR, CLASSIC, "incr", "<key> <delta> [noreply]", key_delta, arithmetic,
    CMD_WRITE | CMD_KEY, WRITE, COUNT, "add to a number")
COMMAND(DECR, CLASSIC, "decr", "<key> <delta> [noreply]", key_delta, arithmetic,
    CMD_WRITE | CMD_KEY, WRITE, COUNT, "subtract from a number, not below 0")
COMMAND(TOUCH, CLASSIC, "touch", "<key> <exptime> [noreply]", key_exptime, touch,
    CMD_WRITE | CMD_KEY, WRITE, TOUCH, "set the expiry")
COMMAND(DELETE, CLASSIC, "delete", "<key> [0] [noreply]", key, delete,
    CMD_WRITE | CMD_KEY, WRITE, DELETE, "remove")

/* ---------------------------------------------------------------- meta */
COMMAND(MG, META, "mg", "<key> [flag*]", key_flags, meta_get,
    CMD_READ | CMD_WRITE | CMD_KEY, READ_WRITE, GET_HIT, "meta get")
COMMAND(MS, META, "ms", "<key> <bytes> [flag*]", data_flags, meta_set,
    CMD_WRITE | CMD_KEY | CMD_VALUE | CMD_SET | CMD_REPLICAS, WRITE, SET, "meta set")
COMMAND(MD, META, "md", "<key> [flag*]", key_flags, meta_delete,
    CMD_WRITE | CMD_KEY | CMD_REPLICAS, WRITE, DELETE, "meta delete, or invalidate")
COMMAND(MA, META, "ma", "<key> [flag*]", key_flags, meta_arithmetic,
    CMD_WRITE | CMD_KEY | CMD_REPLICAS, WRITE, COUNT, "meta arithmetic")
COMMAND(MN, META, "mn", "", bare, meta_noop,
    CMD_FENCE, NOTHING, OTHER, "meta no-op: a fence in a pipeline")
COMMAND(ME, META, "me", "<key> [b]", key_base64, meta_debug,
    CMD_READ | CMD_KEY, READ, OTHER, "meta debug: what is known of an item")
COMMAND(RESTORE, META, "restore", "<key> <flags> <exptime> <bytes> [b] [p<time>] [d] [o<offset> [m]]", escaped_data, restore,
    CMD_WRITE | CMD_KEY | CMD_VALUE | CMD_UNFORWARDED, WRITE, SET, "add an item from a backup or an import")

/* ---------------------------------------------------------------- administration */
COMMAND(VERSION, ADMIN, "version", "", any, version,
    CMD_UNPADDED, NOTHING, OTHER, "the server's version")
COMMAND(VERBOSITY, ADMIN, "verbosity", "<level> [noreply]", level, verbosity,
    CMD_ADMIN, ADMINISTER, OTHER, "how much is logged")
COMMAND(SLOW_THRESHOLD, ADMIN, "slow_threshold", "<microseconds> [noreply]", level, slow_threshold,
    CMD_ADMIN, ADMINISTER, OTHER, "from when on a request is slow; 0: none is")
COMMAND(STATS, ADMIN, "stats", "[group] [argument*]", any, stats,
    CMD_UNPADDED | CMD_STATS, BY_GROUP, OTHER, "statistics")
COMMAND(FLUSH_ALL, ADMIN, "flush_all", "[delay] [noreply]", delay, flush_all,
    CMD_WRITE | CMD_ADMIN, FLUSH, OTHER, "forget everything, now or later")
COMMAND(FLUSH_PREFIX, ADMIN, "flush_prefix", "<prefix> [noreply]", prefix, flush_prefix,
    CMD_WRITE | CMD_ADMIN, FLUSH, OTHER, "remove all keys that begin with the prefix")
COMMAND(QUIT, ADMIN, "quit", "", any, quit,
    CMD_UNAUTHENTICATED | CMD_UNPADDED, NOTHING, OTHER, "close this connection")
COMMAND(SHUTDOWN, ADMIN, "shutdown", "[graceful]", shutdown_mode, shutdown,
    CMD_ADMIN, ADMINISTER, OTHER, "end the server, if started with -A")
COMMAND(CACHE_MEMLIMIT, ADMIN, "cache_memlimit", "<megabytes> [noreply]", megabytes, memory_limit,
    CMD_ADMIN, ADMINISTER, OTHER, "change the memory limit")
COMMAND(SLABS_REASSIGN, ADMIN, "slabs reassign", "<source class> <target class>", two_classes, reassign,
    CMD_ADMIN, ADMINISTER, OTHER, "move a page between size classes")
COMMAND(SLABS_AUTOMOVE, ADMIN, "slabs automove",
    "<0|1|2>|ratio <number>|freeratio <number>|window <number>", automove, automove,
    CMD_ADMIN, ADMINISTER, OTHER, "whether pages move by themselves")
COMMAND(LRU_TUNE, ADMIN, "lru tune",
    "<hot percent> <warm percent> <hot factor> <warm factor>", lru_shares, lru_tune,
    CMD_ADMIN, ADMINISTER, OTHER, "accepted; has no meaning for this server's eviction")
COMMAND(LRU_MODE, ADMIN, "lru mode", "<flat|segmented>", lru_mode, lru_mode,
    CMD_ADMIN, ADMINISTER, OTHER, "accepted; has no meaning for this server's eviction")
COMMAND(LRU_TEMP_TTL, ADMIN, "lru temp_ttl", "<seconds>", seconds, lru_temp_ttl,
    CMD_ADMIN, ADMINISTER, OTHER, "accepted; has no meaning for this server's eviction")
COMMAND(CRAWLER_ENABLE, ADMIN, "lru_crawler enable", "", bare, crawler_switch,
    CMD_ADMIN, ADMINISTER, OTHER, "let the crawler run")
COMMAND(CRAWLER_DISABLE, ADMIN, "lru_crawler disable", "", bare, crawler_switch,
    CMD_ADMIN, ADMINISTER, OTHER, "stop the crawler")
COMMAND(CRAWLER_CRAWL, ADMIN, "lru_crawler crawl", "<class,class,...|all>", classes, crawler_crawl,
    CMD_ADMIN, ADMINISTER, OTHER, "look for expired items now")
COMMAND(CRAWLER_METADUMP, ADMIN, "lru_crawler metadump", "<class,class,...|all|hash>", classes, crawler_dump,
    CMD_ADMIN, DUMP, OTHER, "list all keys with what is known of them")
COMMAND(CRAWLER_MGDUMP, ADMIN, "lru_crawler mgdump", "<class,class,...|all|hash>", classes, crawler_dump,
    CMD_ADMIN, DUMP, OTHER, "list all keys as mg commands")
COMMAND(CRAWLER_TOCRAWL, ADMIN, "lru_crawler tocrawl", "<items>", items, crawler_tocrawl,
    CMD_ADMIN, ADMINISTER, OTHER, "items per crawl")
COMMAND(CRAWLER_SLEEP, ADMIN, "lru_crawler sleep", "<microseconds>", microseconds, crawler_sleep,
    CMD_ADMIN, ADMINISTER, OTHER, "pause between two items of a crawl")
COMMAND(WATCH, ADMIN, "watch",
    "[fetchers] [mutations] [evictions] [connevents] [deletions] [sysevents] [rawcmds] [proxy*]", streams, watch,
    CMD_ADMIN | CMD_UNPADDED | CMD_ENDLESS, WATCH, OTHER, "turn this connection into a stream of log lines")
COMMAND(REFRESH_CERTS, ADMIN, "refresh_certs", "", any, refresh_certs,
    CMD_ADMIN, ADMINISTER, OTHER, "read the TLS certificates again")
COMMAND(SNAPSHOT, ADMIN, "snapshot", "", any, snapshot,
    CMD_ADMIN, ADMINISTER, OTHER, "save all items to the journal now")
COMMAND(WARM_RESUME, ADMIN, "warm resume", "<host:port>|all", one_word, warm_resume,
    CMD_ADMIN, ADMINISTER, OTHER, "fetch from an old server of --warm-from again")
COMMAND(POOLS_LIST, ADMIN, "pools list", "", any, pools,
    CMD_UNPADDED, NOTHING, OTHER, "the pools and their settings")
COMMAND(POOLS_SET, ADMIN, "pools set", "<name> [setting=value*]", some_words, pools,
    CMD_ADMIN | CMD_UNPADDED, ADMINISTER, OTHER, "create a pool, or change its settings")
COMMAND(POOLS_REMOVE, ADMIN, "pools remove", "<name>", one_word, pools,
    CMD_ADMIN | CMD_UNPADDED, ADMINISTER, OTHER, "remove a pool, but keep its items")
COMMAND(SETTINGS_LIST, ADMIN, "settings list", "[name*]", any, pools,
    CMD_UNPADDED, NOTHING, OTHER, "this node's settings, and where their values come from")
COMMAND(SETTINGS_SET, ADMIN, "settings set", "<name=value> [name=value*]", some_words, pools,
    CMD_ADMIN | CMD_UNPADDED, ADMINISTER, OTHER, "change settings on all nodes, and save them")
COMMAND(SETTINGS_UNSET, ADMIN, "settings unset", "<name> [name*]", some_words, pools,
    CMD_ADMIN | CMD_UNPADDED, ADMINISTER, OTHER, "remove cluster-wide values")
COMMAND(SETTINGS_CHECK, ADMIN, "settings check", "<name[=value]> [name[=value]*]", some_words, pools,
    CMD_ADMIN | CMD_UNPADDED, ADMINISTER, OTHER, "ask all nodes whether they would accept a change")
COMMAND(USERS_LIST, ADMIN, "users list", "[after]", any, users,
    CMD_ADMIN | CMD_UNPADDED, ADMINISTER, OTHER, "the cluster's users, with their password hashes")
COMMAND(USERS_EDIT, ADMIN, "users edit", "<action> <name> [word*]", some_words, users,
    CMD_UNPADDED, ADMINISTER, OTHER, "change a user on all nodes and sidecars")
COMMAND(EXTSTORE, ADMIN, "extstore", "<option> <number>", refused, unsupported,
    CMD_ADMIN, ADMINISTER, OTHER, "answered as by a server without extstore")
COMMAND(CONFIG_GET, ADMIN, "config get", "cluster", any, config,
    0, NOTHING, OTHER, "the nodes of the cluster, as Amazon ElastiCache's auto discovery has them")
COMMAND(WAIT, ADMIN, "wait", "<replicas> <milliseconds>", replicas_milliseconds, wait,
    0, NOTHING, OTHER, "answer when what this connection wrote has been copied so often")
COMMAND(READ_FROM, ADMIN, "read_from", "<primary|any>", reader, read_from,
    0, NOTHING, OTHER, "choose whether replicas may answer this connection's reads")
COMMAND(BACKUP_PAUSE, ADMIN, "backup pause", "", bare, backup_pause,
    CMD_ADMIN, ADMINISTER, OTHER, "hold back the writes of this node's clients for three seconds")
COMMAND(BACKUP_RENEW, ADMIN, "backup renew", "", bare, backup_pause,
    0, ADMINISTER, OTHER, "extend this connection's pause, and report whether writes have drained")
COMMAND(BACKUP, ADMIN, "backup", "[moment|probe|done]", backup, backup,
    CMD_ADMIN, DUMP_READ, OTHER, "send all items whose primary is this node")
COMMAND(RESTORING, ADMIN, "restoring", "<add|replace|complete|incomplete>", one_word, restoring,
    CMD_ADMIN, WRITE, OTHER, "record the start or the end of a restore, for the dashboard")
COMMAND(CHANGES, ADMIN, "changes", "<pool>", some_words, region,
    CMD_ADMIN | CMD_UNPADDED | CMD_ENDLESS, FOLLOW, OTHER, "turn this connection into a stream of a shared pool's changes")
COMMAND(REGIONS_COPY, ADMIN, "regions copy", "<pool>", one_word, region,
    CMD_ADMIN | CMD_UNPADDED, ADMINISTER, OTHER, "fetch this node's missing items of a pool from the followed regions")
COMMAND(DEBUGTIME, ADMIN, "debugtime", "<seconds>|p|r", clock, debugtime,
    CMD_ADMIN | CMD_DEBUG, ADMINISTER, OTHER, "move, stop (p) or restart (r) the server's clock")
COMMAND(DEBUGCOMPRESS, ADMIN, "debugcompress", "", any, debugcompress,
    CMD_ADMIN | CMD_DEBUG, ADMINISTER, OTHER, "compress all items of this node now")
COMMAND(DEBUGSPIN, ADMIN, "debugspin", "<seconds>", clock, debugspin,
    CMD_ADMIN | CMD_DEBUG, ADMINISTER, OTHER, "make this worker spin, as if it were hung")
