/* slab/quota/strays.c: moves chunks into the pool of their key.
 *
 * The walk takes a class's pages from the last to the first. A page that leaves is replaced by the
 * last one, so none is skipped. A stray that appears behind the walk asks for another (strays_note).
 *
 * A slice holds MOVE, which keeps pages in their class and the mover away from the same items. It
 * releases MOVE to make room in a pool, and then looks at the chunk again.
 */
#include "slab/alloc.h"
#include "slab/expire.h"
#include "slab/index.h"
#include "slab/queue.h"
#include "slab/quota/slot.h"
#include "slab/relocate.h"
#include "slab/subclass.h"
#include "slab/thread.h"
#include "slab/unlink.h"

#define SLICE_WORK 1024u
#define MOVE_WORK  2u  /* for a chunk that moves */
#define WALKS_MOST 16u /* without a pause after a change */
#define REST_MOST  32u /* seconds between walks that move nothing */
#define FREE_PART  8u  /* memory is short if less than this part is free */

static unsigned
home_by(const struct quota_rules *rules, const struct item *it)
{
	const size_t nkey = load_relaxed(&it->nkey);
#if defined(TSAN_BUILD)
	char name[UINT8_MAX];

	chunk_read(name, it->data, nkey);
#else
	const char *name = it->data;
#endif
	return rules != NULL ? quota_match(rules, slice_of(name, nkey)) : 0;
}

unsigned
item_home(const struct store *st, const struct item *it)
{
	return home_by(quota_rules(st), it);
}

/* The policy comes from the table, because a slot's policy changes before its keys do. */
bool
stray_is_kept(const struct store *st, const struct item *it)
{
	const struct quota_rules *rules = quota_rules(st);
	const struct quota_pool *home;
	enum store_eviction e;

	if (!st->options.keeps_strays || item_dead(st, it))
		return false;
	home = rules != NULL ? rules->pools[home_by(rules, it)] : NULL;
	e = home != NULL && home->has_eviction ? home->eviction
					       : load_relaxed(&st->options.eviction);
	return e == STORE_EVICT_NONE || (!eviction_takes_any(e) && item_expiry(it) == 0);
}

void
strays_expect(struct store *st, unsigned slot)
{
	store_release(
	    &st->slots[slot].has_strays, true); /* pairs with the exchange in walk_begin */
}

bool
stray_is_awaited(const struct store *st, const struct slab_class *c, const struct item *it)
{
	const struct quota_slot *home;

	if (unlikely(st->options.keeps_strays) && stray_is_kept(st, it))
		return true;
	if (!strays_are_unsorted(c->pool))
		return false;
	home = &st->slots[item_home(st, it)];
	return home != c->pool && !slot_is_capped(home) && !item_dead(st, it) &&
	    (!eviction_takes_any(load_relaxed(&home->eviction)) || slot_is_below_min(home));
}

bool
quota_is_moving(const struct store *st)
{
	for (const struct quota_slot *s = st->slots; s < st->slots + slots_made(st); s++)
		if (strays_are_unsorted(s) || load_relaxed(&s->has_strays))
			return true;
	return load_relaxed(&st->strays.class_id) != 0;
}

/* ---------------------------------------------------------------- one chunk */

/* The class to which the chunk REF of C should move, or NULL. It takes no lock, so this is a guess. */
static struct slab_class *
destination(struct store *st, const struct slab_class *c, uint32_t ref)
{
	const bool is_part = load_relaxed(&item_at(st, ref)->nkey) == 0;
	const uint32_t owner = is_part ? part_owner(st, ref) : ref;
	const struct item *it;
	uint32_t size;
	unsigned home;

	if (owner == 0)
		return NULL;
	it = item_at(st, owner);
	if ((home = item_home(st, it)) == c->slot)
		return NULL;
	if (!queue_holds(st, owner)) {
		strays_expect(st, c->slot);
		return NULL;
	}
	/* Usually all items leave a named pool. With the same chunk size they need no more pages. */
	if (c->slot != 0 || (is_part && c->number == st->node_class))
		return slot_class(st, home, c->number);
	size = is_part ? c->chunk_size : item_head_size(it);
	return &st->classes[quota_class(st, home, size < c->chunk_size ? size : c->chunk_size)];
}

/* Moves the chunk REF of C to COPY, or frees COPY. */
static bool
chunk_move(struct store *st, const struct slab_class *c, uint32_t ref, uint32_t copy)
{
	const struct slab_class *to = &st->classes[ref_class(st, copy)];
	const bool takes_parts =
	    c->number == st->node_class ? to->number == c->number : to->number >= c->number;

	thread_worked += MOVE_WORK;
	if (load_relaxed(&item_at(st, ref)->nkey) == 0 && takes_parts)
		return part_relocate(st, ref, copy);
	return item_try_relocate(st, ref, copy);
}

/* Whether C's pool or the store is nearly full, apart from the room that strays have left in C. */
static bool
memory_is_short(const struct store *st, const struct slab_class *c)
{
	const int64_t room =
	    (int64_t)load_relaxed(&c->npages) - (int64_t)(load_relaxed(&c->used) / c->per_page);
	const uint32_t all = load_relaxed(&st->pages_limit) - load_relaxed(&st->pages_charged);
	const uint32_t ceiling = load_relaxed(&c->pool->ceiling);

	return load_relaxed(&st->pages_held) - room > all - all / FREE_PART ||
	    load_relaxed(&c->pool->pages) - room > ceiling - ceiling / FREE_PART;
}

/* The chunk REF of C finds no room in TO. If it is part of an item whose head has moved already, C
 * cannot evict that item, and TO's pool may never do so. So it is evicted here, if memory is short. */
