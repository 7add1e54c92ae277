/* proto/resp/tbl/tools.h: commands for tools and operators. commands.h explains the columns. */

/* The keys of all nodes. */
RESP(DBSIZE, "dbsize", SERVER, 1, 0, 0, 0, CMD_READ | CMD_STATS | RESP_FAST, NOTHING, OTHER, dbsize, 0, 0, TRAIT_FOR_SCRIPTS,
    "", "Returns the number of keys in the database, on all nodes.")
RESP(KEYS, "keys", GENERIC, 2, 0, 0, 0, CMD_READ | CMD_ADMIN, DUMP, OTHER, keys, 0, 0, 0,
    "pattern", "Returns the keys that match a pattern, from all nodes.")
RESP(RANDOMKEY, "randomkey", GENERIC, 1, 0, 0, 0, CMD_READ | CMD_ADMIN, DUMP, OTHER, randomkey, 0, 0, 0,
    "", "Returns a random key of any node.")
RESP(SCAN, "scan", GENERIC, -2, 0, 0, 0, CMD_READ, DUMP, OTHER, scan, 0, 0, 0,
    "cursor [MATCH pattern] [COUNT count] [TYPE type]", "Iterates over the keys of all nodes.")
RESP(WAIT, "wait", GENERIC, 3, 0, 0, 0, 0, NOTHING, OTHER, wait, 0, 0, 0,
    "numreplicas timeout", "Waits until the connection's writes are on replicas.")
RESP(WAITAOF, "waitaof", GENERIC, 4, 0, 0, 0, 0, NOTHING, OTHER, waitaof, 0, 0, 0,
    "numlocal numreplicas timeout", "Waits until the connection's writes are synced to disk.")

/* This node. */
RESP(BGREWRITEAOF, "bgrewriteaof", SERVER, 1, 0, 0, 0, CMD_ADMIN, ADMINISTER, OTHER, bgsave, 0, 0, 0,
    "", "Compacts the journal of this node.")
RESP(BGSAVE, "bgsave", SERVER, -1, 0, 0, 0, CMD_ADMIN, ADMINISTER, OTHER, bgsave, 0, 0, 0,
    "[SCHEDULE]", "As redis-server or valkey-server, begins to write dump.rdb. Otherwise begins a snapshot of this node, which requires --data-dir.")
RESP(INFO, "info", SERVER, -1, 0, 0, 0, CMD_STATS, NOTHING, OTHER, info, 0, 0, TRAIT_FOR_SCRIPTS,
    "[section ...]", "Returns statistics of this node, and the number of keys on all nodes.")
RESP(LASTSAVE, "lastsave", SERVER, 1, 0, 0, 0, RESP_FAST, NOTHING, OTHER, lastsave, 0, 0, TRAIT_FOR_SCRIPTS,
    "", "Returns the Unix time of this node's last dump.rdb or snapshot, or of its start.")
RESP(LOLWUT, "lolwut", SERVER, -1, 0, 0, 0, CMD_READ | RESP_FAST, NOTHING, OTHER, lolwut, 0, 0, TRAIT_FOR_SCRIPTS,
    "[VERSION version]", "Returns the release, and the Redis version that it reports. There is no picture.")
RESP(MONITOR, "monitor", SERVER, 1, 0, 0, 0, CMD_ADMIN | CMD_ENDLESS | RESP_NO_MULTI, ADMINISTER_READ_WATCH, OTHER, monitor,
    0, 0, 0,
    "", "Streams the commands of the Redis clients of all nodes.")
RESP(PSYNC, "psync", SERVER, -3, 0, 0, 0, CMD_ADMIN | RESP_NO_MULTI, DUMP_READ, OTHER, sync, 0, 0, 0,
    "replicationid offset", "Is refused, because Redis and Valkey cannot be replicas of this server.")
RESP(READONLY, "readonly", CONNECTION, 1, 0, 0, 0, RESP_FAST, NOTHING, OTHER, read_from, 0, 0, TRAIT_FOR_SCRIPTS,
    "", "Lets replicas answer the connection's reads where the node allows that. This is the default.")
