/* slab/policy.c: see policy.h. */
#include "slab/policy.h"

#include "slab/evict.h"
#include "slab/flash/hooks.h"
#include "slab/subclass.h"

/* A class compares so often while it evicts a page's worth of items. */
#define COMPARISONS 4u

/* Seconds and hits are counted coarsely. */
#define MARGIN 2u

static bool
goes_before(enum store_eviction e, const struct victim *a, const struct victim *b)
{
	if (e == STORE_EVICT_VOLATILE_TTL)
		return a->remaining < b->remaining;
	if (eviction_is_lfu(e))
		return a->hits < b->hits;
	return a->idle != b->idle ? a->idle > b->idle : a->writes > b->writes;
}

/* Within one second, only the order of writes is known. That says nothing about an item that was read. */
static bool
clearly_goes_before(enum store_eviction e, const struct victim *a, const struct victim *b)
{
	if (e == STORE_EVICT_VOLATILE_TTL)
		return (uint64_t)a->remaining + a->remaining / 8 + MARGIN <= b->remaining;
	if (eviction_is_lfu(e))
		return a->hits + MARGIN <= b->hits;
	if (a->is_fetched || a->writes <= b->writes)
		return a->idle >= b->idle * 3 / 2 + MARGIN;
	return a->idle > b->idle * 3 / 2 || (a->idle >= b->idle && a->writes > 2 * b->writes);
}

bool
policy_is_due(struct slab_class *c)
{
	const uint32_t left = load_relaxed(&c->until_comparison);

	store_relaxed(&c->until_comparison, left > 0 ? left - 1 : c->per_page / COMPARISONS);
	return left == 0;
}

void
policy_count(struct slab_class *c, uint32_t evictions)
{
	const uint32_t left = load_relaxed(&c->until_comparison);

	store_relaxed(&c->until_comparison, left > evictions ? left - evictions : 0);
}

uint32_t
policy_donor(struct store *st, struct slab_class *to)
{
	const enum store_eviction e = class_eviction(to);
	struct victim own, best = {0}, other;
	uint32_t donor = 0;

	if (!policy_ranks_items(e))
		return 0;
	for (uint32_t n = 1; n <= slot_classes(st, to->slot); n++) {
		struct slab_class *c = slot_class(st, to->slot, n);

		/* Otherwise classes would take their only pages from each other. */
		if (c == to || load_relaxed(&c->npages) < 2 || subclasses_are_alike(c, to) ||
		    class_is_stuck(st, c) || class_shields_items(st, c) ||
		    flash_shields_class(st, c) || !evict_preview(st, c, &other))
			continue;
		if (donor == 0 || goes_before(e, &other, &best)) {
			donor = c->id;
			best = other;
		}
	}
	if (donor == 0 || to->id == 0 || !evict_preview(st, to, &own))
		return donor;
	return clearly_goes_before(e, &best, &own) ? donor : 0;
}

bool
policy_protects(struct store *st, struct slab_class *from, struct slab_class *to)
{
	struct victim theirs, own;

	return class_eviction(to) == STORE_EVICT_VOLATILE_TTL && classes_share_pool(from, to) &&
	    evict_preview(st, from, &theirs) && evict_preview(st, to, &own) &&
	    goes_before(STORE_EVICT_VOLATILE_TTL, &own, &theirs);
}
