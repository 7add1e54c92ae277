/* slab/move.c: moves pages from one class to another while the store serves.
 *
 * One page moves at a time (MOVE). It gives no chunks any more. Each item in it is evicted, or
 * copied to another chunk of its class. For that the mover detaches the item from its queue, so
 * that no other thread frees it; then it replaces the reference in the index with the item's stripe
 * locked. It unlinks dead items: a copy of a flushed one would lie where the walk for that flush
 * has already been. Items that are pinned or in the making cannot move. The mover comes back to
 * them a few times, and then gives the page up.
 *
 * An empty page leaves its class, so that no thread finds anything in it. It is cut anew when each
 * reader has passed a quiescent point: until then one may still write hit counters to where an item
 * was. The maintenance thread waits for that, not the request that emptied the page. The next
 * thread that comes to the mover hands the page over.
 */
#include "slab/move.h"
#include "slab/evict.h"
#include "slab/expire.h"
#include "slab/flash/hooks.h"
#include "slab/ghost.h"
#include "slab/maintenance.h"
#include "slab/queue.h"
#include "slab/quota/slot.h"
#include "slab/release.h"
#include "slab/relocate.h"
#include "slab/split.h"
#include "slab/stash.h"
#include "slab/subclass.h"
#include "slab/thread.h"
#include "slab/tree/node.h"
#include "slab/unlink.h"

#define PASSES_MAX   3
#define WAITS_MAX    64 /* passes that may leave chunks to the maintenance thread */
#define DRAWS        4  /* pages drawn to find a cheap one */
#define LOOKS        16 /* chunks looked at in each */
#define PREFETCHED   16 /* chunks whose surroundings are prefetched together */
#define ROOMY_LOOKS  64 /* pages with room among which the mover seeks an empty one */
#define PART_WORTH   16 /* small items evicted for the head or the last piece of a large one */
#define VICTIM_LOOKS 16 /* items searched for the next victim */
#define UNREAD_WORTH 2  /* the same for an item that awaits its first read */

/* ---------------------------------------------------------------- choosing */

/* How much the store loses with a page; 0 = it is empty. Looks at a few of its chunks. */
static uint64_t
page_worth(struct store *st, struct slab_class *c, uint32_t page) REQUIRES(c->lock)
{
	const struct page *p = &st->pages[page];
	uint64_t warm = 0;

	if (p->used == 0)
		return 0;
	for (unsigned i = 0; i < LOOKS; i++) {
		const struct item *it =
		    item_at(st, page_chunk(st, page, c, (uint32_t)(class_random(c) % p->carved)));

		warm += load_relaxed(&it->nkey) != 0 && (load_relaxed(&it->heat) & HEAT_COUNT) > 0;
	}
	return 1 + warm * p->used;
}

/* The page of the item that is next in line; NONE = there is none, or the page is another
 * class's. */
static uint32_t
tail_page(const struct store *st, const struct slab_class *c) REQUIRES(c->lock)
{
	uint32_t ref = c->small.tail != 0 ? c->small.tail : c->main.tail;

	if (ref != 0 && item_is_large(item_at(st, ref)))
		ref = load_relaxed(&item_aux(item_at(st, ref))->piece);
	return ref == 0 || ref_class(st, ref) != c->id ? NONE : ref_page(st, ref);
}

/* The page of C that is cheapest to give away: an empty one, else that of the item next in line or
 * one drawn at random; NONE = C has none. */
static uint32_t
page_choose(struct store *st, struct slab_class *c) REQUIRES(c->lock, st->mover.lock)
{
	uint32_t best = NONE;
	uint64_t least = UINT64_MAX;

	for (uint32_t page = c->roomy, i = 0; page != NONE && i < ROOMY_LOOKS; i++) {
		if (st->pages[page].used == 0)
			return page;
		page = st->pages[page].next;
	}
	for (unsigned i = 0; i <= DRAWS && c->npages > 0; i++) {
		uint32_t page = i == 0 && !mover_gave_up(st)
		    ? tail_page(st, c)
		    : c->pages[class_random(c) % c->npages];
		uint64_t worth = page == NONE ? UINT64_MAX : page_worth(st, c, page);

		if (page != NONE && st->pages[page].state == PAGE_ACTIVE && worth < least) {
			least = worth;
			best = page;
		}
	}
	return best;
}

