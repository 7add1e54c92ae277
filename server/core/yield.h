/* server/core/yield.h: lets other threads have a worker's core between two slices of long work.
 *
 * A worker with slices left never sleeps. A client or peer that is woken on its core can then wait
 * for the kernel's next tick, typically 4 ms, even while another core is idle.
 *
 * A thread that never sleeps either keeps the core for a whole tick in return for one slice. So a
 * worker that keeps losing its core for that long stops yielding for a while.
 *
 * Only the worker's thread calls these functions. Times are those of monotonic_us.
 */
#ifndef SERVER_CORE_YIELD_H
#define SERVER_CORE_YIELD_H

#include <stdbool.h>
#include <stdint.h>

#include "base/assert.h"

struct yield {
	bool is_due;     /* this turn has done a slice */
	uint64_t next;   /* no yield before this time */
	uint64_t repaid; /* when the long yields so far are made up for */
};

void yield_core(struct yield *y);

/* For drivers, after the replies of a turn have reached the kernel. */
static inline void
yield_if_due(struct yield *y)
{
	if (unlikely(y->is_due))
		yield_core(y);
}

#endif
