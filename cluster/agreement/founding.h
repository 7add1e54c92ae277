/* cluster/agreement/founding.h: how a map is followed where no majority of its voters is left: at the first start of a cluster,
 * whose list names none, and when a majority has lost its files.
 *
 * Then all nodes of the newest map stand in for the majority, voters or not: whatever was decided, one of them knows it
 * or could have been told. The node that begins sends all of them its newest map (VOTE_MAP). Each writes it and answers
 * with the id of its voter, or answers with a newer map, and then all begins again from there. When all have answered, it
 * opens a ballot in which exactly these voters must promise, and exactly these must accept (proposer_found): one that
 * loses its file in between is another voter, and the ballot is lost. The new map names voters, and has a random history
 * of its own, unless the cluster is durable.
 *
 * While one node is missing this cannot be done, because that node may still go by the old map. Only a person can say
 * that it is dead, by a list without it.
 */
#ifndef CLUSTER_AGREEMENT_FOUNDING_H
#define CLUSTER_AGREEMENT_FOUNDING_H

#include <stdbool.h>

#include "cluster/agreement/proposer.h"

struct founding {
	const struct map *map;
	unsigned free; /* nodes that have answered, and have not promised to follow the map */
	/* Of each node of the map; id 0 = it has not answered. */
	struct map_voter voters[TOPOLOGY_NODES_MAX];
};

enum founding_state {
	FOUNDING_WAITS,    /* for nodes that have not answered */
	FOUNDING_NEEDLESS, /* a majority of the map's voters is there: they decide */
	FOUNDING_READY,
};

/* Begins with MAP, the newest one that this node knows. */
void founding_begin(struct founding *f, const struct map *map);

/* Takes what the node INDEX of the map, or this node's own voter, has answered to VOTE_MAP. */
void founding_heard(struct founding *f, unsigned index, const struct vote_message *answer);

enum founding_state founding_state(const struct founding *f);

/* Whether a node that has started without a file may answer for keys by the list of its command line, before anything is
 * founded: half of the nodes of the list, and one more, go by it, too. Else it may be one that has lost its file and is
 * cut off, while the others have given its keys away. */
bool founding_serves(const struct founding *f);

/* Begins the ballot that OWN has opened and written; the founding is ready. */
void proposer_found(struct proposer *p, const struct voter *own, const struct founding *f);

#endif
