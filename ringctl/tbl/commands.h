/* ringctl/tbl/commands.h: what ringctl can do, once: dispatch, --help and the manual page follow from it.
 *
 * COMMAND(symbol, name, arguments, least, most, text): LEAST and MOST arguments behind the name. What one command does by
 * its first argument stands in rows of its own; the bounds of the first of them hold.
 * GROUP(title) is the heading of the rows below it. Defining it is optional.
 */
#ifndef GROUP
#define GROUP(title)
#endif

GROUP("Check the cluster")
COMMAND(status,    "status", "",                        0, 0, "show the cluster's health and statistics for each node")
COMMAND(wait,      "wait",   "",                        0, 0, "wait until all nodes are up and have caught up")
COMMAND(ready,     "ready",  "",                        0, 0, "check that the node in --server is ready, whatever the state of its peers")
COMMAND(top,       "top",    "",                        0, 0, "show a live view of nodes, requests and hot keys; prints once if not on a terminal")
COMMAND(ring,      "ring",   "[KEY]",                   0, 1, "show each node's share of the keys, or the primary, replicas and slot of KEY")
COMMAND(stats,     "stats",  "[GROUP]",                 0, 1, "show each node's statistics, or a group such as conns, journal or replication")
COMMAND(stats,     "stats",  "reset",                   0, 1, "reset the counters of all nodes")

GROUP("Find the cause of a problem")
COMMAND(latency,   "latency", "",                       0, 0, "show latency percentiles by node and request type")
COMMAND(slow,      "slow",   "[N]",                     0, 1, "show the N slowest requests in the slow logs and what they waited for (default: 20)")
COMMAND(hotkeys,   "hotkeys", "",                       0, 0, "show the most requested keys in the cluster")
COMMAND(busiest,   "commands", "[N]",                   0, 1, "show the N busiest commands, with their calls and time (default: 20)")
COMMAND(memory,    "memory", "[PREFIX]",                0, 1, "show items and bytes by key prefix, type, database and TTL; PREFIX drills down")
COMMAND(bigkeys,   "bigkeys", "[N]",                    0, 1, "show the N largest items in the cluster (default: 20)")
COMMAND(misses,    "misses", "",                        0, 0, "show why reads miss, hit ratios by key prefix, and whether more memory would help")

GROUP("Change settings")
COMMAND(config,    "config", "[SETTING...]",            0, 999, "show each node's effective settings, and mark those that differ with *")
COMMAND(config,    "config", "get [SETTING...]",        0, 999, "show the values of settings on all nodes, and where each comes from")
COMMAND(config,    "config", "set NAME VALUE...",       0, 999, "change settings on all nodes and save them; also NAME=VALUE")
COMMAND(config,    "config", "unset NAME...",           0, 999, "remove cluster-wide values, so that each node's own options apply")
COMMAND(config,    "config", "diff [SETTING...]",       0, 999, "show the settings that differ or need a restart; exit with 1 if any do")
COMMAND(pools,     "pools",  "list",                    0, 999, "show each pool's settings, and its use summed over all nodes")
COMMAND(pools,     "pools",  "set NAME",                0, 999, "create a pool for the keys with --prefix, or change the given settings of a pool")
COMMAND(pools,     "pools",  "remove NAME",             0, 999, "remove a pool; its items stay in the cache if they fit")
COMMAND(databases, "databases", "",                     0, 2, "list the grouped Redis databases, with their primaries and replicas")
COMMAND(databases, "databases", "group DB",             0, 2, "keep all keys of the empty database DB (1 to 15) on one primary, as for a job queue")
COMMAND(databases, "databases", "ungroup DB",           0, 2, "spread the keys of the empty database DB over all nodes again")

GROUP("Replicate between regions")
COMMAND(regions,   "regions", "",                       0, 2, "show each followed region's state and lag, and the time until its pool is flushed")
COMMAND(regions,   "regions", "copy POOL",              0, 2, "fetch the missing items of a pool with share=values from the regions that it follows")

GROUP("Add, remove and fail over nodes")
COMMAND(nodes,     "nodes",  "",                        0, 999, "show the topology")
COMMAND(nodes,     "nodes",  "list",                    0, 999, "print the nodes in --peers format")
COMMAND(nodes,     "nodes",  "add NAME=HOST:PORT...",   0, 999, "add nodes to the cluster")
COMMAND(nodes,     "nodes",  "remove NAME...",          0, 999, "drain nodes and remove them from the cluster")
COMMAND(nodes,     "nodes",  "replace NAME NEW=HOST:PORT", 0, 999, "add a new node, then remove node NAME")
COMMAND(nodes,     "nodes",  "weight NAME=WEIGHT...",  0, 999, "change the nodes' shares of the keys")
COMMAND(nodes,     "nodes",  "set LIST",                0, 999, "change the membership to LIST, in --peers format")
COMMAND(replicas,  "replicas", "N",                      1, 1, "set the number of replicas per item, in addition to the primary")
COMMAND(rebalance, "rebalance", "",                     0, 0, "fail back all drained nodes")
COMMAND(jobs,      "jobs",   "",                        0, 0, "show the progress of the current membership change, or the last result")
COMMAND(cancel,    "cancel", "[JOB]",                   0, 1, "cancel the membership change; completed steps are not undone")
COMMAND(failover,  "failover", "NODE",                  1, 1, "drain NODE, whether it is up or down, and promote its replicas; --back fails back")
COMMAND(promote,   "promote", "NODE...",                1, 999, "in a durable cluster, give up dead or incomplete nodes; this can lose writes")

