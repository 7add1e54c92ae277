/* slab/stash.h: lets a thread take the lock of a large class once for many writes (stash.c).
 *
 * A thread's *stash* in a class has free chunks, and a ring of updates that the queues still lack.
 * The index is always exact, so clients see nothing of this. The owner takes chunks and posts updates
 * without a lock. Any thread that holds the class may apply the updates or take the chunks back, so an
 * idle owner delays nobody.
 *
 *   - A new item is linked but detached until its update is applied. A thread that unlinks a detached
 *     item always locks the class, so whoever applies the update sees an orphan and frees it.
 *   - An unlinked item stays in its queue, with version 0, until its update is applied. The evictor or
 *     the mover may detach it meanwhile. They then miss it in the index, and apply all updates before
 *     they free it: the update was posted under the stripe lock, and finds the item detached.
 *
 * Only items without a reference count take this path. The stashes of all threads together hold a
 * small part of their class, and a class with few items has none.
 */
#ifndef SLAB_STASH_H
#define SLAB_STASH_H

#include "slab/queue.h"
#include "slab/quota/slot.h"
#include "slab/thread.h"

#define STASH_LEAST   4u
#define STASH_MOST    32u
#define STASH_UPDATES (2 * STASH_MOST) /* a write adds one item and removes one */

/* All threads together stash this part of a class's chunks in use. While the store has free pages, a
 * free chunk costs no item, so they may stash more, up to a page. */
#define STASH_PART       128u
#define STASH_PART_ROOMY 16u
#define STASH_UNIT_LEAST 512u /* in a full store, one thread stashes at most this part */

enum update_kind {
	UPDATE_PLAIN,   /* a new item whose key cannot have a ghost */
	UPDATE_COPY,    /* a new key with STORE_COPY */
	UPDATE_ASKED,   /* a new key that a read has missed lately */
	UPDATE_UNASKED, /* another new key */
	UPDATE_REMOVAL,
	UPDATE_DELETION /* a removal that counts as a delete */
};

struct queue_update {
	uint64_t hash; /* of a new key */
	uint32_t ref;
	enum update_kind kind;
};

struct stash {
	/* Written under the class's lock. */
	struct stash *next;
	uint32_t size; /* atomic: chunks per refill; 0 = the owner locks the class for each write */
	uint32_t applied; /* atomic: the release lets the owner reuse the updates below */
	uint32_t filled;

	/* The owner's. */
	uint32_t posted; /* atomic: the release publishes an update and its item */
	uint32_t taken;

	uint32_t chunks[STASH_MOST]; /* atomic: whoever exchanges one for 0 has it */
	struct queue_update updates[STASH_UPDATES];
} __attribute__((aligned(CACHE_LINE)));

/* The calling thread's stash in C, or NULL. */
static inline struct stash *
stash_of(const struct store *st, const struct slab_class *c)
{
	return thread_counters(st)->classes[c->id].stash;
}

/* How many items the calling thread may evict from C at once. */
static inline uint32_t
stash_size(const struct store *st, const struct slab_class *c)
{
	const struct stash *s = stash_of(st, c);

	return s != NULL ? load_relaxed(&s->size) : 0;
}

/* Whether the calling thread may post an update. Otherwise it must lock C and update the queues now. */
static inline bool
stash_has_room(const struct store *st, const struct slab_class *c)
{
	const struct stash *s = load_relaxed(&c->stashes) != NULL ? stash_of(st, c) : NULL;

	return s != NULL && s->posted - load_acquire(&s->applied) < 2 * load_relaxed(&s->size);
}

/* Leaves an update of C's queues for later. The caller holds the stripe of the item. */
static inline void
stash_post(const struct store *st, const struct slab_class *c, struct queue_update update)
{
	struct stash *s = stash_of(st, c);

	s->updates[s->posted % STASH_UPDATES] = update;
	store_release(&s->posted, s->posted + 1);
}

/* A chunk from the calling thread's stash in C; 0 = it has none. */
static inline uint32_t
stash_take(const struct store *st, const struct slab_class *c)
{
	struct stash *s = stash_of(st, c);

	while (s != NULL && s->taken < s->filled) {
		const uint32_t ref =
		    __atomic_exchange_n(&s->chunks[s->taken++], 0u, __ATOMIC_RELAXED);

		if (ref != 0)
			return ref;
	}
	return 0;
}

/* Takes a chunk for the caller, and more for its stash if the pages of C have room; 0 = there is none.
 * With MAY_GROW, C takes a free page if it must. Takes the class's lock. */
uint32_t stash_refill(struct store *st, struct slab_class *c, bool may_grow);

/* Frees the chunk of an evicted item into the calling thread's stash, which exists. Other writers then
 * see no change in its page. False if the stash is full. */
bool stash_keep(struct store *st, struct slab_class *c, uint32_t ref) REQUIRES(c->lock);

void stash_renew(struct store *st, struct slab_class *c) REQUIRES(c->lock);

/* Applies the calling thread's updates, and fits its stash to the present state of C. A writer calls
 * this whenever it has locked the class. */
static inline void stash_visit(struct store *st, struct slab_class *c) REQUIRES(c->lock);

static inline void
stash_visit(struct store *st, struct slab_class *c)
{
	if (c->stashes != NULL || c != c->first ||
	    c->used >= (uint64_t)st->stash_unit_roomy * STASH_LEAST)
		stash_renew(st, c);
}

/* Takes the ghost of the new key of UPDATE. Returns whether the item belongs in the main queue. */
bool update_take_ghost(struct store *st, struct slab_class *c, struct queue_update update,
    bool main) REQUIRES(c->lock);

/* Puts the new item of UPDATE into a queue of C. */
static ALWAYS_INLINE void
update_enqueue(struct store *st, struct slab_class *c, struct queue_update update) REQUIRES(c->lock)
{
	struct item *it = item_at(st, update.ref);
	bool main =
	    class_eviction(c) != STORE_EVICT_S3FIFO || (load_relaxed(&it->life) & LIFE_MAIN);

	if (update.kind != UPDATE_PLAIN)
		main = update_take_ghost(st, c, update, main);
	queue_push(st, c, update.ref, main);
	strays_note(st, c, it);
}

/* Applies the updates of all threads. */
void stashes_apply(struct store *st, struct slab_class *c) REQUIRES(c->lock);

/* The same, and takes their chunks back. Returns whether C has got a free chunk by that. */
bool stashes_empty_locked(struct store *st, struct slab_class *c) REQUIRES(c->lock);
bool stashes_empty(struct store *st, struct slab_class *c);

/* stashes_empty for all classes. */
void stashes_empty_all(struct store *st);

#endif
