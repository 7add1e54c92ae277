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

void heap_push(struct heap *h, uint64_t order, size_t id);

/* Removes the first item, which must exist, and returns its id. */
size_t heap_pop(struct heap *h);

#endif
