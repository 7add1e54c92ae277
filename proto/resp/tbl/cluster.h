/* proto/resp/tbl/cluster.h: commands of Redis Cluster clients. commands.h explains the columns.
 *
 * The rows of the group CLUSTER work only on the cluster port and the replica port. */

RESP(ASKING, "asking", CLUSTER, 1, 0, 0, 0, RESP_FAST, NOTHING, OTHER, asking, 0, 0, 0,
    "", "Has no effect, because no reply is ASK.")

RESP(CLUSTER, "cluster", SERVER, -2, 0, 0, 0, RESP_CONTAINER, NOTHING, OTHER, cluster, 0, 0, 0,
    "subcommand [argument ...]", "Works only on --redis-cluster-port and --redis-replica-port, like its subcommands and ASKING.")
RESP(CLUSTER_COUNT_FAILURE_REPORTS, "cluster|count-failure-reports", CLUSTER, 3, 0, 0, 0, 0, NOTHING, OTHER, cluster_failure_reports,
    0, 0, 0,
    "node-id", "Returns 0, because nodes keep no failure reports.")
RESP(CLUSTER_HELP, "cluster|help", CLUSTER, 2, 0, 0, 0, 0, NOTHING, OTHER, help, 0, 0, 0,
    "", "Lists the subcommands.")
RESP(CLUSTER_INFO, "cluster|info", CLUSTER, 2, 0, 0, 0, 0, NOTHING, OTHER, cluster_info, 0, 0, 0,
    "", "Returns the state of the cluster, its size and its epoch.")
RESP(CLUSTER_KEYSLOT, "cluster|keyslot", CLUSTER, 3, 0, 0, 0, 0, NOTHING, OTHER, cluster_keyslot, 0, 0, 0,
    "name", "Returns the slot of a key.")
RESP(CLUSTER_LINKS, "cluster|links", CLUSTER, 2, 0, 0, 0, 0, NOTHING, OTHER, empty_list, 0, 0, 0,
    "", "Returns an empty list, because there is no cluster bus.")
RESP(CLUSTER_MYID, "cluster|myid", CLUSTER, 2, 0, 0, 0, 0, NOTHING, OTHER, cluster_myid, 0, 0, 0,
    "", "Returns the ID of this node's port.")
RESP(CLUSTER_MYSHARDID, "cluster|myshardid", CLUSTER, 2, 0, 0, 0, 0, NOTHING, OTHER, cluster_myid, 0, 0, 0,
    "", "Returns an ID that both ports of this node share.")
RESP(CLUSTER_NODES, "cluster|nodes", CLUSTER, 2, 0, 0, 0, 0, NOTHING, OTHER, cluster_nodes, 0, 0, 0,
    "", "Returns a line for each port of the nodes, also of those without slots.")
RESP(CLUSTER_REPLICAS, "cluster|replicas", CLUSTER, 3, 0, 0, 0, 0, NOTHING, OTHER, cluster_replicas, 0, 0, 0,
    "node-id", "Returns the line of a node's replica port.")
RESP(CLUSTER_SHARDS, "cluster|shards", CLUSTER, 2, 0, 0, 0, 0, NOTHING, OTHER, cluster_map, 0, 0, 0,
    "", "Returns the slots and the ports of each node.")
RESP(CLUSTER_SLAVES, "cluster|slaves", CLUSTER, 3, 0, 0, 0, 0, NOTHING, OTHER, cluster_replicas, 0, 0, 0,
    "node-id", "The same as CLUSTER REPLICAS.")
RESP(CLUSTER_SLOTS, "cluster|slots", CLUSTER, 2, 0, 0, 0, 0, NOTHING, OTHER, cluster_map, 0, 0, 0,
    "", "Returns the node of each range of slots.")
