/* slab/maintenance.c: what the maintenance thread does in a slice, and how other threads ask it for
 * work.
 *
 * The store starts no thread. Its owner lets one call store_maintenance as often as that asks for;
 * other threads wake it where a request would have to wait for the system, for readers, or for work
 * that another request caused.
 */
#include "slab/maintenance.h"
#include <sched.h>

#include "slab/balance/balance.h"
#include "slab/balance/vacant.h"
#include "slab/budget.h"
#include "slab/compact.h"
#include "slab/compress/dictionary.h"
#include "slab/compress/hooks.h"
#include "slab/expire.h"
#include "slab/flush_marks.h"
#include "slab/ghost.h"
#include "slab/index.h"
#include "slab/quota/slot.h"
#include "slab/release.h"
#include "slab/sampling/sampled.h"
#include "slab/seqno.h"
#include "slab/stash.h"
#include "slab/thread.h"

#define FREED_SLICE 4096u /* pieces of released values that a slice of maintenance frees */

/* Prefaults what will be used next, so that no request has to wait for the system. Requests have
 * faulted in what they have used already. */
static void
memory_prefault(struct store *st)
{
	size_t used, ahead, ready;

	store_relaxed(&st->prefault_requested, false);
	index_prefault(st);
	used = (size_t)load_relaxed(&st->pages_made) << st->page_shift;
	ahead = pages_prefault_size(st);
	ready = page_pool_ready(st);
	ahead = ahead > ready ? ahead - ready : 0;
	reserve_touched(&st->arena, used);
	if (reserve_grow(&st->arena, used + ahead + READ_MARGIN))
		reserve_prefault(&st->arena, used, ahead);
}

/* It leaves the arena's count of prefaulted bytes to memory_prefault, which then finds them there. */
void
store_prefault(struct store *st)
{
	const size_t used = (size_t)load_relaxed(&st->pages_made) << st->page_shift;
	const size_t ahead = pages_prefault_size(st);

	if (reserve_grow(&st->arena, used + ahead))
		reserve_touch(&st->arena, used, ahead);
}

void
store_waker_set(struct store *st, store_waker *wake, void *context)
{
	/* Another thread may just be calling the old waker, and still need the old context. */
	if (wake != NULL)
		store_relaxed(&st->wake_context, context);
	store_release(&st->wake, wake);
}

bool
maintenance_wake(const struct store *st)
{
	store_waker *wake = load_acquire(&st->wake);

	if (wake != NULL)
		wake(load_relaxed(&st->wake_context));
	return wake != NULL;
}

bool
prefault_request(struct store *st)
{
	if (load_relaxed(&st->wake) == NULL)
		return false;
	if (!load_relaxed(&st->prefault_requested)) {
		store_relaxed(&st->prefault_requested, true);
		(void)maintenance_wake(st);
	}
	return true;
}

void
prefault_forgo(struct store *st)
{
	const size_t used = ((size_t)load_relaxed(&st->pages_made) + 1) << st->page_shift;

	if (!st->huge_pages)
		reserve_defer(&st->arena, used, pages_prefault_size(st) + st->page_size);
}

/* Once a second, because threads that have stopped writing to a class would keep their stashes. */
static void
empty_stashes(struct store *st)
{
	const uint32_t now = load_relaxed(&st->now);

	if (load_relaxed(&st->stashes_emptied) == now)
		return;
	store_relaxed(&st->stashes_emptied, now);
	stashes_empty_all(st);
}

unsigned
store_maintenance(struct store *st)
{
	unsigned delay, sweeps, moves;
	bool freed;

	ASSERT(thread_number != 0);
	seqno_note(st);
	empty_stashes(st);
	compressor_maintenance(st);
	vacant_maintenance(st);
	memory_prefault(st);
	freed = lazyfree_some(st, FREED_SLICE);
	if (freed)
		(void)sched_yield(); /* a worker may be waiting for this core */
	delay = freed ? 0 : expire_maintenance(st);
	if ((sweeps = sweep_maintenance(st)) < delay)
		delay = sweeps;
	if (lock_try(&st->grow_lock)) {
		ghost_grow(st);
		lock_release(&st->grow_lock);
	}
	sampled_maintenance(st);
	codec_maintenance(st);
	if (budget_maintenance(st))
		delay = 0;
	quota_free_replaced(st);
	if (strays_maintenance(st))
		delay = 0;
	if (compact_maintenance(st))
		delay = 0;
	moves = balance_maintenance(st);
	return delay < moves ? delay : moves;
}
