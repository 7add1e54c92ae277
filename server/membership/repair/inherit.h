/* server/membership/repair/inherit.h: applies the source rule (cluster/agreement/source.h) to a topology change.
 *
 * If this node becomes the primary of a range and may have missed writes of the previous primary,
 * it drops its items of that primary's ranges. If another node becomes the primary, the doubt moves
 * to that node. A node that becomes ineligible doubts all of its items, unless it has handed its
 * keys over and is their only replica.
 *
 * A durable cluster drops nothing: its voters promote only a node with every confirmed write.
 */
#ifndef SERVER_MEMBERSHIP_REPAIR_INHERIT_H
#define SERVER_MEMBERSHIP_REPAIR_INHERIT_H

#include <stdbool.h>

#include "cluster/agreement/map.h"
#include "cluster/agreement/source.h"

struct cluster;

/* The topology TO follows FROM. Fills DROPPED with the primaries of FROM whose ranges this node
 * must drop, and returns whether there are any. For the cluster's thread. */
bool inherit(struct cluster *cl, const struct topology *from, const struct topology *to,
    struct map_set *dropped);

/* Tells the keeper whose items this node would keep in a failover. For the cluster's thread. */
void inherit_tell_keeper(const struct cluster *cl);

/* Lowers the trust in all items to TRUST, until each node of T has resynced with this one. */
void inherit_doubt_all(struct cluster *cl, const struct topology *t, enum source_trust trust);

#endif
