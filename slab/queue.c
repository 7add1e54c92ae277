/* slab/queue.c: the queues of a class: doubly linked lists of references through the items.
 *
 * An item stands in the small or the main queue of its class, as LIFE_MAIN says, from when it is
 * linked until it is unlinked or detached. The links of a detached item point to itself; the thread
 * that detached it frees it or attaches it again.
 *
 * The mover detaches items and attaches them, or their copies, as the newest of their queue. A
 * large value goes back to the place for its age: its head moves whenever the mover empties the
 * page of small items in which the head lies. That says nothing about the value, and for a megabyte
 * it counts.
 */
#include "slab/queue.h"
#include "slab/quota/slot.h"
#include "slab/thread.h"

#define PLACE_LOOKS 64 /* items looked at to find the place of a large value */

static struct queue *
queue_of(struct slab_class *c, const struct item *it)
{
	return (load_relaxed(&it->life) & LIFE_MAIN) ? &c->main : &c->small;
}

void
queue_push(struct store *st, struct slab_class *c, uint32_t ref, bool main)
{
	struct item *it = item_at(st, ref);
	struct queue *q = main ? &c->main : &c->small;

	ASSERT(lock_is_held(&c->lock));
	if (main != !!(load_relaxed(&it->life) & LIFE_MAIN))
		item_life_change(it, LIFE_MAIN, main ? LIFE_MAIN : 0);
	store_relaxed(&it->prev, 0u);
	store_relaxed(&it->next, q->head);
	if (q->head != 0)
		store_relaxed(&item_at(st, q->head)->prev, ref);
	else
		q->tail = ref;
	q->head = ref;
	store_relaxed(&q->count, q->count + 1);
}

void
queue_remove(struct store *st, struct slab_class *c, uint32_t ref)
{
	struct item *it = item_at(st, ref);
	struct queue *q = queue_of(c, it);
	uint32_t next = load_relaxed(&it->next), prev = load_relaxed(&it->prev);

	ASSERT(q->count > 0 && next != ref && prev != ref);
	if (prev != 0)
		store_relaxed(&item_at(st, prev)->next, next);
	else
		q->head = next;
	if (next != 0)
		store_relaxed(&item_at(st, next)->prev, prev);
	else
		q->tail = prev;
	store_relaxed(&q->count, q->count - 1);
}

void
queue_detach(struct store *st, struct slab_class *c, uint32_t ref)
{
	struct item *it = item_at(st, ref);

	queue_remove(st, c, ref);
	store_relaxed(&it->next, ref);
	store_relaxed(&it->prev, ref);
}

bool
queue_try_detach(struct store *st, uint32_t ref)
{
	struct slab_class *c = queue_class(st, item_at(st, ref));
	bool held;

	lock_take(&c->lock);
	held = queue_holds(st, ref);
	if (held)
		queue_detach(st, c, ref);
	lock_release(&c->lock);
	return held;
}

void
queue_move_tree(struct store *st, uint32_t ref, uint32_t number)
{
	struct item *it = item_at(st, ref);
	struct slab_class *from = queue_class(st, it), *to = slot_class(st, from->slot, number);
	bool held;

	if (to == from)
		return;
	lock_take(&from->lock);
	if ((held = queue_holds(st, ref))) {
		queue_detach(st, from, ref);
		store_relaxed(&item_tree(it)->home, (uint8_t)number);
	}
	lock_release(&from->lock);
	if (!held)
		return;
	lock_take(&to->lock);
	queue_push(st, to, ref, queue_of(to, it) == &to->main);
	lock_release(&to->lock);
	thread_count_bytes(st, from->id, -item_asks(it));
	thread_count_bytes(st, to->id, item_asks(it));
}

bool
queue_holds(const struct store *st, uint32_t ref)
{
	struct item *it = item_at(st, ref);

	/* Acquire: a thread that sees the key length also sees the version and the links that were
	 * written before it. Another thread may make a new item of the chunk meanwhile. Its version
	 * stands behind the release fence of stripe_change: a thread that sees that also sees the
	 * new links. */
	return load_acquire(&it->nkey) != 0 && version_load_first(it) << 1 != 0 &&
	    !item_detached(ref, it);
}

uint64_t
queue_oldest_seqno(const struct store *st, const struct queue *q)
{
	uint64_t seqno = 0;

	for (uint32_t ref = q->tail; ref != 0 && seqno == 0;
	     ref = load_relaxed(&item_at(st, ref)->prev))
		seqno = item_seqno(item_at(st, ref));
	return seqno;
}

/* The item of Q behind which IT belongs: the first from the tail with a higher sequence number. 0 =
 * IT belongs at the head, or its place is not among the PLACE_LOOKS last. */
static uint32_t
queue_place(const struct store *st, const struct queue *q, const struct item *it)
{
	uint64_t birth = item_seqno(it);
	uint32_t ref = q->tail;

	for (int looks = 0; ref != 0 && looks < PLACE_LOOKS; looks++) {
		const struct item *other = item_at(st, ref);

		if (item_seqno(other) > birth)
			return ref;
		ref = load_relaxed(&other->prev);
	}
	return 0;
}

/* Links REF behind AFTER, so that REF is evicted before it. */
static void
queue_insert(struct store *st, struct queue *q, uint32_t ref, uint32_t after)
{
	struct item *it = item_at(st, ref), *before = item_at(st, after);
	uint32_t next = load_relaxed(&before->next);

	ASSERT(ref != after && q->count > 0);
	store_relaxed(&it->prev, after);
	store_relaxed(&it->next, next);
	if (next != 0)
		store_relaxed(&item_at(st, next)->prev, ref);
	else
		q->tail = ref;
	store_relaxed(&before->next, ref);
	store_relaxed(&q->count, q->count + 1);
}

void
queue_attach(struct store *st, struct slab_class *c, uint32_t ref)
{
	struct item *it = item_at(st, ref);
	struct queue *q = queue_of(c, it);
	uint32_t after;

	ASSERT(item_detached(ref, it));
	lock_take(&c->lock);
	after = item_is_large(it) ? queue_place(st, q, it) : 0;
	if (after != 0)
		queue_insert(st, q, ref, after);
	else
		queue_push(st, c, ref, q == &c->main);
	strays_note(st, c, it);
	lock_release(&c->lock);
}
