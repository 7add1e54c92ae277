/* server/resp/types/algebra/heap.c: see heap.h. */
#include "server/resp/types/algebra/heap.h"

/* Puts ITEM into HOLE, or further up. */
static void
sift_up(struct heap *h, size_t hole, struct heap_item item)
{
	struct heap_item *items = (void *)h->items.data;

	for (; hole > 0 && heap_precedes(h, item, items[(hole - 1) / 2]); hole = (hole - 1) / 2)
		items[hole] = items[(hole - 1) / 2];
	items[hole] = item;
}

void
heap_push(struct heap *h, uint64_t order, size_t id)
{
	if (buffer_extend(&h->items, sizeof(struct heap_item)) != NULL)
		sift_up(h, heap_count(h) - 1, (struct heap_item){order, id});
}

/* The hole sinks to the bottom first, which halves the comparisons. */
size_t
heap_pop(struct heap *h)
{
	struct heap_item *items = (void *)h->items.data;
	size_t first, count, hole = 0;

	ASSERT(heap_count(h) > 0);
	first = items[0].id;
	h->items.len -= sizeof(*items);
	count = heap_count(h);
	for (size_t child = 1; child < count; child = 2 * hole + 1) {
		child += child + 1 < count && heap_precedes(h, items[child + 1], items[child]);
		items[hole] = items[child];
		hole = child;
	}
	sift_up(h, hole, items[count]);
	return first;
}
