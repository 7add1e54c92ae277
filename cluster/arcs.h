/* cluster/arcs.h: the arcs into which the points of two rings divide the ring. All keys of an arc have the same holders by
 * each of both lists, so one look at each arc is enough. */
#ifndef CLUSTER_ARCS_H
#define CLUSTER_ARCS_H

#include "cluster/topology.h"

/* An arc is begun at BEGIN, and ends before END. */
struct arcs {
	const struct topology *topologies[2];
	size_t at[2];
	uint64_t begin, end;
};

/* Whether the arcs of A and B show what happens to each key. Across a switch, in either order, the
 * keys must have their points of the sharded ring. */
static inline bool
arcs_are_comparable(const struct topology *a, const struct topology *b)
{
	return topology_may_follow(a, b) || topology_may_follow(b, a);
}

/* Returns what arcs_next goes on from. For the arcs of one list, both are the same. */
static inline struct arcs
arcs_of(const struct topology *a, const struct topology *b)
{
	return (struct arcs){.topologies = {a, b}};
}

/* Takes the next arc; false behind the last one, which ends at RING_SPACE and belongs to the first point of the ring. */
static inline bool
arcs_next(struct arcs *arcs)
{
	if (arcs->end == RING_SPACE)
		return false;
	arcs->begin = arcs->end;
	arcs->end = RING_SPACE;
	for (unsigned i = 0; i < 2; i++) {
		const struct topology *t = arcs->topologies[i];
		const size_t count = topology_range_count(t);
		size_t *at = &arcs->at[i];

		while (*at < count && topology_range_last(t, *at) < arcs->begin)
			++*at;
		if (*at < count && topology_range_last(t, *at) + UINT64_C(1) < arcs->end)
			arcs->end = topology_range_last(t, *at) + UINT64_C(1);
	}
	return true;
}

/* topology_point for the arcs of another cluster, of which only the topology_kind is known. */
static inline uint32_t
arcs_point(enum ring_kind kind, struct slice key)
{
	return ring_hash_key(kind, key);
}

#endif
