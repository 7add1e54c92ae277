/* server/membership/idle.c: see idle.h. */
#include "server/membership/idle.h"

#include "base/atomics.h"
#include "server/core/worker.h"
#include "server/link/cluster.h"
#include "server/link/link.h"

#define IDLE_AFTER_MS 1000u

/* Four ticks are 80 ms: less than a gap that link_time takes for a stall, and less than the quarter
 * of a lease after which the keeper misses a worker's heartbeat. */
#define IDLE_TICKS 4u

/* Returns a number that changes whenever W does any work. */
static uint64_t
work_done(const struct worker *w)
{
	return counters_requests(&w->counters) + w->cluster->work_frames +
	    topology_epoch(w->cluster->topology);
}

static bool
is_waiting(const struct cluster_worker *cw)
{
	return cw->standing != CLUSTER_ANSWERS || cw->next != NULL || cw->stale != NULL ||
	    !LIST_EMPTY(&cw->waiters);
}

void
idle_update(struct worker *w)
{
	struct cluster_worker *cw = w->cluster;
	uint64_t work = work_done(w), now = link_now(w);

	if (work != cw->work_seen || is_waiting(cw) ||
	    topology_count(cw->topology) <= TOPOLOGY_NODES_SMALL)
		cw->worked_at = now;
	cw->work_seen = work;
	store_relaxed(&cw->idle, now - cw->worked_at >= IDLE_AFTER_MS);
}

bool
idle_needs_tick(const struct worker *w, uint64_t number)
{
	return number % IDLE_TICKS == 0 || !load_relaxed(&w->cluster->idle);
}
