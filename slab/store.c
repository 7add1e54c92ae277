/* slab/store.c: makes and frees stores; their clock, flushes and limit. */
#include <errno.h>
#include <stdlib.h>
#include <sys/param.h>
#include <sys/resource.h>
#include <unistd.h>

#include "slab/compress/dictionary.h"
#include "slab/compress/hooks.h"
#include "slab/flush_marks.h"
#include "slab/ghost.h"
#include "slab/hidden.h"
#include "slab/index.h"
#include "slab/observe.h"
#include "slab/page_size.h"
#include "slab/quota/slot.h"
#include "slab/restart.h"
#include "slab/sampling/sampled.h"
#include "slab/seqno.h"
#include "slab/strings/seek.h"
#include "slab/thread.h"

#define LIMIT_MIN    (1u << 20)
#define REFS_BY_UNIT ((size_t)CHUNK_UNIT << 32) /* bytes that references by unit reach */
#define CHUNKS_SHIFT 5u /* by page: a reference for each 32 bytes of a page, or for more */

/* A store reserves addresses for so many times its limit, and for at least so much. Addresses cost
 * nothing, except in a process that may have few of them. */
#define MAX_FACTOR        64u
#define MAX_LEAST         ((size_t)4 << 30)
#define MAX_FACTOR_SCARCE 4u

/* ---------------------------------------------------------------- making */

/* The addresses that pages may take, or SIZE_MAX. The index needs half as many again. */
static size_t
addresses_for_pages(void)
{
	struct rlimit addresses;

	ASSERT(getrlimit(RLIMIT_AS, &addresses) == 0);
	return addresses.rlim_cur == RLIM_INFINITY ? SIZE_MAX : addresses.rlim_cur / 2;
}

static size_t
memory_max_default(size_t limit)
{
	const bool scarce = addresses_for_pages() != SIZE_MAX;
	size_t factor = scarce ? MAX_FACTOR_SCARCE : MAX_FACTOR, most;

	if (limit > SIZE_MAX / factor)
		return limit;
	most = scarce || limit * factor > MAX_LEAST ? limit * factor : MAX_LEAST;
	return MIN(most, addresses_for_pages());
}

uint64_t
memory_ceiling_mappable(uint64_t limit)
{
	const uint64_t reserve = write_reserve_size_for(limit);
	uint64_t reached = REFS_BY_UNIT;

	if (limit > REFS_BY_UNIT / 2)
		reached = UINT64_C(1) << (32 + CHUNKS_SHIFT);
	while (reached < limit)
		reached *= 2;
	reached = MIN(reached, memory_max_default(limit));
	return MAX(reached, limit + reserve) - reserve;
}

static void
options_default(struct store_options *o)
{
	const size_t reserve = write_reserve_size_for(o->memory_limit);

	if (o->memory_max == 0) {
		/* Stacks, buffers and the tables of pools need addresses too. */
		o->memory_wanted = MIN(o->memory_wanted, addresses_for_pages() / 4);
		o->memory_max = MAX(memory_max_default(o->memory_limit), o->memory_wanted);
		if (o->memory_ceiling > o->memory_limit)
			o->memory_max = MAX(o->memory_max, o->memory_ceiling + reserve);
	}
	if (o->memory_max < o->memory_limit)
		o->memory_max = o->memory_limit;
	if (o->memory_file != NULL || o->huge_pages)
		o->memory_max = o->memory_limit;
	o->memory_wanted = MIN(o->memory_wanted, o->memory_max);
	if (o->item_size_max == 0)
		o->item_size_max = 1u << 20;
	o->memory_ceiling = MIN(o->memory_ceiling, o->memory_max);
	o->item_size_ceiling = MAX(o->item_size_ceiling, o->item_size_max);
	if (o->item_size_common == 0 || o->item_size_common > o->item_size_max)
		o->item_size_common = o->item_size_max;
	if (o->index_power == 0)
		o->index_power = 16;
	if (o->threads == 0)
		o->threads = 4;
	if (o->chunk_min < HEAD_MIN)
		o->chunk_min = HEAD_MIN;
	if (o->eviction_samples == 0)
		o->eviction_samples = 5;
	if (o->promote_hits == 0 || o->promote_hits > HITS_MAX)
		o->promote_hits = 1;
}

