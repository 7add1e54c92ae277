/* slab/balance/donor.c: see donor.h. */
#include <math.h>

#include "slab/balance/donor.h"
#include "slab/balance/vacant.h"
#include "slab/compact.h"
#include "slab/compress/hooks.h"
#include "slab/flash/hooks.h"
#include "slab/ghost.h"
#include "slab/move.h"
#include "slab/policy.h"
#include "slab/queue.h"
#include "slab/quota/slot.h"
#include "slab/subclass.h"
#include "slab/thread.h"

#define WORTH_RATIO    1.3
#define LOSS_OF_ONLY   1e30 /* above any worth and rate */
#define LOSS_OF_UNREAD 1e12 /* likewise, but less */
#define LOOSE_PAGES_X2 5    /* half pages of free chunks that a class may keep, as in memcached */
#define KEEP_SECONDS   10   /* a class keeps its only page for so long after a write */
#define AGE_RATIO_NUM  3
#define AGE_RATIO_DEN  2
#define PAGES_NONE     0.25 /* stands for no page in a logarithm */
#define GIVEN_PART     8u /* a pool's class gives this part of its pages per window, and one more */
#define IDLE_SECONDS   60 /* after a hit or a write, until other pools count the memory as unused */
#define FIT_HITS       100u /* a class fits with this many hits per ghost hit */
#define CHANCE_PART    16u  /* this part of its items counts as hits: some ghosts match by chance */
#define CAUTION        4    /* a gain can be overstated by this factor: URGENCY in balance.c */
#define UNEVEN_PART    2u   /* a subclass may have this part more pages than another */
#define TIE_BREAK      1e-6
#define SAMPLE_ITEMS   16u
#define BUSY_SPARES    4u /* well below CLAIM_TRIES in balance.c, which must leave tries that evict */

static double
class_worth(struct slab_class *c)
{
	double worth;

	__atomic_load(&c->worth, &worth, __ATOMIC_RELAXED);
	return worth;
}

static bool
class_holds_items(struct slab_class *c)
{
	bool holds;

	lock_take(&c->lock);
	holds = c->small.count + c->main.count > 0;
	lock_release(&c->lock);
	return holds;
}

/* How old the item of C next in line is, in changes of the store: what C would lose with a page. */
static uint64_t
class_tail_age(const struct store *st, struct slab_class *c)
{
	uint64_t now = load_relaxed(&st->seqno), birth;

	lock_take(&c->lock);
	if ((birth = queue_oldest_seqno(st, &c->small)) == 0)
		birth = queue_oldest_seqno(st, &c->main);
	lock_release(&c->lock);
	return birth != 0 && birth < now ? now - birth : 0;
}

static uint32_t
next_with_spare(struct store *st, const struct slab_class *to, uint32_t after)
    REQUIRES(st->mover.lock)
{
	for (uint32_t id = after + 1; id <= classes_made(st); id++)
		if (id != to->id && class_can_spare(st, &st->classes[id]) &&
		    quota_may_move(st, &st->classes[id], to))
			return id;
	return 0;
}

/* A spare page can be busy, as with the head of the very item that needs a page. */
uint32_t
donor_with_spare(struct store *st, const struct slab_class *to)
{
	const uint32_t untried = mover_gave_up(st) ? next_with_spare(st, to, st->mover.from) : 0;

	return untried != 0 ? untried : next_with_spare(st, to, 0);
}

/* Whether C has just needed a top-up, has given enough in this window, or is being written and has
 * a single page. A flood of large values turns the windows within
 * milliseconds, so that C looks idle before any client can read what it has just stored. */
static bool
class_keeps_page(const struct store *st, const struct slab_class *c) REQUIRES(st->mover.lock)
{
	if (c->topped_up > 0 || class_shields_items(st, c) || class_stages_items(c) ||
	    class_is_stuck(st, c))
		return true;
	if (load_relaxed(&c->npages) <= c->pages_kept &&
	    (!c->quiet || thread_hits(st, c->id) != c->mark_hits))
		return true;
	return subclasses_pages(st, c) == 1 &&
	    (class_writes(st, c) != c->mark_sets ||
		(c->written != 0 && load_relaxed(&st->now) - c->written < KEEP_SECONDS));
}

