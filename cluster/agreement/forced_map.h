/* cluster/agreement/forced_map.h: a map that an operator decides in place of the voters, for
 * `ringctl promote`.
 *
 * A vote ensures three things, and a forced map gets each of them in another way:
 *
 *	one map per epoch     it skips FORCED_EPOCHS, so it outranks whatever the missing nodes have
 *	                      decided. Nodes that are up open no ballot meanwhile (agreement.halts)
 *	one primary per key   those nodes serve nothing until the leases that they granted are over
 *	no lost write         the operator has accepted the loss (best_copy.h)
 *
 * Only nodes that are up become voters. A node that returns learns the map from its first peer, or
 * from etcd, and has then failed over and lost its seat. Nothing stops a majority of the old voters
 * that runs and reaches no other node: the operator vouches that there is none.
 */
#ifndef CLUSTER_AGREEMENT_FORCED_MAP_H
#define CLUSTER_AGREEMENT_FORCED_MAP_H

#include <stdbool.h>
#include <stdint.h>

#include "base/slice.h"

struct agreement;

#define FORCED_EPOCHS 1024u

/* Decides a map, and sends it to all nodes. REQUEST is an encoded map with the topology, the voters,
 * and the incarnations of the eligible nodes that are up; the rest comes from the newest map.
 * Ignores a request that is invalid, late, or was made for an earlier map. */
void forced_map_decide(struct agreement *a, struct slice request, uint64_t now);

/* All zeros at the start. */
struct forced_watch {
	uint64_t leased_until; /* the end of the last lease that was used */
	uint64_t doubts_until; /* 0 = no new lease is being held back */
	uint64_t void_epoch;   /* the node lost its keys after this epoch, during such a wait */
};

/* Returns the newest epoch whose lease the node must not use, or 0. Voters that were given up while
 * they hung can grant each other leases before they have reconnected to a survivor. So after a long
 * gap, a durable node waits a moment for the grants of all voters. If it loses its keys meanwhile,
 * those leases are never used. Call it whenever the lease may have changed. */
uint64_t forced_map_doubted_epoch(struct forced_watch *w, const struct agreement *a, uint64_t now);

#endif