bool
move_start(struct store *st, uint32_t from, uint32_t to)
{
	struct slab_class *c = &st->classes[from];
	uint32_t page;

	ASSERT(lock_is_held(&st->mover.lock) && st->mover.page == NONE);
	if (st->mover.nleaving >= LEAVING_MAX)
		return false;
	lock_take(&c->lock);
	(void)stashes_empty_locked(st, c);
	page = page_choose(st, c);
	if (page != NONE) {
		st->pages[page].state = PAGE_DRAINING;
		if (st->pages[page].roomy)
			class_room_remove(st, c, page);
		store_relaxed(&st->mover.page, page);
		st->mover.from = from;
		st->mover.to = to;
		st->mover.cursor = 0;
		st->mover.passes = 0;
		st->mover.waits = false;
		st->mover.waited = 0;
		st->mover.is_optional = false;
		st->mover.is_to_flash = store_has_flash(st) && flash_has_surplus(st, c->slot);
		st->mover.is_forced = class_shields_items(st, c) && !class_has_spare_page(c) &&
		    !st->mover.is_to_flash;
	}
	lock_release(&c->lock);
	return page != NONE;
}

/* ---------------------------------------------------------------- moving one chunk */

static bool
awaits_first_read(const struct slab_class *c, const struct item *it) REQUIRES(c->lock)
{
	return load_relaxed(&it->heat) == 0 && !(load_relaxed(&it->life) & LIFE_MAIN) &&
	    split_is_cautious(c) && load_relaxed(&c->hit_rate) > 0;
}

/* Whether a copy of IT, a session that has not earned a promotion, would evict a younger one. */
static bool
displaces_younger(const struct store *st, const struct slab_class *c, const struct item *it)
    REQUIRES(c->lock)
{
	uint32_t ref = c->small.tail;

	if (!c->split.holds_sessions || (load_relaxed(&it->life) & LIFE_MAIN) ||
	    load_relaxed(&it->heat) > (HEAT_FETCHED | 1))
		return false;
	for (unsigned i = 0; ref != 0 && i < VICTIM_LOOKS; i++) {
		const struct item *next = item_at(st, ref);

		if (st->pages[ref_page(st, ref)].state != PAGE_DRAINING &&
		    load_relaxed(&next->heat) == 0)
			return item_seqno(next) > item_seqno(it);
		ref = load_relaxed(&next->prev);
	}
	return false;
}

/* A move is no longer optional once a class has claimed the page. */
static bool
move_is_optional(const struct store *st)
{
	return st->mover.is_optional && st->mover.to == 0;
}

/* Whether the mover may evict nothing in C. The balancer takes only spare pages from a pool below
 * its minimum, but writes can use up the spare room during the move. */
static bool
class_keeps_items(const struct store *st, const struct slab_class *c)
{
	return class_eviction(c) == STORE_EVICT_NONE || quota_is_owed(st, c) ||
	    move_is_optional(st);
}

/* A chunk of C for a copy; 0 = there is none. Up to WORTH other items are evicted for it. One may
 * not be enough: the items next in line are likely to lie in the page that the mover empties, and
 * so does the chunk that they leave. */
static uint32_t
copy_room(struct store *st, struct slab_class *c, unsigned worth)
{
	uint32_t ref = chunk_take_any(st, class_has_nodes(c) ? c : subclass_with_room(st, c));

	if (ref == 0 && class_can_merge(st, c))
		ref = chunk_take_any(st, &st->classes[load_relaxed(&c->served_by)]);
	if (class_keeps_items(st, c))
		return ref;
	for (; ref == 0 && worth > 0 && evict_one(st, c, st->mover.is_forced); worth--) {
		ref = chunk_take_any(st, c);
		thread_worked++;
	}
	return ref;
}

/* What stands in a chunk of the page that the mover empties. */
struct occupant {
	enum { CHUNK_EMPTY, CHUNK_BUSY, CHUNK_WAITS, CHUNK_ITEM, CHUNK_OWNED } kind;
	uint32_t item; /* the item, or the owner of the piece */
	bool dead;     /* the item expired or was flushed */
	bool evictable;
	bool part;      /* a head, node or last piece: not worth losing a large value for */
	unsigned worth; /* items that may be evicted for it */
};

/* Looks at a chunk and detaches the item that stands in it: the caller moves it, unlinks it or puts
 * it back. An item of many pieces waits for the MAINTENANCE thread. */
