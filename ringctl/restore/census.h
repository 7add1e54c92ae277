/* ringctl/restore/census.h: what the target holds before a restore, and what it evicts meanwhile. */
#ifndef RINGCTL_RESTORE_CENSUS_H
#define RINGCTL_RESTORE_CENSUS_H

#include "ringctl/backup/walk.h"

/* Begins zeroed. The caller initializes FLEET. */
struct census {
	struct fleet fleet;
	long long items[TOPOLOGY_NODES_MAX], evictions[TOPOLOGY_NODES_MAX];
	long long flushes[TOPOLOGY_NODES_MAX];
	const char *why[TOPOLOGY_NODES_MAX]; /* NULL if the node has answered */
	unsigned silent;                     /* with TARGET_UNKNOWN, a node that has not */
};

enum target { TARGET_EMPTY, TARGET_HAS_ITEMS, TARGET_UNKNOWN };

/* Asks all nodes for their counts. A witness or a node that has failed over need not answer. */
enum target census_take(struct census *c);

/* Flushed items count until the server has freed them. So on a target that has seen a flush, this
 * repeats the census while the count falls, for up to --wait seconds. */
enum target census_take_settled(struct census *c);

/* The same, but keys outside the filter do not count, if the user may list the keys. */
enum target census_take_selected(struct census *c);

/* Counts the nodes that answer both times. */
uint64_t census_evictions_since(const struct census *before);

/* Runs the visitor of WALK on the target's selected keys and its libraries, and shows the progress
 * under LABEL. Returns the number of those keys. The visitor may be NULL. */
uint64_t census_walk(const struct fleet *fleet, const char *label, const struct walk *walk);

#endif
