/* cluster/agreement/next_voters.h: chooses the voters of the next map.
 *
 * A cluster of five or more nodes has five voters, and a smaller one has three. Three are also used
 * if five would give one zone a majority and three would not. The voters are spread evenly over the
 * zones. A voter is replaced if it has been silent for ten leases, has left the topology, or cannot
 * write its file.
 *
 * Every change of voters delays failovers for one lease (voter.h), so a working voter loses its
 * seat only if that improves the spread.
 */
#ifndef CLUSTER_AGREEMENT_NEXT_VOTERS_H
#define CLUSTER_AGREEMENT_NEXT_VOTERS_H

#include "cluster/agreement/agreement.h"

/* Updates the voters of FORM, a draft of the next map. Returns whether they changed. */
bool next_voters(struct agreement *a, struct map *form, uint64_t now);

/* Call this when A's newest map has replaced BEFORE. */
void next_voters_note_map(struct agreement *a, const struct map *before, uint64_t now);

#endif
