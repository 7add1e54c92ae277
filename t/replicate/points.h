/* t/replicate/points.h: a topology for tests that choose the holders of each point themselves. */
#ifndef T_REPLICATE_POINTS_H
#define T_REPLICATE_POINTS_H

#include "base/assert.h"
#include "cluster/topology.h"

/* It lasts as long as the process. */
static inline const struct topology *
points_of(enum ring_kind kind)
{
	static struct topology *made[RING_KINDS];
	const struct topology_options options = {
	    .cluster = SLICE_LITERAL("test"), .epoch = 1, .kind = kind};

	if (made[kind] == NULL)
		ASSERT(topology_parse(&made[kind], &options, SLICE_LITERAL("a:1")) == TOPOLOGY_OK);
	return made[kind];
}

#endif