RESP(READWRITE, "readwrite", CONNECTION, 1, 0, 0, 0, RESP_FAST, NOTHING, OTHER, read_from, 0, 0, TRAIT_FOR_SCRIPTS,
    "", "Sends all reads of the connection to the key's primary.")
RESP(REPLCONF, "replconf", SERVER, -1, 0, 0, 0, CMD_ADMIN | RESP_NO_MULTI, DUMP_READ, OTHER, replconf, 0, 0, 0,
    "[option value ...]", "Prepares SYNC. Requires the program name redis-server or valkey-server.")
RESP(ROLE, "role", SERVER, 1, 0, 0, 0, RESP_FAST, NOTHING, OTHER, role, 0, 0, 0,
    "", "Returns the role master, because every node accepts writes; on --redis-replica-port, slave.")
RESP(SAVE, "save", SERVER, 1, 0, 0, 0, CMD_ADMIN | RESP_NO_MULTI, ADMINISTER, OTHER, save, 0, 0, 0,
    "", "As redis-server or valkey-server, writes dump.rdb. Otherwise saves a snapshot on all nodes, which requires --data-dir.")
RESP(SHUTDOWN, "shutdown", SERVER, -1, 0, 0, 0, CMD_ADMIN | RESP_NO_MULTI, ADMINISTER, OTHER, shutdown, 0, 0, 0,
    "[NOSAVE | SAVE] [NOW] [FORCE] [ABORT] [SAFE] [FAILOVER]", "Stops this node. Requires -A, or the program name redis-server or valkey-server.")
RESP(SYNC, "sync", SERVER, 1, 0, 0, 0, CMD_ADMIN | RESP_NO_MULTI, DUMP_READ, OTHER, sync, 0, 0, 0,
    "", "Sends an RDB file to redis-cli --rdb. Requires the program name redis-server or valkey-server.")
RESP(TIME, "time", SERVER, 1, 0, 0, 0, RESP_FAST, NOTHING, OTHER, time, 0, 0, TRAIT_FOR_SCRIPTS,
    "", "Returns this node's Unix time, in seconds and microseconds.")

RESP(ACL, "acl", SERVER, -2, 0, 0, 0, RESP_CONTAINER, NOTHING, OTHER, container, 0, 0, 0,
    "", "Commands about users.")
RESP(ACL_CAT, "acl|cat", SERVER, -2, 0, 0, 0, 0, NOTHING, OTHER, acl_cat, 0, 0, 0,
    "[category]", "Lists Redis' categories of commands, or the commands in one.")
RESP(ACL_DELUSER, "acl|deluser", SERVER, -3, 0, 0, 0, 0, ADMINISTER, OTHER, acl_change, 0, 0, 0,
    "username [username ...]", "Removes users, and disconnects them. Requires a standalone redis-server, or --cluster-users.")
RESP(ACL_DRYRUN, "acl|dryrun", SERVER, -4, 0, 0, 0, RESP_SECRET, ADMINISTER, OTHER, acl_dryrun, 0, 0, 0,
    "username command [arg [arg ...]]", "Returns whether a user may run a command, without running it.")
RESP(ACL_GENPASS, "acl|genpass", SERVER, -2, 0, 0, 0, 0, NOTHING, OTHER, acl_genpass, 0, 0, 0,
    "[bits]", "Returns a random password.")
RESP(ACL_GETUSER, "acl|getuser", SERVER, 3, 0, 0, 0, CMD_ADMIN, ADMINISTER, OTHER, acl_getuser, 0, 0, 0,
    "username", "Returns the rules of one of this node's users.")
RESP(ACL_HELP, "acl|help", SERVER, 2, 0, 0, 0, 0, NOTHING, OTHER, help, 0, 0, TRAIT_FOR_SCRIPTS,
    "", "Lists the subcommands.")
RESP(ACL_LIST, "acl|list", SERVER, 2, 0, 0, 0, CMD_ADMIN, ADMINISTER, OTHER, acl_list, 0, 0, 0,
    "", "Returns this node's users with their rules.")
