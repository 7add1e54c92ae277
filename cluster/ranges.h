/* cluster/ranges.h: a set of points of the ring, as sorted ranges. A zeroed set is empty. */
#ifndef CLUSTER_RANGES_H
#define CLUSTER_RANGES_H

#include <stdbool.h>
#include <stddef.h>
#include <stdint.h>

/* The points from BEGIN up to, but not including, END. */
struct ring_range {
	uint64_t begin, end;
};

struct ranges {
	struct ring_range *at;
	size_t count, room;
};

/* Adds RANGE, which follows all ranges of SET. False if memory is out. */
bool ranges_add(struct ranges *set, struct ring_range range);
void ranges_fini(struct ranges *set);

/* Sets *PART to the first range of SET within *REST, and takes all up to its end off *REST. False
 * if they have no point in common. */
bool ranges_take(const struct ranges *set, struct ring_range *rest, struct ring_range *part);

static inline bool
ranges_overlap(const struct ranges *set, struct ring_range range)
{
	return ranges_take(set, &range, &(struct ring_range){0});
}

#endif
