/* slab/class.c: size classes, their pages and chunks, and the pool of free pages.
 *
 * A page is cut into equal chunks of one class. The class carves chunks from the start of the page,
 * so that memory is touched only when it is needed; freed chunks form a list in their page. The
 * class lists its pages that have room. A page comes from the pool and goes back there only through
 * a move (move.c), which waits for readers.
 */
#include <errno.h>
#include <math.h>
#include <stdlib.h>
#include <sys/param.h>

#include "slab/budget.h"
#include "slab/class.h"
#include "slab/compact.h"
#include "slab/maintenance.h"
#include "slab/quota/slot.h"
#include "slab/ref.h"
#include "slab/split.h"
#include "slab/stash.h"
#include "slab/subclass.h"

#if defined(__SANITIZE_ADDRESS__)
#define FINDS_LEAKS 1
#elif defined(__has_feature)
#define FINDS_LEAKS __has_feature(address_sanitizer)
#else
#define FINDS_LEAKS 0
#endif
#if FINDS_LEAKS
#include <sanitizer/lsan_interface.h>
#endif

#define SIZES_FEW       8.0                /* size classes for each doubling of the size */
#define SIZES_MANY      15.0               /* from PAGES_MANY on */
#define FINEST_BELOW    200u               /* and below this size a class for each CHUNK_UNIT */
#define RESERVE_MOST    4u                 /* pages kept back for classes that have nothing */
#define RESERVE_SHARE   64u                /* but at most one in so many of all */
#define GRANTS_OWED     8u                 /* pages that a class may claim in a row */
#define PREFAULT_LEAST  4u                 /* pages prefaulted */
#define PREFAULT_GROWTH 16u                /* one more for so many in use */
#define PREFAULT_SHARE  64u                /* but at most one in so many of all */
#define PREFAULT_MOST   ((size_t)32 << 20) /* and no more bytes than this */

/* ---------------------------------------------------------------- the sizes */

static_assert(CHUNK_TOP / CHUNK_UNIT <= UINT16_MAX, "how a page is cut is 16 bits");

/* The largest size that still gives a page as many chunks as SIZE does. */
static uint32_t
snap_to_page(const struct store *st, uint32_t size)
{
	uint32_t per_page = st->page_size / size;
	uint32_t snapped = st->page_size / per_page / CHUNK_UNIT * CHUNK_UNIT;

	return snapped > st->chunk_max ? st->chunk_max : snapped;
}

/* The factor by which sizes must grow from class ID on, which has chunks of SIZE, so that the last
 * class has the largest chunks. */
static double
factor_least(const struct store *st, uint32_t id, uint32_t size)
{
	if (id >= CLASSES_MAX - 1)
		return 1;
	return pow((double)st->chunk_max / size, 1.0 / (CLASSES_MAX - 1 - id));
}

/* The size after SIZE, which is that of class ID. Finer classes lose less to rounding, but each
 * needs pages of its own. A store with few pages spends them better on fewer classes; a store with
 * many has a class for each CHUNK_UNIT of small sizes. An operator's factor holds as far as the
 * number of classes allows. */
static double
class_next(const struct store *st, uint32_t id, uint32_t size)
{
	bool many = st->layout_pages >= PAGES_MANY;
	double factor = st->options.growth_factor, next;

	if (factor == 0)
		factor = pow(2, 1 / (many ? SIZES_MANY : SIZES_FEW));
	else
		factor = fmax(factor, factor_least(st, id, size));
	next = (double)size * factor;
	if (next < (double)size + CHUNK_UNIT ||
	    (many && size < FINEST_BELOW && st->options.growth_factor == 0))
		return (double)size + CHUNK_UNIT;
	return next;
}