RESP(ACL_LOAD, "acl|load", SERVER, 2, 0, 0, 0, 0, ADMINISTER, OTHER, acl_change, 0, 0, 0,
    "", "Replaces the users by those of the aclfile. Requires a standalone redis-server.")
RESP(ACL_LOG, "acl|log", SERVER, -2, 0, 0, 0, 0, ADMINISTER, OTHER, acl_log, 0, 0, 0,
    "[count | RESET]", "Returns or clears this node's latest refused commands and failed logins.")
RESP(ACL_SAVE, "acl|save", SERVER, 2, 0, 0, 0, 0, ADMINISTER, OTHER, acl_change, 0, 0, 0,
    "", "Writes the aclfile of a standalone redis-server. With --cluster-users, checks that a majority of the nodes has saved the users.")
RESP(ACL_SETUSER, "acl|setuser", SERVER, -3, 0, 0, 0, RESP_SECRET, ADMINISTER, OTHER, acl_change, 0, 0, 0,
    "username [rule [rule ...]]", "Creates or changes a user. Requires a standalone redis-server, or --cluster-users.")
RESP(ACL_USERS, "acl|users", SERVER, 2, 0, 0, 0, CMD_ADMIN, ADMINISTER, OTHER, acl_list, 0, 0, 0,
    "", "Returns the names of this node's users.")
RESP(ACL_WHOAMI, "acl|whoami", SERVER, 2, 0, 0, 0, 0, NOTHING, OTHER, acl_whoami, 0, 0, 0,
    "", "Returns the connection's user.")

RESP(CLIENT, "client", CONNECTION, -2, 0, 0, 0, RESP_CONTAINER, NOTHING, OTHER, container, 0, 0, 0,
    "", "Commands about connections.")
RESP(CLIENT_CACHING, "client|caching", CONNECTION, 3, 0, 0, 0, 0, NOTHING, OTHER, client_caching, 0, 0, 0,
    "<YES | NO>", "Decides whether the keys of the next command or transaction are tracked.")
RESP(CLIENT_CAPA, "client|capa", CONNECTION, -3, 0, 0, 0, 0, NOTHING, OTHER, no_effect, 0, 0, 0,
    "capability [capability ...]", "Has no effect, because no reply is REDIRECT.")
RESP(CLIENT_GETNAME, "client|getname", CONNECTION, 2, 0, 0, 0, 0, NOTHING, OTHER, client_getname, 0, 0, 0,
    "", "Returns the connection's name.")
RESP(CLIENT_GETREDIR, "client|getredir", CONNECTION, 2, 0, 0, 0, 0, NOTHING, OTHER, client_getredir, 0, 0, 0,
    "", "Returns the ID of the client that receives this connection's invalidations.")
RESP(CLIENT_HELP, "client|help", CONNECTION, 2, 0, 0, 0, 0, NOTHING, OTHER, help, 0, 0, TRAIT_FOR_SCRIPTS,
    "", "Lists the subcommands.")
RESP(CLIENT_ID, "client|id", CONNECTION, 2, 0, 0, 0, 0, NOTHING, OTHER, client_id, 0, 0, 0,
    "", "Returns the connection's ID.")
RESP(CLIENT_INFO, "client|info", CONNECTION, 2, 0, 0, 0, 0, NOTHING, OTHER, client_info, 0, 0, 0,
    "", "Describes the connection.")
RESP(CLIENT_KILL, "client|kill", CONNECTION, -3, 0, 0, 0, CMD_ADMIN, ADMINISTER, OTHER, client_kill, 0, 0, 0,
    "<address | [ID id [id ...]] [TYPE type] [USER user] [ADDR address] [LADDR address] [SKIPME <YES | NO>] [MAXAGE seconds]>",
    "Closes Redis connections of this node; with --profile=redis, of all nodes.")
RESP(CLIENT_LIST, "client|list", CONNECTION, -2, 0, 0, 0, 0, NOTHING, OTHER, client_list, 0, 0, 0,
    "[ID id [id ...]] [TYPE type] [USER user] [ADDR address] [LADDR address] [SKIPME <YES | NO>] [MAXAGE seconds]",
    "Describes the Redis connections of this node; with --profile=redis, of all nodes.")
