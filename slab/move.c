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
#include "slab/ghost.h"
#include "slab/maintenance.h"
#include "slab/queue.h"
#include "slab/release.h"
#include "slab/split.h"
#include "slab/thread.h"
#include "slab/tree/node.h"
#include "slab/unlink.h"

#define PASSES_MAX   3
#define WAITS_MAX    64    /* passes that may leave chunks to the maintenance thread */
#define DRAWS        4     /* pages drawn to find a cheap one */
#define LOOKS        16    /* chunks looked at in each */
#define PREFETCHED   16    /* chunks whose surroundings are prefetched together */
#define ROOMY_LOOKS  64    /* pages with room among which the mover seeks an empty one */
#define PART_WORTH   16    /* small items evicted for the head or the last piece of a large one */
#define VICTIM_LOOKS 16    /* items searched for the next victim */
#define UNREAD_WORTH 2     /* the same for an item that awaits its first read */
#define WORK_COPY    2048u /* copied bytes that count as a unit of work */
#define PIECES_MANY  64 /* pieces of a value that only the maintenance thread gives a new owner */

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
		ref = item_aux(item_at(st, ref))->piece;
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
	if (st->mover.nleaving == LEAVING_MAX)
		return false;
	lock_take(&c->lock);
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
		st->mover.is_forced = class_shields_items(st, c) && !class_has_spare_page(c);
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

/* A chunk of C for a copy; 0 = there is none. Up to WORTH other items are evicted for it. One may
 * not be enough: the items next in line are likely to lie in the page that the mover empties, and
 * so does the chunk that they leave. */
static uint32_t
copy_room(struct store *st, struct slab_class *c, unsigned worth)
{
	uint32_t ref = chunk_take(st, c);

	if (st->eviction == STORE_EVICT_NONE)
		return ref;
	for (; ref == 0 && worth > 0 && evict_one(st, c, st->mover.is_forced); worth--) {
		ref = chunk_take(st, c);
		thread_worked++;
	}
	return ref;
}

/* Copies a detached item into the fresh chunk REF, whose version is 0. A thread that walks over the
 * page knows an item by its key length; so before that, the links must say that the copy is in no
 * queue. A reader with a stale hint may still find the key of an earlier item in the chunk; it does
 * not believe that while the version is 0, so the version comes last. */
static void
item_copy(struct item *to, uint32_t ref, const struct item *it)
{
	ASSERT(version_load(to) << 1 == 0);
	store_relaxed(&to->next, ref);
	store_relaxed(&to->prev, ref);
	store_release(&to->nkey, load_relaxed(&it->nkey));
	store_relaxed(&to->life, load_relaxed(&it->life));
	store_relaxed(&to->heat, load_relaxed(&it->heat));
	store_relaxed(&to->vlen, load_relaxed(&it->vlen));
	store_relaxed(&to->atime, load_relaxed(&it->atime));
	chunk_write(to->data, it->data, item_head_size(it) - ITEM_HEADER);
	thread_worked += item_head_size(it) / WORK_COPY;
	fence_stores_after(to->version); /* pairs with the one in version_load_first */
	version_store(to, version_load(it));
}

/* Tells the pieces of the large item IT that OWNER is its head. */
static void
pieces_own(struct store *st, struct item *it, uint32_t owner)
{
	uint32_t next;

	for (uint32_t p = item_aux(it)->piece; p != 0; p = next) {
		next = load_relaxed(&piece_at(st, p)->next);
		store_relaxed(&piece_at(st, p)->owner, owner);
		thread_worked++;
	}
}

/* Copies the detached item REF to COPY, and lets the slot and the pieces refer to that. TOLD: the
 * pieces do so already, and this thread has a hold of the item for that. */
static void
item_transfer(struct store *st, struct slab_class *c, uint32_t ref, uint32_t copy, struct slot slot,
    bool told)
{
	struct item *it = item_at(st, ref), *new = item_at(st, copy);

	if (told)
		(void)sub_relaxed(&item_aux(it)->references, 1);
	else if (item_is_large(it))
		pieces_own(st, it, copy);
	item_copy(new, copy, it);
	if (item_is_tree(it))
		store_release(&node_at(st, item_tree(it)->root)->parent, copy);
	store_relaxed(&slot.bucket->refs[slot.n], copy);
	item_set_version(it, 0);
	queue_attach(st, c, copy);
	item_note_expiry(st, copy);
}

/* Puts the detached item REF back into its queue. If another thread has unlinked it meanwhile, that
 * left it to this one to free. */
static void
item_put_back(struct store *st, uint32_t ref)
{
	struct item *it = item_at(st, ref);
	struct store_key key = item_key(st, it);
	struct stripe *s = stripe_of(st, key.hash);
	struct slot slot;
	bool linked;

	ASSERT(item_detached(ref, it));
	stripe_lock(s);
	linked = index_find_ref(st, key.hash, ref, &slot);
	if (linked)
		queue_attach(st, queue_class(st, it), ref);
	stripe_unlock(s);
	if (!linked)
		item_release(st, ref);
}