static struct occupant
chunk_occupant(struct store *st, struct slab_class *c, uint32_t ref, bool maintenance)
{
	struct occupant o = {.kind = CHUNK_BUSY, .item = ref};
	struct piece *piece = piece_at(st, ref);
	struct slab_class *q;
	struct item *it;
	bool owned;

	lock_take(&c->lock);
	owned = load_relaxed(&piece->nkey) == 0;
	if (owned && load_relaxed(&piece->kind) == CHUNK_FREE)
		o.kind = CHUNK_EMPTY;
	else if (owned)
		o.item = part_owner(st, ref);
	lock_release(&c->lock);
	if (o.kind == CHUNK_EMPTY || o.item == 0)
		return o;

	it = item_at(st, o.item);
	q = queue_class(st, it);
	/* A stale owner can lie in a free page, or in a pool that this thread has not seen yet. */
	if (q == st->classes || q > st->classes + classes_made(st) || (owned && !item_is_large(it)))
		return o;
	lock_take(&q->lock);
	if (queue_holds(st, o.item) && queue_class(st, it) == q) {
		const bool is_awaited = stray_is_awaited(st, c, it);

		o.kind = owned ? CHUNK_OWNED : CHUNK_ITEM;
		o.dead = item_dead(st, it);
		o.part =
		    !o.dead && item_is_large(it) && (q->number != c->number || item_is_tree(it));
		/* A page mixes pieces of old and new values, so even an unread value is worth the
		 * eviction of the one that is next in line. */
		o.worth = o.part ? PART_WORTH : owned || (load_relaxed(&it->heat) & HEAT_COUNT) > 0;
		if (!o.part && awaits_first_read(q, it))
			o.worth = UNREAD_WORTH;
		if (!o.part && !owned && !item_is_large(it) && displaces_younger(st, q, it))
			o.worth = 0;
		o.evictable = evictable(st, it) && (st->mover.is_forced || !is_awaited) &&
		    (o.dead || (!quota_is_owed(st, c) && !move_is_optional(st)));
		if (st->mover.is_to_flash && !o.dead && !item_fits_flash(st, it))
			o.evictable = false;
		if (o.worth == 0 && class_eviction(c) == STORE_EVICT_VOLATILE_TTL)
			o.worth = 1;
		if (!o.evictable || is_awaited)
			o.worth = PART_WORTH;
		if (!owned && !maintenance && pieces_many(st, it))
			o.kind = CHUNK_WAITS;
		else if (!owned)
			queue_detach(st, q, o.item);
	}
	lock_release(&q->lock);
	return o;
}

/* Detaches and evicts the owner of a piece; false = another thread has it. The chunk of the owner
 * may hold another item by now, in another queue. But while the stripe is locked, what the index
 * names stays what it is. */
static bool
owner_evict(struct store *st, uint32_t owner)
{
	struct item *it = item_at(st, owner);
	struct store_key key = item_key(st, it);
	struct stripe *s = stripe_of(st, key.hash);
	struct slot slot;
	bool held;

	stripe_lock(s);
	held = index_find_ref(st, key.hash, owner, &slot) && item_is_large(it) &&
	    evictable(st, it) && queue_try_detach(st, owner);
	stripe_unlock(s);
	if (held)
		item_unlink_detached(
		    st, owner, item_dead(st, it) ? UNLINK_EXPIRED : UNLINK_EVICTED);
	return held;
}

static enum flash_move
move_to_flash(struct store *st, const struct occupant *o)
{
	if (!store_has_flash(st) || o->dead || !o->evictable || o->part)
		return FLASH_EVICTS;
	return flash_move_item(st, o->item);
}

/* Empties the chunk REF, which is a piece of a large value. */
static bool
part_drain(struct store *st, struct slab_class *c, uint32_t ref, const struct occupant *o)
{
	const uint32_t copy = o->dead ? 0 : copy_room(st, c, o->worth);
	enum flash_move moved;

	if (copy != 0 && part_relocate(st, ref, copy)) {
		bump_relaxed(&st->moves.piece_rescues, 1);
		return true;
	}
	if ((moved = move_to_flash(st, o)) == FLASH_MOVED || moved == FLASH_BUSY)
		return moved == FLASH_MOVED;
	return !o->part && o->evictable && owner_evict(st, o->item);
}

