/* slab/ghost.c: which keys were evicted lately. Each pool has its own table.
 *
 * A table of buckets of eight 4-byte entries. An entry holds 12 bits of the key's hash, the class
 * and queue that evicted it, and the time. That time counts evictions of the class, in steps, and
 * wraps after 16 windows. Subclasses share that clock, and each adds its part of a step.
 * Each bucket is a queue: a new entry pushes the oldest out. Threads read and
 * write entries without a lock for the bucket; when two collide, a ghost is lost, which is only a
 * hint. The table grows a bucket at a time, as the index does, and only once memory is full.
 *
 * A ghost is hit once, by a read of its key, or by a write within the window. One lookup in 512
 * matches another key's ghost. As many match a tag that differs in the last bit, which
 * measures that error.
 *
 * Source: S3-FIFO (Yang et al., SOSP 2023), whose ghost queue keeps hashes only.
 */
#include <errno.h>

#include "slab/compress/hooks.h"
#include "slab/ghost.h"
#include "slab/index.h"
#include "slab/split.h"
#include "slab/subclass.h"

/* The fields of an entry; 0 = empty. */
#define TAG_SHIFT   20
#define CLASS_SHIFT 12
#define FROM_MAIN   (1u << 11)
#define WAS_READ    (1u << 10)
#define TIME_MASK   (WAS_READ - 1)

static_assert(CLASSES_MAX <= 1 << (TAG_SHIFT - CLASS_SHIFT), "a class fits an entry");

/* Newest entry first. */
struct ghost_bucket {
	uint32_t entries[GHOST_WAYS];
};

#define BUCKETS_MIN 256u
#define STEP_PARTS  1024u
#define GROW_STEP   4096u /* buckets added in one slice of maintenance */

uint64_t
ghost_window(const struct slab_class *c)
{
	uint64_t items = c->small.count + c->main.count, least = GHOST_PAGES_LEAST * c->per_page;

	return items > least ? items : least;
}

/* Evictions in a step of C's clock. */
static uint64_t
step_of(const struct slab_class *c) REQUIRES(c->lock)
{
	return (ghost_window(c) + GHOST_STEPS - 1) / GHOST_STEPS;
}

/* Never 0 or 1, which would match an empty entry. */
static uint32_t
tag_of(uint64_t hash)
{
	uint32_t tag = (uint32_t)(hash >> 40) & (UINT32_MAX >> TAG_SHIFT);

	return tag < 2 ? tag + 2 : tag;
}

static struct slab_class *
class_of(const struct store *st, unsigned slot, uint32_t entry)
{
	return slot_class(st, slot, (uint8_t)(entry >> CLASS_SHIFT));
}

/* A ghost does not name its subclass. Any will do, if a read and the write after it agree. */
static struct slab_class *
subclass_of(const struct store *st, unsigned slot, uint32_t entry, uint64_t hash)
{
	return subclass_draw(st, class_of(st, slot, entry), (uint32_t)hash);
}

/* In steps. */
static uint32_t
clock_of(const struct slab_class *c)
{
	return load_relaxed(&c->first->ghost_clock) / STEP_PARTS;
}

static void
clock_step(const struct store *st, struct slab_class *c) REQUIRES(c->lock)
{
	const uint32_t all = subclasses_pages(st, c);
	uint32_t parts = STEP_PARTS;

	if (c->npages < all)
		parts = (uint32_t)((uint64_t)STEP_PARTS * c->npages / all);
	c->ghosts.evictions = 0;
	(void)add_relaxed(&c->first->ghost_clock, parts);
}

static unsigned
range_of(const struct slab_class *c, uint32_t entry) REQUIRES(c->lock)
{
	const uint64_t age = ((clock_of(c) - entry) & TIME_MASK) * step_of(c);
	unsigned range = 0;

	while (
	    range < GHOST_RANGES - 1 && age << (GHOST_NEAR_RANGES - 1) >= ghost_window(c) << range)
		range++;
	return range;
}

static void
count_hit(struct slab_class *c, uint32_t entry) REQUIRES(c->lock)
{
	const unsigned range = range_of(c, entry);

	c->ghosts.hits[range]++;
	split_note_ghost(c, (entry & FROM_MAIN) != 0, range);
}

static void
count_unrepaired(struct slab_class *c, uint32_t entry, int32_t change)
{
	(void)add_relaxed(&c->ghosts.unrepaired[(entry & FROM_MAIN) != 0], change);
}

