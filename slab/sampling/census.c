/* slab/sampling/census.c: see census.h. The steps through the hash space are those of store_scan. */
#include "slab/sampling/census.h"

#include <math.h>
#include <stdlib.h>

#include "slab/expire.h"
#include "slab/index.h"
#include "slab/relocate.h"

/* The index never shrinks, so it may have far more buckets than items. */
#define STEPS_MAX (1u << 20)

/* The work of one call. A bucket or a page without items counts as 1. */
#define WORK       4096u
#define ITEM_WORK  4u
#define PROBE_WORK 8u

#define SURE_GAPS 10 /* exp(-10) is below 1 in 20,000 */

struct store_census {
	struct store *store;
	uint64_t random;
	unsigned work;

	/* By key: COUNT of the STEPS, from FIRST on. */
	uint32_t steps, first, count, done;

	/* By memory: the next probe is at byte AT of PAGE. */
	double gap, at; /* GAP is 0 if there are no probes */
	uint32_t page, pages;

	/* The hashes of the items that probes have found. 0 is an empty slot. */
	uint32_t found, mask;
	uint64_t hashes[];
};

/* SplitMix64 (Steele, Lea and Flood, 2014). */
static uint64_t
next_random(uint64_t *state)
{
	uint64_t z = *state += UINT64_C(0x9e3779b97f4a7c15);

	z = (z ^ z >> 30) * UINT64_C(0xbf58476d1ce4e5b9);
	z = (z ^ z >> 27) * UINT64_C(0x94d049bb133111eb);
	return z ^ z >> 31;
}

static double
next_distance(struct store_census *census)
{
	return -census->gap * log((double)((next_random(&census->random) >> 11) + 1) * 0x1p-53);
}

struct store_census *
store_census_new(struct store *st, struct store_census_size size, uint64_t seed)
{
	const uint32_t steps = store_scan_steps(st);
	struct store_census *census;
	struct store_stats stats;
	uint64_t count = steps;
	uint32_t slots = 1;

	ASSERT(size.keys > 0 && size.probes > 0 && size.probes < (1u << 24));
	store_stats(st, &stats);
	if (stats.items > size.keys)
		count = (uint64_t)steps * size.keys / stats.items + 1;
	count = count < STEPS_MAX ? count : STEPS_MAX;
	while (count < steps && slots < 4 * size.probes)
		slots *= 2;
	if ((census = calloc(1, sizeof(*census) + slots * sizeof(census->hashes[0]))) == NULL)
		return NULL;
	census->store = st;
	census->random = seed;
	census->steps = steps;
	census->first = (uint32_t)next_random(&census->random) % steps;
	census->count = (uint32_t)count;
	census->mask = slots - 1;
	if (count < steps) {
		census->gap = (double)(stats.memory_used + stats.page_size) / size.probes;
		census->pages = load_relaxed(&st->pages_made);
		census->at = next_distance(census);
	}
	return census;
}

void
store_census_free(struct store_census **census)
{
	free(*census);
	*census = NULL;
}

uint64_t
store_census_sure_bytes(const struct store_census *census)
{
	return (uint64_t)ceil(SURE_GAPS * census->gap);
}

/* IT is linked, and its stripe is locked. */
static void
visit_item(struct store_census *census, struct item *it, store_census_visitor *visit, void *context)
{
	const double by_key = (double)census->count / census->steps;
	struct store_census_item item = {
	    .name = slice_of(it->data, it->nkey),
	    .bytes = item_asks(it),
	    .probability = 1,
	    .exptime = item_expiry(it),
	    .type = (uint8_t)store_type_family(item_type(it)),
	    .is_dead = item_dead(census->store, it),
	};

	census->work += ITEM_WORK;
	if (item_is_copy(it))
		return;
	if (census->gap > 0)
		item.probability -= (1 - by_key) * exp(-(double)item.bytes / census->gap);
	ASSERT(item.probability > 0);
	visit(context, &item);
}

/* ---------------------------------------------------------------- by key */

static void
visit_step(struct store_census *census, store_census_visitor *visit, void *context)
{
	struct store *st = census->store;
	const uint32_t step = (census->first + census->done++) % census->steps;
	struct stripe *s = stripe_of_bucket(st, step);

	for (uint64_t n = step + UINT64_C(1); n < load_acquire(&st->nbuckets); n += census->steps)
		index_prefetch_items(st, (uint32_t)n);
	stripe_lock(s);
	for (uint64_t n = step; n < load_acquire(&st->nbuckets); n += census->steps) {
		census->work++;
		for (const struct bucket *b = &st->buckets[n]; b != NULL;
		     b = b->next == 0 ? NULL : (struct bucket *)(void *)st->overflow.base + b->next)
			for (unsigned i = 0; i < BUCKET_SLOTS; i++)
				if (b->refs[i] != 0)
					visit_item(census, item_at(st, b->refs[i]), visit, context);
	}
	stripe_unlock(s);
}

static bool
is_chosen_by_key(const struct store_census *census, uint64_t hash)
{
	return ((uint32_t)(hash / CACHE_LINE) - census->first) % census->steps < census->count;
}

/* ---------------------------------------------------------------- by memory */

