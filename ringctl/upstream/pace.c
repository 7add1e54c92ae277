/* ringctl/upstream/pace.c: see pace.h. */
#include "ringctl/upstream/pace.h"

#include <stdatomic.h>

#include "ringctl/ringctl.h"
#include "ringctl/upstream/interrupt.h"

#define STEPS_PER_SECOND 10u
#define NAP_MS           100u
#define NS_PER_MS        UINT64_C(1000000)

size_t
pace_step(const struct pace *p, size_t most)
{
	const size_t step = p->rate / STEPS_PER_SECOND;

	return p->rate == 0 || step > most ? most : step > 0 ? step : 1;
}

/* Time that was not used earns no credit, so a pause is not followed by a burst. */
bool
pace_wait(struct pace *p, size_t count)
{
	const uint64_t share = p->rate > 0 ? count * 1000 * NS_PER_MS / p->rate : 0;
	uint64_t now = monotonic_ns(), next = atomic_load(&p->next_ns), turn;

	do
		turn = next > now ? next : now;
	while (!atomic_compare_exchange_weak(&p->next_ns, &next, turn + share));
	for (; !interrupt_pending(); now = monotonic_ns()) {
		const uint64_t ms = p->rate > 0 && turn > now ? (turn - now) / NS_PER_MS : 0;

		if (ms == 0)
			return true;
		rest(ms < NAP_MS ? (unsigned)ms : NAP_MS);
	}
	return false;
}
