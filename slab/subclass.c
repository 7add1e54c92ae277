/* slab/subclass.c: see subclass.h. */
#include "slab/subclass.h"

#include <sys/param.h>

#include "slab/crew.h"
#include "slab/stash.h"

#define MEMORY_LEAST ((size_t)64 << 20) /* a smaller store does not split */
#define STORE_PAGES  64u                /* a store has at most one subclass for so many pages */

/* A size class splits at SPLIT_PAGES, and has a subclass for each half of that. But below PAGES_MANY,
 * the balancer would have too few pages to size each subclass well. */
#define SPLIT_PAGES 32u

/* In any store, a class uses all subclasses from EARLY_PAGES on, if the other classes have at most one in
 * OTHERS_PART of the pages in use. */
#define EARLY_PAGES 4u
#define OTHERS_PART 16u

#define DRAWS_MAX 3u
#define GOLDEN    0x9e3779b9u /* 2^32 / phi: its multiples spread evenly */

void
subclasses_init(struct store *st)
{
	struct store_options *o = &st->options;
	unsigned sets = 0;

	if (o->subclasses == 0 && o->memory_limit >= MEMORY_LEAST)
		o->subclasses = MIN(o->threads, st->pages_limit / STORE_PAGES);
	o->subclasses = MIN(MAX(o->subclasses, 1), SUBCLASSES_MAX);
	if (o->split_pages == 0)
		o->split_pages = st->pages_limit >= PAGES_MANY ? SPLIT_PAGES : UINT32_MAX;
	ASSERT(o->split_pages >= 2);
	for (unsigned slot = 0; slot < QUOTA_SLOTS; slot++) {
		for (unsigned n = slot < SPLIT_SLOTS ? o->subclasses : 1; n > 0; n--)
			st->set_slot[sets++] = (uint8_t)slot;
		st->slot_base[slot + 1] = (uint16_t)(sets * st->nclasses);
	}
	ASSERT(sets <= CLASS_SETS);
}

/* ---------------------------------------------------------------- pages */

uint32_t
subclasses_pages(const struct store *st, const struct slab_class *c)
{
	uint32_t pages = 0;

	for (unsigned n = 0; n < subclass_count(st, c); n++)
		pages += load_relaxed(&subclass_at(st, c, n)->npages);
	return pages;
}

uint64_t
subclasses_free_chunks(const struct store *st, const struct slab_class *c)
{
	const uint64_t chunks = (uint64_t)subclasses_pages(st, c) * c->per_page;
	uint64_t used = 0;

	for (unsigned n = 0; n < subclass_count(st, c); n++)
		used += load_relaxed(&subclass_at(st, c, n)->used);
	return chunks > used ? chunks - used : 0;
}

bool
subclasses_can_spare(const struct store *st, const struct slab_class *c)
{
	return load_relaxed(&c->npages) > 0 && !class_has_nodes(c) &&
	    subclasses_free_chunks(st, c) >= c->per_page;
}

/* Such a class will probably become large. It splits early, because the pages from before a split are
 * evicted out of turn. */
static bool
has_nearly_all(const struct store *st, uint32_t pages)
{
	const uint32_t all = load_relaxed(&st->pages_held);

	return pages >= EARLY_PAGES && pages >= all - all / OTHERS_PART;
}

/* An item is evicted to free pieces, so the pieces must be in the subclass that queues it. */
static bool
may_split(const struct store *st, const struct slab_class *c)
{
	return !load_relaxed(&c->first->is_split) && slot_classes(st, c->slot) != st->nclasses &&
	    c->number != st->piece_class;
}

void
subclasses_note_page(const struct store *st, struct slab_class *c)
{
	if (may_split(st, c) &&
	    (c != c->first || c->npages >= st->options.split_pages ||
		has_nearly_all(st, c->npages)))
		store_relaxed(&c->first->is_split, true);
}

void
subclasses_split_busy(const struct store *st)
{
	const uint64_t *sets = thread_counters(st)->sets;

	for (unsigned slot = 0; slot < slots_made(st); slot++) {
		for (uint32_t n = 1; n <= st->nclasses; n++) {
			struct slab_class *c = slot_class(st, slot, n);

			if (may_split(st, c) &&
			    sets[c->id] * st->options.subclasses / c->per_page >=
				st->options.split_pages)
				store_relaxed(&c->is_split, true);
		}
	}
}

/* How many subclasses a split class with so many PAGES should use. */
static unsigned
wanted_count(const struct store *st, uint32_t pages)
{
	const uint32_t each = MIN(st->options.split_pages, SPLIT_PAGES) / 2;

	if (has_nearly_all(st, pages))
		return st->options.subclasses;
	return MIN(st->options.subclasses, MAX(pages / each, 1));
}

uint64_t
subclass_mean_used(const struct store *st, const struct slab_class *c)
{
	uint32_t pages;

	if (likely(!load_relaxed(&c->first->is_split)) || c->npages == 0)
		return c->used;
	pages = subclasses_pages(st, c);
	return c->used * pages / c->npages / wanted_count(st, pages);
}

