/* cluster/agreement/best_copy.h: chooses the topology with which a durable cluster goes on after an
 * operator has given up some nodes (forced_map.h).
 *
 * A range's primary follows from the marks of its holders, so the choice is one mark for each node
 * that is up. A node with the best copy of some ranges and a stale copy of others becomes awaited
 * ("?"): it then holds only the ranges that have no other regular holder (topology.h).
 *
 * These functions are pure.
 */
#ifndef CLUSTER_AGREEMENT_BEST_COPY_H
#define CLUSTER_AGREEMENT_BEST_COPY_H

#include "cluster/agreement/complete.h"

/* What a node has of a range, from worst to best. */
enum copy_grade {
	COPY_NONE,
	COPY_UNFINISHED, /* a learner's: the latest writes, and any part of the other items */
	COPY_DAMAGED,    /* from an incomplete directory, or without a refused write */
	COPY_OLD,        /* it was complete when its node was voted out */
	COPY_COMPLETE,
	COPY_GRADES
};

struct survivor {
	bool is_up, is_incomplete, has_items;
	bool has_refused; /* so LEARNING applies to its regular ranges too */
	uint64_t age;     /* seconds since it last served keys */
	struct learning learning;
};

struct survivors {
	const struct topology *topology;
	bool job_runs; /* so a regular holder can be a learner too */
	struct survivor nodes[TOPOLOGY_NODES_MAX];
};

struct best_copies {
	struct topology *next; /* the caller frees it; its nodes have the same indexes */

	/* How much of RING_SPACE each node serves by NEXT, from a copy of each grade. */
	uint64_t shares[TOPOLOGY_NODES_MAX][COPY_GRADES];
};

/* Returns what the node INDEX has of the keys at POINT. */
enum copy_grade best_copy_grade(const struct survivors *s, unsigned index, uint32_t point);

/* Chooses a topology of EPOCH without the nodes that are down. False if no node can hold keys, or
 * if memory is out. Walks over the ring a few times for each node. */
bool best_copies_choose(struct best_copies *best, const struct survivors *s, uint64_t epoch);

#endif
