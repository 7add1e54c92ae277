/* slab/expire.c: frees the memory of dead items: expired and flushed ones.
 *
 * The maintenance thread walks over the pages in the order of memory. A page knows a time before
 * which none of its items expires (EARLIEST), and the last flush that a walk over it saw; the walk
 * skips the page until one of these is due. It walks over each page every WALK_ALL seconds in any
 * case, so that the 16-bit access times of the items do not wrap.
 *
 * A walk first forgets EARLIEST, then looks at the items. A thread that gives an item an expiry
 * first writes that, then lowers EARLIEST. So one of the two sees what the other did. Where the
 * class is not locked for both steps, a full fence stands between them (item_note_expiry,
 * look_at_batch).
 *
 * An allocation that finds no memory takes part: it looks at a few chunks of a page that is due
 * (expire_glance). If it finds nothing dead there, other allocations leave the class to the walk
 * until the clock moves. Only where the policy evicts nothing, a request walks over whole pages
 * (expire_class).
 */
#include "slab/expire.h"
#include "slab/locks/notes.h"
#include "slab/queue.h"
#include "slab/release.h"
#include "slab/stash.h"
#include "slab/unlink.h"

#define BATCH        64
#define WALK_ALL     14400u          /* seconds */
#define AGE_MAX      STORE_AGE_EXACT /* the walk moves older access times up to this */
#define SLICE        8192u           /* chunks walked in one slice */
#define LOOKS_MAX    4096u           /* pages looked at in one slice */
#define CLASS_PAGES  2u              /* pages that an allocation walks over */
#define GLANCE_PAGES 16u             /* pages among which an allocation seeks one that is due */

static_assert(AGE_MAX + WALK_ALL * 2 <= 65536, "an access time must be seen before it wraps");

/* What a walk found in some chunks of a page. */
struct findings {
	uint32_t dead[BATCH];
	unsigned ndead;
	uint32_t earliest; /* expiry among the living items */
};

static void
look_at(struct store *st, uint32_t ref, struct findings *f)
{
	struct item *it = item_at(st, ref);
	uint32_t expiry = item_expiry(it);
	uint16_t now = (uint16_t)load_relaxed(&st->now);

	if (load_relaxed(&it->nkey) == 0 || !queue_holds(st, ref))
		return;
	if (item_dead(st, it)) {
		ASSERT(f->ndead < BATCH);
		f->dead[f->ndead++] = ref;
		return;
	}
	/* The page would otherwise be due during all of the item's last second. */
	expiry += expiry != 0 && item_ms(it) != 0;
	if (expiry != 0 && expiry < f->earliest)
		f->earliest = expiry;
	if ((uint16_t)(now - load_relaxed(&it->atime)) > AGE_MAX)
		store_relaxed(&it->atime, (uint16_t)(now - AGE_MAX));
}

static void
earliest_lower(uint32_t *earliest, uint32_t expiry)
{
	uint32_t old = load_relaxed(earliest);

	while (expiry < old &&
	    !__atomic_compare_exchange_n(
		earliest, &old, expiry, true, __ATOMIC_RELAXED, __ATOMIC_RELAXED))
		;
}

static void
page_note_expiry(struct store *st, uint32_t ref, uint32_t expiry)
{
	earliest_lower(&st->pages[ref_page(st, ref)].earliest, expiry);
	earliest_lower(&st->classes[ref_class(st, ref)].earliest, expiry);
}

void
item_note_expiry(struct store *st, uint32_t ref)
{
	uint32_t expiry = item_expiry(item_at(st, ref));

	if (expiry == 0)
		return;
	/* Pairs with the fence in look_at_batch. */
	fence_all(&st->pages[ref_page(st, ref)].earliest);
	page_note_expiry(st, ref, expiry);
}

/* Unlinks what lies in chunk REF if it still is a dead item. The chunk may hold anything by now.
 * But the index names only items, and while the stripe is locked these stay what they are. */
static bool
unlink_if_dead(struct store *st, uint32_t ref)
{
	struct item *it = item_at(st, ref);
	struct store_key key = item_key(st, it);
	struct stripe *s = stripe_of(st, key.hash);
	struct slot slot;
	bool dead;

	stripe_lock(s);
	dead = index_find_ref(st, key.hash, ref, &slot) && item_dead(st, it);
	if (dead && keylock_spares(st, s, key.hash, it)) {
		item_note_expiry(st, ref);
		dead = false;
	}
	if (dead)
		item_unlink(st, &key, ref, slot, UNLINK_WALKED, STORE_FROM_SELF);
	stripe_unlock(s);
	deferred_free(st);
	return dead;
}

/* Looks at up to BATCH chunks from number N on; false = the page is done, or has left the class. If
 * a move has begun in the midst of a walk, the page becomes due again: the walk has forgotten its
 * EARLIEST already, and the mover may give the page up. */