static struct ghost_bucket *
ghost_bucket(const struct quota_slot *s, uint64_t hash)
{
	struct ghost_bucket *buckets = (struct ghost_bucket *)(void *)s->ghost.base;

	return &buckets[bucket_number(hash >> 8, load_acquire(&s->ghost_buckets))];
}

void
ghost_prefetch(const struct slab_class *c, uint64_t hash)
{
	__builtin_prefetch(ghost_bucket(c->pool, hash));
}

void
ghost_prefetch_victim(const struct store *st, const struct slab_class *c, uint64_t hash)
{
	prefetch_for_write(stripe_of(st, hash));
	prefetch_for_write(bucket_of(st, hash));
	if (class_leaves_ghosts(st, c))
		prefetch_for_write(ghost_bucket(c->pool, hash));
}

void
ghost_add(struct store *st, struct slab_class *c, uint64_t hash, bool main)
{
	struct ghost_bucket *b = ghost_bucket(c->pool, hash);

	ASSERT(lock_is_held(&c->lock));
	for (unsigned i = GHOST_WAYS - 1; i > 0; i--)
		store_relaxed(&b->entries[i], load_relaxed(&b->entries[i - 1]));
	store_relaxed(&b->entries[0],
	    tag_of(hash) << TAG_SHIFT | (uint32_t)c->number << CLASS_SHIFT |
		(main ? FROM_MAIN : 0) | (clock_of(c) & TIME_MASK));
	if (++c->ghosts.evictions >= step_of(c))
		clock_step(st, c);
	if (unlikely(!load_relaxed(&st->has_ghosts)))
		store_relaxed(&st->has_ghosts, true);
	split_note_eviction(st, c, main);
}

/* Finds the first entry whose tag is that of HASH, but for the last bit. Returns its place or NULL. */
static inline uint32_t *
find_similar(const struct quota_slot *s, uint64_t hash, uint32_t *entry)
{
	struct ghost_bucket *b = ghost_bucket(s, hash);
	const uint32_t wanted = tag_of(hash) >> 1;

#pragma GCC unroll 8
	for (unsigned i = 0; i < GHOST_WAYS; i++) {
		*entry = load_relaxed(&b->entries[i]);
		if (*entry >> (TAG_SHIFT + 1) == wanted)
			return &b->entries[i];
	}
	return NULL;
}

void
ghost_read(struct store *st, unsigned slot, uint64_t hash)
{
	uint32_t entry, *place = find_similar(&st->slots[slot], hash, &entry);
	struct slab_class *c;

	if (place == NULL || (entry & WAS_READ))
		return;
	c = subclass_of(st, slot, entry, hash);
	store_relaxed(place, entry | WAS_READ);
	if (entry >> TAG_SHIFT != tag_of(hash)) {
		(void)add_relaxed(&c->ghosts.by_chance, 1);
		count_unrepaired(c, entry, -1);
		return;
	}
	count_unrepaired(c, entry, 1);
	lock_take(&c->lock);
	count_hit(c, entry);
	lock_release(&c->lock);
}

/* An item is written plain, but evicted from the class of its compressed form, which is not locked. */
static __attribute__((noinline)) bool
take_from_other(struct slab_class *other, uint32_t entry, bool matches)
{
	const bool is_near = ((clock_of(other) - entry) & TIME_MASK) < GHOST_STEPS;

	if (entry & WAS_READ)
		count_unrepaired(other, entry, matches ? -1 : 1);
	else if (is_near)
		(void)add_relaxed(matches ? &other->ghosts.elsewhere : &other->ghosts.by_chance, 1);
	return matches && is_near;
}

bool
ghost_take(struct store *st, struct slab_class *c, uint64_t hash)
{
	uint32_t entry, *place = find_similar(c->pool, hash, &entry);
	bool matches, is_near;

	ASSERT(lock_is_held(&c->lock));
	if (place == NULL)
		return false;
	matches = entry >> TAG_SHIFT == tag_of(hash);
	is_near =
	    class_of(st, c->slot, entry) == c->first && range_of(c, entry) < GHOST_NEAR_RANGES;
	store_relaxed(place, 0u);
	if (store_compresses(st) && class_of(st, c->slot, entry) != c->first &&
	    compressor_is_active(st, c->slot))
		return take_from_other(subclass_of(st, c->slot, entry, hash), entry, matches);
	if (entry & WAS_READ)
		count_unrepaired(subclass_of(st, c->slot, entry, hash), entry, matches ? -1 : 1);
	else if (is_near && matches)
		count_hit(c, entry);
	else if (is_near)
		(void)add_relaxed(&c->ghosts.by_chance, 1);
	return matches && is_near;
}

