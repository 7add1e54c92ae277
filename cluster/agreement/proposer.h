/* cluster/agreement/proposer.h: one ballot, as the voter sees it that has opened it: what it may propose, and when that is decided.
 *
 *	voter_open --> proposer_begin --> VOTE_PREPARE to all others that are asked
 *	                                       | promises
 *	               proposer_promised: enough --> proposer_propose --> VOTE_ACCEPT to all that are asked
 *	                                                                       | votes
 *	               proposer_accepted: decided --> the voter learns the map (VOTE_MAP), and tells all nodes
 *
 * The opener's own voter is asked like the others; its promise is the answer of voter_open. Whoever is refused begins
 * again with a higher ballot, after a pause. Nothing of this is kept: a proposer that ends leaves a ballot that nobody
 * counts.
 */
#ifndef CLUSTER_AGREEMENT_PROPOSER_H
#define CLUSTER_AGREEMENT_PROPOSER_H

#include <stdbool.h>
#include <stdint.h>

#include "cluster/agreement/voter.h"

struct proposer {
	const struct map *map; /* the decided one that is to be followed */
	struct ballot ballot;
	const struct map *proposal; /* NULL = there are not enough promises */

	/* Who is asked, and how many of them must agree. */
	unsigned count, need;
	bool
	    authority; /* one of them is that of the map, which says by itself that nothing older is decided any more */
	struct map_voter asked[TOPOLOGY_NODES_MAX];
	struct map_set promised, accepted; /* by index in asked */

	unsigned free;           /* promises of those that have not voted */
	struct ballot highest;   /* of all votes that promises have told */
	const struct map *voted; /* by that ballot */
	/* How many of those that have promised would take keys from each node of the map. */
	uint16_t silent[TOPOLOGY_NODES_MAX];
};

/* Begins the ballot that OWN has opened and written: the voters of its map are asked, and a majority decides. */
void proposer_begin(struct proposer *p, const struct voter *own);

/* The same, but each of the COUNT VOTERS must agree. They include OWN. */
void proposer_begin_unanimous(
    struct proposer *p, const struct voter *own, const struct map_voter *voters, unsigned count);

/* Takes an answer to VOTE_PREPARE. Returns whether there are enough promises. */
bool proposer_promised(struct proposer *p, const struct vote_message *answer);

/* Whether the voters that have promised would take keys from the node INDEX at once. A map that takes keys from others
 * that have not released them would have to wait. */
bool proposer_can_take(const struct proposer *p, unsigned index);

/* Returns the map that all are asked to accept: WISH, unless another one may be decided already. Enough have promised.
 * Another call returns the same one. */
const struct map *proposer_propose(struct proposer *p, const struct map *wish);

/* Takes an answer to VOTE_ACCEPT. Returns whether the proposal is decided. OWN is the voter that has opened the ballot:
 * once it has promised a higher one, or knows the next map, nothing is counted any more. */
bool proposer_accepted(
    struct proposer *p, const struct voter *own, const struct vote_message *answer);

/* Whether a lower ballot may have decided, so that only its map may be proposed. */
bool proposer_is_bound(const struct proposer *p);

#endif
