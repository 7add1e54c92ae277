/* cluster/agreement/outage.h: decisions while the coordinator (authority.h) is unreachable.
 *
 * The nodes then grant each other leases, but a restarted node needs a new map to get its keys
 * back. That map is decided by a *unanimous* ballot, in which every node of the map must promise
 * and accept. The coordinator gets the result when it is back.
 *
 * A node uses a lease from the coordinator only if its own voter grants that lease too, so these
 * ballots are fenced like any other.
 *
 * Two rules keep the coordinator from continuing the same history differently:
 *
 * - A request that was given up may have stored another map for the same epoch. A node that has
 *   accepted another node's ballot is therefore *bound*: it ignores the coordinator until it learns
 *   the next map from a node. If one node has learned the stored map first, the ballot fails.
 * - A node that starts without a file cannot know whether the stored map is the right one. Until a
 *   peer confirms that, the node grants no lease. Before it proposes anything alone, it stores the
 *   same map with a much higher epoch. Its maps then win over any that the coordinator has missed,
 *   and so do its writes.
 *
 * Only the files behind agreement.h include this. */
#ifndef CLUSTER_AGREEMENT_OUTAGE_H
#define CLUSTER_AGREEMENT_OUTAGE_H

#include "cluster/agreement/agreement.h"

/* Call this after the voter has written a state, or has loaded one. */
void outage_note_vote(struct agreement *a);

/* Call this when A's newest map has replaced BEFORE, which may be NULL. */
void outage_note_map(struct agreement *a, const struct map *before);

/* Asks the peers to confirm the first map of a node that has started without a file. Call it a few
 * times per lease. */
void outage_ask_peers(struct agreement *a);

/* Whether the next map has to be decided by all nodes, and all are there to do it. */
bool outage_needs_ballot(struct agreement *a, uint64_t now);

bool outage_is_bound(const struct agreement *a);

/* Whether this node may grant leases: nothing that an earlier process of it has requested or
 * accepted can still replace the newest map unnoticed. */
bool outage_is_past_predecessor(const struct agreement *a);

/* Whether the newest map was decided by all nodes, and the coordinator has not been seen with it. */
bool outage_has_news(struct agreement *a);

/* Whether this node may propose a map to the coordinator. If not, it begins to skip epochs. */
bool outage_may_propose(struct agreement *a, uint64_t now);

#endif
