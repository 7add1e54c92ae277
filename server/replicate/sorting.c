/* server/replicate/sorting.c: see sorting.h. */
#include "server/replicate/sorting.h"

#include <string.h>
#include <sys/param.h>

#include "base/assert.h"

void
sorting_begin(struct sorting *s, uint64_t position, unsigned nodes)
{
	ASSERT(nodes <= RING_NODES_MAX);
	s->begin = s->end = position;
	s->count = 0;
	memset(s->nodes, 0, nodes * sizeof(s->nodes[0]));
}

bool
sorting_add(struct sorting *s, uint64_t from, uint64_t to, const uint16_t *nodes, unsigned n)
{
	ASSERT(from >= s->begin && to > from);
	if (s->count + n > SORTING_SPANS || to - s->begin > UINT32_MAX)
		return false;
	for (unsigned i = 0; i < n; i++) {
		struct sorting_list *list = &s->nodes[nodes[i]];
		const uint16_t added = (uint16_t)++s->count;

		s->spans[added] = (struct sorting_span){
		    .from = (uint32_t)(from - s->begin), .to = (uint32_t)(to - s->begin)};
		*(list->last != 0 ? &s->spans[list->last].next : &list->first) = added;
		list->last = added;
	}
	return true;
}

uint64_t
sorting_skip(struct sorting *s, unsigned node, uint64_t position)
{
	const uint64_t offset = position - s->begin;
	struct sorting_list *list;
	uint16_t i;

	if (!sorting_covers(s, position))
		return position;
	list = &s->nodes[node];
	if (s->spans[list->passed].to > offset) /* the stream was rewound */
		list->passed = 0;
	for (i = list->passed != 0 ? s->spans[list->passed].next : list->first;
	     i != 0 && s->spans[i].to <= offset; i = s->spans[i].next)
		list->passed = i;
	return i != 0 ? MIN(s->begin + MAX(s->spans[i].from, offset), s->end) : s->end;
}