static void
class_setup(struct store *st, unsigned slot, uint32_t id, uint32_t number, uint32_t size)
{
	struct slab_class *c = &st->classes[id];
	uint32_t last = (1u << st->page_ref_shift) - 1;

	lock_init(&c->lock, LOCK_CLASS);
	c->id = c->served_by = id;
	c->slot = (uint16_t)slot;
	c->number = (uint16_t)number;
	c->pool = &st->slots[slot];
	c->first = slot_class(st, slot, number);
	c->chunk_size = size;
	c->per_page = st->page_size / size;
	c->ref_step = st->by_page ? 1 : size / CHUNK_UNIT;
	/* The last chunk of the last page would get the reference 2^32, which is 0. */
	if ((c->per_page - 1) * c->ref_step == last)
		c->per_page--;
	ASSERT(size % CHUNK_UNIT == 0 && c->per_page >= 2);
	c->claim_after = c->per_page;
	c->split.share = SPLIT_LEAST;
	c->roomy = NONE;
	c->earliest = NONE;
	c->random = (st->options.hash_seed ^ ((uint64_t)id << 32)) | 1;
}

int
classes_init(struct store *st)
{
	uint32_t size = (st->options.chunk_min + CHUNK_UNIT - 1) / CHUNK_UNIT * CHUNK_UNIT;
	const size_t bytes = sizeof(struct slab_class) * CLASS_IDS;
	uint32_t filled = 0;

	/* This touches no memory for sets that are never made. */
	if (reserve_init(&st->class_sets, bytes, -1, true) != 0 ||
	    !reserve_grow(&st->class_sets, bytes))
		return -ENOMEM;
	reserve_sparse(&st->class_sets);
	st->classes = (struct slab_class *)(void *)st->class_sets.base;
#if FINDS_LEAKS
	__lsan_register_root_region(st->classes, bytes); /* it does not search mappings otherwise */
#endif
	st->classes[0].pool = &st->slots[0];
	st->classes[0].first = st->classes;
	if ((st->size_class = calloc(1, st->chunk_max / CHUNK_UNIT + 1)) == NULL)
		return -ENOMEM;
	for (uint32_t id = 1;; id++) {
		double next = class_next(st, id, size);

		ASSERT(id < CLASSES_MAX);
		size = id == CLASSES_MAX - 1 ? st->chunk_max : snap_to_page(st, size);
		/* Snapping to the page may have added more than the factor. */
		next = fmax(next, (double)size + CHUNK_UNIT);
		class_setup(st, 0, id, id, size);
		for (; filled <= size / CHUNK_UNIT; filled++)
			st->size_class[filled] = (uint8_t)id;
		st->nclasses = id;
		if (size == st->chunk_max)
			break;
		size = next > st->chunk_max
		    ? st->chunk_max
		    : ((uint32_t)next + CHUNK_UNIT - 1) / CHUNK_UNIT * CHUNK_UNIT;
	}
	st->piece_class = st->nclasses;
	st->stash_unit = st->stash_unit_roomy =
	    MAX(STASH_UNIT_LEAST, STASH_PART * st->options.threads);
	if (st->options.threads > 1)
		st->stash_unit_roomy = STASH_PART_ROOMY * st->options.threads;
	st->node_class = class_for(st, NODE_SIZE_MIN);
	size = st->classes[st->node_class].chunk_size;
	st->node_size = size < NODE_SIZE_MAX ? size : NODE_SIZE_MAX;
	ASSERT(st->chunk_max >= 2 * NODE_SIZE_MAX);
	subclasses_init(st);
	classes_add_slot(st, 0);
	return 0;
}

void
classes_add_slot(struct store *st, unsigned slot)
{
	for (uint32_t id = st->slot_base[slot] + 1u; id <= st->slot_base[slot + 1]; id++) {
		const uint32_t number = class_id_number(st, id);

		if (id != number)
			class_setup(st, slot, id, number, st->classes[number].chunk_size);
	}
}

