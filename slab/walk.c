/* slab/walk.c: visits all items. */
#include <sys/param.h>

#include "slab/database_scan.h"
#include "slab/expire.h"
#include "slab/hot.h"
#include "slab/index.h"
#include "slab/presence.h"
#include "slab/queue.h"
#include "slab/read.h"

#define WALK_BUCKETS 16 /* buckets visited in one call */
#define STEP_BUCKETS 32 /* a valid scan visits less than twice as many in one step */
#define AHEAD        2u /* buckets between a prefetch and the use of its result */
#define ITEM_REACH   56 /* this byte is in an item's second cache line if a usual key reaches that */
#define SEEK_STEPS   (256 * PRESENCE_GROUP) /* the most that are skipped at once */

/* A bit for each slot of B that has an item. A loop over these mispredicts only its end. */
static unsigned
used_slots(const struct bucket *b)
{
	return ~bucket_match(b, 0) & SLOTS_ALL;
}

static void
prefetch_items(const struct store *st, const struct bucket *b)
{
	for (unsigned used = used_slots(b); used != 0; used &= used - 1) {
		const uint32_t ref = load_relaxed(&b->refs[__builtin_ctz(used)]);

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

/* The caller holds the item's stripe. */
static void
visit_item(struct store *st, uint32_t ref, store_visitor *visit, void *context)
{
	struct store_view view;
	struct store_key key;

	if (item_dead(st, item_at(st, ref)))
		return;
	key = item_key(st, item_at(st, ref));
	item_view(st, ref, &view);
	visit(context, &key, &view, (int)queue_class(st, view.item)->number);
}

/* The caller holds the bucket's stripe. */
static void
visit_chain(struct store *st, uint32_t number, store_visitor *visit, void *context)
{
	ASSERT(number < load_relaxed(&st->nbuckets));
	for (const struct bucket *b = &st->buckets[number]; b != NULL; b = bucket_next(st, b))
		for (unsigned used = used_slots(b); used != 0; used &= used - 1)
			visit_item(st, b->refs[__builtin_ctz(used)], visit, context);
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
	for (uint64_t n = scan->next; n < nbuckets; n += scan->steps)
		index_prefetch_after(st, (uint32_t)n, nbuckets);
	stripe_lock(s);
	for (uint64_t n = scan->next; n < load_acquire(&st->nbuckets); n += scan->steps)
		visit_chain(st, (uint32_t)n, visit, context);
	stripe_unlock(s);
	return ++scan->next < scan->steps;
}

/* ---------------------------------------------------------------- the keys of one database */

/* Whether a key that begins with HEAD can begin with PREFIX. */
static bool
agrees_with(struct slice head, struct slice prefix)
{
	return prefix.len == 0 || memcmp(head.ptr, prefix.ptr, MIN(head.len, prefix.len)) == 0;
}

/* The caller holds the bucket's stripe. Returns the number of visited keys. */
static unsigned
search_chain(struct store *st, struct database_scan *scan, uint32_t number)
{
	unsigned visited = 0;
	bool has_met = false;

	for (const struct bucket *b = &st->buckets[number]; b != NULL; b = bucket_next(st, b)) {
		for (unsigned used = used_slots(b); used != 0; used &= used - 1) {
			const uint32_t ref = b->refs[__builtin_ctz(used)];
			const struct item *it = item_at(st, ref);
			const struct slice name = slice_of(it->data, it->nkey);
			const struct key_parts key = key_name_parse(name);
			struct store_view view;

			scan->work += DATABASE_SCAN_ITEM_WORK;
			if (key.db != scan->db)
				continue;
			has_met = true;
			if (!agrees_with(key.head, scan->prefix) || item_dead(st, it))
				continue;
			item_view(st, ref, &view);
			scan->visit(scan->context, name, &view);
			visited++;
		}
	}
	if (!has_met)
		presence_note_absence(st, number, scan->db);
	return visited;
}

/* Whether IT, which is not locked, has a plain key that differs from PREFIX. */
static bool
item_differs(const struct item *it, struct slice prefix)
{
	const size_t len = load_relaxed(&it->nkey);

	return load_relaxed(&it->data[0]) != KEY_MAGIC[0] &&
	    !bytes_equal(it->data, prefix.ptr, MIN(len, prefix.len));
}

/* The number of items in STEP, if a read without the lock of S (index.c) shows that all differ from
 * PREFIX. Otherwise 0. */
static unsigned
count_differing(
    const struct store *st, struct stripe *s, struct store_scan step, struct slice prefix)
{
	const uint32_t sequence = load_acquire(&s->sequence);
	unsigned count = 0;

	for (uint64_t n = step.next; n < load_acquire(&st->nbuckets); n += step.steps) {
		const struct bucket *b = &st->buckets[n];

		if (load_relaxed(&b->next) != 0)
			return 0;
		for (unsigned used = used_slots(b); used != 0; used &= used - 1, count++) {
			const uint32_t ref = load_relaxed(&b->refs[__builtin_ctz(used)]);

			if (ref == 0 || !item_differs(item_at(st, ref), prefix))
				return 0;
		}
	}
	return sequence % 2 == 0 && load_after_loads(&s->sequence) == sequence ? count : 0;
}

/* Visits the same buckets as store_scan. */
static unsigned
search_step(struct store *st, struct database_scan *scan, struct store_scan step)
{
	struct stripe *s = stripe_of_bucket(st, step.next);
	unsigned visited = 0;

	scan->work++;
	/* The lock costs as much as all the rest, and most steps have no key with the prefix. */
	if (scan->db == 0 && scan->prefix.len > 0) {
		const unsigned differing = count_differing(st, s, step, scan->prefix);

		scan->work += (uint64_t)differing * DATABASE_SCAN_ITEM_WORK;
		if (differing > 0)
			return 0;
	}
	stripe_lock(s);
	for (uint64_t n = step.next; n < load_acquire(&st->nbuckets); n += step.steps)
		visited += search_chain(st, scan, (uint32_t)n);
	stripe_unlock(s);
	return visited;
}

/* Prefetches the items of the first of the steps LATER, which are bits for the group of AT. */
static void
prefetch_step(const struct store *st, struct store_scan at, uint64_t later)
{
	const uint32_t nbuckets = load_acquire(&st->nbuckets);

	if (later == 0)
		return;
	for (uint64_t n = at.next - at.next % PRESENCE_GROUP + (uint32_t)__builtin_ctzll(later);
	     n < nbuckets; n += at.steps)
		prefetch_items(st, &st->buckets[n]);
}

void
database_scan_run(struct store *st, struct database_scan *scan, struct store_scan *at, uint32_t end,
    uint64_t wanted)
{
	uint64_t candidates = 0, visited = 0; /* CANDIDATES: steps in the group of the last one */

	ASSERT(at->next < end && end <= at->steps);
	do {
		const uint32_t from = at->next;

		if (candidates != 0) {
			at->next =
			    from - from % PRESENCE_GROUP + (uint32_t)__builtin_ctzll(candidates);
		} else {
			candidates = presence_seek(st, at, MIN(end, from + SEEK_STEPS), scan->db);
			scan->work += at->next / PRESENCE_GROUP - from / PRESENCE_GROUP;
			if (candidates == 0)
				continue;
		}
		candidates &= candidates - 1;
		prefetch_step(st, *at, candidates);
		visited += search_step(st, scan, *at);
		at->next++;
	} while (at->next < end && visited < wanted && scan->work < scan->work_max);
}
