/* cluster/agreement/stale.h: which items of a node are stale because it did not hold their keys for a while.
 *
 * The holders of a key receive its changes. A node that holds a key no more keeps its items until a walk over the store
 * has removed them, and receives no changes of them. If a later topology makes the node a holder again before that walk
 * is over, these items are stale, and must not count. So each topology that ends before a walk is over is remembered
 * until a walk is over:
 *
 *	epochs       5 (walk over)    6          7          8 (present)
 *	remembered                    [6, until 7] <- [7, until 8]
 *
 * An item is stale if this node did not hold its key in a remembered topology, and the item is older than the end of
 * that topology. A node that has missed a topology does not know what it held there: then all its items from before the
 * next one are stale.
 *
 * Pure. A chain does not change once several threads read it.
 */
#ifndef CLUSTER_AGREEMENT_STALE_H
#define CLUSTER_AGREEMENT_STALE_H

#include <stdbool.h>
#include <stdint.h>

#include "cluster/agreement/map.h"
#include "cluster/topology.h"

struct stale_ownership;

/* Returns the chain of T and those of BEFORE, which may be NULL. T ended with the epoch UNTIL; NODE_ID is this node.
 * The chain takes T and BEFORE. NULL: memory is out, and the caller keeps both. */
struct stale_ownership *stale_ownership_new(
    struct stale_ownership *before, struct topology *t, uint64_t node_id, uint64_t until);

/* Makes the ranges of the PRIMARIES in the newest topology of STALE stale as well, although this node
 * held them. Only before other threads read the chain. */
void stale_ownership_distrust(struct stale_ownership *stale, const struct map_set *primaries);

/* Returns a chain of T alone, for a node that has missed a topology: all items older than the epoch UNTIL are stale. It
 * takes T. NULL: memory is out. */
struct stale_ownership *stale_ownership_unknown(struct topology *t, uint64_t until);

/* Frees the chain with its topologies, and sets *STALE to NULL, which it may be already. */
void stale_ownership_free(struct stale_ownership **stale);

/* Returns how many topologies the chain has; 0 for NULL. */
unsigned stale_ownership_length(const struct stale_ownership *stale);

/* Whether the item with the sequence number SEQNO is stale. POINT is that of its key on the ring. NULL knows no stale
 * item. */
bool stale_ownership_covers(const struct stale_ownership *stale, uint32_t point, uint64_t seqno);

/* Whether an item can be stale although NODE_ID holds its key by T. Walks over all rings. */
bool stale_ownership_affects(
    const struct stale_ownership *stale, const struct topology *t, uint64_t node_id);

/* Whether NODE_ID holds by TO every key that it held by FROM. Walks over both rings. */
bool stale_ownership_keeps_all(
    const struct topology *from, const struct topology *to, uint64_t node_id);

#endif
