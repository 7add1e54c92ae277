/* slab/walk.c: visits all items. */
#include "slab/expire.h"
#include "slab/index.h"
#include "slab/queue.h"
#include "slab/read.h"

#define WALK_BUCKETS 16 /* buckets visited in one call */
#define STEP_BUCKETS 32 /* a valid scan visits less than twice as many in one step */
#define AHEAD        2u /* buckets between a prefetch and the use of its result */
#define ITEM_REACH   56 /* this byte is in an item's second cache line if a usual key reaches that */

static void
prefetch_items(const struct store *st, const struct bucket *b)
{
	for (unsigned i = 0; i < BUCKET_SLOTS; i++) {
		const uint32_t ref = load_relaxed(&b->refs[i]);

		if (ref != 0) {
			__builtin_prefetch(item_at(st, ref));
			__builtin_prefetch((const char *)item_at(st, ref) + ITEM_REACH);
		}
	}
}

/* In a large store, every item and every overflow bucket is a cache miss. This prefetches those that
 * follow bucket NUMBER. It needs no lock: a stale reference costs a useless fetch. */
void
index_prefetch_after(const struct store *st, uint32_t number, uint32_t nbuckets)
{
	const struct bucket *b = &st->buckets[number], *overflow;

	if (nbuckets - number <= 2 * AHEAD)
		return;
	if ((overflow = bucket_next(st, b + AHEAD + AHEAD)) != NULL)
		__builtin_prefetch(overflow);
	prefetch_items(st, b + AHEAD);
	if ((overflow = bucket_next(st, b + AHEAD)) != NULL)
		prefetch_items(st, overflow);
}

/* The caller holds the bucket's stripe. */
static void
visit_chain(struct store *st, uint32_t number, store_visitor *visit, void *context)
{
	ASSERT(number < load_relaxed(&st->nbuckets));
	for (const struct bucket *b = &st->buckets[number]; b != NULL;
	     b = b->next == 0 ? NULL : (struct bucket *)(void *)st->overflow.base + b->next) {
		for (unsigned i = 0; i < BUCKET_SLOTS; i++) {
			struct store_view view;
			struct store_key key;

			if (b->refs[i] == 0 || item_dead(st, item_at(st, b->refs[i])))
				continue;
			key = item_key(st, item_at(st, b->refs[i]));
			item_view(st, b->refs[i], &view);
			visit(context, &key, &view, (int)queue_class(st, view.item)->number);
		}
	}
}

static void
visit_bucket(struct store *st, uint32_t number, store_visitor *visit, void *context)
{
	struct stripe *s = stripe_of_bucket(st, number);

	stripe_lock(s);
	visit_chain(st, number, visit, context);
	stripe_unlock(s);
}

bool
store_walk(struct store *st, uint64_t *cursor, store_visitor *visit, void *context)
{
	for (int i = 0; i < WALK_BUCKETS; i++) {
		uint32_t nbuckets = load_acquire(&st->nbuckets);

		if (*cursor >= nbuckets)
			return false;
		index_prefetch_after(st, (uint32_t)*cursor, nbuckets);
		visit_bucket(st, (uint32_t)(*cursor)++, visit, context);
	}
	return *cursor < load_relaxed(&st->nbuckets);
}

uint32_t
store_scan_steps(const struct store *st)
{
	return 1u << (31 - __builtin_clz(load_acquire(&st->nbuckets)));
}

bool
store_scan_is_valid(const struct store *st, uint32_t steps)
{
	const uint32_t most = store_scan_steps(st);

	return (steps & (steps - 1)) == 0 && steps <= most && steps >= most / STEP_BUCKETS &&
	    steps > 0 && stripe_of_bucket(st, steps) == stripe_of_bucket(st, 0);
}

/* STEPS is the largest power of two within the first size of the table. A split moves items between
 * buckets whose numbers are equal modulo STEPS, and such buckets share a stripe. One step visits all
 * of them under that lock, so no item can move from a visited bucket to an unvisited one. */
bool
store_scan(struct store *st, struct store_scan *scan, store_visitor *visit, void *context)
{
	const uint32_t nbuckets = load_acquire(&st->nbuckets);
	struct stripe *s = stripe_of_bucket(st, scan->next);

	if (scan->steps == 0)
		scan->steps = store_scan_steps(st);
	ASSERT(scan->next < scan->steps);
	for (uint64_t n = scan->next + UINT64_C(1); n < nbuckets; n += scan->steps)
		index_prefetch_items(st, (uint32_t)n);
	stripe_lock(s);
	for (uint64_t n = scan->next; n < load_acquire(&st->nbuckets); n += scan->steps)
		visit_chain(st, (uint32_t)n, visit, context);
	stripe_unlock(s);
	return ++scan->next < scan->steps;
}