/* Empties the chunk of an item. */
static bool
item_drain(struct store *st, struct slab_class *c, const struct occupant *o)
{
	uint32_t copy = o->dead ? 0 : copy_room(st, c, o->worth);
	enum flash_move moved;

	if (copy != 0 && item_relocate(st, o->item, copy)) {
		bump_relaxed(&st->moves.rescues, 1);
		return true;
	}
	if (copy != 0)
		return false;
	if ((moved = move_to_flash(st, o)) == FLASH_MOVED) {
		item_release_detached(st, o->item);
		return true;
	}
	/* The heads of all large values may lie in one page, the last of a class that has no other
	 * items. That page stays. */
	if (!o->evictable || o->part || moved == FLASH_BUSY) {
		item_put_back(st, o->item);
		return false;
	}
	item_unlink_detached(st, o->item, o->dead ? UNLINK_EXPIRED : UNLINK_EVICTED);
	bump_relaxed(&st->moves.reclaims, o->dead);
	return true;
}

/* Empties the chunk REF, unless it is busy or waits for the MAINTENANCE thread. False if the move is
 * hopeless: the occupant must be kept, and C can make no room for it. */
static bool
chunk_drain(struct store *st, struct slab_class *c, uint32_t ref, bool maintenance)
    REQUIRES(st->mover.lock)
{
	struct occupant o = chunk_occupant(st, c, ref, maintenance);

	thread_worked++;
	st->mover.waits |= o.kind == CHUNK_WAITS;
	if (o.kind == CHUNK_EMPTY || o.kind == CHUNK_WAITS)
		return true;
	if (o.kind != CHUNK_BUSY &&
	    (o.kind == CHUNK_OWNED ? part_drain(st, c, ref, &o) : item_drain(st, c, &o)))
		return true;
	bump_relaxed(&st->moves.busy, 1);
	if (o.kind == CHUNK_BUSY || o.evictable || class_keeps_items(st, c))
		return true;
	return class_has_room(c) || evict_one(st, c, st->mover.is_forced) ||
	    (class_shields_items(st, c) && !st->mover.is_forced);
}

/* ---------------------------------------------------------------- a page */

void
move_send(struct store *st, struct slab_class *c, uint32_t page, uint32_t to)
{
	struct mover *m = &st->mover;

	ASSERT(m->nleaving < LEAVING_ROOM);
	class_remove_page(st, c, page);
	st->pages[page].state = PAGE_LEAVING;
	(void)add_relaxed(&c->pool->leaving, 1);
	m->leaving[m->nleaving++] = (struct leaving){page, to, ++m->left};
}

/* The page that was being emptied is empty. */
static void
move_leave(struct store *st, struct slab_class *c) REQUIRES(st->mover.lock)
{
	struct mover *m = &st->mover;

	lock_take(&c->lock);
	move_send(st, c, m->page, m->to);
	lock_release(&c->lock);
	store_relaxed(&m->page, NONE);
	class_granted(&st->classes[m->to], st->classes[m->to].per_page);
	if (!maintenance_wake(st))
		move_await(st, m->left);
}

void
move_await(struct store *st, uint64_t left)
{
	uint64_t gone = load_relaxed(&st->mover.gone);

	if (gone >= left)
		return;
	thread_await_readers();
	while (gone < left &&
	    !__atomic_compare_exchange_n(
		&st->mover.gone, &gone, left, true, __ATOMIC_RELEASE, __ATOMIC_RELAXED))
		;
}

/* Hands over a page that no reader uses any more. */
static void
page_arrive(struct store *st, uint32_t page, uint32_t to) REQUIRES(st->mover.lock)
{
	struct quota_slot *payer = &st->slots[st->pages[page].payer];

	ASSERT(st->pages[page].state == PAGE_LEAVING && to <= classes_made(st));
	(void)sub_relaxed(&payer->leaving, 1);
	if (to == 0 && payer->advance > 0)
		payer->advance--;
	if (to == 0 || !page_pool_transfer(st, page, st->classes[to].slot)) {
		if (load_relaxed(&st->pages_held) > load_relaxed(&st->pages_limit))
			reserve_release(&st->arena, (size_t)page << st->page_shift, st->page_size);
		flash_repay_page(st, st->pages[page].payer);
		page_pool_release(st, page);
	} else {
		struct slab_class *c = &st->classes[to];

		lock_take(&c->lock);
		(void)class_add_page(st, c, page);
		lock_release(&c->lock);
	}
	(void)add_relaxed(&st->pages_moved, 1);
	st->mover.gave_up = 0;
}

