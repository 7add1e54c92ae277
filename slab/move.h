/* slab/move.h: moving a page from one class to another (move.c). One page is emptied at a time;
 * MOVE guards that.
 */
#ifndef SLAB_MOVE_H
#define SLAB_MOVE_H

#include "base/atomics.h"
#include "slab/class.h"

/* Begins to move a page of class FROM to class TO (0 = the pool, and the system if the store is
 * above its limit). False = FROM has no page to give, or LEAVING_MAX pages wait already. No move
 * may be under way. */
bool move_start(struct store *st, uint32_t from, uint32_t to) REQUIRES(st->mover.lock);

/* Whether the last move gave its page up within this second, and no page has arrived since: the
 * same chunks would be busy again. */
static inline bool
mover_gave_up(const struct store *st) REQUIRES(st->mover.lock)
{
	return st->mover.gave_up == load_relaxed(&st->now) + 1;
}

enum move_state {
	MOVE_UNDER_WAY,
	MOVE_LEFT,    /* the page is empty and has left its class */
	MOVE_GIVEN_UP /* chunks of the page stayed busy; it is an ordinary page again */
};

/* Empties chunks of the page being moved, up to BUDGET units of work (thread_worked) and one chunk
 * more. MAINTENANCE: the maintenance thread calls. What takes long is left to that thread, which is
 * woken for it. When the page has left its class, the maintenance thread is woken to wait for its
 * readers; in a store without one this call waits for them. */
enum move_state move_step(struct store *st, unsigned budget, bool maintenance)
    REQUIRES(st->mover.lock);

/* Takes the empty PAGE, which is not listed as having room, out of C. It goes to class TO (0 = the
 * pool) once its readers are gone. Fewer than LEAVING_ROOM pages may be waiting. */
void move_send(struct store *st, struct slab_class *c, uint32_t page, uint32_t to)
    REQUIRES(st->mover.lock, c->lock);

/* Hands over the pages whose readers are gone; true = class TO got one of them. */
bool move_arrivals(struct store *st, uint32_t to) REQUIRES(st->mover.lock);

/* Waits for the readers of the pages up to number LEFT (struct leaving). The maintenance thread
 * calls it without MOVE, so that other threads can go on; a thread that has no other way to a chunk
 * calls it with MOVE. No other lock but JOIN may be held. */
void move_await(struct store *st, uint64_t left);

#endif