RESP(CLIENT_NO_EVICT, "client|no-evict", CONNECTION, 3, 0, 0, 0, 0, NOTHING, OTHER, client_no_evict, 0, 0, 0,
    "<ON | OFF>", "Only sets a flag, because clients are never evicted.")
RESP(CLIENT_NO_TOUCH, "client|no-touch", CONNECTION, 3, 0, 0, 0, 0, NOTHING, OTHER, client_no_touch, 0, 0, 0,
    "<ON | OFF>", "Keeps the connection's reads from counting as accesses for eviction.")
RESP(CLIENT_PAUSE, "client|pause", CONNECTION, -3, 0, 0, 0, CMD_ADMIN, ADMINISTER, OTHER, client_pause, 0, 0, 0,
    "timeout [WRITE | ALL]", "Holds back the writes, or all commands, of the clients of all nodes.")
RESP(CLIENT_REPLY, "client|reply", CONNECTION, 3, 0, 0, 0, RESP_NO_MULTI, NOTHING, OTHER, client_reply, 0, 0, 0,
    "<ON | OFF | SKIP>", "Turns replies on or off, or skips the next reply.")
RESP(CLIENT_SETINFO, "client|setinfo", CONNECTION, 4, 0, 0, 0, 0, NOTHING, OTHER, client_setinfo, 0, 0, 0,
    "<LIB-NAME name | LIB-VER version>", "Sets the name or the version of the client library.")
RESP(CLIENT_SETNAME, "client|setname", CONNECTION, 3, 0, 0, 0, 0, NOTHING, OTHER, client_setname, 0, 0, 0,
    "name", "Sets the connection's name.")
RESP(CLIENT_TRACKING, "client|tracking", CONNECTION, -3, 0, 0, 0, 0, READ, OTHER, client_tracking, 0, 0, 0,
    "<ON | OFF> [REDIRECT id] [PREFIX prefix [PREFIX prefix ...]] [BCAST] [OPTIN] [OPTOUT] [NOLOOP]",
    "Turns invalidations for client-side caching on or off.")
RESP(CLIENT_TRACKINGINFO, "client|trackinginfo", CONNECTION, 2, 0, 0, 0, 0, NOTHING, OTHER, client_trackinginfo, 0, 0, 0,
    "", "Returns the connection's tracking options.")
RESP(CLIENT_UNBLOCK, "client|unblock", CONNECTION, -3, 0, 0, 0, CMD_ADMIN, ADMINISTER, OTHER, client_unblock, 0, 0, 0,
    "id [TIMEOUT | ERROR]", "Ends the wait of a blocked client of this node; with --profile=redis, of any node.")
RESP(CLIENT_UNPAUSE, "client|unpause", CONNECTION, 2, 0, 0, 0, CMD_ADMIN, ADMINISTER, OTHER, client_unpause, 0, 0, 0,
    "", "Ends a CLIENT PAUSE.")

RESP(COMMAND, "command", SERVER, -1, 0, 0, 0, RESP_CONTAINER, NOTHING, OTHER, command_info, 0, 0, TRAIT_FOR_SCRIPTS,
    "", "Describes all commands.")
RESP(COMMAND_COUNT, "command|count", SERVER, 2, 0, 0, 0, 0, NOTHING, OTHER, command_count, 0, 0, TRAIT_FOR_SCRIPTS,
    "", "Returns the number of commands.")
RESP(COMMAND_DOCS, "command|docs", SERVER, -2, 0, 0, 0, 0, NOTHING, OTHER, command_docs, 0, 0, TRAIT_FOR_SCRIPTS,
    "[command ...]", "Returns the summary and the arguments of commands.")
RESP(COMMAND_GETKEYS, "command|getkeys", SERVER, -3, 0, 0, 0, 0, NOTHING, OTHER, command_getkeys, 0, 0, TRAIT_FOR_SCRIPTS,
    "command [argument ...]", "Returns the keys among a command's arguments.")