void
classes_fini(struct store *st)
{
	for (uint32_t id = 1; st->classes != NULL && id <= classes_made(st); id++) {
		for (struct stash *s = st->classes[id].stashes, *next; s != NULL; s = next) {
			next = s->next;
			free(s);
		}
		lock_fini(&st->classes[id].lock);
		free(st->classes[id].pages);
	}
#if FINDS_LEAKS
	if (st->classes != NULL)
		__lsan_unregister_root_region(st->classes, sizeof(struct slab_class) * CLASS_IDS);
#endif
	reserve_fini(&st->class_sets);
	free(st->size_class);
}

uint64_t
class_random(struct slab_class *c)
{
	c->random ^= c->random << 13;
	c->random ^= c->random >> 7;
	c->random ^= c->random << 17;
	return c->random;
}

/* ---------------------------------------------------------------- the pool */

uint32_t
pages_allowed(const struct store *st, enum page_reserve reserve)
{
	const uint32_t gap = (uint32_t)(memory_ceiling(st) >> st->page_shift) - st->pages_limit;
	const uint32_t drafted = st->pages_drafted < gap ? st->pages_drafted : gap;
	const uint32_t usable =
	    st->pages_limit + drafted - st->pages_charged - write_reserve_pages_inside(st);
	uint32_t kept = store_may_evict(st) ? st->pages_limit / RESERVE_SHARE : 0;

	ASSERT(lock_is_held(&st->pages_lock));
	if (kept > RESERVE_MOST)
		kept = RESERVE_MOST;
	if (reserve == RESERVE_SOME)
		return usable - (kept + 1) / 2;
	return usable - (reserve == RESERVE_ALL ? 0 : kept);
}

/* Takes a page that was never used; NONE = there is no memory. */
static uint32_t
page_pool_make(struct store *st) REQUIRES(st->pages_lock)
{
	const uint32_t page = st->pages_made;

	if (page == st->pages_max ||
	    !reserve_grow(&st->arena, (((size_t)page + 1) << st->page_shift) + READ_MARGIN))
		return NONE;
	store_relaxed(&st->pages_made, page + 1);
	return page;
}

/* Takes a free page, or one that was never used; NONE = there is no memory. */
static uint32_t
page_pool_next(struct store *st) REQUIRES(st->pages_lock)
{
	uint32_t page = st->free_page;

	if (page == NONE)
		return page_pool_make(st);
	st->free_page = st->pages[page].next;
	st->free_pages--;
	if (st->free_released > st->free_pages)
		store_relaxed(&st->free_released, st->free_pages);
	return page;
}

size_t
pages_prefault_size(const struct store *st)
{
	uint32_t made = load_relaxed(&st->pages_made), limit = load_relaxed(&st->pages_limit);
	uint32_t pages = made / PREFAULT_GROWTH, most = limit / PREFAULT_SHARE + 1;
	uint32_t spoken_for = made + load_relaxed(&st->pages_charged);
	uint32_t left = limit > spoken_for ? limit - spoken_for : 0;

	if (most > PREFAULT_MOST >> st->page_shift)
		most = (uint32_t)(PREFAULT_MOST >> st->page_shift);
	if (pages < PREFAULT_LEAST)
		pages = PREFAULT_LEAST;
	if (pages > most)
		pages = most;
	return (size_t)(pages < left ? pages : left) << st->page_shift;
}

size_t
page_pool_ready(struct store *st)
{
	size_t pages;

	lock_take(&st->pages_lock);
	pages = st->free_pages - st->free_released;
	lock_release(&st->pages_lock);
	return pages << st->page_shift;
}

