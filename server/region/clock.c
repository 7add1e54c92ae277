/* server/region/clock.c: see clock.h. Callers order their changes with locks, so LAST needs no order of its own. */
#include "server/region/clock.h"

#include "base/atomics.h"
#include "base/monotonic.h"
#include "server/region/rules.h"

uint64_t
region_wall(void)
{
	return clock_read_ns(CLOCK_REALTIME);
}

uint64_t
region_now(struct region_clock *c)
{
	const uint64_t wall = region_wall();
	uint64_t last = load_relaxed(&c->last), next;

	do {
		next = region_next_time(last, wall);
	} while (!__atomic_compare_exchange_n(
	    &c->last, &last, next, true, __ATOMIC_RELAXED, __ATOMIC_RELAXED));
	return next;
}

bool
region_clock_raise(struct region_clock *c, uint64_t time)
{
	if (time <= load_relaxed(&c->last))
		return true;
	if (time > region_wall() + REGION_SKEW)
		return false;
	raise_relaxed(&c->last, time);
	return true;
}

/* Before a jump forward, changes got times that a follower's own flush may have passed. The two
 * readings of the uptime enclose that of the wall clock, so a pause of this thread is no jump. */
static bool
has_jumped_forward(struct region_clock *c)
{
	const uint64_t before = clock_read_ns(CLOCK_BOOTTIME), wall = region_wall();
	const uint64_t after = clock_read_ns(CLOCK_BOOTTIME), boot = c->boot;

	c->boot = wall - before;
	return boot != 0 && (int64_t)(wall - after - boot) > (int64_t)REGION_SKEW;
}

/* A received time may be S ahead, so only more than twice that shows a jump back. */
bool
region_clock_restart(struct region_clock *c)
{
	const bool has_jumped = has_jumped_forward(c);
	const uint64_t last = load_relaxed(&c->last), wall = region_wall();

	if (last <= wall + 2 * REGION_SKEW)
		return has_jumped;
	store_relaxed(&c->last, wall);
	return true;
}
