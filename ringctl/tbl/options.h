/* ringctl/tbl/options.h: ringctl's options, once.
 *
 * OPTION(letter, name, argument, scope, commands, text)
 *
 * argument  NULL for a flag
 * scope     REMEMBERED  describes the connection; may also come from the environment or the file
 *           REMOTE      applies to every command that connects to a server
 *           ANY         applies to every command
 *           SOME        applies to COMMANDS, a space-separated list
 *
 * LONG_OPTION(symbol, name, argument, commands, text) has no letter. The command reads its value
 * with option_text(o, OPTION_symbol). Unless the macro is defined, such a row is an OPTION.
 */
#ifndef LONG_OPTION
#define LONG_OPTION(symbol, name, argument, commands, text)                                        \
	OPTION(OPTION_##symbol, name, argument, SOME, commands, text)
#endif
OPTION('s', "server", "HOST:PORT", REMEMBERED, "",
    "a node, a comma-separated list of nodes, or a redis[s]:// URL (default: 127.0.0.1:11211)")
OPTION('S', "secret", "FILE", REMEMBERED, "",
    "cluster secret; required to change the topology, and replaces --user for most queries")
OPTION('u', "user", "FILE", REMEMBERED, "",
    "file with a NAME:PASSWORD line, for nodes with --users, -Y or a password in redis.conf")
OPTION('W', "password-file", "FILE", REMEMBERED, "",
    "file with only the password of the user default, in place of --user")
OPTION('Z', "tls", NULL, REMEMBERED, "",
    "use TLS on the client port and verify the server's certificate")
OPTION('A', "ca", "FILE", REMEMBERED, "",
    "CA certificates to trust (default: the system trust store); implies --tls")
OPTION('C', "cert", "FILE", REMEMBERED, "",
    "client certificate; the peer port requires a node's certificate; implies --tls")
OPTION('L', "no-tls", NULL, REMEMBERED, "",
    "use plaintext on the client port; the TLS options then apply only to the peer port")
OPTION('K', "key", "FILE", REMEMBERED, "",
    "private key for --cert (default: read from the certificate file)")
OPTION('t', "timeout", "MILLISECONDS", REMEMBERED, "",
    "timeout per node (default: 3000; import: 10000); for wait, total seconds (default: 600)")
OPTION('F', "config", "FILE", REMOTE, "",
    "read the options above from FILE (default: ~/.config/ringcache/ringctl.conf)")
OPTION('U', "users", "FILE", SOME, "users", "users: work on this ACL file instead of the cluster's users")
OPTION('P', "no-password", NULL, SOME, "users",
    "users add: create a user who authenticates only with a certificate")
OPTION('w', "wait", "SECONDS", SOME,
    "nodes scale joined replicas placement move rebalance failover promote prepare-stop shutdown databases downgrade snapshot regions backup restore import export verify",
    "time limit (default: 60; 600 for a membership change, shutdown, snapshot or regions copy)")
OPTION('N', "no-wait", NULL, SOME, "nodes replicas placement move rebalance",
    "return as soon as a membership change has started; follow it with ringctl jobs")
OPTION('c', "check", NULL, SOME, "status",
    "status: exit with a non-zero status if the cluster is unhealthy")
LONG_OPTION(WRITES, "writes", NULL, "status",
    "status: like --check, but also fail while writes are refused or paused")
LONG_OPTION(VERBOSE, "verbose", NULL, "status",
    "status: also show the topology, the voters and all details of each node")
OPTION('n', "dry-run", NULL, SOME,
    "config pools nodes replicas placement move rebalance failover promote prepare-stop restore import export",
    "show what the command would do, and change nothing")
OPTION('f', "force", NULL, SOME,
    "nodes replicas placement failover prepare-stop shutdown upgrade kill-scripts flush-prefix backup restore import export users",
    "skip the safety checks, even if data would be lost")
OPTION('y', "yes", NULL, SOME, "config pools nodes replicas placement move promote flush-all restore users",
    "accept the risk of a command that asks first, such as flush-all or a lower memory-limit")
OPTION('b', "back", NULL, SOME, "failover", "failover: fail back to the node once it has caught up")
OPTION('D', "redis-db", "N", SOME, "ring move get flush-all restore import export verify",
    "the Redis database of the keys; for import, the one to store them in")
LONG_OPTION(RING, "ring", "native|slots", "placement",
    "placement sharded: the ring; slots suits Redis Cluster clients (default: native)")
LONG_OPTION(GROUP, "group", "DB,...", "placement",
    "placement sharded: keep each of these databases (0 to 15) on one primary, for queues")
LONG_OPTION(SLOTS, "slots", "A-B", "move", "move: a slot or a range of slots, in place of a key")
LONG_OPTION(UNDO, "undo", NULL, "move", "move: end the move of a key, of slots, or with --all of everything")
LONG_OPTION(ALL, "all", NULL, "move", "move --undo: end all moves, which allows a rollback again")
LONG_OPTION(DELAY, "delay", "SECONDS", "prepare-stop",
    "prepare-stop: wait at least so long, so that a load balancer can drop the node")
LONG_OPTION(DEADLINE, "deadline", "SECONDS", "prepare-stop",
    "prepare-stop: the node stops then in any case, so hand over its items and vote in time")
LONG_OPTION(TOGETHER, "together", NULL, "prepare-stop",
    "prepare-stop: if all running nodes want to stop, stop the cluster instead of taking turns")
LONG_OPTION(WATCH_DNS, "watch-dns", NULL, "prepare-stop",
    "prepare-stop: act like --force once the node's host name no longer leads to this machine")
LONG_OPTION(DIRECTORY, "dir", "DIR", "init",
    "init: the directory for the cluster's files (default: ringcache-cluster)")
LONG_OPTION(MEMORY, "memory", "SIZE", "init",
    "init: each new node's memory for items, such as 4g")
LONG_OPTION(ALIAS, "alias", "NAMES", "init",
    "init: more names for all certificates, such as a load balancer's; the URL has the first")
LONG_OPTION(HTTP_PORT, "http-port", "PORT", "init",
    "init: the first port for dashboards and metrics on each machine (default: 9150)")
LONG_OPTION(SENTINEL_PORT, "sentinel-port", "PORT", "init",
    "init redis: the first sentinel port on each machine (default: 26379)")
LONG_OPTION(SENTINEL_NAMES, "sentinel-names", "NAMES", "init",
    "init redis: the master names; app/sentinel.json has the first (default: mymaster)")
LONG_OPTION(CONSISTENT, "consistent", NULL, "backup export",
    "backup, export: get all items as of one moment, and pause writes if that requires it")
LONG_OPTION(REPLACE, "replace", NULL, "restore",
    "restore: first delete all keys in the target, or those of --prefix and --redis-db")
LONG_OPTION(ADD_MISSING, "add-missing", NULL, "restore",
    "restore: accept a target that has items, and add only the keys that it lacks")
LONG_OPTION(SALVAGE, "salvage", NULL, "restore verify",
    "accept a damaged or incomplete journal, although keys can be missing or stale")
LONG_OPTION(OVERFILL, "overfill", NULL, "restore",
    "restore --replace: skip the check that the input fits into the target's memory")
LONG_OPTION(STRICT, "strict", NULL, "import export",
    "import, export: exit with status 1 if a skipped key or an eviction has lost data")
LONG_OPTION(SKIPPED, "skipped", "FILE", "restore import export",
    "write the name of every skipped key to FILE, as JSON Lines")
LONG_OPTION(UNTIL, "until", "TIME", "restore verify",
    "the state at '2026-03-01 14:05:09' (local), '10m ago' or latest, or before flush[:N]")
LONG_OPTION(FOLLOW, "follow", NULL, "import",
    "import: attach to Redis as a replica and apply its writes; Ctrl-C catches up and stops")
LONG_OPTION(FLUSH, "flush", NULL, "import",
    "import --follow: first delete all keys in the target's databases, to start again")
LONG_OPTION(SPOOL, "spool", "SIZE", "import",
    "import --follow: the most data that may wait for the target in $TMPDIR (default: 8g)")
LONG_OPTION(ACKNOWLEDGE, "acknowledge", NULL, "import",
    "import --follow: count for the source's WAIT once the target has replicated a write")
LONG_OPTION(AT_START, "at-start", "rdb|aof", "import",
    "import: only for ringcached, which loads Redis' files this way at its first start")
LONG_OPTION(DIFFERENCES, "differences", "FILE", "verify",
    "verify: write every key that differs to FILE, as JSON Lines")
LONG_OPTION(TTL_TOLERANCE, "ttl-tolerance", "SECONDS", "verify",
    "verify: by how much two expiry times may differ (default: 5)")
OPTION('T', "max-ttl", "SECONDS", SOME, "import verify",
    "import: expire every item within this time, such as 1h; verify: accept such TTLs")
OPTION('r', "rate", "N", SOME, "import export verify",
    "import, export, verify: read at most N keys per second in total (default: no limit)")
OPTION('p', "parallel", "N", SOME, "import verify",
    "connections that read from each source server (default: 4)")
OPTION('H', "source-hash", "NAME", SOME, "import verify",
    "the clients' hashing, as for --warm-hash; skips keys that are on the wrong server")
OPTION('i', "source-user", "FILE", SOME, "import verify",
    "file with a NAME:PASSWORD line for the source; or set RINGCTL_SOURCE_PASSWORD")
OPTION('z', "source-tls", NULL, SOME, "import verify",
    "use TLS with the source and verify its certificate")
OPTION('a', "source-ca", "FILE", SOME, "import verify",
    "CA certificates for the source (default: the system's); implies --source-tls")
OPTION('e', "source-cert", "FILE", SOME, "import verify",
    "client certificate for the source; implies --source-tls")
OPTION('k', "source-key", "FILE", SOME, "import verify",
    "private key for --source-cert (default: read from the certificate file)")
LONG_OPTION(KEEP, "keep", "COUNT|AGE", "backup",
    "backup DIR: the backups to keep, such as 7, 30d, or 7,30d for both (default: all)")
LONG_OPTION(ZSTD, "zstd", NULL, "backup",
    "backup: compress with zstd (default: only if FILE ends in .zst)")
LONG_OPTION(FORMAT, "format", "rdb|jsonl", "export",
    "export: the format of FILE (default: by its extension; jsonl for -)")
LONG_OPTION(RELEASE, "release", "RELEASE", "export",
    "export: the release that will load the data, such as redis-6.2, redis-8 or valkey-9")
LONG_OPTION(EXISTING, "existing", "ACTION", "export",
    "export: what to do if the target has keys: flush, replace or keep")
LONG_OPTION(TARGET_HASH, "target-hash", "NAME", "export",
    "export: the clients' hashing for a memcached pool, as for --warm-hash")
LONG_OPTION(TARGET_USER, "target-user", "FILE", "export",
    "export: file with a NAME:PASSWORD line for the target; or set RINGCTL_TARGET_PASSWORD")
LONG_OPTION(TARGET_TLS, "target-tls", NULL, "export",
    "export: use TLS with the target and verify its certificate")
LONG_OPTION(TARGET_CA, "target-ca", "FILE", "export",
    "export: CA certificates for the target (default: the system's); implies --target-tls")
LONG_OPTION(TARGET_CERT, "target-cert", "FILE", "export",
    "export: client certificate for the target; implies --target-tls")
LONG_OPTION(TARGET_KEY, "target-key", "FILE", "export",
    "export: private key for --target-cert (default: read from the certificate file)")
OPTION('x', "prefix", "PREFIX", SOME, "pools restore verify",
    "the keys that begin with PREFIX: a pool's, or the only ones to restore or verify")
OPTION('m', "min", "SIZE", SOME, "pools",
    "pools set: memory that the pool can always get on each node, such as 20% or 512m")
OPTION('M', "max", "SIZE", SOME, "pools",
    "pools set: the most memory that the pool may use on each node")
OPTION('E', "eviction", "POLICY", SOME, "pools",
    "pools set: eviction policy, such as lru or noeviction (default: that of the node)")
OPTION('l', "ttl", "SECONDS", SOME, "pools",
    "pools set: TTL of items that are written without one, such as 1h")
OPTION('J', "jitter", "PERCENT", SOME, "pools",
    "pools set: shorten each TTL by up to PERCENT, depending on the key")
OPTION('o', "compress", "yes|no", SOME, "pools",
    "pools set: compress the pool's items (default: as the node's --compress)")
OPTION('O', "journal", "yes|no", SOME, "pools",
    "pools set: write the pool's items to the journal in --data-dir")
LONG_OPTION(FLASH, "flash", "yes|no", "pools",
    "pools set: move the pool's cold values to the file of the node's --flash (default: yes)")
LONG_OPTION(SHARE, "share", "WHAT", "pools",
    "pools set: what other regions can follow: deletes, values or no")
LONG_OPTION(FOLLOW_REGIONS, "follow", "REGIONS", "pools",
    "pools set: apply the changes of these regions, such as east or east+south, or none")
LONG_OPTION(MAX_STALE, "max-stale", "SECONDS", "pools",
    "pools set: flush the pool before it lags this far behind a source; 5s or more, or off")
LONG_OPTION(REDELETE, "redelete", "SECONDS", "pools",
    "pools set: repeat each delete of a followed region after this time; up to 20s, or off")
OPTION('j', "json", NULL, ANY, "", "print JSON")
OPTION('h', "help", NULL, ANY, "", "print this help and exit")
OPTION('V', "version", NULL, ANY, "", "print the version and exit")
#undef LONG_OPTION
