/* cluster/agreement/next_map.h: what a voter wants the next map to be. One thing at a time:
 *
 *	silent nodes own nothing, and nobody waits for anything else meanwhile
 *	what an operator or a node has asked for
 *	nodes that have all items of their keys own them again
 *	voters that are lost are replaced
 *	a job goes on (job.h)
 */
#ifndef CLUSTER_AGREEMENT_NEXT_MAP_H
#define CLUSTER_AGREEMENT_NEXT_MAP_H

#include "cluster/agreement/agreement.h"

/* Whether there is a reason for another map, as this node's voter sees it. */
bool next_map_is_due(struct agreement *a, uint64_t now);

/* Returns the map that the ballot which is under way should propose. NULL where there is no reason for one, or no memory. */
const struct map *next_map(struct agreement *a, uint64_t now);

/* Whether a primary is stopping, and is to hand its keys over once their holders are complete. */
bool next_map_awaits_handover(struct agreement *a, uint64_t now);

#endif