static const char *
options_error(const struct store_options *o)
{
	if (o->memory_limit < LIMIT_MIN)
		return "the memory limit is below 1 megabyte";
	if (o->item_size_max < 1024 || o->item_size_max > STORE_VALUE_MAX)
		return "the item size limit is not between 1 KB and 1 GB";
	if (o->index_power > 32)
		return "the initial hash table size exceeds 2^32 items";
	if (o->growth_factor != 0 && !(o->growth_factor > 1.0))
		return "the growth factor must be greater than 1";
	return NULL;
}

/* How many pages 32-bit references reach if each page has 2^SHIFT of them. */
static size_t
pages_reached(unsigned shift)
{
	return (size_t)1 << (32 - shift);
}

/* Chooses how references name chunks. By unit they reach 16 GiB: enough for limits up to 8 GiB,
 * which can still be doubled. By page, the more references a page has, the fewer pages there may
 * be. So the smallest chunk has 32 bytes in stores up to 128 GiB, 64 bytes up to 256 GiB, and so
 * on. */
static void
choose_references(struct store *st)
{
	struct store_options *o = &st->options;
	const size_t promised = MAX(o->memory_ceiling, o->memory_wanted);
	size_t pages = MAX(o->memory_limit, promised) >> st->page_shift, reached;

	st->by_page = o->by_page || promised > REFS_BY_UNIT ||
	    (o->memory_limit > REFS_BY_UNIT / 2 && o->memory_max > REFS_BY_UNIT);
	st->page_ref_shift = st->page_shift - (st->by_page ? CHUNKS_SHIFT : CHUNK_UNIT_SHIFT);
	while (pages > pages_reached(st->page_ref_shift))
		st->page_ref_shift--;
	reached = pages_reached(st->page_ref_shift);
	if (o->memory_max >> st->page_shift > reached)
		o->memory_max = reached << st->page_shift;
	if (st->by_page && o->chunk_min < st->page_size >> st->page_ref_shift)
		o->chunk_min = st->page_size >> st->page_ref_shift;
}

static void
choose_units(struct store *st)
{
	size_t limit = st->options.memory_limit;

	st->page_shift = page_shift_for(limit);
	st->layout_pages = (uint32_t)(limit >> st->page_shift);
	if (st->options.memory_file != NULL && limit <= REFS_BY_UNIT)
		restart_keep_layout(st);
	st->page_size = 1u << st->page_shift;
	choose_references(st);
	st->pages_max = (uint32_t)(st->options.memory_max >> st->page_shift);
	st->pages_limit = (uint32_t)(limit >> st->page_shift);
	if (st->options.memory_file != NULL)
		restart_keep_pages(st);
	ASSERT(st->pages_limit > 0 && st->pages_limit <= st->pages_max);
	memory_ceiling_review(st);
	st->chunk_max = st->page_size / 2 < CHUNK_TOP ? st->page_size / 2 : CHUNK_TOP;
	if (st->options.chunk_min > st->chunk_max)
		st->options.chunk_min = st->chunk_max;
}

static int
arena_init(struct store *st)
{
	size_t size = ((size_t)st->pages_max << st->page_shift) + READ_MARGIN;

	st->memory_fd = -1;
	if (st->options.memory_file != NULL) {
		/* A file from a higher limit has holes, which must not take memory again. */
		st->memory_fd = memory_file_open(st->options.memory_file, reserve_round(size),
		    st->pages_max == st->pages_limit, &st->memory_is_new);
		if (st->memory_fd < 0)
			return st->memory_fd;
		st->saves = restart_reserve(st, 0);
	}
	return reserve_init(&st->arena, size, st->memory_fd, false);
}

static int
pages_init(struct store *st)
{
	int error = arena_init(st);

	if (error != 0)
		return error;
	st->chunk_base = st->arena.base - CHUNK_UNIT;
	st->pages = calloc(st->pages_max, sizeof(*st->pages));
	st->page_class = calloc(st->pages_max, sizeof(*st->page_class));
	if (st->pages == NULL || st->page_class == NULL)
		return -ENOMEM;
	if (st->by_page) {
		/* Also for pages beyond PAGES_MAX: a stale reference may name any. */
		st->page_cut = calloc(pages_reached(st->page_ref_shift), sizeof(*st->page_cut));
		if (st->page_cut == NULL)
			return -ENOMEM;
	}
	/* This touches no memory for threads that never join. */
	error = reserve_init(&st->counters, COUNTERS_SIZE, -1, true);
	if (error == 0 && !reserve_grow(&st->counters, COUNTERS_SIZE))
		error = -ENOMEM;
	if (error != 0)
		return error;
	reserve_sparse(&st->counters);
	st->threads = (struct thread_counters *)(void *)st->counters.base;
	st->high_keyspace = (struct store_keyspace *)(void *)(st->threads + THREADS_MAX);
	st->databases_end = KEY_LOW_DATABASES;
	lock_init(&st->pages_lock, LOCK_PAGES);
	lock_init(&st->mover.lock, LOCK_MOVE);
	st->free_page = NONE;
	st->mover.page = NONE;
	return 0;
}

