/* server/replicate/round_walk.h: a resync's walk over the items that this node shares with the peer.
 *
 * A round walks twice: for its digests, and to list the partitions that differ. The walks take most
 * of its time, so they hash keys to their points in batches. The worker's thread makes all calls.
 */
#ifndef SERVER_REPLICATE_ROUND_WALK_H
#define SERVER_REPLICATE_ROUND_WALK_H

#include <stdbool.h>
#include <stdint.h>

#include "cluster/digest.h"

struct replica_session;

/* Must not call the store. ITEM and its key are valid until it returns. */
typedef void round_visitor(void *context, const struct digest_item *item);

struct round_walk {
	struct replica_session *session;
	bool initiator; /* this node began the round */
	round_visitor *visit;
	void *context;

	/* Only for lists: the partitions to visit, and the round's seed. Their items are visited with
	 * this node's trust (compare_add_trust). */
	const struct digest_set *parts;
	uint64_t seed;

	uint64_t cursor;
	bool is_done;
	bool has_turn;
};

/* Visits the items of a few buckets. Sets IS_DONE after the last. */
void round_walk_step(struct round_walk *walk);

/* Two nodes often begin a round with each other at the same time. If a node listed its items in both
 * at once, the peer would ask for them twice. So a walk takes its turn before it lists; false means
 * that another has it. Every walk that may have taken it must end it. A walk needs only the peer's
 * answers to finish, and the peer gives those whoever has the turn, so no two walks deadlock. */
bool round_walk_take_turn(struct round_walk *walk);
bool round_walk_awaits_turn(const struct round_walk *walk);
void round_walk_end_turn(struct round_walk *walk);

#endif
