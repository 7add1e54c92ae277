/* slab/stash.c: see stash.h. */
#include "slab/stash.h"

#include <stdlib.h>
#include <sys/param.h>

#include "slab/crew.h"
#include "slab/ghost.h"
#include "slab/split.h"
#include "slab/subclass.h"
#include "slab/unlink.h"

/* ---------------------------------------------------------------- updates */

bool
update_take_ghost(struct store *st, struct slab_class *c, struct queue_update update, bool main)
{
	const bool was_ghost = ghost_take(st, c, update.hash);

	c->n.ghost_hits += was_ghost;
	if (!main && !was_ghost && update.kind != UPDATE_COPY)
		split_note_arrival(st, c, update.kind == UPDATE_UNASKED);
	return main || was_ghost;
}

static void
update_apply(struct store *st, struct slab_class *c, struct queue_update update) REQUIRES(c->lock)
{
	if (update.kind >= UPDATE_REMOVAL) {
		c->n.deletes += update.kind == UPDATE_DELETION;
		if (item_dequeue_locked(st, c, update.ref))
			chunk_free_locked(st, c, update.ref);
		return;
	}
	ASSERT(item_detached(update.ref, item_at(st, update.ref)));
	if (item_is_orphan(item_at(st, update.ref)))
		chunk_free_locked(st, c, update.ref);
	else
		update_enqueue(st, c, update);
}

static void
stash_apply(struct store *st, struct slab_class *c, struct stash *s) REQUIRES(c->lock)
{
	const uint32_t posted = load_acquire(&s->posted);

	ASSERT(lock_is_held(&c->lock) && posted - s->applied <= STASH_UPDATES);
	if (posted == s->applied)
		return;
	for (uint32_t i = s->applied; i != posted; i++)
		update_apply(st, c, s->updates[i % STASH_UPDATES]);
	store_release(&s->applied, posted);
}

void
stashes_apply(struct store *st, struct slab_class *c)
{
	for (struct stash *s = c->stashes; s != NULL; s = s->next)
		stash_apply(st, c, s);
}

/* ---------------------------------------------------------------- sizes */

static bool
is_being_emptied(const struct store *st, const struct slab_class *c)
{
	const uint32_t moving = load_relaxed(&st->mover.page);

	return moving != NONE && load_relaxed(&st->page_class[moving]) == c->id;
}

/* Free chunks must be counted exactly while a page leaves C, while its pool refuses writes, and
 * during a load that exceeds the limit. A crew empties its stashes before it makes room. */
static uint32_t
size_for(const struct store *st, const struct slab_class *c) REQUIRES(c->lock)
{
	const uint64_t used = subclass_mean_used(st, c);
	uint64_t size = used / st->stash_unit;

	if (size < STASH_MOST && !class_is_full(st, c))
		size =
		    MAX(size, MIN(used / st->stash_unit_roomy, c->per_page / st->options.threads));
	if (size < STASH_LEAST || load_relaxed(&c->pool->full_at) != 0 ||
	    (st->overdraft.is_open && !crew_is_sharing()) || is_being_emptied(st, c))
		return 0;
	return size < STASH_MOST ? (uint32_t)size : STASH_MOST;
}

void
stash_renew(struct store *st, struct slab_class *c)
{
	struct stash *s = stash_of(st, c);
	const uint32_t size = size_for(st, c);

	if (s == NULL) {
		if (size == 0 || (s = aligned_alloc(CACHE_LINE, sizeof(*s))) == NULL)
			return;
		*s = (struct stash){.next = c->stashes};
		store_relaxed(&c->stashes, s);
		thread_counters(st)->classes[c->id].stash = s;
	}
	stash_apply(st, c, s);
	store_relaxed(&s->size, size);
}

/* ---------------------------------------------------------------- chunks */

static void
stash_rewind(struct stash *s)
{
	if (s->taken == s->filled)
		s->taken = s->filled = 0;
}

__attribute__((noinline)) uint32_t
stash_refill(struct store *st, struct slab_class *c, bool may_grow)
{
	struct stash *s;
	uint32_t ref = 0;

	lock_take(&c->lock);
	stash_visit(st, c);
	if (may_grow || c->roomy != NONE)
		ref = chunk_take_locked(st, c);
	if ((s = stash_of(st, c)) != NULL) {
		stash_rewind(s);
		while (s->filled + 1 < s->size && c->roomy != NONE)
			store_relaxed(&s->chunks[s->filled++], chunk_take_locked(st, c));
	}
	lock_release(&c->lock);
	return ref;
}

uint32_t
chunk_take_stashed(struct store *st, struct slab_class *c)
{
	const uint32_t ref = stash_take(st, c);

	return ref != 0 ? ref : stash_refill(st, c, true);
}

/* A stash has a size only while no page of its class is being emptied. */
bool
stash_keep(struct store *st, struct slab_class *c, uint32_t ref)
{
	struct stash *s = stash_of(st, c);
	struct piece *chunk = piece_at(st, ref);

	stash_rewind(s);
	if (s->filled >= s->size)
		return false;
	store_relaxed(&chunk->nkey, (uint8_t)0);
	store_relaxed(&chunk->kind, (uint16_t)CHUNK_FREE);
	fence_stores_after(item_at(st, ref)->version); /* as in class_take */
	store_relaxed(&s->chunks[s->filled++], ref);
	return true;
}

bool
stashes_empty_locked(struct store *st, struct slab_class *c)
{
	const uint64_t used = c->used;

	for (struct stash *s = c->stashes; s != NULL; s = s->next) {
		store_relaxed(&s->size, 0u);
		stash_apply(st, c, s);
		for (uint32_t i = s->filled; i-- > 0 && load_relaxed(&s->chunks[i]) != 0;) {
			const uint32_t ref =
			    __atomic_exchange_n(&s->chunks[i], 0u, __ATOMIC_RELAXED);

			if (ref != 0)
				chunk_free_locked(st, c, ref);
		}
	}
	return c->used < used;
}

bool
stashes_empty(struct store *st, struct slab_class *c)
{
	bool has_freed;

	if (load_relaxed(&c->stashes) == NULL)
		return false;
	lock_take(&c->lock);
	has_freed = stashes_empty_locked(st, c);
	lock_release(&c->lock);
	return has_freed;
}

void
stashes_empty_all(struct store *st)
{
	for (uint32_t id = 1; id <= classes_made(st); id++)
		(void)stashes_empty(st, &st->classes[id]);
}