static bool
overflow_evict(
    struct store *st, const struct slab_class *c, uint32_t ref, const struct slab_class *to)
{
	const uint32_t owner = load_relaxed(&item_at(st, ref)->nkey) == 0 ? part_owner(st, ref) : 0;

	if (owner == 0 || ref_slot(st, owner) != to->slot || !slot_is_capped(to->pool) ||
	    !eviction_takes_any(class_eviction(c)))
		return false;
	if (!memory_is_short(st, c) || !item_try_detach(st, owner))
		return false;
	/* Another item may have got the owner's chunk meanwhile. */
	if (!item_is_large(item_at(st, owner)) || part_owner(st, ref) != owner ||
	    stray_is_kept(st, item_at(st, owner))) {
		item_put_back(st, owner);
		return false;
	}
	item_unlink_detached(st, owner, UNLINK_EVICTED);
	return true;
}

/* ---------------------------------------------------------------- the walk */

static void
walk_enter(struct stray_walk *w, uint32_t class_id)
{
	store_relaxed(&w->class_id, class_id);
	w->place = w->page = NONE;
	w->full_slots = 0;
}

/* Begins to walk the next slot that is due. */
static bool
walk_begin(struct store *st, struct stray_walk *w)
{
	const unsigned count = slots_made(st);

	for (unsigned i = 1; i <= count; i++) {
		const unsigned slot = (w->slot + i) % count;
		struct quota_slot *s = &st->slots[slot];

		if (!strays_are_unsorted(s) &&
		    (!load_relaxed(&s->has_strays) || load_relaxed(&st->now) < s->walk_at))
			continue;
		walk_enter(w, slot_class(st, slot, 1)->id);
		w->slot = slot;
		w->has_moved = false;
		w->changes = load_acquire(&s->changes);
		(void)__atomic_exchange_n(&s->has_strays, false, __ATOMIC_ACQUIRE);
		return true;
	}
	return false;
}

static void
walk_end(struct store *st, struct stray_walk *w)
{
	struct quota_slot *s = &st->slots[w->slot];

	if (w->has_moved || strays_are_unsorted(s) || s->rest == 0)
		s->rest = 1;
	else if (s->rest < REST_MOST)
		s->rest *= 2;
	s->walk_at = load_relaxed(&st->now) + s->rest;
	/* The mover puts strays behind the walk when it gathers the room that others have left. */
	if (!w->has_moved || !load_relaxed(&s->has_strays) || ++s->walks >= WALKS_MOST) {
		store_relaxed(&s->sorted, w->changes);
		s->walks = 0;
	}
	walk_enter(w, 0);
}

/* Goes on to a page of C with chunks left, and returns how many it has in all. 0 = C is done. */
static uint32_t
walk_page(struct store *st, struct stray_walk *w, struct slab_class *c)
{
	uint32_t carved = 0;

	lock_take(&c->lock);
	if (w->page != NONE && load_relaxed(&st->page_class[w->page]) == c->id &&
	    w->chunk < st->pages[w->page].carved)
		carved = st->pages[w->page].carved;
	if (w->place > c->npages)
		w->place = c->npages;
	while (carved == 0 && w->place > 0) {
		w->page = c->pages[--w->place];
		w->chunk = 0;
		carved = st->pages[w->page].carved;
	}
	lock_release(&c->lock);
	return carved;
}

/* Walks on until thread_worked is END. Returns NULL, or the class that has no room for the next
 * chunk. *SPARE is 0, or a chunk from the class that the last call returned. */
static struct slab_class *
walk_some(struct store *st, struct stray_walk *w, uint64_t end, uint32_t *spare)
    REQUIRES(st->mover.lock)
{
	struct slab_class *c = &st->classes[w->class_id];
	const uint32_t carved = walk_page(st, w, c);

	if (carved == 0 && c->id == st->slot_base[c->slot + 1])
		walk_end(st, w);
	else if (carved == 0)
		walk_enter(w, c->id + 1);
	for (; w->chunk < carved && (thread_worked++ < end || *spare != 0); w->chunk++) {
		const uint32_t ref = page_chunk(st, w->page, c, w->chunk);
		struct slab_class *to = destination(st, c, ref);
		uint32_t copy = *spare;

		if (copy != 0 && (to == NULL || to->slot != ref_slot(st, copy)))
			break;
		if (to == NULL)
			continue;
		*spare = 0;
		if (copy == 0 && (copy = chunk_take_for_item(st, to)) == 0 &&
		    !(w->full_slots >> to->slot & 1))
			return to;
		if (copy != 0 ? chunk_move(st, c, ref, copy) : overflow_evict(st, c, ref, to)) {
			w->full_slots &= ~(1u << to->slot);
			w->has_moved = true;
			store_relaxed(&w->left_room, true);
		} else {
			strays_expect(st, c->slot);
		}
	}
	return NULL;
}

bool
strays_maintenance(struct store *st)
{
	const uint64_t end = thread_worked + SLICE_WORK;
	struct stray_walk *w = &st->strays;
	uint32_t spare = 0;

	if (w->class_id == 0 && !walk_begin(st, w))
		return false;
	while (w->class_id != 0 && (thread_worked < end || spare != 0)) {
		struct slab_class *full;

		store_thread_pause();
		lock_take(&st->mover.lock);
		store_thread_resume();
		full = walk_some(st, w, end, &spare);
		lock_release(&st->mover.lock);
		if (spare != 0)
			chunk_free(st, spare);
		spare = full != NULL ? chunk_alloc_stray(st, full) : 0;
		if (full != NULL && spare == 0)
			w->full_slots |= 1u << full->slot;
	}
	return true;
}