static bool
look_at_batch(struct store *st, struct slab_class *c, uint32_t page, uint32_t n, struct findings *f)
{
	struct page *p = &st->pages[page];
	bool more = false;

	f->ndead = 0;
	lock_take(&c->lock);
	if (load_relaxed(&st->page_class[page]) == c->id && p->state == PAGE_ACTIVE) {
		uint32_t end = n + BATCH < p->carved ? n + BATCH : p->carved;

		if (n == 0) {
			store_relaxed(&p->earliest, NONE);
			store_relaxed(&p->walked, load_relaxed(&st->now));
			store_relaxed(&p->flushed, load_relaxed(&st->flushes));
			fence_all(&p->earliest);
			stashes_apply(st, c); /* the walk sees only queued items */
		}
		for (uint32_t i = n; i < end; i++)
			look_at(st, page_chunk(st, page, c, i), f);
		more = end < p->carved;
	} else if (n > 0) {
		f->earliest = 1;
	}
	lock_release(&c->lock);
	return more;
}

static unsigned
expire_page(struct store *st, uint32_t page)
{
	struct slab_class *c = &st->classes[load_acquire(&st->page_class[page])];
	struct findings f = {.earliest = NONE};
	unsigned unlinked = 0;
	bool more = c->id != 0;

	for (uint32_t n = 0; more; n += BATCH) {
		more = look_at_batch(st, c, page, n, &f);
		for (unsigned i = 0; i < f.ndead; i++)
			unlinked += unlink_if_dead(st, f.dead[i]);
	}
	if (f.earliest != NONE && load_relaxed(&st->page_class[page]) == c->id)
		page_note_expiry(st, (page << st->page_ref_shift) + 1, f.earliest);
	return unlinked;
}

static bool
page_due(const struct store *st, uint32_t page)
{
	const struct page *p = &st->pages[page];
	uint32_t now = load_relaxed(&st->now);

	return load_relaxed(&p->earliest) <= now || now - load_relaxed(&p->walked) >= WALK_ALL ||
	    load_relaxed(&p->flushed) != load_relaxed(&st->flushes);
}

/* The next page of C that is due, among a few. It stays the next until allocations have looked at
 * all its chunks. */
static uint32_t
glance_page(const struct store *st, struct slab_class *c) REQUIRES(c->lock)
{
	ASSERT(lock_is_held(&c->lock));
	for (uint32_t i = 0; i < GLANCE_PAGES && i < c->npages; i++) {
		uint32_t page;

		if (c->glance_slot >= c->npages)
			c->glance_slot = 0;
		page = c->pages[c->glance_slot];
		if (c->glance_chunk < st->pages[page].carved && page_due(st, page))
			return page;
		c->glance_slot++;
		c->glance_chunk = 0;
	}
	return NONE;
}

unsigned
expire_glance(struct store *st, struct slab_class *c)
{
	struct findings f = {.earliest = NONE};
	uint32_t now = load_relaxed(&st->now), page;
	unsigned unlinked = 0;

	if (load_relaxed(&c->glanced) == now || load_relaxed(&c->earliest) > now)
		return 0;
	lock_take(&c->lock);
	page = glance_page(st, c);
	if (page != NONE) {
		uint32_t n = c->glance_chunk, end = n + BATCH;

		if (end > st->pages[page].carved)
			end = st->pages[page].carved;
		for (; n < end; n++)
			look_at(st, page_chunk(st, page, c, n), &f);
		c->glance_chunk = end;
	}
	lock_release(&c->lock);
	for (unsigned i = 0; i < f.ndead; i++)
		unlinked += unlink_if_dead(st, f.dead[i]);
	if (unlinked == 0)
		store_relaxed(&c->glanced, now);
	return unlinked;
}

unsigned
expire_class(struct store *st, struct slab_class *c)
{
	uint32_t due[CLASS_PAGES];
	unsigned ndue = 0, unlinked = 0;
	uint32_t now = load_relaxed(&st->now);

	if (load_relaxed(&c->earliest) > now)
		return 0;
	lock_take(&c->lock);
	store_relaxed(&c->earliest, NONE);
	fence_all(&c->earliest); /* other threads lower the page first, then the class */
	for (uint32_t i = 0; i < c->npages; i++) {
		uint32_t earliest = page_due(st, c->pages[i])
		    ? now
		    : load_relaxed(&st->pages[c->pages[i]].earliest);

		if (earliest <= now && ndue < CLASS_PAGES)
			due[ndue++] = c->pages[i];
		else
			earliest_lower(&c->earliest, earliest);
	}
	lock_release(&c->lock);
	for (unsigned i = 0; i < ndue; i++)
		unlinked += expire_page(st, due[i]);
	return unlinked;
}

void
expire_all(struct store *st)
{
	for (uint32_t page = 0; page < load_relaxed(&st->pages_made); page++)
		if (page_due(st, page))
			(void)expire_page(st, page);
}

unsigned
expire_maintenance(struct store *st)
{
	uint32_t made = load_relaxed(&st->pages_made);
	uint32_t walked = 0;
	unsigned unlinked = 0;

	for (uint32_t looks = 0; looks < LOOKS_MAX && walked < SLICE; looks++) {
		uint32_t page = st->walk_page;

		if (page >= made) {
			st->walk_page = 0;
			return walked > 0 ? 10 : 500;
		}
		st->walk_page++;
		if (load_relaxed(&st->page_class[page]) == 0 || !page_due(st, page))
			continue;
		walked += st->classes[load_acquire(&st->page_class[page])].per_page;
		unlinked += expire_page(st, page);
	}
	return unlinked * 20 > walked ? 1 : 10;
}