/* Takes all memory at once or in huge pages, where the options ask for that. */
static const char *
memory_prepare(struct store *st)
{
	size_t all = (size_t)st->pages_limit << st->page_shift;

	st->huge_pages = st->options.huge_pages && reserve_huge(&st->arena);
	if (st->options.preallocate) {
		if (!reserve_grow(&st->arena, all + READ_MARGIN))
			return "cannot preallocate the memory";
		reserve_prefault(&st->arena, all, 0);
	}
	return NULL;
}

/* Makes all parts of an empty store. */
static int
parts_init(struct store *st, const char **error)
{
	int result = pages_init(st);

	*error = "cannot allocate the memory file at the size of the memory limit";
	if (result != 0 && st->options.memory_file != NULL)
		return result;
	*error = "not enough memory or address space for this memory limit (-m; check ulimit -v)";
	if (result == 0)
		result = classes_init(st);
	if (result == 0)
		result = index_init(st);
	if (result == 0)
		result = seek_init(st);
	if (result == 0)
		result = ghost_init(st, 0);
	if (result == 0)
		result = sampled_init(st);
	if (result == 0)
		result = flush_marks_init(st);
	if (result == 0)
		result = hidden_init(st);
	if (result == 0)
		result = codec_init(st);
	if (result == 0) {
		*error = memory_prepare(st);
		result = *error == NULL ? 0 : -ENOMEM;
	}
	return result;
}

/* Loads the memory file. Where that fails half-way, the store is made once more, without it. */
static int
store_restart(struct store **stp, const struct store_options *options, const char **error)
{
	const char *why;
	bool broken;
	int result = 0;

	if (options->memory_file == NULL)
		return 0;
	why = restart_load(*stp, &broken);
	if (broken) {
		store_free(stp);
		result = store_new(stp, options, error);
	}
	if (result == 0) {
		(*stp)->restarted = why == NULL;
		(*stp)->restart_error = (*stp)->memory_is_new ? NULL : why;
		flush_marks_load(*stp, store_section(*stp, STORE_SECTION_FLUSH_MARKS));
	}
	return result;
}

int
store_new(struct store **out, const struct store_options *options, const char **error)
{
	struct store *st = aligned_alloc(CACHE_LINE, sizeof(*st));
	int result;

	*error = "out of memory";
	*out = NULL;
	if (st == NULL)
		return -ENOMEM;
	memset(st, 0, sizeof(*st));
	st->options = *options;
	options_default(&st->options);
	*error = options_error(&st->options);
	if (*error != NULL) {
		free(st);
		return -EINVAL;
	}
	hash_init(st, st->options.hash_seed);
	quota_init(st);
	st->now = 1;
	st->automove = 1;
	st->flash.totals = &st->flash_totals;
	choose_units(st);
	*out = st;
	result = parts_init(st, error);
	if (result == 0)
		result = store_restart(out, options, error);
	if (result != 0)
		store_free(out);
	return result;
}

void
store_free(struct store **stp)
{
	struct store *st = *stp;

	if (st == NULL)
		return;
	codec_fini(st);
	compressor_fini(st);
	hidden_fini(st);
	flush_marks_fini(st);
	sampled_fini(st);
	ghost_fini(st);
	seek_fini(st);
	index_fini(st);
	classes_fini(st);
	quota_fini(st);
	reserve_fini(&st->arena);
	if (st->memory_fd >= 0)
		(void)close(st->memory_fd);
	reserve_fini(&st->counters);
	free(st->page_class);
	free(st->page_cut);
	free(st->pages);
	free(st->sections);
	free(st);
	*stp = NULL;
}

bool
store_has_huge_pages(const struct store *st)
{
	return st->huge_pages;
}

bool
store_can_save(const struct store *st)
{
	return st->saves;
}

size_t
store_item_max(const struct store *st)
{
	return load_relaxed(&st->restricts_items) ? st->options.item_size_common
						  : st->options.item_size_max;
}

/* ---------------------------------------------------------------- clock and flush */

