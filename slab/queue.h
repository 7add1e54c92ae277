/* slab/queue.h: the queues of a class, and detached items (queue.c).
 */
#ifndef SLAB_QUEUE_H
#define SLAB_QUEUE_H

#include "slab/class.h"
#include "slab/ref.h"

/* The class whose lock guards the links of IT: a large item is queued with its pieces, a tree with
 * some of its nodes, any other with its chunk. The class is always in the slot of IT's own chunk. */
static inline uint32_t
queue_class_id(const struct store *st, const struct item *it)
{
	const uint32_t id = item_class(st, it);
	uint32_t number;

	if (likely(!item_is_large(it)))
		return id;
	/* A reader without a lock may find any home. */
	number = item_is_tree(it) ? item_tree_home(it) : st->piece_class;
	return st->slot_base[class_id_slot(st, id)] +
	    (number < st->nclasses ? number : st->nclasses);
}

static inline struct slab_class *
queue_class(const struct store *st, const struct item *it)
{
	return &st->classes[queue_class_id(st, it)];
}

/* Whether IT, which is chunk REF, is in no queue. The thread that detached an item from its queue,
 * to evict or move it, is the only one that frees it. */
static inline bool
item_detached(uint32_t ref, const struct item *it)
{
	return load_relaxed(&it->next) == ref;
}

/* Whether a thread has locked the class and unlinked the detached item IT. Without the stripe, the
 * version cannot tell: it can be torn. The caller holds the class. */
static inline bool
item_is_orphan(const struct item *it)
{
	return load_relaxed(&it->prev) == 0;
}

/* Puts the item REF at the head of C's main or small queue and notes in the item which one it
 * is. */
void queue_push(struct store *st, struct slab_class *c, uint32_t ref, bool main) REQUIRES(c->lock);

/* Takes the queued item REF off its queue. Its links are stale then: the caller pushes it again or
 * frees it. */
void queue_remove(struct store *st, struct slab_class *c, uint32_t ref) REQUIRES(c->lock);

/* Takes the queued item REF off its queue and marks it as detached. The caller has to free it or to
 * attach it again. */
void queue_detach(struct store *st, struct slab_class *c, uint32_t ref) REQUIRES(c->lock);

/* Detaches the linked item REF, whose stripe is locked. False if another thread has done so. */
bool queue_try_detach(struct store *st, uint32_t ref);

/* Puts a detached item, or its copy, into the queue that it names: as the newest, but a large one
 * where its age says. Takes the class's lock. */
void queue_attach(struct store *st, struct slab_class *c, uint32_t ref);

/* Makes the class NUMBER the home of the linked tree REF, whose stripe is locked. It does nothing
 * while another thread has detached the item. */
void queue_move_tree(struct store *st, uint32_t ref, uint32_t number);

/* Whether chunk REF holds a linked item that is in a queue. The lock of the class that guards its
 * links keeps the answer true. */
bool queue_holds(const struct store *st, uint32_t ref);

/* The sequence number of the item next in line; 0 if Q is empty. It passes over the unlinked items
 * that a stash has yet to remove. The caller holds the class. */
uint64_t queue_oldest_seqno(const struct store *st, const struct queue *q);

#endif