RESP(COMMAND_GETKEYSANDFLAGS, "command|getkeysandflags", SERVER, -3, 0, 0, 0, 0, NOTHING, OTHER, command_getkeys,
    0, 0, TRAIT_FOR_SCRIPTS,
    "command [argument ...]", "Returns the keys among a command's arguments, and how it uses them.")
RESP(COMMAND_HELP, "command|help", SERVER, 2, 0, 0, 0, 0, NOTHING, OTHER, help, 0, 0, TRAIT_FOR_SCRIPTS,
    "", "Lists the subcommands.")
RESP(COMMAND_INFO, "command|info", SERVER, -2, 0, 0, 0, 0, NOTHING, OTHER, command_info, 0, 0, TRAIT_FOR_SCRIPTS,
    "[command ...]", "Returns the arity, flags and key positions of commands.")
RESP(COMMAND_LIST, "command|list", SERVER, -2, 0, 0, 0, 0, NOTHING, OTHER, command_list, 0, 0, TRAIT_FOR_SCRIPTS,
    "[FILTERBY <MODULE name | ACLCAT category | PATTERN pattern>]", "Returns the names of commands.")

RESP(CONFIG, "config", SERVER, -2, 0, 0, 0, RESP_CONTAINER, NOTHING, OTHER, container, 0, 0, 0,
    "", "Commands about settings.")
RESP(CONFIG_GET, "config|get", SERVER, -3, 0, 0, 0, 0, NOTHING, OTHER, config_get, 0, 0, 0,
    "pattern [pattern ...]", "Returns settings of this node, under Redis' names.")
RESP(CONFIG_HELP, "config|help", SERVER, 2, 0, 0, 0, 0, NOTHING, OTHER, help, 0, 0, TRAIT_FOR_SCRIPTS,
    "", "Lists the subcommands.")
RESP(CONFIG_RESETSTAT, "config|resetstat", SERVER, 2, 0, 0, 0, CMD_ADMIN, ADMINISTER, OTHER, config_resetstat, 0, 0, 0,
    "", "Resets the statistics of this node.")
RESP(CONFIG_REWRITE, "config|rewrite", SERVER, 2, 0, 0, 0, CMD_ADMIN | RESP_NO_MULTI, ADMINISTER, OTHER, config_rewrite, 0, 0, 0,
    "", "Saves this node's changed settings for all nodes, as ringctl config set does. A standalone redis-server also writes changed users to its configuration file.")
RESP(CONFIG_SET, "config|set", SERVER, -4, 0, 0, 0, 0, NOTHING, OTHER, config_set, 0, 0, 0,
    "parameter value [parameter value ...]",
    "Changes settings. notify-keyspace-events requires the permission watch, and all others administer.")

RESP(LATENCY, "latency", SERVER, -2, 0, 0, 0, RESP_CONTAINER, NOTHING, OTHER, container, 0, 0, 0,
    "", "Commands about latency spikes. The only event is command, taken from the slow log.")
RESP(LATENCY_DOCTOR, "latency|doctor", SERVER, 2, 0, 0, 0, 0, NOTHING, OTHER, latency_doctor, 0, 0, 0,
    "", "Reports where the time of slow requests went.")
RESP(LATENCY_HELP, "latency|help", SERVER, 2, 0, 0, 0, 0, NOTHING, OTHER, help, 0, 0, TRAIT_FOR_SCRIPTS,
    "", "Lists the subcommands.")
RESP(LATENCY_HISTOGRAM, "latency|histogram", SERVER, -2, 0, 0, 0, 0, NOTHING, OTHER, latency_histogram, 0, 0, 0,
    "[command ...]", "Returns the distribution of each command's execution time on this node.")
RESP(LATENCY_HISTORY, "latency|history", SERVER, 3, 0, 0, 0, 0, NOTHING, OTHER, latency_history, 0, 0, 0,
    "event", "Returns the slowest request of each second that had a slow one, in milliseconds.")
RESP(LATENCY_LATEST, "latency|latest", SERVER, 2, 0, 0, 0, 0, NOTHING, OTHER, latency_latest, 0, 0, 0,
    "", "Returns the latest and the highest latency spike.")