/* Whether the pools allow that C evicts items to give TO a page. */
static bool
may_evict_for(const struct store *st, const struct slab_class *c, const struct slab_class *to)
    REQUIRES(st->mover.lock)
{
	if (flash_shields_class(st, c))
		return false;
	if (!store_has_pools(st))
		return true;
	if (class_eviction(c) == STORE_EVICT_NONE)
		return false;
	return classes_share_pool(c, to) ? !quota_is_owed(st, to) : quota_may_move(st, c, to);
}

static bool
was_read_lately(const struct store *st, const struct slab_class *c) REQUIRES(st->mover.lock)
{
	return (c->read_at != 0 && load_relaxed(&st->now) - c->read_at < IDLE_SECONDS) ||
	    thread_hits(st, c->id) != c->mark_hits;
}

static bool
was_used_lately(const struct store *st, const struct slab_class *c) REQUIRES(st->mover.lock)
{
	return was_read_lately(st, c) || class_writes(st, c) != c->mark_sets ||
	    (c->written != 0 && load_relaxed(&st->now) - c->written < IDLE_SECONDS);
}

/* Whether C has too few ghost hits to show what it would lose with a page. */
static bool
class_fits(const struct slab_class *c)
{
	return load_relaxed(&c->ghost_rate) * FIT_HITS <=
	    load_relaxed(&c->hit_rate) * load_relaxed(&c->npages) +
	    load_relaxed(&c->used) / CHANCE_PART;
}

static bool
is_above_share(const struct store *st, const struct slab_class *c) REQUIRES(st->mover.lock)
{
	return load_relaxed(&c->pool->pages) - c->pool->leaving > quota_share(st);
}

/* Whether C is in use, and its pool stays within its equal share without evicting. */
static bool
class_is_modest(const struct store *st, const struct slab_class *c) REQUIRES(st->mover.lock)
{
	const uint32_t claim_at = load_relaxed(&c->pool->claim_at);

	return store_has_pools(st) &&
	    (claim_at == 0 || load_relaxed(&st->now) >= claim_at + KEEP_SECONDS) &&
	    !is_above_share(st, c) && was_used_lately(st, c);
}

/* Whether C is of no use beside TO: nobody missed what it evicted, and it was hit much less in the
 * last window, or not at all between the last two marks and since. */
static bool
class_idle(const struct store *st, struct slab_class *c, const struct slab_class *to)
    REQUIRES(st->mover.lock)
{
	if (load_relaxed(&c->npages) == 0 || load_relaxed(&c->ghost_rate) != 0 ||
	    load_relaxed(&c->split.late_reads) != c->window_late_reads || class_keeps_page(st, c))
		return false;
	if (!may_evict_for(st, c, to) || (c->slot != to->slot && was_used_lately(st, c)))
		return false;
	return load_relaxed(&c->hit_rate) * 2 <= load_relaxed(&to->hit_rate) ||
	    (c->quiet && thread_hits(st, c->id) == c->mark_hits);
}

/* How old the next item in line of C would be with a page less, if things go on as in this window.
 * So a class that still grows does not lose its only page. */
static uint64_t
age_without_page(const struct store *st, struct slab_class *c)
{
	uint64_t age = class_tail_age(st, c), pages = load_relaxed(&c->npages);

	return class_writes(st, c) == c->window_sets ? age : age / pages * (pages - 1);
}

/* The idle class whose next item in line is the oldest, if even with a page less that is older than
 * TO's; 0 = there is none. While there is one, TO claims a page with each item that it evicts. */
static uint32_t
donor_idle(struct store *st, struct slab_class *to) REQUIRES(st->mover.lock)
{
	const uint64_t tail = class_tail_age(st, to);
	const uint64_t victim = load_relaxed(&st->seqno) - load_relaxed(&to->sampled_victim);
	uint64_t oldest = 0;
	uint32_t best = 0;

	for (uint32_t id = 1; id <= classes_made(st); id++) {
		struct slab_class *c = &st->classes[id];
		uint64_t age = 0, mine = tail;

		if (c != to && !subclasses_are_alike(c, to) && class_idle(st, c, to))
			age = age_without_page(st, c);
		/* A sampling policy can keep TO's oldest item while it evicts all new items. */
		if (age > 0 && victim < tail && class_writes(st, c) == c->window_sets)
			mine = victim;
		if (age > oldest && age > mine / AGE_RATIO_DEN * AGE_RATIO_NUM &&
		    !policy_protects(st, c, to)) {
			oldest = age;
			best = id;
		}
	}
	store_relaxed(&to->claim_after, best == 0 ? to->per_page : 0u);
	return best;
}