uint32_t
page_pool_take(struct store *st, unsigned slot, enum page_reserve reserve)
{
	uint32_t page = NONE;
	bool is_reused, cold;

	lock_take(&st->pages_lock);
	is_reused = st->free_page != NONE && !st->limit_kept;
	if (reserve == RESERVE_BEYOND ||
	    (st->pages_held < pages_allowed(st, reserve) && !slot_is_capped(&st->slots[slot])))
		page = page_pool_next(st);
	if (page != NONE) {
		store_relaxed(&st->pages_held, st->pages_held + 1);
		store_relaxed(&st->page_takes, st->page_takes + 1);
		st->pages[page].payer = (uint8_t)slot;
		quota_charge(st, slot, 1);
		budget_mark_released(st, page, false);
	} else if (!slot_is_capped(&st->slots[slot])) {
		store_relaxed(&st->limit_kept, true);
	}
	cold = page != NONE &&
	    reserve_lags(
		&st->arena, (size_t)st->pages_made << st->page_shift, pages_prefault_size(st));
	lock_release(&st->pages_lock);
	/* Where one page was vacated, more are likely to follow. */
	if (cold || (is_reused && page != NONE))
		(void)prefault_request(st);
	return page;
}

bool
page_pool_transfer(struct store *st, uint32_t page, unsigned slot)
{
	struct page *p = &st->pages[page];
	bool is_charged;

	lock_take(&st->pages_lock);
	if (p->payer != slot && !slot_is_capped(&st->slots[slot])) {
		quota_charge(st, p->payer, -1);
		quota_charge(st, slot, 1);
		p->payer = (uint8_t)slot;
		quota_limits_update(st);
	}
	is_charged = p->payer == slot;
	lock_release(&st->pages_lock);
	return is_charged;
}

void
page_pool_release(struct store *st, uint32_t page)
{
	struct page *p = &st->pages[page];

	ASSERT(page < load_relaxed(&st->pages_made) && load_relaxed(&st->page_class[page]) == 0);
	lock_take(&st->pages_lock);
	p->state = PAGE_FREE;
	p->next = st->free_page;
	st->free_page = page;
	if (st->free_pages++ == 0)
		st->free_last = page;
	store_relaxed(&st->pages_held, st->pages_held - 1);
	quota_charge(st, p->payer, -1);
	store_relaxed(&st->limit_kept, st->pages_held >= pages_allowed(st, RESERVE_KEPT));
	write_reserve_repay(st, p->payer);
	lock_release(&st->pages_lock);
}

/* Takes a page that has memory but is not needed: a prefaulted page or a free one. NONE = none. */
static uint32_t
page_pool_surplus(struct store *st) REQUIRES(st->pages_lock)
{
	const size_t prefaulted = reserve_round(load_relaxed(&st->arena.touched)) >> st->page_shift;
	uint32_t touched = prefaulted < st->pages_limit ? (uint32_t)prefaulted : st->pages_limit;

	if (touched < st->pages_made)
		touched = st->pages_made;
	if (touched - st->free_released <= pages_allowed(st, RESERVE_ALL))
		return NONE;
	if (touched > st->pages_made)
		return page_pool_make(st);
	return st->free_pages > st->free_released ? page_pool_next(st) : NONE;
}

bool
page_pool_trim(struct store *st, bool any)
{
	uint32_t page;

	lock_take(&st->pages_lock);
	page = page_pool_surplus(st);
	if (page == NONE && any && st->free_pages > st->free_released)
		page = page_pool_next(st);
	if (page != NONE)
		budget_mark_released(st, page, true);
	lock_release(&st->pages_lock);
	if (page == NONE)
		return false;
	reserve_release(&st->arena, (size_t)page << st->page_shift, st->page_size);
	lock_take(&st->pages_lock);
	st->pages[page].state = PAGE_FREE;
	st->pages[page].next = NONE;
	if (st->free_pages++ == 0)
		st->free_page = page;
	else
		st->pages[st->free_last].next = page;
	st->free_last = page;
	store_relaxed(&st->free_released, st->free_released + 1);
	lock_release(&st->pages_lock);
	return true;
}

uint32_t
page_pool_excess(struct store *st)
{
	uint32_t allowed, excess;

	lock_take(&st->pages_lock);
	allowed = pages_allowed(st, RESERVE_KEPT);
	excess = st->pages_held > allowed ? st->pages_held - allowed : 0;
	lock_release(&st->pages_lock);
	return excess;
}

