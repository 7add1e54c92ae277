/* slab/release.c: frees items that nobody holds any more.
 *
 * Large values take time to free: they may have thousands of pieces. So a thread that unlinks one
 * with a stripe locked frees it after the unlock (thread_deferred). And a request frees only
 * FREED_MOST pieces of a value; the item with the others goes on the list LAZYFREE of the store,
 * which the maintenance thread frees, or an allocation that needs pieces. The nodes of a tree are
 * treated like pieces.
 */
#include <limits.h>
#include <sched.h>

#include "slab/class.h"
#include "slab/large.h"
#include "slab/maintenance.h"
#include "slab/ref.h"
#include "slab/release.h"
#include "slab/tree/node.h"

#define FREED_MOST  512u    /* pieces that a request frees of one value */
#define YIELDS_MOST 100000u /* while another thread frees a slice */

_Thread_local uint32_t thread_deferred;

/* Drops a hold; true = it was the last. Release: this thread has read or written what it wanted;
 * acquire: the last holder frees the item after all of them have. */
static bool
hold_release(struct item *it)
{
	uint32_t holds;

	if (!vlen_pinnable(it->vlen))
		return true;
	holds = __atomic_fetch_sub(&item_aux(it)->references, 1, __ATOMIC_ACQ_REL);
	ASSERT(holds > 0);
	return holds == 1;
}

/* Puts a large item that nobody holds on the list of those that are freed later. */
static void
lazyfree_push(struct store *st, uint32_t ref)
{
	uint32_t first = load_relaxed(&st->lazyfree);

	ASSERT(item_is_large(item_at(st, ref)));
	do
		store_relaxed(&item_at(st, ref)->next, first);
	while (!__atomic_compare_exchange_n(
	    &st->lazyfree, &first, ref, true, __ATOMIC_RELEASE, __ATOMIC_RELAXED));
}

/* Frees an item that nobody holds, with up to MOST of its pieces, and returns how many these were.
 * If pieces are left, the item is freed later. */
static unsigned
item_free_some(struct store *st, uint32_t ref, unsigned most)
{
	struct item *it = item_at(st, ref);
	struct aux *aux = item_is_large(it) ? item_aux(it) : NULL;
	unsigned n = aux != NULL ? pieces_free(st, &aux->piece, most) : 0;

	if (item_is_tree(it))
		n += nodes_free(st, &item_tree(it)->root, most - n);
	if ((aux != NULL && aux->piece != 0) || (item_is_tree(it) && item_tree(it)->root != 0))
		lazyfree_push(st, ref);
	else
		chunk_free(st, ref);
	return n;
}

static void
item_free(struct store *st, uint32_t ref)
{
	bool maintenance = load_relaxed(&st->wake) != NULL;

	if (item_free_some(st, ref, maintenance ? FREED_MOST : UINT_MAX) == FREED_MOST)
		(void)maintenance_wake(st);
}

bool
lazyfree_some(struct store *st, unsigned most)
{
	uint32_t first, next;

	if (load_acquire(&st->lazyfree) == 0)
		return false;
	(void)add_relaxed(&st->freeing, 1);
	/* Acquire: the threads that put these items here are done with them. This takes the whole
	 * list: an item taken alone could be freed and come back meanwhile, with another
	 * successor. Release: lazyfree_catch_up sees FREEING if it sees the empty list. */
	first = __atomic_exchange_n(&st->lazyfree, 0u, __ATOMIC_ACQ_REL);
	for (uint32_t ref = first; ref != 0; ref = next) {
		next = load_relaxed(&item_at(st, ref)->next);
		if (most > 0)
			most -= item_free_some(st, ref, most);
		else
			lazyfree_push(st, ref);
	}
	(void)__atomic_fetch_sub(&st->freeing, 1, __ATOMIC_RELEASE);
	return first != 0;
}

void
lazyfree_catch_up(struct store *st, unsigned most)
{
	for (unsigned yields = 0; yields < YIELDS_MOST && !lazyfree_some(st, most); yields++) {
		if (load_acquire(&st->freeing) == 0 && load_relaxed(&st->lazyfree) == 0)
			break;
		(void)sched_yield();
	}
}

void
item_release(struct store *st, uint32_t ref)
{
	if (hold_release(item_at(st, ref)))
		item_free(st, ref);
}

void
item_release_later(struct store *st, uint32_t ref)
{
	struct item *it = item_at(st, ref);

	if (!hold_release(it))
		return;
	if (!item_is_large(it)) {
		chunk_free(st, ref);
		return;
	}
	store_relaxed(&it->next, thread_deferred);
	thread_deferred = ref;
}

void
deferred_free_all(struct store *st)
{
	while (thread_deferred != 0) {
		uint32_t ref = thread_deferred;

		thread_deferred = load_relaxed(&item_at(st, ref)->next);
		item_free(st, ref);
	}
}