/* donor_any among the classes FIRST to LAST. */
static uint32_t
least_loss(struct store *st, const struct slab_class *to, uint32_t first, uint32_t last)
    REQUIRES(st->mover.lock)
{
	double least = INFINITY;
	uint32_t best = 0;

	for (uint32_t id = first; id <= last; id++) {
		struct slab_class *c = &st->classes[id];
		double loss = class_worth(c) + (double)load_relaxed(&c->hit_rate);

		if (c == to || load_relaxed(&c->npages) == 0 || !may_evict_for(st, c, to) ||
		    !class_holds_items(c) || class_is_stuck(st, c))
			continue;
		if (class_shields_items(st, c))
			loss += 2 * LOSS_OF_ONLY;
		/* The class has just got its only page, and no time yet to show what that is worth. */
		if (load_relaxed(&c->npages) == 1)
			loss += flash_spares_items(st, c) ? LOSS_OF_ONLY / 2 : LOSS_OF_ONLY;
		else if (class_serves_sessions(c) || class_stages_items(c))
			loss += LOSS_OF_UNREAD;
		if (!classes_share_pool(c, to) && class_is_modest(st, c))
			loss += 2 * LOSS_OF_UNREAD;
		if (loss < least) {
			least = loss;
			best = id;
		}
	}
	return best;
}

uint32_t
donor_any(struct store *st, const struct slab_class *to)
{
	return least_loss(st, to, 1, classes_made(st));
}

uint32_t
donor_for_share(struct store *st, const struct slab_class *to)
{
	uint32_t best = 0, most = 1;

	if (!store_has_pools(st) || load_relaxed(&to->pool->pages) >= quota_share(st))
		return 0;
	for (uint32_t id = 1; id <= classes_made(st); id++) {
		struct slab_class *c = &st->classes[id];
		const uint32_t pages = load_relaxed(&c->npages);

		if (pages > most && is_above_share(st, c) && class_fits(c) &&
		    !was_read_lately(st, c) && may_evict_for(st, c, to) &&
		    !class_keeps_page(st, c) && class_holds_items(c)) {
			most = pages;
			best = id;
		}
	}
	return best;
}

uint32_t
donor_choose(struct store *st, struct slab_class *to, bool any)
{
	uint32_t spare = donor_with_spare(st, to), from = 0;

	ASSERT(lock_is_held(&st->mover.lock) && spare != to->id);
	/* A class that is short of pages has just got these, and is about to fill them. */
	if (!any && spare != 0 && load_relaxed(&st->classes[spare].ghost_rate) > 0 &&
	    load_relaxed(&to->ghost_rate) == 0)
		spare = 0;
	if (spare != 0 && !mover_gave_up(st))
		return spare;
	/* A spare page that the mover could not empty just now would be chosen again and again. */
	if (spare > st->mover.from && st->mover.busy_pages < BUSY_SPARES)
		return spare;
	if (!store_may_evict(st))
		return any ? spare : 0;
	from = donor_for_share(st, to);
	if (from == 0 && any)
		from = flash_donor(st, to);
	if (from == 0 && any)
		from = policy_donor(st, to);
	if (from == 0)
		from = donor_idle(st, to);
	if (from == 0 && any)
		from = donor_any(st, to);
	return from == 0 && any ? spare : from;
}

bool
donor_is_too_large(struct store *st, struct slab_class *c)
{
	const struct slab_class *to = subclass_poorest(st, c);
	const uint32_t least = load_relaxed(&to->npages);

	return load_relaxed(&c->npages) > least + least / UNEVEN_PART + 1 &&
	    subclasses_are_alike(c, to) && eviction_takes_any(class_eviction(c)) &&
	    !class_keeps_page(st, c) && may_evict_for(st, c, to);
}

