/* slab/compress/compressor.c: the compressor's lifetime, its slices and its statistics. */
#include <sys/mman.h>

#include "slab/balance/balance.h"
#include "slab/compress/policy.h"
#include "slab/quota/slot.h"

#define SLICE_WORK  4096u /* units of thread_worked for each kind of work */
#define SLICE_MOVES 16u   /* steps of the page mover */
#define REST_SCAN   1u    /* milliseconds between the slices of a scan that can wait */
#define REST_IDLE   1000u

_Thread_local enum compress_role compress_role;

static uint32_t
enabled_slots(const struct store *st)
{
	const struct quota_rules *rules = quota_rules(st);
	uint32_t slots = 0;

	if (rules == NULL)
		return st->options.compress;
	for (unsigned slot = 0; slot < QUOTA_SLOTS; slot++) {
		const struct quota_pool *pool = rules->pools[slot];

		if (pool != NULL && quota_switch_is_on(pool->compress, st->options.compress))
			slots |= 1u << slot;
	}
	return slots;
}

/* If memory is out, the next slice of maintenance tries again. */
static void
compressor_init(struct store *st)
{
	struct compressor *none = NULL;
	struct compressor *cr =
	    mmap(NULL, sizeof(*cr), PROT_READ | PROT_WRITE, MAP_PRIVATE | MAP_ANONYMOUS, -1, 0);

	if (cr != MAP_FAILED &&
	    !__atomic_compare_exchange_n(
		&st->compressor, &none, cr, false, __ATOMIC_RELEASE, __ATOMIC_RELAXED))
		(void)munmap(cr, sizeof(*cr));
}

void
compressor_maintenance(struct store *st)
{
	const uint32_t slots = enabled_slots(st);
	struct compressor *cr;

	if (slots != 0 && !compressor_exists(st))
		compressor_init(st);
	cr = compressor_of(st);
	if (cr != NULL && slots != load_relaxed(&cr->enabled)) {
		store_relaxed(&cr->enabled, slots);
		(void)compressor_wake(st, false);
	}
}

void
compressor_fini(struct store *st)
{
	if (st->compressor == NULL)
		return;
	for (unsigned i = 0; i <= THREADS_MAX; i++)
		if (st->compressor->tools[i] != NULL)
			codec_item_free(&st->compressor->tools[i]);
	(void)munmap(st->compressor, sizeof(*st->compressor));
}

bool
compressor_exists(const struct store *st)
{
	return compressor_of(st) != NULL;
}

/* After a flush, no new item may keep the old dictionary alive. */
bool
compressor_is_active(const struct store *st, unsigned slot)
{
	const struct compress_pool *pool = pool_in(st, slot);

	return load_relaxed(&pool->phase) == PHASE_ACTIVE &&
	    load_relaxed(&pool->flushed) == load_relaxed(&st->flush_seqno);
}

void
compressor_waker_set(struct store *st, compressor_waker *wake, void *context)
{
	struct compressor *cr = compressor_of(st);

	if (wake != NULL)
		store_relaxed(&cr->wake_context, context);
	store_release(&cr->wake, wake);
}

bool
compressor_wake(const struct store *st, bool is_late)
{
	const struct compressor *cr = compressor_of(st);
	compressor_waker *wake = load_acquire(&cr->wake);

	if (wake != NULL)
		wake(load_relaxed(&cr->wake_context), is_late);
	return wake != NULL;
}

struct codec_item *
compressor_tool(const struct store *st)
{
	struct codec_item **tool = &compressor_of(st)->tools[thread_number];

	ASSERT(thread_number != 0 && compress_role != ROLE_NONE);
	if (*tool == NULL)
		*tool = codec_item_new();
	return *tool;
}

/* ---------------------------------------------------------------- slices */

/* Returns whether entries may be left. */
static bool
drain(struct store *st, struct ring *r)
{
	const uint64_t limit = thread_worked + SLICE_WORK;
	const uint32_t end = load_relaxed(&r->head);
	uint64_t entry;

	while (thread_worked < limit && (entry = ring_take(r, end)) != 0) {
		if (r == &compressor_of(st)->fresh)
			(void)attempt_compress(st, entry);
		else
			heated_expand(st, (uint32_t)entry);
	}
	return r->tail != end;
}

/* Scans stop once nothing is written and no plain item is left that could become idle. */
static unsigned
scan_some(struct store *st, struct compressor *cr)
{
	const uint64_t limit = thread_worked + SLICE_WORK;
	const bool was_written = thread_set_bytes(st) != load_relaxed(&cr->scan_set_bytes);
	bool is_urgent = false, is_wanted = false;

	for (unsigned slot = 0; slot < QUOTA_SLOTS; slot++) {
		const struct plain_bytes *plain = &cr->pools[slot].plain;

		if (!compressor_is_active(st, slot)) {
			quota_grace_shorten(st, slot, QUOTA_GRACE_SCANS);
			continue;
		}
		is_urgent |=
		    pressure_is_urgent(st, slot) || load_relaxed(&st->slots[slot].grace) != 0;
		is_wanted |=
		    was_written || load_relaxed(&plain->hot) > 0 || load_relaxed(&plain->other) > 0;
	}
	if (is_urgent || (is_wanted && load_relaxed(&st->now) >= load_relaxed(&cr->scan_at)))
		scan_start(st);
	while (thread_worked < limit)
		if (!scan_step(st))
			return is_urgent ? REST_SCAN : REST_IDLE;
	return is_urgent ? 0 : REST_SCAN;
}

/* Compressed items need the pages that plain items have left. If this thread ran ahead of the mover,
 * it would evict although memory is free. */
static void
free_pages(struct store *st)
{
	for (unsigned i = 0; i < SLICE_MOVES && compressor_loose_class(st) != 0; i++)
		if (balance_maintenance(st) != 0)
			return;
}

unsigned
compressor_slice(struct store *st)
{
	struct compressor *cr = compressor_of(st);
	unsigned rest;
	bool has_more;

	ASSERT(cr != NULL && compress_role == ROLE_NONE);
	if (__atomic_exchange_n(&cr->is_in_slice, true, __ATOMIC_ACQUIRE))
		return REST_SCAN;
	compress_role = ROLE_SLICE;
	for (unsigned slot = 0; slot < QUOTA_SLOTS; slot++)
		review_pool(st, slot);
	has_more = drain(st, &cr->fresh);
	has_more |= drain(st, &cr->heated);
	rest = scan_some(st, cr);
	free_pages(st);
	compress_role = ROLE_NONE;
	store_release(&cr->is_in_slice, false);
	return has_more ? 0 : rest;
}

struct compressor_stats
compressor_stats(const struct store *st)
{
	const struct compressor *cr = compressor_of(st);
	struct compressor_stats s = {0};

	for (unsigned slot = 0; slot < QUOTA_SLOTS; slot++) {
		const struct codec_stats one = codec_stats(st, slot);

		s.items += one.items;
		s.stored_bytes += one.stored_bytes;
		s.plain_bytes += one.plain_bytes;
		s.dictionaries += one.dictionaries;
		s.dictionary_bytes += one.dictionary_bytes;
	}
	if (cr == NULL)
		return s;
	s.n.compressions = load_relaxed(&cr->n.compressions);
	s.n.by_writers = load_relaxed(&cr->n.by_writers);
	s.n.rejections = load_relaxed(&cr->n.rejections);
	s.n.expansions = load_relaxed(&cr->n.expansions);
	s.n.trainings = load_relaxed(&cr->n.trainings);
	return s;
}
