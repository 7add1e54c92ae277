/* cluster/agreement/ballots.h: how the voter of a node has the next map decided, and what the files behind agreement.h share. Nobody else
 * includes this.
 *
 *	RESTS --there is a reason (next_map.h), and it is this voter's turn--> PREPARES --promises--> PLANS --released--> ASKS
 *	  ^                                                                                            |                  |
 *	  '--- refused, or too late <------------------------------------------------------------------'------------------+--> decided
 */
#ifndef CLUSTER_AGREEMENT_BALLOTS_H
#define CLUSTER_AGREEMENT_BALLOTS_H

#include "cluster/agreement/agreement.h"

/* Between messages that are sent again, and between voters that open a ballot for the same reason: parts of a lease. */
#define BALLOTS_AGAIN(a) ((a)->options.lease / 40)
#define BALLOTS_TURN(a)  ((a)->options.lease / 16)

/* ---------------------------------------------------------------- ballots.c */

/* Ends the ballot that is under way, if there is one. ABOVE is the number of a higher one, or 0. */
void ballots_end(struct agreement *a, uint64_t above);

/* Takes the answer of another node to a question of a ballot, or of a founding. */
void ballots_take(struct agreement *a, uint64_t from, const struct vote_message *m, uint64_t now);

/* Goes on with the ballot, or opens one that is due. */
void ballots_go_on(struct agreement *a, uint64_t now);

/* Returns how many nodes that live come before this one among those that may have the next map decided: they open ballots first. */
unsigned ballots_rank(struct agreement *a, uint64_t now);

/* Where too few voters are left to decide: asks all nodes for their newest map. */
void ballots_meet(struct agreement *a, uint64_t now);

/* ---------------------------------------------------------------- agreement.c */

/* Finds those that may have the next map decided, and returns how many: the voters, or with an authority all nodes. FOUND has
 * TOPOLOGY_NODES_MAX. */
unsigned agreement_find_deciders(struct agreement *a, struct map_voter *found);

/* Tells them something about this node. */
void agreement_tell_voters(struct agreement *a, const struct vote_message *what, uint64_t now);

/* Sends M, which it completes, to another node. */
void agreement_send(struct agreement *a, uint64_t node, struct vote_message *m);

/* Sends NOTICE, such as VOTE_ABSTAINS, to every other node, whether it votes or not. */
void agreement_notify_all(struct agreement *a, uint64_t notice, uint64_t duration);

/* ---------------------------------------------------------------- agreement_state.c */

/* Keeps MAP as long as something of A names it; NULL, with MAP freed, where memory is out. */
const struct map *agreement_hold(struct agreement *a, struct map *map);

/* Frees the maps that nothing names. */
void agreement_sweep(struct agreement *a);

/* Returns what is known of a node. */
struct agreement_peer *agreement_peer(struct agreement *a, uint64_t node);

/* Writes VOTE, the next state of this node's voter. False where that failed. */
bool agreement_write(struct agreement *a, const struct vote *vote, uint64_t now);

/* Asks this node's voter. False where it has no answer. */
bool agreement_ask_own(
    struct agreement *a, struct vote_message *question, struct vote_message *answer, uint64_t now);

/* Has the voter learn of MAP, which is decided. */
void agreement_learn(struct agreement *a, const struct map *map, uint64_t now);

#endif