RESP(LATENCY_RESET, "latency|reset", SERVER, -2, 0, 0, 0, CMD_ADMIN, ADMINISTER, OTHER, latency_reset, 0, 0, 0,
    "[event ...]", "Forgets the latency spikes so far.")

RESP(MEMORY, "memory", SERVER, -2, 0, 0, 0, RESP_CONTAINER, NOTHING, OTHER, container, 0, 0, TRAIT_FOR_SCRIPTS,
    "", "Commands about memory.")
RESP(MEMORY_DOCTOR, "memory|doctor", SERVER, 2, 0, 0, 0, 0, NOTHING, OTHER, memory_doctor, 0, 0, TRAIT_FOR_SCRIPTS,
    "", "Reports how full this node is.")
RESP(MEMORY_HELP, "memory|help", SERVER, 2, 0, 0, 0, 0, NOTHING, OTHER, help, 0, 0, TRAIT_FOR_SCRIPTS,
    "", "Lists the subcommands.")
RESP(MEMORY_MALLOC_STATS, "memory|malloc-stats", SERVER, 2, 0, 0, 0, 0, NOTHING, OTHER, memory_malloc_stats,
    0, 0, TRAIT_FOR_SCRIPTS,
    "", "Returns the use of each slab class.")
RESP(MEMORY_PURGE, "memory|purge", SERVER, 2, 0, 0, 0, 0, NOTHING, OTHER, no_effect, 0, 0, TRAIT_FOR_SCRIPTS,
    "", "Has no effect.")
RESP(MEMORY_STATS, "memory|stats", SERVER, 2, 0, 0, 0, 0, NOTHING, OTHER, memory_stats, 0, 0, TRAIT_FOR_SCRIPTS,
    "", "Returns the memory use of this node.")
RESP(MEMORY_USAGE, "memory|usage", SERVER, -3, 2, 2, 1, CMD_READ, READ, OTHER, memory_usage, 0, RO, TRAIT_FOR_SCRIPTS,
    "key [SAMPLES count]", "Returns the bytes that a key takes on its primary.")

RESP(MODULE, "module", SERVER, -2, 0, 0, 0, RESP_CONTAINER, NOTHING, OTHER, container, 0, 0, 0,
    "", "Commands about modules.")
RESP(MODULE_HELP, "module|help", SERVER, 2, 0, 0, 0, 0, NOTHING, OTHER, help, 0, 0, TRAIT_FOR_SCRIPTS,
    "", "Lists the subcommands.")
RESP(MODULE_LIST, "module|list", SERVER, 2, 0, 0, 0, 0, NOTHING, OTHER, empty_list, 0, 0, 0,
    "", "Returns an empty list.")

RESP(SLOWLOG, "slowlog", SERVER, -2, 0, 0, 0, RESP_CONTAINER, NOTHING, OTHER, container, 0, 0, TRAIT_FOR_SCRIPTS,
    "", "Commands about this node's slow log, which covers all protocols.")
RESP(SLOWLOG_GET, "slowlog|get", SERVER, -2, 0, 0, 0, 0, DUMP, OTHER, slowlog_get, 0, 0, TRAIT_FOR_SCRIPTS,
    "[count]", "Returns the newest slow requests, each with its command and its first key, or with --slow-arguments its arguments.")
RESP(SLOWLOG_HELP, "slowlog|help", SERVER, 2, 0, 0, 0, 0, NOTHING, OTHER, help, 0, 0, TRAIT_FOR_SCRIPTS,
    "", "Lists the subcommands.")
RESP(SLOWLOG_LEN, "slowlog|len", SERVER, 2, 0, 0, 0, 0, NOTHING, OTHER, slowlog_len, 0, 0, TRAIT_FOR_SCRIPTS,
    "", "Returns the number of entries in the slow log.")
RESP(SLOWLOG_RESET, "slowlog|reset", SERVER, 2, 0, 0, 0, CMD_ADMIN, ADMINISTER, OTHER, slowlog_reset, 0, 0, TRAIT_FOR_SCRIPTS,
    "", "Empties the slow log.")