uint32_t
donor_loose(struct store *st)
{
	const uint32_t emptied = store_compresses(st) ? compressor_loose_class(st) : 0;

	if (emptied != 0)
		return emptied;
	if (!store_has_pools(st) && page_pool_taken(st) < load_relaxed(&st->pages_limit))
		return vacant_sparse_class(st);
	for (uint32_t id = 1; id <= classes_made(st); id++) {
		struct slab_class *c = &st->classes[id];
		uint64_t chunks = (uint64_t)load_relaxed(&c->npages) * c->per_page;

		if (chunks * 2 > load_relaxed(&c->used) * 2 + LOOSE_PAGES_X2 * c->per_page &&
		    load_relaxed(&c->gained) != load_relaxed(&st->now))
			return id;
	}
	return 0;
}

uint32_t
donor_for_limit(struct store *st)
{
	struct slab_class *nobody = &st->classes[0];
	const uint32_t spare = donor_with_spare(st, nobody);
	const bool is_above = load_relaxed(&st->pages_held) > load_relaxed(&st->pages_limit);
	uint32_t from;

	/* Strays are about to leave as many pages as they have taken from the reserve. */
	if (store_has_unsorted_strays(st) && !is_above)
		return spare;
	/* A class that has just got a page because it needed one keeps it long enough to use it.
	 * Above the limit it does not: evicting large values frees pages in the classes of their heads
	 * and last pieces, and those pages must go before more values do. */
	if (spare != 0 &&
	    (is_above || load_relaxed(&st->strays.left_room) ||
		load_relaxed(&st->classes[spare].gained) != load_relaxed(&st->now)))
		return spare;
	if ((from = flash_donor(st, nobody)) != 0)
		return from;
	if (!store_has_pools(st) && (from = policy_donor(st, nobody)) != 0)
		return from;
	return store_may_evict(st) ? donor_any(st, nobody) : 0;
}

uint32_t
donor_for_advance(struct store *st)
{
	for (unsigned slot = 0; slot < slots_made(st); slot++)
		for (uint32_t n = slot_classes(st, slot); st->slots[slot].advance > 0 && n > 0; n--)
			if (class_has_spare_page(slot_class(st, slot, n)))
				return slot_class(st, slot, n)->id;
	return 0;
}

uint32_t
donor_for_quota(struct store *st)
{
	for (unsigned slot = 0; store_has_pools(st) && slot < slots_made(st); slot++) {
		const struct quota_slot *s = &st->slots[slot];
		const bool is_above = load_relaxed(&s->pages) - s->leaving >
		    (uint64_t)load_relaxed(&s->ceiling) + compact_advance(st, s);
		const uint32_t first = st->slot_base[slot] + 1u, last = st->slot_base[slot + 1];
		uint32_t from;

		if (strays_are_unsorted(s) || (!is_above && !load_relaxed(&s->is_unused)))
			continue;
		for (from = first; from <= last; from++)
			if (class_can_spare(st, &st->classes[from]))
				return from;
		if (is_above && (from = least_loss(st, &st->classes[0], first, last)) != 0)
			return from;
	}
	return 0;
}

/* ---------------------------------------------------------------- by marginal hits */

struct offer {
	struct slab_class *giver;
	double loss;
};

/* The classes of one pool that would gain most by a page, and lose least. */
struct bid {
	struct slab_class *taker;
	double gain;
	struct offer inside, outside; /* to the same pool, and to the others */
};

/* Turns the worth of C into that of the page after its first PAGES. The worth is a mean over the
 * ghost window, and a pool's classes have so few pages that each one changes it. This assumes that
 * hits grow with the logarithm of the size. */
static double
page_factor(const struct store *st, const struct slab_class *c, double pages)
    REQUIRES(st->mover.lock)
{
	const double window = fmax(c->window_pages, GHOST_PAGES_LEAST);

	/* Subclasses have the same worth. The largest should give. */
	if (!store_has_pools(st))
		return 1 + TIE_BREAK / (pages + 1);
	return window * log1p(1 / fmax(pages, PAGES_NONE)) /
	    log1p(window / fmax(c->window_pages, PAGES_NONE));
}

