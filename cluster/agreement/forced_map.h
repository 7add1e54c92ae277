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

#include <stdint.h>

#include "base/slice.h"

struct agreement;

#define FORCED_EPOCHS 1024u

/* Decides a map, and sends it to all nodes. REQUEST is an encoded map with the topology, the voters,
 * and the incarnations of the eligible nodes that are up; the rest comes from the newest map.
 * Ignores a request that is invalid, late, or was made for an earlier map. */
void forced_map_decide(struct agreement *a, struct slice request, uint64_t now);

#endif
