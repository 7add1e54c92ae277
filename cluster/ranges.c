/* cluster/ranges.c: see ranges.h. */
#include "cluster/ranges.h"

#include <stdlib.h>
#include <sys/param.h>

#include "base/assert.h"

bool
ranges_add(struct ranges *set, struct ring_range range)
{
	ASSERT(range.begin < range.end);
	ASSERT(set->count == 0 || set->at[set->count - 1].end <= range.begin);
	if (set->count == set->room) {
		struct ring_range *at = reallocarray(set->at, 2 * set->room + 1, sizeof(*at));

		if (at == NULL)
			return false;
		set->at = at;
		set->room = 2 * set->room + 1;
	}
	set->at[set->count++] = range;
	return true;
}

void
ranges_fini(struct ranges *set)
{
	free(set->at);
	*set = (struct ranges){0};
}

bool
ranges_take(const struct ranges *set, struct ring_range *rest, struct ring_range *part)
{
	size_t low = 0, high = set->count;

	while (low < high) {
		const size_t middle = low + (high - low) / 2;

		if (set->at[middle].end > rest->begin)
			high = middle;
		else
			low = middle + 1;
	}
	if (low == set->count)
		return false;
	*part = (struct ring_range){
	    MAX(set->at[low].begin, rest->begin), MIN(set->at[low].end, rest->end)};
	rest->begin = part->end;
	return part->begin < part->end;
}