struct slab_class *
subclass_poorest(const struct store *st, const struct slab_class *c)
{
	const unsigned open = MIN(subclass_count(st, c), wanted_count(st, subclasses_pages(st, c)));
	struct slab_class *poorest = c->first;

	for (unsigned n = 1; n < open; n++)
		if (load_relaxed(&subclass_at(st, c, n)->npages) < load_relaxed(&poorest->npages))
			poorest = subclass_at(st, c, n);
	return poorest;
}

struct slab_class *
subclass_draw(const struct store *st, const struct slab_class *c, uint32_t random)
{
	uint32_t page;

	if (likely(!load_relaxed(&c->first->is_split)))
		return c->first;
	page = (uint32_t)((uint64_t)random * subclasses_pages(st, c) >> 32);
	for (unsigned n = 0; n < subclass_count(st, c); n++) {
		const uint32_t pages = load_relaxed(&subclass_at(st, c, n)->npages);

		if (page < pages)
			return subclass_at(st, c, n);
		page -= pages;
	}
	return c->first;
}

/* ---------------------------------------------------------------- chunks */

struct slab_class *
subclass_with_room(const struct store *st, struct slab_class *c)
{
	for (unsigned n = 0; n < subclass_count(st, c) && load_relaxed(&c->roomy) == NONE; n++)
		if (load_relaxed(&subclass_at(st, c, n)->roomy) != NONE)
			return subclass_at(st, c, n);
	return c;
}

/* A random number. The threads begin at different places, so that they do not choose in step. */
static uint32_t
next_turn(struct thread_class *mine)
{
	return (++mine->turns + thread_number * SUBCLASSES_MAX * SUBCLASSES_MAX) * GOLDEN;
}

struct slab_class *
subclass_to_evict(const struct store *st, struct slab_class *c)
{
	struct thread_class *mine;

	if (likely(!load_relaxed(&c->is_split)))
		return c;
	mine = &thread_counters(st)->classes[c->id];
	/* A batch of evictions holds its subclass for microseconds, so another draw is cheaper. */
	for (unsigned draws = 0; draws < DRAWS_MAX; draws++) {
		c = subclass_draw(st, c, next_turn(mine));
		if (!lock_is_held(&c->lock))
			break;
	}
	mine->subclass = (uint16_t)c->id;
	return c;
}

/* The threads of a load do nothing but write, so each keeps to one subclass. That wastes at most a
 * page of each. */
static uint32_t
take_for_load(struct store *st, struct slab_class *first, struct thread_class *mine)
{
	const uint32_t pages = subclasses_pages(st, first);
	const unsigned open =
	    pages < st->options.split_pages ? st->options.subclasses : wanted_count(st, pages);
	struct slab_class *c = subclass_at(st, first, thread_number % open);

	if (load_relaxed(&c->roomy) == NONE &&
	    subclasses_free_chunks(st, first) >= (uint64_t)open * first->per_page)
		return 0;
	mine->subclass = (uint16_t)c->id;
	return stash_refill(st, c, true);
}

static __attribute__((noinline)) uint32_t
choose_and_take(struct store *st, struct slab_class *first, struct thread_class *mine)
{
	const unsigned count = subclass_count(st, first);
	struct slab_class *c;
	uint32_t ref;

	if (unlikely(st->overdraft.is_open) && crew_is_sharing() &&
	    (ref = take_for_load(st, first, mine)) != 0)
		return ref;
	for (unsigned n = 0; n < count; n++) {
		c = subclass_at(st, first, mine->searches++ % count);
		if (load_relaxed(&c->roomy) == NONE || class_bars_writes(st, c))
			continue;
		mine->subclass = (uint16_t)c->id;
		if ((ref = stash_refill(st, c, false)) != 0)
			return ref;
	}
	if (class_is_full(st, first))
		return 0;
	c = subclass_poorest(st, first);
	mine->subclass = (uint16_t)c->id;
	return chunk_take(st, c);
}

uint32_t
subclasses_take(struct store *st, struct slab_class *first)
{
	struct thread_class *mine = &thread_counters(st)->classes[first->id];
	struct slab_class *c = &st->classes[mine->subclass];
	const uint32_t ref = class_bars_writes(st, c) ? 0 : stash_take(st, c);

	return ref != 0 ? ref : choose_and_take(st, first, mine);
}

/* ---------------------------------------------------------------- balancing */

void
subclasses_share_worth(const struct store *st, struct slab_class *first)
{
	const unsigned count = subclass_count(st, first);
	const uint32_t pages = subclasses_pages(st, first);
	uint64_t ghost_hits = 0;
	double worth = 0, stake = 0;

	if (count == 1 || pages == 0 || class_has_nodes(first))
		return;
	for (unsigned n = 0; n < count; n++) {
		const struct slab_class *c = subclass_at(st, first, n);

		worth += c->worth * load_relaxed(&c->npages) / pages;
		stake = MAX(stake, c->stake);
		ghost_hits += c->ghost_rate;
	}
	for (unsigned n = 0; n < count; n++) {
		struct slab_class *c = subclass_at(st, first, n);

		c->stake = stake;
		__atomic_store(&c->worth, &worth, __ATOMIC_RELAXED);
		store_relaxed(
		    &c->ghost_rate, (ghost_hits * load_relaxed(&c->npages) + pages - 1) / pages);
	}
}
