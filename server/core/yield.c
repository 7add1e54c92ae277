/* server/core/yield.c: see yield.h. */
#include "server/core/yield.h"

#include <sched.h>

#include "base/monotonic.h"

#define INTERVAL_US 100u
#define LONG_US     1000u

/* Long yields take at most one part in SHARE of the time, after a first BURST_US. */
#define SHARE    10u
#define BURST_US UINT64_C(10000)

void
yield_core(struct yield *y)
{
	const uint64_t began = monotonic_us();
	uint64_t took;

	y->is_due = false;
	if (began < y->next || began + SHARE * BURST_US < y->repaid)
		return;
	(void)sched_yield();
	took = monotonic_us() - began;
	y->next = began + took + INTERVAL_US;
	if (took >= LONG_US)
		y->repaid = (y->repaid > began ? y->repaid : began) + SHARE * took;
}
