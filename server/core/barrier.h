/* server/core/barrier.h: an instant at which no worker is amid a command or a transaction.
 *
 * One worker, the *leader*, wakes the others. Each waits between two commands until all have arrived,
 * and the leader lets them go on. A worker with a *half-done* write refuses instead: that is a
 * transaction, script or sliced command that has begun to run, and still has its keys.
 *
 * The thread of W calls these functions, between commands.
 */
#ifndef SERVER_CORE_BARRIER_H
#define SERVER_CORE_BARRIER_H

#include "server/core/worker.h"

/* Roughly how many writes are half-done. */
uint32_t barrier_half_done(const struct server *server);

/* True if all other workers wait for barrier_end. An attempt takes at most 20 ms. */
bool barrier_try(struct worker *w);
void barrier_end(struct worker *w);

/* W was woken: waits if there is a leader. */
void barrier_follow(struct worker *w);

/* Begins or ends a time in which no writing transaction starts, so that the half-done ones drain.
 * The calls come in pairs. The end wakes all workers. */
void barrier_drain(struct worker *w, bool begins);

/* Whether a writing transaction must wait. Once barrier_take_resume is true, it asks again. */
static inline bool
barrier_delays(struct worker *w)
{
	if (likely(load_relaxed(&w->server->barrier.drains) == 0))
		return false;
	w->barrier.has_delayed = true;
	return true;
}

bool barrier_take_resume(struct worker *w);

static inline void
barrier_count_half_done(struct worker *w, bool begins)
{
	store_relaxed(&w->barrier.half_done, w->barrier.half_done + (begins ? 1 : UINT32_MAX));
}

#endif
