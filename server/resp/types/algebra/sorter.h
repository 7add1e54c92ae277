/* server/resp/types/algebra/sorter.h: sorts a little at a time.
 *
 * The items are sorted in short *runs* as they are added. A heap merges the runs as they are taken.
 */
#ifndef SERVER_RESP_TYPES_ALGEBRA_SORTER_H
#define SERVER_RESP_TYPES_ALGEBRA_SORTER_H

#include "server/resp/types/algebra/heap.h"

/* Zeroed, it is empty. It must not move after sorter_begin. */
struct sorter {
	struct heap all;  /* its items are not a heap, but the runs, each with a SORTER_END */
	struct heap runs; /* the next item of each run, by its index in ALL */
	size_t open;      /* the index at which the unsorted items begin */
	size_t work;      /* that they will take */
};

#define SORTER_END SIZE_MAX /* an id */

/* Makes S empty. The arguments are those of struct heap. */
void sorter_begin(struct sorter *s, bool (*precedes)(const void *context, size_t a, size_t b),
    const void *context);
void sorter_fini(struct sorter *s);

/* PRECEDES compares up to LEN bytes for this item. */
void sorter_add(struct sorter *s, uint64_t order, size_t id, size_t len);

/* Call this after the last sorter_add. */
void sorter_close(struct sorter *s);

static inline bool
sorter_has_failed(const struct sorter *s)
{
	return s->all.items.failed || s->runs.items.failed;
}

/* Removes the first item, which must exist, and returns its id. S has not failed. */
static inline size_t
sorter_take(struct sorter *s)
{
	const size_t index = heap_first(&s->runs);
	const struct heap_item *item = (struct heap_item *)(void *)s->all.items.data + index;

	if (item[1].id != SORTER_END)
		heap_replace_first(&s->runs, item[1].order, index + 1);
	else
		(void)heap_pop(&s->runs);
	return item->id;
}

#endif