/* Notes that a probe has found the item with HASH. False if an earlier one has. */
static bool
is_first_probe(struct store_census *census, uint64_t hash)
{
	uint32_t slot = (uint32_t)(hash >> 32) & census->mask;

	hash |= 1;
	while (census->hashes[slot] != 0 && census->hashes[slot] != hash)
		slot = (slot + 1) & census->mask;
	/* The table fills up only if the memory in use has tripled meanwhile. */
	if (census->hashes[slot] == hash || census->found >= census->mask - census->mask / 4)
		return false;
	census->hashes[slot] = hash;
	census->found++;
	return true;
}

/* Returns the chunk that has byte AT of PAGE, or 0. *OFFSET is the byte's place in the chunk. */
static uint32_t
chunk_with_byte(struct store *st, uint32_t page, uint32_t at, uint32_t *offset)
{
	struct slab_class *c = &st->classes[load_acquire(&st->page_class[page])];
	uint32_t ref = 0;

	if (c->id == 0)
		return 0;
	lock_take(&c->lock);
	if (load_relaxed(&st->page_class[page]) == c->id &&
	    at / c->chunk_size < st->pages[page].carved)
		ref = page_chunk(st, page, c, at / c->chunk_size);
	lock_release(&c->lock);
	*offset = at % c->chunk_size;
	return ref;
}

/* Returns the item that the piece or node REF seems to belong to, or 0. Padding belongs to nobody,
 * so that probes can hit exactly item_asks bytes of an item. */
static uint32_t
owner_of_byte(const struct store *st, uint32_t ref, uint32_t offset)
{
	const struct piece *part = piece_at(st, ref);
	const bool is_piece = load_acquire(&part->kind) == CHUNK_PIECE;

	return offset < (is_piece ? load_relaxed(&part->used) : st->node_size) ? part_owner(st, ref)
									       : 0;
}

/* The chunks are read without a lock, and may hold anything. The index confirms the item. */
static void
probe(struct store_census *census, store_census_visitor *visit, void *context)
{
	struct store *st = census->store;
	uint32_t offset = 0, ref = chunk_with_byte(st, census->page, (uint32_t)census->at, &offset);
	const bool is_part = ref != 0 && load_acquire(&item_at(st, ref)->nkey) == 0;
	struct store_key key;
	struct stripe *s;
	struct slot slot;
	struct item *it;

	census->work += PROBE_WORK;
	if (is_part)
		ref = owner_of_byte(st, ref, offset);
	if (ref == 0)
		return;
	it = item_at(st, ref);
	key = item_key(st, it);
	if (is_chosen_by_key(census, key.hash))
		return;
	s = stripe_of(st, key.hash);
	stripe_lock(s);
	if (index_find_ref(st, key.hash, ref, &slot) &&
	    (is_part ? item_is_large(it) : offset < item_head_size(it)) &&
	    is_first_probe(census, key.hash))
		visit_item(census, it, visit, context);
	stripe_unlock(s);
}

/* A Poisson process has no memory, so it can leave out the free pages. */
static void
advance_probes(struct store_census *census, store_census_visitor *visit, void *context)
{
	const struct store *st = census->store;
	const bool is_free = load_relaxed(&st->page_class[census->page]) == 0;

	if (is_free || census->at >= st->page_size) {
		census->at -= is_free ? 0 : st->page_size;
		census->page++;
		census->work++;
		return;
	}
	probe(census, visit, context);
	census->at += next_distance(census);
}

bool
store_census_step(struct store_census *census, store_census_visitor *visit, void *context)
{
	for (census->work = 0; census->work < WORK;) {
		if (census->done < census->count)
			visit_step(census, visit, context);
		else if (census->page < census->pages)
			advance_probes(census, visit, context);
		else
			return false;
	}
	return true;
}

/* ---------------------------------------------------------------- the largest item */

#define LARGEST_PROBES 32u

/* 0 unless REF is a linked item of SLOTS, and its key has HASH. */
static uint64_t
bytes_if_linked(struct store *st, uint64_t hash, uint32_t ref, uint32_t slots)
{
	struct stripe *s = stripe_of(st, hash);
	struct slot slot;
	uint64_t bytes = 0;

	stripe_lock(s);
	if (ref != 0 && index_find_ref(st, hash, ref, &slot) && (slots >> ref_slot(st, ref) & 1))
		bytes = item_asks(item_at(st, ref));
	stripe_unlock(s);
	return bytes;
}

uint64_t
store_census_largest(struct store *st, uint32_t slots)
{
	struct largest_item *largest = &st->largest;
	const uint32_t pages = load_relaxed(&st->pages_made);
	uint64_t most = bytes_if_linked(st, largest->hash, largest->ref, slots);

	for (unsigned i = 0; pages > 0 && i < LARGEST_PROBES; i++) {
		const uint64_t random = next_random(&largest->random);
		uint32_t offset, ref;
		uint64_t hash, bytes;

		ref = chunk_with_byte(st, (uint32_t)(random >> 32) % pages,
		    (uint32_t)random % st->page_size, &offset);
		if (ref == 0 || load_acquire(&item_at(st, ref)->nkey) != 0)
			continue;
		if ((ref = part_owner(st, ref)) == 0)
			continue;
		hash = item_key(st, item_at(st, ref)).hash;
		if ((bytes = bytes_if_linked(st, hash, ref, slots)) > most) {
			most = bytes;
			largest->hash = hash;
			largest->ref = ref;
		}
	}
	return most;
}