GROUP("Stop clients, or stop or roll back the cluster")
COMMAND(pause,     "pause",  "SECONDS",                 1, 1, "make all writes wait, on all nodes")
COMMAND(unpause,   "unpause", "",                       0, 0, "end a pause early")
COMMAND(kill_scripts, "kill-scripts", "",               0, 0, "stop long Lua scripts on all nodes; with --force, also those that have written")
COMMAND(shutdown,  "shutdown", "",                      0, 0, "stop all nodes together, so that their journals or memory files stay valid")
COMMAND(downgrade, "downgrade", "",                     0, 0, "delete Redis data and refuse Redis commands; some rollbacks need this (see upgrading.md)")
COMMAND(upgrade,   "upgrade", "",                       0, 0, "accept Redis commands again after downgrade")

GROUP("Read and delete keys")
COMMAND(get,       "get",    "KEY",                     1, 1, "print the value of KEY, or the type and up to 1000 elements of a Redis structure")
COMMAND(set,       "set",    "KEY VALUE [EXPTIME]",     2, 3, "store VALUE under KEY; a VALUE of - reads standard input")
COMMAND(del,       "del",    "KEY",                     1, 1, "delete KEY")
COMMAND(flush_prefix, "flush-prefix", "PREFIX",         1, 1, "delete all keys that begin with PREFIX, on all nodes")
COMMAND(flush_all, "flush-all", "",                     0, 0, "delete all keys, or those of --redis-db, on all nodes")

GROUP("Move data in and out")
COMMAND(import,    "import", "URL",                     1, 1, "copy all items from memcached://HOST:PORT[,...] or redis://HOST:PORT[/DB]")
COMMAND(import,    "import", "--follow URL",            1, 1, "copy a live Redis or Redis Cluster, and apply its writes until you switch")
COMMAND(import,    "import", "FILE",                    1, 1, "load an RDB file of Redis or Valkey, or JSON Lines; a FILE of - is standard input")
COMMAND(import,    "import", "DIRECTORY",               1, 1, "replay the AOF in a directory of Redis, or an appendonly.aof")
COMMAND(export,    "export", "FILE",                    1, 1, "write all keys to FILE.rdb, which Redis and Valkey load, or to FILE.jsonl; - is stdout")
COMMAND(export,    "export", "URL",                     1, 1, "copy all keys to redis://HOST:PORT[/DB] or memcached://HOST:PORT[,...]")
COMMAND(verify,    "verify", "SOURCE",                  1, 1, "compare the keys, values and TTLs of a URL or file with the cluster's; fail if any differ")
COMMAND(backup,    "backup", "FILE",                    1, 1, "save all items to FILE while the cluster serves; a FILE of - is standard output")
COMMAND(restore,   "restore", "FILE",                   1, 1, "load a backup without replacing any item; a FILE of - is standard input")
COMMAND(restore,   "restore", "DIR",                    1, 1, "load a journal that a server has set aside, without replacing any item")
COMMAND(snapshot,  "snapshot", "",                      0, 0, "compact the journal of each node, and wait until its snapshot is on the disk")
COMMAND(warm,      "warm",   "resume [HOST:PORT]",      1, 2, "resume fetching misses from one or all servers of --warm-from")

GROUP("Manage users and certificates")
COMMAND(users,     "users",  "list",                    1, 999, "list the users in the --users file")
COMMAND(users,     "users",  "add NAME PERMS [PREFIX...]", 1, 999, "add a user with permissions such as read,write, optionally limited to key prefixes")
COMMAND(users,     "users",  "permissions NAME PERMS [PREFIX...]", 1, 999, "replace a user's permissions, and any key prefixes ('*' for all keys)")
COMMAND(users,     "users",  "password NAME",           1, 999, "change a user's password, read from the terminal or standard input")
COMMAND(users,     "users",  "check NAME",              1, 999, "verify a user's password and show the user's permissions")
COMMAND(users,     "users",  "remove NAME",             1, 999, "remove a user")
COMMAND(certs,     "certs",  "DIR NAME=HOST...",     1, 999, "create a CA in DIR and issue TLS certificates for nodes and a client")
COMMAND(certs,     "certs",  "DIR client:NAME...",   1, 999, "issue more client certificates")
COMMAND(sidecar_secret, "sidecar-secret", "",           0, 0, "print the secret for sidecars, which is derived from the cluster secret")

GROUP("Get help")
COMMAND(help,      "help",   "[COMMAND]",               0, 2, "print the help for all commands, or for COMMAND")

#undef GROUP