/* Whether another thread holds the value of IT, whose stripe is locked. TOLD: this thread has a
 * hold itself. Acquire: the threads that have dropped their holds have read the value. */
static bool
item_pinned(struct item *it, bool told)
{
	return vlen_pinnable(it->vlen) && load_acquire(&item_aux(it)->references) != 1u + told;
}

static bool
pieces_many(const struct store *st, struct item *it)
{
	return item_is_large(it) && item_aux(it)->size / st->chunk_max >= PIECES_MANY;
}

/* Tells the pieces of the detached item REF, with no lock held, that COPY will be its head; false =
 * another thread has pinned or unlinked it. A hold keeps the pieces meanwhile. Nothing is found by
 * an owner that is not linked yet. */
static bool
head_announce(struct store *st, uint32_t ref, uint32_t copy)
{
	struct item *it = item_at(st, ref);
	struct store_key key = item_key(st, it);
	struct stripe *s = stripe_of(st, key.hash);
	struct slot slot;
	bool held;

	stripe_lock(s);
	held = index_find_ref(st, key.hash, ref, &slot) && !item_pinned(it, false);
	if (held)
		(void)add_relaxed(&item_aux(it)->references, 1);
	stripe_unlock(s);
	lock_assert_below(LOCK_STRIPE);
	if (held)
		pieces_own(st, it, copy);
	return held;
}

/* Puts COPY in the place of the detached item REF and frees REF. If another thread has unlinked the
 * item meanwhile, frees both. If another thread has pinned it, frees COPY and puts the item back;
 * the answer is false then. */
static bool
item_relocate(struct store *st, uint32_t ref, uint32_t copy)
{
	struct item *it = item_at(st, ref);
	struct store_key key = item_key(st, it);
	struct stripe *s = stripe_of(st, key.hash);
	struct slab_class *c = queue_class(st, it);
	bool many = pieces_many(st, it), told = many && head_announce(st, ref, copy);
	bool linked, pinned = false;
	struct slot slot;

	ASSERT(item_detached(ref, it) && copy != ref);
	stripe_lock(s);
	linked = index_find_ref(st, key.hash, ref, &slot);
	if (linked)
		pinned = (many && !told) || item_pinned(it, told);
	if (linked && pinned) {
		queue_attach(st, c, ref);
	} else if (linked) {
		stripe_change(s);
		item_transfer(st, c, ref, copy, slot, told);
	}
	stripe_unlock(s);
	if (told && (pinned || !linked)) {
		pieces_own(st, it, ref);
		item_release(st, ref);
	}
	chunk_free(st, linked && !pinned ? ref : copy);
	if (!linked)
		item_release(st, ref);
	return !pinned;
}

/* Copies a piece into a fresh chunk, which becomes a piece when all else is there. */
static void
piece_copy(struct piece *to, const struct piece *from)
{
	store_relaxed(&to->next, load_relaxed(&from->next));
	store_relaxed(&to->prev, load_relaxed(&from->prev));
	store_relaxed(&to->owner, load_relaxed(&from->owner));
	store_relaxed(&to->used, load_relaxed(&from->used));
	chunk_write(to->data, from->data, from->used);
	thread_worked += from->used / WORK_COPY;
	store_release(&to->kind, (uint16_t)CHUNK_PIECE);
}

/* Puts COPY in the place of the piece REF of the item IT, which is linked and its stripe locked;
 * false = REF is no piece any more. The page gives no chunks while it is emptied, so REF can only
 * have become free. If IT is a newer item in the chunk of the old owner, REF was freed before that
 * chunk was. */
static bool
piece_replace(struct store *st, struct item *it, uint32_t ref, uint32_t copy)
{
	struct piece *piece = piece_at(st, ref);
	uint32_t prev = load_relaxed(&piece->prev), next = load_relaxed(&piece->next);
	uint32_t *link;

	if (load_relaxed(&piece->kind) != CHUNK_PIECE)
		return false;
	link = prev == 0 ? &item_aux(it)->piece : &piece_at(st, prev)->next;
	ASSERT(load_relaxed(link) == ref);
	piece_copy(piece_at(st, copy), piece);
	store_relaxed(&piece->owner, 0u);
	store_relaxed(link, copy);
	if (next != 0)
		store_relaxed(&piece_at(st, next)->prev, copy);
	return true;
}

/* The item of the piece or node REF; 0 = none. */
static uint32_t
part_owner(const struct store *st, uint32_t ref)
{
	if (load_acquire(&piece_at(st, ref)->kind) == CHUNK_PIECE)
		return load_relaxed(&piece_at(st, ref)->owner);
	return node_owner(st, ref);
}

/* Moves the piece or node REF to another chunk; false = it cannot move now. Its owner may be gone,
 * and the key read there be that of something else. But what the index names, with the stripe of
 * that key locked, is sound. */
