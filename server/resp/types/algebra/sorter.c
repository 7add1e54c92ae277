/* server/resp/types/algebra/sorter.c: see sorter.h. A run is made by buckets, or by a merge sort. */
#include "server/resp/types/algebra/sorter.h"

#include <string.h>
#include <sys/param.h>

#include "base/assert.h"

/* Work is counted in bytes, and an item as so many more. */
#define ITEM_WORK ((size_t)64)
#define RUN_WORK  (1024 * ITEM_WORK)

#define INSERTED_MAX ((size_t)8) /* so few items are sorted by insertion */

#define BUCKET_BITS 10u
#define BUCKETS     (1u << BUCKET_BITS)
#define CROWD_MAX   16u /* items in one bucket */

static struct heap_item *
items_of(const struct sorter *s)
{
	return (void *)s->all.items.data;
}

static bool
run_precedes(const void *context, size_t a, size_t b)
{
	const struct sorter *s = context;

	return s->all.precedes(s->all.context, items_of(s)[a].id, items_of(s)[b].id);
}

void
sorter_begin(struct sorter *s, bool (*precedes)(const void *context, size_t a, size_t b),
    const void *context)
{
	s->all.precedes = precedes;
	s->all.context = context;
	s->runs.precedes = run_precedes;
	s->runs.context = s;
	s->all.items.len = s->runs.items.len = s->open = s->work = 0;
}

void
sorter_fini(struct sorter *s)
{
	buffer_fini(&s->all.items);
	buffer_fini(&s->runs.items);
}

static void
insertion_sort(const struct heap *order, struct heap_item *items, size_t n)
{
	for (size_t i = 1; i < n; i++) {
		const struct heap_item item = items[i];
		size_t hole = i;

		for (; hole > 0 && heap_precedes(order, item, items[hole - 1]); hole--)
			items[hole] = items[hole - 1];
		items[hole] = item;
	}
}

/* Merges the sorted items of FROM before MIDDLE with those from there to N. */
static void
merge(const struct heap *order, const struct heap_item *from, size_t middle, size_t n,
    struct heap_item *to)
{
	const bool overlap = middle < n && heap_precedes(order, from[middle], from[middle - 1]);
	size_t left = 0, right = middle;

	/* A branch on the comparison would be mispredicted half of the time. */
	while (overlap && left < middle && right < n) {
		const size_t takes_right = heap_precedes(order, from[right], from[left]);

		*to++ = from[left + ((right - left) & -takes_right)];
		right += takes_right;
		left += 1 - takes_right;
	}
	memcpy(to, from + left, (middle - left) * sizeof(*to));
	memcpy(to + (middle - left), from + right, (n - right) * sizeof(*to));
}

/* Hashes and most numbers are evenly spread, so their orders nearly show their places. Moves the N
 * ITEMS there, by way of SPARE. False if too many orders are close. */
static bool
distribute(struct heap_item *items, size_t n, struct heap_item *spare)
{
	uint64_t least = UINT64_MAX, most = 0;
	uint16_t places[BUCKETS] = {0}, sum = 0;
	unsigned shift;

	ASSERT(n <= UINT16_MAX);
	for (size_t i = 0; i < n; i++) {
		least = MIN(least, items[i].order);
		most = MAX(most, items[i].order);
	}
	shift = 64 - BUCKET_BITS - (unsigned)__builtin_clzll((most - least) | BUCKETS / 2);
	for (size_t i = 0; i < n; i++)
		if (++places[(items[i].order - least) >> shift] > CROWD_MAX)
			return false;
	for (size_t i = 0; i < BUCKETS; i++)
		places[i] = sum += places[i];
	for (size_t i = n; i-- > 0;)
		spare[--places[(items[i].order - least) >> shift]] = items[i];
	memcpy(items, spare, n * sizeof(*items));
	return true;
}

/* ITEMS has room for twice N. */
static void
sort(const struct heap *order, struct heap_item *items, size_t n)
{
	struct heap_item *from = items, *to = items + n;

	if (n >= BUCKETS / 8 && distribute(items, n, to)) {
		insertion_sort(order, items, n);
		return;
	}
	for (size_t i = 0; i < n; i += INSERTED_MAX)
		insertion_sort(order, items + i, MIN(INSERTED_MAX, n - i));
	for (size_t width = INSERTED_MAX; width < n; width *= 2) {
		struct heap_item *const merged = to;

		for (size_t i = 0; i < n; i += 2 * width)
			merge(order, from + i, MIN(width, n - i), MIN(2 * width, n - i), to + i);
		to = from;
		from = merged;
	}
	if (from != items)
		memcpy(items, from, n * sizeof(*items));
}

void
sorter_close(struct sorter *s)
{
	const size_t first = s->open, n = heap_count(&s->all) - first;

	if (n == 0 || buffer_extend(&s->all.items, n * sizeof(struct heap_item)) == NULL)
		return;
	sort(&s->all, items_of(s) + first, n);
	items_of(s)[first + n].id = SORTER_END;
	s->open = first + n + 1;
	s->all.items.len = s->open * sizeof(struct heap_item);
	s->work = 0;
	heap_push(&s->runs, items_of(s)[first].order, first);
}

void
sorter_add(struct sorter *s, uint64_t order, size_t id, size_t len)
{
	struct heap_item *item = (void *)buffer_extend(&s->all.items, sizeof(*item));

	if (item == NULL)
		return;
	*item = (struct heap_item){order, id};
	s->work += ITEM_WORK + len;
	if (s->work >= RUN_WORK)
		sorter_close(s);
}