static void
tell_flush(
    const struct store *st, enum store_event event, uint64_t version, enum store_origin origin)
{
	observers_tell(
	    st, &(struct store_mutation){.event = event, .origin = origin, .version = version});
}

/* The walk over the pages frees the memory of flushed items. */
void
store_flush_seqno(struct store *st, uint64_t seqno, enum store_origin origin)
{
	bool is_news;

	ASSERT(seqno <= STORE_SEQNO_MAX);
	flush_marks_lock(st);
	seqno_raise(st, seqno);
	is_news = flush_marks_overtake(st, seqno);
	lock_release(&st->marks->lock);
	if (is_news)
		tell_flush(st, STORE_EVENT_FLUSH, seqno, origin);
}

uint64_t
store_flush_now(struct store *st, enum store_origin origin, uint64_t limit)
{
	uint64_t before, highest;

	flush_marks_lock(st);
	before = store_flushed(st);
	highest = flush_marks_overtake_writers(st, limit);
	lock_release(&st->marks->lock);
	if (highest > before)
		tell_flush(st, STORE_EVENT_FLUSH, highest, origin);
	return highest;
}

uint64_t
store_flushed(const struct store *st)
{
	return load_relaxed(&st->flush_seqno);
}

/* The acquires and releases on FLUSH_AT and FLUSHING pair with those in store_flush_due. */
static void
flush_begin(struct store *st)
{
	(void)add_relaxed(&st->flushing, 1);
}

static void
flush_end(struct store *st)
{
	(void)__atomic_fetch_sub(&st->flushing, 1, __ATOMIC_RELEASE);
}

uint32_t
store_flush_due(const struct store *st)
{
	const uint32_t at = load_acquire(&st->flush_at);

	return load_acquire(&st->flushing) > 0 ? 1 : at;
}

/* Several threads may see that the time AT has come. Only one flushes: a second flush would take
 * what was stored since. */
static void
flush_when_due(struct store *st, uint32_t at)
{
	flush_begin(st);
	if (__atomic_compare_exchange_n(
		&st->flush_at, &at, 0u, false, __ATOMIC_RELEASE, __ATOMIC_RELAXED))
		(void)store_flush_now(st, STORE_FROM_SELF, STORE_SEQNO_MAX);
	flush_end(st);
}

void
store_clock_set(struct store *st, uint32_t now)
{
	uint32_t at = load_relaxed(&st->flush_at), old = load_relaxed(&st->now);

	while (old < now &&
	    !__atomic_compare_exchange_n(
		&st->now, &old, now, true, __ATOMIC_RELAXED, __ATOMIC_RELAXED))
		;
	if (unlikely(at != 0 && at <= load_relaxed(&st->now)))
		flush_when_due(st, at);
}

uint32_t
store_clock(const struct store *st)
{
	return load_relaxed(&st->now);
}

void
store_flush(struct store *st, uint32_t at)
{
	const uint32_t due = at <= load_relaxed(&st->now) ? 0u : at;

	if (due == 0)
		flush_begin(st);
	if (__atomic_exchange_n(&st->flush_at, due, __ATOMIC_RELEASE) != due)
		tell_flush(st, STORE_EVENT_FLUSH_AT, due, STORE_FROM_CLIENT);
	if (due == 0) {
		(void)store_flush_now(st, STORE_FROM_CLIENT, STORE_SEQNO_MAX);
		flush_end(st);
	}
}

void
store_flush_cancel(struct store *st)
{
	if (__atomic_exchange_n(&st->flush_at, 0u, __ATOMIC_RELEASE) != 0)
		tell_flush(st, STORE_EVENT_FLUSH_AT, 0, STORE_FROM_CLIENT);
}

/* ---------------------------------------------------------------- the limit */

uint64_t
store_limit_max(const struct store *st)
{
	return (uint64_t)st->pages_max << st->page_shift;
}

bool
store_limit_set(struct store *st, size_t bytes)
{
	uint32_t pages = (uint32_t)(bytes >> st->page_shift);

	if (bytes < LIMIT_MIN || bytes >> st->page_shift > st->pages_max)
		return false;
	if (pages > load_relaxed(&st->pages_limit) && !memory_file_fill(st))
		return false;
	lock_take(&st->pages_lock);
	store_relaxed(&st->pages_limit, pages);
	store_relaxed(&st->pages_charged, 0u);
	store_relaxed(&st->limit_kept, false);
	quota_limits_update(st);
	lock_release(&st->pages_lock);
	return true;
}
