/* server/core/lease.h: until when a node may answer for keys that it owns. Other nodes get them when the time is over.
 *
 * A thread may stand still at any moment, for any time. So it looks at the lease after it has executed what it answers, and
 * before the first byte leaves. Between look and send nothing can go wrong: the request had come before the look, so the
 * answer was true while its client waited. */
#ifndef SERVER_CORE_LEASE_H
#define SERVER_CORE_LEASE_H

#include <stdbool.h>
#include <stdint.h>

#include "base/atomics.h"
#include "base/monotonic.h"
#include "cluster/agreement/serve.h"

/* Another process writes it: see server/keeper/page.h. */
struct answer_lease {
	uint64_t epoch; /* atomic: of the topology to which it belongs */
	uint64_t until; /* atomic: see answer_clock; UINT64_MAX = for ever, and no vote
			 * can end it */
};

/* Nanoseconds on a clock that also runs while the machine sleeps (CLOCK_BOOTTIME, clock_gettime(2)). */
static inline uint64_t
answer_clock(void)
{
	return clock_read_ns(CLOCK_BOOTTIME);
}

/* Whether answers by the topology of EPOCH may leave. They may not from LIMIT on, unless that is 0. */
static inline bool
answer_may_leave_before(const struct answer_lease *l, uint64_t epoch, uint64_t limit)
{
	/* The order pairs with that of keeper_page. */
	const uint64_t until = load_acquire(&l->until), lease_epoch = load_relaxed(&l->epoch);
	const uint64_t now = answer_clock();

	return serve_may_send(epoch, lease_epoch, until, now) && (limit == 0 || now < limit);
}

static inline bool
answer_may_leave(const struct answer_lease *l, uint64_t epoch)
{
	return answer_may_leave_before(l, epoch, 0);
}

#endif