bool
move_arrivals(struct store *st, uint32_t to)
{
	struct mover *m = &st->mover;
	uint64_t gone = load_acquire(&m->gone);
	unsigned n = 0;
	bool came = false;

	ASSERT(lock_is_held(&st->mover.lock) && m->nleaving <= LEAVING_ROOM);
	for (; n < m->nleaving && m->leaving[n].number <= gone; n++) {
		page_arrive(st, m->leaving[n].page, m->leaving[n].to);
		came |= m->leaving[n].to == to;
	}
	m->nleaving -= n;
	memmove(m->leaving, m->leaving + n, m->nleaving * sizeof(m->leaving[0]));
	return came;
}

static void
move_give_up(struct store *st, struct slab_class *c) REQUIRES(st->mover.lock)
{
	struct page *p = &st->pages[st->mover.page];

	ASSERT(p->state == PAGE_DRAINING);
	lock_take(&c->lock);
	p->state = PAGE_ACTIVE;
	if (p->used < c->per_page)
		class_room_add(st, c, st->mover.page);
	lock_release(&c->lock);
	store_relaxed(&st->mover.page, NONE);
	st->mover.busy_pages = mover_gave_up(st) ? st->mover.busy_pages + 1 : 1;
	st->mover.gave_up = load_relaxed(&st->now) + 1;
}

/* Prefetches what emptying the next chunks will touch: else most of the time would go into waiting
 * for memory. The class is locked meanwhile, so that the keys of its queued items stay. */
static void
move_prefetch(struct store *st, struct slab_class *c)
{
	const struct page *p = &st->pages[st->mover.page];
	uint32_t end =
	    st->mover.cursor + PREFETCHED < p->carved ? st->mover.cursor + PREFETCHED : p->carved;

	lock_take(&c->lock);
	for (uint32_t n = st->mover.cursor; n < end; n++) {
		uint32_t ref = page_chunk(st, st->mover.page, c, n);
		const struct item *it = item_at(st, ref);
		struct store_key key;

		if (load_relaxed(&it->nkey) == 0 || !queue_holds(st, ref))
			continue;
		key = item_key(st, it);
		ghost_prefetch_victim(st, c, key.hash);
		__builtin_prefetch(item_at(st, load_relaxed(&it->next)));
		__builtin_prefetch(item_at(st, load_relaxed(&it->prev)));
	}
	lock_release(&c->lock);
}

/* Ends a walk over all chunks after which some are still busy. A pass that has left a chunk to the
 * maintenance thread does not count, up to WAITS_MAX times. */
static enum move_state
move_pass(struct store *st, struct slab_class *c) REQUIRES(st->mover.lock)
{
	bool waits = st->mover.waits;

	(void)stashes_empty(st, c); /* of writes that were under way when the move began */
	st->mover.cursor = 0;
	st->mover.waits = false;
	if (waits && st->mover.waited++ < WAITS_MAX && maintenance_wake(st))
		return MOVE_UNDER_WAY;
	if (++st->mover.passes < PASSES_MAX)
		return MOVE_UNDER_WAY;
	move_give_up(st, c);
	return MOVE_GIVEN_UP;
}

static enum move_state
drain_some(struct store *st, unsigned budget, bool maintenance) REQUIRES(st->mover.lock)
{
	struct slab_class *c = &st->classes[st->mover.from];
	struct page *p = &st->pages[st->mover.page];
	uint64_t end = thread_worked + budget;

	ASSERT(st->mover.page != NONE && p->state == PAGE_DRAINING);
	maintenance |= load_relaxed(&st->wake) == NULL;
	while (thread_worked < end && st->mover.cursor < p->carved && load_relaxed(&p->used) > 0) {
		if (st->mover.cursor % PREFETCHED == 0)
			move_prefetch(st, c);
		if (!chunk_drain(st, c, page_chunk(st, st->mover.page, c, st->mover.cursor++),
			maintenance)) {
			store_relaxed(&c->stuck_until, load_relaxed(&st->now) + 1);
			move_give_up(st, c);
			return MOVE_GIVEN_UP;
		}
	}
	if (load_relaxed(&p->used) == 0) {
		move_leave(st, c);
		return MOVE_LEFT;
	}
	return st->mover.cursor < p->carved ? MOVE_UNDER_WAY : move_pass(st, c);
}

enum move_state
move_step(struct store *st, unsigned budget, bool maintenance)
{
	const struct slab_class *from = &st->classes[st->mover.from];
	enum move_state state;

	thread_gives_page = store_has_pools(st) &&
	    !classes_share_pool(from, &st->classes[st->mover.to]) &&
	    load_relaxed(&from->pool->pages) <= load_relaxed(&from->pool->ceiling);
	state = drain_some(st, budget, maintenance);
	thread_gives_page = false;
	return state;
}
