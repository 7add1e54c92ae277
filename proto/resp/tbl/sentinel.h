/* proto/resp/tbl/sentinel.h: SENTINEL. commands.h explains the columns. RESP_INTERNAL hides these
 * rows from all ports but the sentinel port. */
RESP(SENTINEL, "sentinel", SENTINEL, -2, 0, 0, 0, RESP_INTERNAL | RESP_CONTAINER, NOTHING, OTHER, container, 0, 0, 0,
    "", "Tells Sentinel clients which node to use.")
RESP(SENTINEL_CKQUORUM, "sentinel|ckquorum", SENTINEL, 3, 0, 0, 0, RESP_INTERNAL, NOTHING, OTHER, sentinel_ckquorum, 0, 0, 0,
    "name", "Checks that this node has quorum, which a failover requires.")
RESP(SENTINEL_FAILOVER, "sentinel|failover", SENTINEL, -3, 0, 0, 0, RESP_INTERNAL, NOTHING, OTHER, sentinel_change, 0, 0, 0,
    "name", "Is not supported: use ringctl.")
RESP(SENTINEL_GET_MASTER, "sentinel|get-master-addr-by-name", SENTINEL, 3, 0, 0, 0, RESP_INTERNAL, NOTHING, OTHER, sentinel_address,
    0, 0, 0,
    "name", "Returns the host and the port of a master.")
RESP(SENTINEL_GET_PRIMARY, "sentinel|get-primary-addr-by-name", SENTINEL, 3, 0, 0, 0, RESP_INTERNAL, NOTHING, OTHER, sentinel_address,
    0, 0, 0,
    "name", "The same as GET-MASTER-ADDR-BY-NAME.")
RESP(SENTINEL_HELP, "sentinel|help", SENTINEL, 2, 0, 0, 0, RESP_INTERNAL, NOTHING, OTHER, help, 0, 0, 0,
    "", "Lists the subcommands.")
RESP(SENTINEL_MASTER, "sentinel|master", SENTINEL, 3, 0, 0, 0, RESP_INTERNAL, NOTHING, OTHER, sentinel_master, 0, 0, 0,
    "name", "Describes a master.")
RESP(SENTINEL_MASTERS, "sentinel|masters", SENTINEL, 2, 0, 0, 0, RESP_INTERNAL, NOTHING, OTHER, sentinel_masters, 0, 0, 0,
    "", "Describes the masters of all names in --sentinel-names.")
RESP(SENTINEL_MONITOR, "sentinel|monitor", SENTINEL, 6, 0, 0, 0, RESP_INTERNAL, NOTHING, OTHER, sentinel_change, 0, 0, 0,
    "name ip port quorum", "Is not supported: use ringctl and --sentinel-names.")
RESP(SENTINEL_MYID, "sentinel|myid", SENTINEL, 2, 0, 0, 0, RESP_INTERNAL, NOTHING, OTHER, sentinel_myid, 0, 0, 0,
    "", "Returns the ID of this sentinel.")
RESP(SENTINEL_PRIMARIES, "sentinel|primaries", SENTINEL, 2, 0, 0, 0, RESP_INTERNAL, NOTHING, OTHER, sentinel_masters, 0, 0, 0,
    "", "The same as MASTERS.")
RESP(SENTINEL_PRIMARY, "sentinel|primary", SENTINEL, 3, 0, 0, 0, RESP_INTERNAL, NOTHING, OTHER, sentinel_master, 0, 0, 0,
    "name", "The same as MASTER.")
RESP(SENTINEL_REMOVE, "sentinel|remove", SENTINEL, 3, 0, 0, 0, RESP_INTERNAL, NOTHING, OTHER, sentinel_change, 0, 0, 0,
    "name", "Is not supported: use ringctl and --sentinel-names.")
RESP(SENTINEL_REPLICAS, "sentinel|replicas", SENTINEL, 3, 0, 0, 0, RESP_INTERNAL, NOTHING, OTHER, sentinel_replicas, 0, 0, 0,
    "name", "Describes the running nodes other than the master, without witnesses.")
RESP(SENTINEL_RESET, "sentinel|reset", SENTINEL, 3, 0, 0, 0, RESP_INTERNAL, NOTHING, OTHER, sentinel_change, 0, 0, 0,
    "pattern", "Is not supported: use ringctl.")
RESP(SENTINEL_SENTINELS, "sentinel|sentinels", SENTINEL, 3, 0, 0, 0, RESP_INTERNAL, NOTHING, OTHER, sentinel_sentinels, 0, 0, 0,
    "name", "Describes the other running nodes that have a sentinel port.")
RESP(SENTINEL_SET, "sentinel|set", SENTINEL, -5, 0, 0, 0, RESP_INTERNAL | RESP_SECRET, NOTHING, OTHER, sentinel_change, 0, 0, 0,
    "name option value [option value ...]", "Is not supported: use ringctl.")
RESP(SENTINEL_SLAVES, "sentinel|slaves", SENTINEL, 3, 0, 0, 0, RESP_INTERNAL, NOTHING, OTHER, sentinel_replicas, 0, 0, 0,
    "name", "The same as REPLICAS.")
