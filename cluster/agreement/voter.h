/* cluster/agreement/voter.h: a voter: it decides with the others what the next map is, and until when each node may answer by the
 * present one. Both in one place, because a vote is the fence: a voter that lets a node answer for its keys does not vote
 * for a map that takes one of them away before that time is over.
 *
 * What follows a map is decided by a majority of the voters which that map names, by single-decree Paxos (Lamport, Paxos
 * Made Simple, 2001). Every node has a voter, and asks it as it asks those of others:
 *
 *	 question --voter_take--> VOTER_ANSWERS                                                  --> send the answer
 *	                          VOTER_WRITES --> write the file --> voter_wrote  (it is there) --> send the answer
 *	                                                         `--> (it failed)                --> nothing is said
 *
 * The caller has one question at a time taken, with its file. A file is written as a new one and renamed, so that the
 * disk has one state or the other; each attempt is a new file, because a failed fsync says nothing about the next one.
 * After a failure the voter goes on as before, whichever state the disk has. Only a decided map may
 * be passed to voter_wrote without being on the disk.
 *
 * Times are those of one monotonic clock which also runs while this thread or the machine sleeps, in any unit. They need
 * not agree with those of other nodes, only run as fast, within 1 %.
 */
#ifndef CLUSTER_AGREEMENT_VOTER_H
#define CLUSTER_AGREEMENT_VOTER_H

#include <stdbool.h>
#include <stdint.h>

#include "cluster/agreement/vote.h"

struct voter {
	struct vote vote; /* as it is on the disk */
	uint64_t silence; /* how long a lease is over after it was granted */

	/* Nodes of vote.map, by index: */
	struct map_set losers; /* vote.proposal takes keys from them */
	struct map_set barred; /* a vote has had to wait for them: no more leases in this epoch */
	struct map_set gone;   /* their processes have ended */
	/* The map for which each gives up its keys, by its digest; 0 = none. */
	uint64_t released[TOPOLOGY_NODES_MAX];
	/* The voter takes no key from each before this time, and from nobody before quiet_until. */
	uint64_t quiet[TOPOLOGY_NODES_MAX];
	uint64_t quiet_until;
};

enum voter_step {
	VOTER_IGNORES, /* there is no answer: another voter is meant */
	VOTER_ANSWERS,
	VOTER_WRITES, /* the file first */
};

/* Starts V at NOW with what its file has, or with a new id and nothing else. LEASE is the length of leases. */
void voter_start(struct voter *v, const struct vote *vote, uint64_t lease, uint64_t now);

/* Takes a question, and fills ANSWER unless V ignores it. Where V writes, VOTE is the state to be written. */
enum voter_step voter_take(struct voter *v, const struct vote_message *question, uint64_t now,
    struct vote *vote, struct vote_message *answer);

/* Opens a ballot of V's own, which is higher than all that it has promised, and than the number ABOVE, which another
 * voter has answered. The steps are those of VOTER_WRITES; the answer is V's own promise. False where there is no higher
 * one, or V knows no map. */
bool voter_open(
    struct voter *v, uint64_t above, uint64_t now, struct vote *vote, struct vote_message *answer);

/* Whether V would take keys from the node INDEX of its map at once. */
bool voter_can_take(const struct voter *v, unsigned index, uint64_t now);

/* VOTE is on the disk. */
void voter_wrote(struct voter *v, const struct vote *vote, uint64_t now);

#endif
