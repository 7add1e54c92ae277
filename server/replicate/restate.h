/* server/replicate/restate.h: a write that changes nothing, in a durable cluster.
 *
 * SADD of a present member confirms that member, although the write that added it may be
 * unconfirmed, refused by a replica, or inherited from a failed primary. So the key's state is
 * replicated again as a change of the present writer, and waits cover it like any other write.
 * A structure goes as an empty edit, and a large string as a touch. Neither the store nor this
 * node's journal changes.
 *
 * The worker's thread calls these functions.
 */
#ifndef SERVER_REPLICATE_RESTATE_H
#define SERVER_REPLICATE_RESTATE_H

#include "slab/store.h"

struct replicate_worker;

/* mutation_observe with --durable. It also notes which keys the calling worker changes. */
store_observer restate_observe;

bool restate_is_on(const struct replicate_worker *w);

/* Restates KEY, whose primary is this node, unless W has changed it since POSITION of its backlog. */
void restate_unchanged(struct replicate_worker *w, const struct store_key *key, uint64_t position);

#endif