uint32_t
page_pool_taken(struct store *st)
{
	uint32_t taken;

	lock_take(&st->pages_lock);
	taken = st->pages_made < pages_allowed(st, RESERVE_KEPT) ? st->pages_made : st->pages_limit;
	lock_release(&st->pages_lock);
	return taken;
}

/* ---------------------------------------------------------------- pages of a class */

void
class_room_add(struct store *st, struct slab_class *c, uint32_t page)
{
	struct page *p = &st->pages[page];

	ASSERT(lock_is_held(&c->lock) && !p->roomy);
	p->roomy = true;
	p->prev = NONE;
	p->next = c->roomy;
	if (c->roomy != NONE)
		st->pages[c->roomy].prev = page;
	store_relaxed(&c->roomy, page);
}

void
class_room_remove(struct store *st, struct slab_class *c, uint32_t page)
{
	struct page *p = &st->pages[page];

	ASSERT(lock_is_held(&c->lock) && p->roomy);
	p->roomy = false;
	if (p->prev != NONE)
		st->pages[p->prev].next = p->next;
	else
		store_relaxed(&c->roomy, p->next);
	if (p->next != NONE)
		st->pages[p->next].prev = p->prev;
}

void
class_granted(struct slab_class *c, uint32_t chunks)
{
	uint32_t since = load_relaxed(&c->since_grant), most = GRANTS_OWED * c->per_page;

	since = since < most ? since : most;
	store_relaxed(&c->since_grant, since > chunks ? since - chunks : 0);
}

/* Makes room for one more page in the list of C's; false = there is no memory. */
static bool
class_list_room(struct slab_class *c) REQUIRES(c->lock)
{
	uint32_t room = c->pages_room == 0 ? 8 : c->pages_room * 2;
	uint32_t *pages;

	if (c->npages < c->pages_room)
		return true;
	pages = realloc(c->pages, room * sizeof(*pages));
	if (pages == NULL)
		return false;
	c->pages = pages;
	c->pages_room = room;
	return true;
}

bool
class_add_page(struct store *st, struct slab_class *c, uint32_t page)
{
	struct page *p = &st->pages[page];

	ASSERT(load_relaxed(&st->page_class[page]) == 0);
	if (!class_list_room(c)) {
		page_pool_release(st, page);
		return false;
	}
	p->carved = 0;
	store_relaxed(&p->used, 0u);
	p->free_head = 0;
	p->slot = c->npages;
	store_relaxed(&p->earliest, NONE);
	store_relaxed(&p->walked, load_relaxed(&st->now));
	store_relaxed(&p->flushed, load_relaxed(&st->flushes));
	p->state = PAGE_ACTIVE;
	p->roomy = false;
	store_relaxed(&p->slack, (uint8_t)SLACK_NONE);
	c->pages[c->npages] = page;
	store_relaxed(&c->npages, c->npages + 1);
	/* Release: a walk over the pages may not have seen a new pool's classes yet. */
	store_release(&st->page_class[page], (uint16_t)c->id);
	if (st->by_page)
		store_relaxed(&st->page_cut[page], (uint16_t)(c->chunk_size / CHUNK_UNIT));
	class_room_add(st, c, page);
	store_relaxed(&c->gained, load_relaxed(&st->now));
	store_relaxed(&c->first->last_take, load_relaxed(&st->page_takes));
	c->n.pages_in++;
	subclasses_note_page(st, c);
	return true;
}

void
class_remove_page(struct store *st, struct slab_class *c, uint32_t page)
{
	struct page *p = &st->pages[page];
	uint32_t last = c->pages[c->npages - 1];

	ASSERT(p->used == 0 && !p->roomy && c->pages[p->slot] == page);
	store_relaxed(&c->npages, c->npages - 1);
	c->pages[p->slot] = last;
	st->pages[last].slot = p->slot;
	store_relaxed(&st->page_class[page], (uint16_t)0);
	c->n.pages_out++;
}