int
ghost_init(struct store *st, unsigned slot)
{
	const size_t least = sizeof(struct ghost_bucket) * BUCKETS_MIN;
	/* An entry for the smallest item. Named pools save addresses. */
	const size_t most = (size_t)st->pages_max << st->page_shift >> (slot == 0 ? 3 : 5);
	struct quota_slot *s = &st->slots[slot];
	const int error = reserve_init(
	    &s->ghost, most > least ? most : least, -1, slot != 0 || store_thrifty(st));

	if (error != 0)
		return error;
	if (!reserve_grow(&s->ghost, least)) {
		reserve_fini(&s->ghost);
		return -ENOMEM;
	}
	s->ghost_buckets = BUCKETS_MIN;
	return 0;
}

void
ghost_fini(struct store *st)
{
	for (unsigned slot = 0; slot < st->nslots; slot++)
		reserve_fini(&st->slots[slot].ghost);
}

/* A table has three entries for four items: a fourth more gained nothing. A small pool has enough
 * to show what it would gain with an equal share. */
static uint64_t
entries_wanted(const struct store *st, unsigned slot)
{
	const uint64_t items = items_roughly(st), stubs = store_flash_stats(st).items;
	const uint64_t share = (items > stubs ? items - stubs : 0) / load_relaxed(&st->npools);
	const struct quota_slot *s = &st->slots[slot];
	uint64_t chunks = 0;

	if (load_relaxed(&s->is_unused) || load_relaxed(&s->eviction) == STORE_EVICT_NONE)
		return 0;
	for (uint32_t n = 1; store_has_pools(st) && n <= slot_classes(st, slot); n++)
		if (n != st->node_class)
			chunks += load_relaxed(&slot_class(st, slot, n)->used);
	return (chunks > share ? chunks : share) / 4 * 3;
}

/* A new bucket begins with the entries of the one that it is split from, since later look-ups may
 * seek them in either. */
static void
table_grow(struct quota_slot *s, uint64_t entries)
{
	struct ghost_bucket *buckets = (struct ghost_bucket *)(void *)s->ghost.base;
	uint32_t n = s->ghost_buckets, end = n + GROW_STEP;

	for (; n < end && entries > (uint64_t)n * GHOST_WAYS; n++) {
		const struct ghost_bucket *from = &buckets[n & ~(1u << (31 - __builtin_clz(n)))];

		if (!reserve_grow(&s->ghost, ((size_t)n + 1) * sizeof(*buckets)))
			break;
		for (unsigned k = 0; k < GHOST_WAYS; k++)
			store_relaxed(&buckets[n].entries[k], load_relaxed(&from->entries[k]));
	}
	/* Pairs with the acquire in ghost_bucket: a thread that sees the new number also sees the
	 * copied entries. */
	store_release(&s->ghost_buckets, n);
}

/* Otherwise each pool would keep the table of its largest size. Released buckets stay usable. */
static void
table_shrink(struct quota_slot *s, uint64_t entries)
{
	const uint32_t old = s->ghost_buckets, n = (old - 1) / GROW_STEP * GROW_STEP;

	if ((uint64_t)n * GHOST_WAYS <= 2 * entries)
		return;
	store_release(&s->ghost_buckets, n);
	reserve_release(
	    &s->ghost, n * sizeof(struct ghost_bucket), (old - n) * sizeof(struct ghost_bucket));
}

/* The tables are charged to the limit (budget.h), and can grow faster than pages are evicted. So they
 * wait for the pages of their last growth. */
void
ghost_grow(struct store *st)
{
	const bool waits = load_relaxed(&st->pages_charged) > 0 && page_pool_excess(st) > 0;

	ASSERT(lock_is_held(&st->grow_lock));
	for (unsigned slot = 0; slot < st->nslots; slot++) {
		struct quota_slot *s = &st->slots[slot];
		const uint64_t entries = entries_wanted(st, slot);

		if (st->nslots > 1)
			table_shrink(s, entries);
		if (waits)
			continue;
		if (load_relaxed(&st->limit_kept) || slot_is_capped(s))
			table_grow(s, entries);
		else if (load_relaxed(&st->pages_held) > load_relaxed(&st->pages_limit) / 2)
			reserve_prefault(
			    &s->ghost, s->ghost_buckets * sizeof(struct ghost_bucket), 0);
	}
}
