/* slab/compress/attempt.c: compresses one item, and learns from the result. */
#include "slab/compress/policy.h"
#include "slab/queue.h"
#include "slab/split.h"

#define FAILURES_MAX   256u /* from here on, only probes are attempted */
#define DEMAND_PART    32u  /* one plain item in this many counts as staying */
#define PROBE_PART     64u
#define SUCCESS_WEIGHT 16u /* failures that a success makes up for */

uint32_t
attempt_size(struct item *it)
{
	uint32_t size = load_relaxed(&it->vlen);

	if (size < CODEC_VALUE_MIN || item_is_compressed(it) || item_type(it) != STORE_STRING)
		return 0;
	if (size == VLEN_LARGE)
		chunk_read(&size, &item_aux(it)->size, sizeof(size));
	return size <= CODEC_VALUE_MAX ? size : 0;
}

bool
attempt_is_due(struct compress_backoff *b)
{
	return load_relaxed(&b->failures) < FAILURES_MAX ||
	    add_relaxed(&b->skipped, 1) % PROBE_PART == 0;
}

static void
backoff_note(struct compress_backoff *b, bool pays)
{
	const uint32_t n = load_relaxed(&b->failures);

	if (pays && n > 0)
		store_relaxed(&b->failures, n > SUCCESS_WEIGHT ? n - SUCCESS_WEIGHT : 0);
	else if (!pays && n < FAILURES_MAX)
		store_relaxed(&b->failures, n + 1);
}

/* The class of the compressed form will evict the item, so it must learn of the write. */
static void
arrive(struct store *st, const struct codec_item *item, uint64_t entry)
{
	struct slab_class *c = &st->classes[item->slab_class];

	(void)add_relaxed(&c->compress.arrivals, 1);
	if (!(entry & ATTEMPT_NEW) || !load_relaxed(&st->has_ghosts) ||
	    (load_relaxed(&item_at(st, item->ref)->life) & LIFE_MAIN))
		return;
	lock_take(&c->lock);
	split_note_arrival(st, c, (entry & ATTEMPT_UNASKED) != 0);
	lock_release(&c->lock);
}

/* A small pool should not open classes for sizes that only pass through (quota/subset.c). */
static void
forget_demand(struct store *st, const struct codec_item *item, uint32_t chunk_size)
{
	const uint32_t number = class_for(st, chunk_size);
	uint32_t *demand = &slot_class(st, item->slot, number)->demand;
	const uint32_t n = load_relaxed(demand);

	if (number != 0 && n > 0 && item->key.hash % DEMAND_PART != 0)
		store_relaxed(demand, n - 1);
}

static void
count(struct store *st, const struct codec_item *item, size_t size, bool pays)
{
	struct compress_pool *pool = pool_in(st, item->slot);

	(void)add_relaxed(&pool->tried, item->value.len);
	(void)add_relaxed(&pool->kept, pays ? size : item->value.len);
	if (!pays)
		(void)add_relaxed(&compressor_of(st)->n.rejections, 1);
}

struct codec_item *
attempt_take(struct store *st, uint32_t ref)
{
	struct codec_item *item = compressor_tool(st);

	thread_worked++;
	if (item == NULL || !codec_take(st, ref, item))
		return NULL;
	thread_worked += 4 + item->value.len / 64;
	return item;
}

/* The result of codec_compress with the current dictionary. */
static size_t
shrink(const struct store *st, struct codec_item *item)
{
	const struct codec_dictionary *d = codec_current(st, item->slot);

	return d != NULL ? codec_compress(item, d) : 0;
}

bool
attempt_compress(struct store *st, uint64_t entry)
{
	struct compressor_counters *n = &compressor_of(st)->n;
	struct item *it = item_at(st, (uint32_t)entry);
	const uint32_t plain_chunk = item_head_size(it);
	struct codec_item *item = attempt_size(it) > 0 ? attempt_take(st, (uint32_t)entry) : NULL;
	enum codec_result result = CODEC_TOO_LARGE;
	struct class_compress *from;
	size_t size;

	if (item == NULL || item->is_compressed || !compressor_is_active(st, item->slot))
		return false;
	from = &queue_class(st, it)->compress;
	size = shrink(st, item);
	if (attempt_pays(item->value.len, size))
		result = codec_swap(st, item, true);
	if (entry & ATTEMPT_SCANNED)
		backoff_note(&from->scanned, result != CODEC_TOO_LARGE && result != CODEC_NO_ROOM);
	else
		backoff_note(&from->fresh, result != CODEC_TOO_LARGE);
	/* Ask for another scan, because room can appear without a write. */
	if (result == CODEC_NO_ROOM)
		(void)add_relaxed(&pool_in(st, item->slot)->passed.other, 1);
	count(st, item, size, result != CODEC_TOO_LARGE);
	if (result != CODEC_SWAPPED)
		return false;
	arrive(st, item, entry);
	forget_demand(st, item, plain_chunk);
	(void)add_relaxed(&n->compressions, 1);
	if (compress_role == ROLE_WRITER)
		(void)add_relaxed(&n->by_writers, 1);
	return true;
}

void
attempt_renew(struct store *st, uint32_t ref)
{
	struct codec_item *item = attempt_take(st, ref);

	if (item == NULL || !item->is_outdated || !compressor_is_active(st, item->slot))
		return;
	if (shrink(st, item) == 0 || codec_swap(st, item, true) == CODEC_TOO_LARGE)
		(void)codec_swap_plain(st, item, true);
}
