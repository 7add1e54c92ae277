/* server/resp/types/algebra/heap.h: a binary heap. Unlike qsort, it sorts a little at a time. */
#ifndef SERVER_RESP_TYPES_ALGEBRA_HEAP_H
#define SERVER_RESP_TYPES_ALGEBRA_HEAP_H

#include "base/buffer.h"

struct heap_item {
	uint64_t order;
	size_t id;
};

struct heap {
	struct buffer items; /* the owner checks it for failure, and frees it */

	/* For items with equal orders: whether A comes before B. */
	bool (*precedes)(const void *context, size_t a, size_t b);
	const void *context;
};

static inline size_t
heap_count(const struct heap *h)
{
	return h->items.len / sizeof(struct heap_item);
}

static inline bool
heap_precedes(const struct heap *h, struct heap_item a, struct heap_item b)
{
	return a.order != b.order ? a.order < b.order : h->precedes(h->context, a.id, b.id);
}

void heap_push(struct heap *h, uint64_t order, size_t id);

/* Removes the first item, which must exist, and returns its id. */
size_t heap_pop(struct heap *h);

/* The id of the first item, which must exist. */
static inline size_t
heap_first(const struct heap *h)
{
	return ((const struct heap_item *)(void *)h->items.data)->id;
}

static inline uint64_t
heap_first_order(const struct heap *h)
{
	return ((const struct heap_item *)(void *)h->items.data)->order;
}

/* Like heap_pop followed by heap_push. */
static inline void
heap_replace_first(struct heap *h, uint64_t order, size_t id)
{
	struct heap_item *items = (void *)h->items.data;
	const struct heap_item item = {order, id};
	const size_t count = heap_count(h);
	size_t hole = 0;

	for (size_t child = 1; child < count; child = 2 * hole + 1) {
		child += child + 1 < count && heap_precedes(h, items[child + 1], items[child]);
		if (!heap_precedes(h, items[child], item))
			break;
		items[hole] = items[child];
		hole = child;
	}
	items[hole] = item;
}

#endif