/* ---------------------------------------------------------------- chunks */

/* Carves the next chunk that this page has never given. It may hold what an earlier class left
 * there. */
static ALWAYS_INLINE uint32_t
page_carve(struct store *st, struct slab_class *c, uint32_t page)
{
	uint32_t ref = page_chunk(st, page, c, st->pages[page].carved++);
	struct item *it = item_at(st, ref);

	/* The next chunks are in no cache yet, and taking a lock waits for the writes to them. */
	for (size_t ahead = 512; ahead < 512 + 3 * 64; ahead += 64)
		__builtin_prefetch((char *)it + ahead, 1);
	version_store(it, 0);
	store_relaxed(&it->nkey, (uint8_t)0);
	store_relaxed(&it->vlen, (uint16_t)CHUNK_FREE);
	return ref;
}

/* Takes a chunk of PAGE, which has room. */
static ALWAYS_INLINE uint32_t
page_take(struct store *st, struct slab_class *c, uint32_t page) REQUIRES(c->lock)
{
	struct page *p = &st->pages[page];
	uint32_t ref = p->free_head;

	ASSERT(p->state == PAGE_ACTIVE && p->used < c->per_page);
	if (ref != 0)
		p->free_head = load_relaxed(&piece_at(st, ref)->next);
	else
		ref = page_carve(st, c, page);
	store_relaxed(&p->used, p->used + 1);
	if (p->used == c->per_page)
		class_room_remove(st, c, page);
	store_relaxed(&c->used, c->used + 1);
	return ref;
}

static ALWAYS_INLINE uint32_t
class_take(struct store *st, struct slab_class *c) REQUIRES(c->lock)
{
	uint32_t ref = 0;

	if (c->roomy == NONE) {
		uint32_t page =
		    class_is_full(st, c) ? NONE : page_pool_take(st, c->slot, RESERVE_KEPT);

		if (page != NONE && class_add_page(st, c, page))
			class_granted(c, c->per_page);
	}
	if (c->roomy != NONE)
		ref = page_take(st, c, c->roomy);
	/* A reader without a lock that sees what is written into the chunk from here on must also
	 * see that the sequence of the stripe has moved whose item lay there. This fence pairs with
	 * the one before the reader's second look at the sequence. */
	if (ref != 0)
		fence_stores_after(item_at(st, ref)->version);
	return ref;
}

uint32_t
chunk_take_locked(struct store *st, struct slab_class *c)
{
	return class_take(st, c);
}

uint32_t
chunk_take_any(struct store *st, struct slab_class *c)
{
	uint32_t ref;

	lock_take(&c->lock);
	ref = class_take(st, c);
	lock_release(&c->lock);
	return ref;
}

void
chunk_free_locked(struct store *st, struct slab_class *c, uint32_t ref)
{
	uint32_t page = ref_page(st, ref);
	struct page *p = &st->pages[page];
	struct piece *chunk = piece_at(st, ref);

	ASSERT(lock_is_held(&c->lock) && p->used > 0);
	store_relaxed(&chunk->nkey, (uint8_t)0);
	store_relaxed(&chunk->kind, (uint16_t)CHUNK_FREE);
	store_relaxed(&chunk->next, p->free_head);
	p->free_head = ref;
	if (p->used == c->per_page && p->state == PAGE_ACTIVE)
		class_room_add(st, c, page);
	store_relaxed(&p->used, p->used - 1);
	store_relaxed(&c->used, c->used - 1);
}

void
chunk_free(struct store *st, uint32_t ref)
{
	struct slab_class *c = &st->classes[ref_class(st, ref)];

	lock_take(&c->lock);
	chunk_free_locked(st, c, ref);
	lock_release(&c->lock);
}
