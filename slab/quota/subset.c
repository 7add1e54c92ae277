/* slab/quota/subset.c: chooses the size classes that a pool uses.
 *
 * An open class costs up to a page. A closed class costs the padding of its items in the next open
 * class. Allocations count the demand for each size, and now and then one of them reviews the choice.
 * Counts may be lost in a race, and any mix of old and new choices is valid.
 */
#include <math.h>

#include "slab/quota/slot.h"
#include "slab/subclass.h"

#define OPEN_GAIN     0.5  /* pages that a class must save to be opened, */
#define CLOSE_GAIN    0.15 /* and to stay open */
#define ANCHOR_FACTOR 4u   /* classes this far apart in size are always open */
#define PAGES_SETTLED 4u   /* so is a class with this many pages */
#define REVIEW_PART   32u  /* a review is due after writes of this part of the pool, or of a page */

/* Arrays are indexed by the class's number in its set. */
struct review {
	uint32_t count;
	double scale; /* turns bytes of demand into pages of the pool */
	uint32_t sizes[CLASSES_MAX];
	uint64_t up_to[CLASSES_MAX]; /* the demand for this class and all smaller classes */
	bool is_open[CLASSES_MAX], is_fixed[CLASSES_MAX];
};

static uint32_t
expected_pages(const struct store *st, const struct quota_slot *s)
{
	const uint32_t share = load_relaxed(&st->pages_limit) / load_relaxed(&st->npools);
	const uint32_t pages = load_relaxed(&s->pages), ceiling = load_relaxed(&s->ceiling);
	uint32_t expected = load_relaxed(&s->min);

	if (!load_relaxed(&st->limit_kept) && share > expected)
		expected = share;
	if (pages >= expected)
		expected = pages + 1;
	return expected < ceiling ? expected : ceiling;
}

static void
review_begin(struct store *st, unsigned slot, struct review *r)
{
	const uint32_t pages = expected_pages(st, &st->slots[slot]);
	uint64_t bytes = 1;

	r->count = st->nclasses;
	for (uint32_t n = 1; n <= r->count; n++) {
		const struct slab_class *c = slot_class(st, slot, n);
		const uint64_t demand = load_relaxed(&c->demand);

		r->sizes[n] = c->chunk_size;
		r->up_to[n] = r->up_to[n - 1] + demand;
		r->is_fixed[n] = subclasses_pages(st, c) >= PAGES_SETTLED;
		r->is_open[n] = r->is_fixed[n] || load_relaxed(&c->served_by) == c->id;
		bytes += demand * c->chunk_size;
	}
	for (uint32_t size = st->chunk_max; size >= HEAD_MIN; size /= ANCHOR_FACTOR)
		r->is_fixed[class_for(st, size)] = true;
	r->scale = pages / (double)bytes;
	for (uint32_t n = 1; bytes >> st->page_shift > pages && n <= r->count; n++)
		store_relaxed(&slot_class(st, slot, n)->demand,
		    (uint32_t)(r->up_to[n] - r->up_to[n - 1]) / 2);
}

/* The pages that class N saves between the open classes BELOW and ABOVE. */
static double
gain(const struct review *r, uint32_t below, uint32_t n, uint32_t above)
{
	double items = (double)(r->up_to[n] - r->up_to[below]);

	/* A few items may have this size by chance. */
	if (!r->is_open[n])
		items -= 2 * sqrt(items);
	if (items <= 0)
		return 0;
	/* If nothing is left for ABOVE, the pool uses no more classes than before. */
	return items * (r->sizes[above] - r->sizes[n]) * r->scale +
	    (r->up_to[above] == r->up_to[n] ? OPEN_GAIN : 0);
}

/* Opens or closes the class for which that is most useful. False if there is none. */
static bool
review_step(struct review *r)
{
	uint32_t below = 0, above = 0, best = 0;
	double most = 0;

	ASSERT(r->is_open[r->count]);
	for (uint32_t n = 1; n < r->count; n++) {
		double use;

		while (above <= n || !r->is_open[above])
			above++;
		use = gain(r, below, n, above);
		use = r->is_open[n] ? CLOSE_GAIN - use : use - OPEN_GAIN;
		if (use > most && !r->is_fixed[n]) {
			most = use;
			best = n;
		}
		if (r->is_open[n])
			below = n;
	}
	r->is_open[best] = !r->is_open[best];
	return best != 0;
}

static __attribute__((noinline)) void
review(struct store *st, unsigned slot)
{
	struct review r = {0};
	uint32_t open = 0;

	review_begin(st, slot, &r);
	for (uint32_t steps = 0; steps < r.count && review_step(&r); steps++)
		;
	for (uint32_t n = r.count; n > 0; n--) {
		struct slab_class *c = slot_class(st, slot, n);

		if (r.is_open[n])
			open = c->id;
		if (load_relaxed(&c->served_by) != open)
			store_relaxed(&c->served_by, open);
	}
}

/* A closed class still fills the pages that it has. */
static inline uint32_t
serving(const struct slab_class *c)
{
	const uint32_t id = load_relaxed(&c->served_by);

	if (id == c->id ||
	    load_relaxed(&c->used) < (uint64_t)load_relaxed(&c->npages) * c->per_page)
		return c->id;
	return id;
}

uint32_t
quota_class_peek(const struct store *st, unsigned slot, uint32_t size)
{
	const uint32_t n = class_for(st, size);

	return store_has_pools(st) && n != 0 ? serving(slot_class(st, slot, n)) : n;
}

uint32_t
quota_class_count(struct store *st, unsigned slot, uint32_t size)
{
	struct slab_class *c = slot_class(st, slot, class_for(st, size));
	struct quota_slot *s = c->pool;
	const uint64_t left = load_relaxed(&s->until_review);

	ASSERT(size <= st->chunk_max);
	store_relaxed(&c->demand, load_relaxed(&c->demand) + 1);
	if (likely(left > size)) {
		store_relaxed(&s->until_review, left - size);
	} else {
		const uint32_t pages = load_relaxed(&s->pages);

		store_relaxed(&s->until_review,
		    (uint64_t)(pages < REVIEW_PART ? pages + 2 : REVIEW_PART) * st->page_size /
			REVIEW_PART);
		review(st, slot);
	}
	return serving(c);
}
