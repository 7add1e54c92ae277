/* slab/compress/heated.c: finds compressed items that are used often, and makes them plain again.
 *
 * While memory is free, an item's header decides. Otherwise only the hottest items qualify: each use
 * writes a tag of the key into a small table, and the key must be used three times before another
 * key takes its place. That measure is relative: the busier the node, the more uses it requires.
 */
#include "slab/balance/balance.h"
#include "slab/compress/policy.h"
#include "slab/evict.h"
#include "slab/queue.h"

#define IDLE_SECONDS     5u
#define IDLE_SECONDS_HOT 30u
#define REUSE_SECONDS    2u /* between two reads that make an item plain */
#define USES_MASK        3u /* the low bits of an entry; the rest is the tag */
#define PERIOD_SHIFT     3u /* tags change every 8 seconds */
#define FILTER_MIN       256u
#define BYTES_PER_SLOT   16384u /* of the memory limit */
#define WAKE_ENTRIES     128u

static unsigned
idle_seconds(const struct store *st, const struct item *it)
{
	return (uint16_t)(load_relaxed(&st->now) - load_relaxed(&it->atime));
}

bool
heated_is_hot(const struct store *st, const struct item *it)
{
	return (load_relaxed(&it->heat) & HEAT_COUNT) >=
	    (item_is_lfu(st, it) ? LFU_NEW + 1 : HITS_MAX);
}

bool
heated_is_idle(const struct store *st, const struct item *it)
{
	return idle_seconds(st, it) >= (heated_is_hot(st, it) ? IDLE_SECONDS_HOT : IDLE_SECONDS);
}

/* Counts a use of the key with HASH in the table. Returns whether it is among the hottest. */
static bool
filter_count(const struct store *st, unsigned slot, uint64_t hash)
{
	const uint32_t tag =
	    ((uint32_t)(hash >> 32) + (load_relaxed(&st->now) >> PERIOD_SHIFT)) * (USES_MASK + 1);
	const uint64_t size = FILTER_MIN + st->options.memory_limit / BYTES_PER_SLOT;
	uint32_t *place = &compressor_of(st)->filter[((uint32_t)hash * size >> 32) % FILTER_SIZE];
	uint32_t entry;

	if (load_relaxed(&pool_in(st, slot)->allowance) <= 0)
		return false;
	entry = load_relaxed(place);
	entry = ((entry & ~USES_MASK) == tag ? entry : tag) + 1;
	store_relaxed(place, entry == (tag | USES_MASK) ? 0 : entry);
	return entry == (tag | USES_MASK);
}

bool
heated_count_write(const struct store *st, unsigned slot, const struct item *old, uint64_t hash)
{
	return (pressure_leaves_spare(st, slot) && heated_is_hot(st, old) &&
		   !heated_is_idle(st, old)) ||
	    filter_count(st, slot, hash);
}

/* To expand an item and compress it again costs as much as six reads of it. */
static bool
count_read(const struct store *st, unsigned slot, const struct item *it, uint64_t hash)
{
	if (!pressure_leaves_spare(st, slot))
		return filter_count(st, slot, hash);
	return heated_is_hot(st, it) && idle_seconds(st, it) < REUSE_SECONDS;
}

void
compressor_note_read(const struct store *st, uint32_t ref, uint64_t hash)
{
	struct ring *r = &compressor_of(st)->heated;
	uint32_t n;

	if (!count_read(st, ref_slot(st, ref), item_at(st, ref), hash))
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
	if (!pressure_leaves_spare(st, item->slot) && load_relaxed(&pool->allowance) <= 0)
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
