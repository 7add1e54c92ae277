/* server/stats/writable.h: what the machine and the flash files mean for the room that a node has
 * left. cluster/health/capacity.h adds up the nodes. */
#ifndef SERVER_STATS_WRITABLE_H
#define SERVER_STATS_WRITABLE_H

#include "cluster/health/facts.h"

struct server;

/* FREE_BYTES are left below the memory limit. Lowers OWN->writable_bytes if a full node would not
 * fit into its machine or container, and sets the facts about that and about flash. The caller has
 * joined the store. */
void writable_examine(struct node_facts *own, const struct server *server, uint64_t free_bytes);

#endif
