/* cluster/agreement/dead_links.h: what the voters do about a partial partition.
 *
 * A node that reaches a peer only through a third node (server/membership/detour.h) reports the
 * dead link with each request for a lease. The voters then drain one end, so that replication and
 * most requests need no relay. The drain is a planned change over the relayed links, and loses
 * nothing. The node fails back when nobody has reported a dead link of it for a while.
 *
 * Only one node is drained, and only while all others have their keys: if a node fails, the
 * cluster needs the capacity more than it needs direct links.
 *
 * The report is the field SILENT of VOTE_LEASE, which voters of release 0.2.0 ignore.
 */
#ifndef CLUSTER_AGREEMENT_DEAD_LINKS_H
#define CLUSTER_AGREEMENT_DEAD_LINKS_H

#include <stdbool.h>
#include <stdint.h>

#include "cluster/agreement/map.h"

struct agreement;

/* What is known of one node's links. Times are those of the agreement; 0 = never. */
struct dead_links {
	struct map_set peers; /* its last report, by index in the map of EPOCH */
	uint64_t epoch;
	uint64_t since, reported; /* the first and the last report of an unbroken series */
	uint64_t involved;        /* the last report by this node or about it */
};

/* NODE, which may be this node, has no direct link to PEERS. Ignores an empty report, and one for
 * another epoch than the newest. */
void dead_links_report(
    struct agreement *a, uint64_t node, uint64_t epoch, const struct map_set *peers, uint64_t now);

/* Returns this node's current report, which is usually empty. */
struct map_set dead_links_own(struct agreement *a, uint64_t now);

/* Drains at most one of NODES, a draft of the next topology. Returns whether it did. */
bool dead_links_drain(struct agreement *a, struct topology_node *nodes, uint64_t now);

/* Whether NODE, which has no keys, must not fail back yet. */
bool dead_links_hold(struct agreement *a, uint64_t node, uint64_t now);

#endif
