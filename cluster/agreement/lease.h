/* cluster/agreement/lease.h: until when a node may answer for its keys.
 *
 * Each node asks all voters of its map again and again, and may answer as long as a majority has granted it that. What a
 * voter has granted is over for the node before it is over for the voter: the node counts from the moment at which it
 * asked, and a little less; the voter from its answer on, and a little more.
 *
 * Grants of different questions count together, so a voter that is slow to answer is not lost. Those of one epoch count
 * for no other: who takes a new map answers by it when its first grants are there.
 */
#ifndef CLUSTER_AGREEMENT_LEASE_H
#define CLUSTER_AGREEMENT_LEASE_H

#include <stdbool.h>
#include <stdint.h>

#include "cluster/agreement/vote.h"

/* Clocks may run this much apart: one part in so many. */
#define LEASE_DRIFT 100u

/* Return how long a lease of LENGTH lasts for the voter, and for the node. */
static inline uint64_t
lease_silence(uint64_t length)
{
	return length + length / LEASE_DRIFT;
}

static inline uint64_t
lease_use(uint64_t length)
{
	return length - length / LEASE_DRIFT;
}

struct lease {
	const struct map *map; /* by which the node answers */
	uint64_t length;
	/* When the newest question was asked that each voter of the map has granted; 0 = none. */
	uint64_t granted[MAP_VOTERS_MAX];
	uint64_t words
	    [TOPOLOGY_NODES_MAX]; /* the same of each node of the map, by index, where that has an authority */
	const struct map *released; /* the node does not answer for the keys that this map moves */
	uint64_t
	    voted; /* MAP has no voters: when that of this node voted for what follows; 0 = unknown */
};

/* Turns to MAP, which may be the first one. */
void lease_begin(struct lease *l, const struct map *map, uint64_t length);

/* Takes an answer to a question of this node and incarnation, at NOW. */
void lease_granted(struct lease *l, const struct vote_message *answer, uint64_t now);

/* Takes the answer of the node FROM, in the same way. Where an authority outside decides on maps, the word of all nodes is as good as its own:
 * whoever could have another map decided has promised to take no keys from this node for a while. */
void lease_take_word(
    struct lease *l, uint64_t from, const struct vote_message *answer, uint64_t now);

/* Returns when the oldest question was asked to which each node has given its word; 0 = one has not. */
uint64_t lease_word(const struct lease *l);

/* Returns the time before which the node may answer; 0 = it may not. OWN is its voter's file. The list of a command line has no voters
 * and holds until the node has voted for the map that follows it, and for a lease from then on: the voters of that map take no keys from
 * anybody for as long. */
uint64_t lease_until(const struct lease *l, const struct vote *own);

/* Gives up, for the rest of the epoch, all keys whose owner or first copy is another by PROPOSAL. False where the node
 * has released keys for another map already: then the voters wait until its lease is over. The caller sends VOTE_RELEASE
 * when no thread answers for these keys any more. If PROPOSAL is not decided, only a new epoch gives them back. */
bool lease_release(struct lease *l, const struct map *proposal);

/* Whether the node has not released the keys at POINT. */
bool lease_keeps(const struct lease *l, uint32_t point);

/* Whether MAP lets the process INCARNATION of the node INDEX answer for keys. Who starts anew has nothing to answer with:
 * its next incarnation is in a map when it has all items, by a planned change. */
bool lease_is_for(const struct map *map, unsigned index, uint64_t incarnation);

#endif