/* A class that has all it needs shows no worth, so it must lose pages slowly to find its size. */
static bool
has_given_enough(const struct store *st, const struct slab_class *c) REQUIRES(st->mover.lock)
{
	return store_has_pools(st) && load_relaxed(&c->hit_rate) > 0 &&
	    load_relaxed(&c->npages) + c->window_pages / GIVEN_PART < c->window_pages;
}

/* Whether most of the oldest items in C's longer queue were read lately, OR_WRITTEN. */
static bool
is_used_throughout(const struct store *st, struct slab_class *c, bool or_written)
{
	unsigned seen = 0, used = 0;
	uint32_t ref;

	lock_take(&c->lock);
	ref = c->small.count > c->main.count ? c->small.tail : c->main.tail;
	for (; ref != 0 && seen < SAMPLE_ITEMS; seen++) {
		const struct item *it = item_at(st, ref);

		used += (or_written || (load_relaxed(&it->heat) & HEAT_FETCHED) != 0) &&
		    (uint16_t)(load_relaxed(&st->now) - load_relaxed(&it->atime)) < IDLE_SECONDS;
		ref = load_relaxed(&it->prev);
	}
	lock_release(&c->lock);
	return used * 2 > seen;
}

/* What C is assumed to lose with a page that goes to another pool, if its ghosts cannot tell. */
static double
assumed_loss(const struct store *st, struct slab_class *c) REQUIRES(st->mover.lock)
{
	if (!store_has_pools(st) || !class_fits(c) ||
	    !is_used_throughout(st, c, class_is_modest(st, c)))
		return 0;
	return is_above_share(st, c) ? (double)load_relaxed(&c->hit_rate) * CAUTION : INFINITY;
}

static struct bid
bid_of(struct store *st, unsigned slot) REQUIRES(st->mover.lock)
{
	const enum store_eviction e = load_relaxed(&st->slots[slot].eviction);
	struct bid bid = {.inside.loss = INFINITY, .outside.loss = INFINITY};

	if (store_has_pools(st) ? e == STORE_EVICT_NONE : e != STORE_EVICT_S3FIFO)
		return bid;
	for (uint32_t n = 1; n <= slot_classes(st, slot); n++) {
		struct slab_class *c = slot_class(st, slot, n);
		const double worth = class_worth(c), pages = load_relaxed(&c->npages);
		double gain = 0, loss = INFINITY;

		/* While there are spare pages, a class takes one of those when it needs one. */
		if (load_relaxed(&c->ghost_rate) > 0 && class_is_full(st, c) &&
		    load_relaxed(&c->pool->lacks_spare))
			gain = worth * page_factor(st, c, pages);
		if (pages > 0 && !has_given_enough(st, c))
			loss = fmax(worth * page_factor(st, c, pages - 1), c->stake);
		if (gain > bid.gain) {
			bid.gain = gain;
			bid.taker = c;
		}
		if (loss >= bid.outside.loss || class_keeps_page(st, c) ||
		    flash_shields_class(st, c))
			continue;
		/* Its nodes go only with trees that other classes evict. */
		if (class_has_nodes(c) && !class_holds_items(c) && !class_has_spare_page(c))
			continue;
		if (loss < bid.inside.loss)
			bid.inside = (struct offer){c, loss};
		loss = fmax(loss, assumed_loss(st, c));
		if (loss < bid.outside.loss)
			bid.outside = (struct offer){c, loss};
	}
	return bid;
}

bool
donor_pair(struct store *st, uint32_t *from, uint32_t *to)
{
	const unsigned count = slots_made(st);
	struct bid bids[QUOTA_SLOTS];
	double best = 0;

	for (unsigned slot = 0; slot < count; slot++)
		bids[slot] = bid_of(st, slot);
	for (const struct bid *t = bids; t < bids + count; t++) {
		for (const struct bid *b = bids; t->taker != NULL && b < bids + count; b++) {
			const struct offer *g = b == t ? &b->inside : &b->outside;

			if (g->giver == NULL || t->gain < g->loss * WORTH_RATIO ||
			    t->gain - g->loss <= best || !may_evict_for(st, g->giver, t->taker) ||
			    policy_protects(st, g->giver, t->taker))
				continue;
			best = t->gain - g->loss;
			*from = g->giver->id;
			*to = subclass_heir(st, t->taker)->id;
		}
	}
	return best > 0 && *from != *to;
}
