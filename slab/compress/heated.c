/* slab/compress/heated.c: finds compressed items that are used often, and makes them plain again.
 *
 * Each use writes a tag of the key into a small table. A key is hot if it is used three times before
 * another key takes its place. So the measure is relative: the busier the node, the more it takes.
 */
#include "slab/balance.h"
#include "slab/compress/policy.h"
#include "slab/evict.h"
#include "slab/queue.h"

#define USES_MASK      3u /* the low bits of an entry; the rest is the tag */
#define PERIOD_SHIFT   3u /* tags change every 8 seconds */
#define FILTER_MIN     256u
#define BYTES_PER_SLOT 16384u /* of the memory limit, unless the pressure is low */
#define WAKE_ENTRIES   128u

bool
heated_count(const struct store *st, unsigned slot, uint64_t hash)
{
	const uint32_t tag =
	    ((uint32_t)(hash >> 32) + (load_relaxed(&st->now) >> PERIOD_SHIFT)) * (USES_MASK + 1);
	uint64_t size = FILTER_SIZE;
	uint32_t *place, entry;

	if (!pressure_is_low(st, slot)) {
		if (load_relaxed(&pool_in(st, slot)->allowance) <= 0)
			return false;
		size = FILTER_MIN + st->options.memory_limit / BYTES_PER_SLOT;
	}
	place = &compressor_of(st)->filter[((uint32_t)hash * size >> 32) % FILTER_SIZE];
	entry = load_relaxed(place);
	entry = ((entry & ~USES_MASK) == tag ? entry : tag) + 1;
	store_relaxed(place, entry == (tag | USES_MASK) ? 0 : entry);
	return entry == (tag | USES_MASK);
}

void
compressor_note_read(const struct store *st, uint32_t ref, uint64_t hash)
{
	struct ring *r = &compressor_of(st)->heated;
	uint32_t n;

	if (!heated_count(st, ref_slot(st, ref), hash))
		return;
	n = __atomic_fetch_add(&r->head, 1, __ATOMIC_RELAXED);
	store_relaxed(&r->entries[n % RING_SIZE], (uint64_t)ref);
	if (n % WAKE_ENTRIES == 0)
		(void)compressor_wake(st, false);
}

/* A class of plain items must not evict one hot item for another, so it takes a page. That also
 * keeps room for new items. */
static void
keep_room(struct store *st, struct slab_class *c)
{
	const uint64_t chunks = (uint64_t)load_relaxed(&c->npages) * c->per_page;

	thread_share = thread_worked;
	if (class_is_full(st, c) && class_stages_items(c) &&
	    load_relaxed(&c->compress.plain_chunks) + c->per_page / 4 > chunks)
		(void)balance_claim(st, c, CLAIM_NEED);
}

static bool
swap_plain(struct store *st, struct codec_item *item)
{
	const enum codec_result result = codec_swap_plain(st, item, false);
	struct slab_class *c;
	uint32_t victim;

	if (result != CODEC_NO_ROOM)
		return result == CODEC_SWAPPED;
	c = &st->classes[item->slab_class];
	keep_room(st, c);
	victim = evict_next(st, c);
	return victim != 0 &&
	    codec_swap_plain(st, item, attempt_size(item_at(st, victim)) == 0) == CODEC_SWAPPED;
}

void
heated_expand(struct store *st, uint32_t ref)
{
	struct codec_item *item;
	struct compress_pool *pool;
	struct slab_class *c;

	if (!item_is_compressed(item_at(st, ref)) || (item = attempt_take(st, ref)) == NULL)
		return;
	pool = pool_in(st, item->slot);
	if (!pressure_is_low(st, item->slot) && load_relaxed(&pool->allowance) <= 0)
		return;
	if (!item->is_compressed || !swap_plain(st, item))
		return;
	(void)sub_relaxed(&pool->allowance, (int64_t)item->value.len);
	(void)add_relaxed(&pool->plain.hot, (int64_t)item->value.len);
	(void)add_relaxed(&compressor_of(st)->n.expansions, 1);
	c = queue_class(st, item_at(st, item->ref));
	if (c->id == 0 || !compressor_is_active(st, c->slot))
		return;
	(void)add_relaxed(&c->compress.plain_chunks, 1 + item->value.len / c->chunk_size);
	keep_room(st, c);
}