static bool
piece_relocate(struct store *st, struct slab_class *c, uint32_t ref, unsigned worth)
{
	uint32_t copy = copy_room(st, c, worth), owner = part_owner(st, ref);
	struct item *it = item_at(st, owner);
	struct stripe *s;
	struct store_key key;
	struct slot slot;
	bool done;

	if (copy == 0)
		return false;
	if (owner == 0) {
		chunk_free(st, copy);
		return false;
	}
	key = item_key(st, it);
	s = stripe_of(st, key.hash);
	stripe_lock(s);
	done = index_find_ref(st, key.hash, owner, &slot) && item_is_large(it) &&
	    !item_pinned(it, false) &&
	    (piece_replace(st, it, ref, copy) ||
		(item_is_tree(it) && node_replace(st, owner, ref, copy)));
	stripe_unlock(s);
	chunk_free(st, done ? ref : copy);
	return done;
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
	q = owned || item_is_large(it) ? &st->classes[st->piece_class] : c;
	if (item_is_tree(it))
		q = &st->classes[st->node_class];
	lock_take(&q->lock);
	if (queue_holds(st, o.item) && queue_class(st, it) == q) {
		o.kind = owned ? CHUNK_OWNED : CHUNK_ITEM;
		o.dead = item_dead(st, it);
		o.part = !o.dead && item_is_large(it) && (q != c || item_is_tree(it));
		/* A page mixes pieces of old and new values, so even an unread value is worth the
		 * eviction of the one that is next in line. */
		o.worth = o.part ? PART_WORTH : owned || (load_relaxed(&it->heat) & HEAT_COUNT) > 0;
		if (!o.part && awaits_first_read(q, it))
			o.worth = UNREAD_WORTH;
		if (!o.part && !owned && !item_is_large(it) && displaces_younger(st, q, it))
			o.worth = 0;
		o.evictable = evictable(st, it);
		if (!o.evictable)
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
	held = index_find_ref(st, key.hash, owner, &slot) && item_is_large(it) && evictable(st, it);
	if (held) {
		struct slab_class *q = queue_class(st, it);

		lock_take(&q->lock);
		held = queue_holds(st, owner);
		if (held)
			queue_detach(st, q, owner);
		lock_release(&q->lock);
	}
	stripe_unlock(s);
	if (held)
		item_unlink_detached(
		    st, owner, item_dead(st, it) ? UNLINK_EXPIRED : UNLINK_EVICTED);
	return held;
}

/* Empties the chunk REF, which is a piece of a large value. */
static bool
part_drain(struct store *st, struct slab_class *c, uint32_t ref, const struct occupant *o)
{
	if (!o->dead && piece_relocate(st, c, ref, o->worth)) {
		bump_relaxed(&st->moves.piece_rescues, 1);
		return true;
	}
	return !o->part && owner_evict(st, o->item);
}

/* Empties the chunk of an item. */
static bool
item_drain(struct store *st, struct slab_class *c, const struct occupant *o)
{
	uint32_t copy = o->dead ? 0 : copy_room(st, c, o->worth);

	if (copy != 0 && item_relocate(st, o->item, copy)) {
		bump_relaxed(&st->moves.rescues, 1);
		return true;
	}
	if (copy != 0)
		return false;
	/* The heads of all large values may lie in one page, the last of a class that has no other
	 * items. That page stays. */
	if (!o->evictable || o->part) {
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
	if (o.kind == CHUNK_BUSY || o.evictable || st->eviction == STORE_EVICT_NONE)
		return true;
	return class_has_room(c) || evict_one(st, c, st->mover.is_forced) ||
	    (class_shields_items(st, c) && !st->mover.is_forced);
}

/* ---------------------------------------------------------------- a page */

/* Takes the empty page out of its class. */
static void
move_leave(struct store *st, struct slab_class *c) REQUIRES(st->mover.lock)
{
	struct mover *m = &st->mover;

	ASSERT(m->nleaving < LEAVING_MAX);
	lock_take(&c->lock);
	class_remove_page(st, c, m->page);
	st->pages[m->page].state = PAGE_LEAVING;
	lock_release(&c->lock);
	m->leaving[m->nleaving++] = (struct leaving){m->page, m->to, ++m->left};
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
	ASSERT(st->pages[page].state == PAGE_LEAVING && to <= st->nclasses);
	if (to == 0) {
		if (load_relaxed(&st->pages_held) > load_relaxed(&st->pages_limit))
			reserve_release(&st->arena, (size_t)page << st->page_shift, st->page_size);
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

	ASSERT(lock_is_held(&st->mover.lock) && m->nleaving <= LEAVING_MAX);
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
		__builtin_prefetch(stripe_of(st, key.hash));
		__builtin_prefetch(bucket_of(st, key.hash));
		ghost_prefetch(st, key.hash);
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

	st->mover.cursor = 0;
	st->mover.waits = false;
	if (waits && st->mover.waited++ < WAITS_MAX && maintenance_wake(st))
		return MOVE_UNDER_WAY;
	if (++st->mover.passes < PASSES_MAX)
		return MOVE_UNDER_WAY;
	move_give_up(st, c);
	return MOVE_GIVEN_UP;
}

enum move_state
move_step(struct store *st, unsigned budget, bool maintenance)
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
