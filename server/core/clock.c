/* server/core/clock.c: see clock.h. now = monotonic - monotonic_zero + shift; the wall clock is taken anew only where
 * it differs by two units or more from what we count, so that the two clocks' ticks, which fall at different
 * fractions of a unit, never make a moment waver. */
#include "server/core/clock.h"

#include <time.h>

#include "base/assert.h"

#define NS_PER_MS    1000000
#define OFFSET_TRIES 8

/* The wall clock minus the monotonic clock, in milliseconds. A thread that is preempted between its
 * readings tries again. */
static int64_t
wall_offset_ms(void)
{
	int64_t before, wall, after;
	int tries = 0;

	do {
		before = (int64_t)monotonic_ns();
		wall = (int64_t)clock_read_ns(CLOCK_REALTIME);
		after = (int64_t)monotonic_ns();
	} while (after - before > NS_PER_MS / 4 && ++tries < OFFSET_TRIES);
	return (wall - after) / NS_PER_MS;
}

/* Truncating would let two nodes disagree by two seconds about when an item expires. */
static int64_t
nearest_second(int64_t ms)
{
	return (ms + (ms < 0 ? -500 : 500)) / 1000;
}

static void
start(struct clock *c, int64_t monotonic_zero, int64_t epoch_ms, uint32_t begin)
{
	*c = (struct clock){
	    .now = begin,
	    .wall_zero = nearest_second(epoch_ms),
	    .epoch_ms = epoch_ms,
	    .monotonic_zero = monotonic_zero,
	    .begin = begin,
	};
}

void
clock_init(struct clock *c, uint32_t begin)
{
	const int64_t zero = ((int64_t)(monotonic_ms() / 1000) - (int64_t)begin) * 1000;

	start(c, zero, zero + wall_offset_ms(), begin);
}

void
clock_resume(struct clock *c, int64_t epoch_ms, uint32_t least)
{
	const int64_t zero = epoch_ms - wall_offset_ms();
	const int64_t now = ((int64_t)monotonic_ms() - zero) / 1000;

	if (now < least || now > UINT32_MAX)
		clock_init(c, least);
	else
		start(c, zero, epoch_ms, (uint32_t)now);
}

/* What the clock would show if it were never paused or held back, in milliseconds. */
static int64_t
running_ms(const struct clock *c)
{
	return (int64_t)monotonic_ms() - c->monotonic_zero + load_relaxed(&c->shift) * 1000;
}

static void
follow(int64_t *field, int64_t value)
{
	const int64_t old = load_relaxed(field);

	if (value - old >= 2 || old - value >= 2)
		store_relaxed(field, value);
}

static void
follow_wall(struct clock *c)
{
	const int64_t epoch_ms = c->monotonic_zero + wall_offset_ms();

	follow(&c->epoch_ms, epoch_ms);
	follow(&c->wall_zero, nearest_second(epoch_ms));
}

static void
advance(struct clock *c, int64_t seconds)
{
	const uint32_t now = seconds < 0 ? 0
	    : seconds < UINT32_MAX       ? (uint32_t)seconds
					 : UINT32_MAX;
	uint32_t old = clock_now(c);

	while (old < now &&
	    !__atomic_compare_exchange_n(
		&c->now, &old, now, true, __ATOMIC_RELAXED, __ATOMIC_RELAXED))
		;
}

uint32_t
clock_catch_up(struct clock *c)
{
	if (!load_relaxed(&c->paused))
		advance(c, running_ms(c) / 1000);
	return clock_now(c);
}

uint32_t
clock_tick(struct clock *c)
{
	follow_wall(c);
	return clock_catch_up(c);
}

uint64_t
clock_ms(const struct clock *c)
{
	const int64_t least = clock_now(c) * INT64_C(1000);
	const int64_t ms = unlikely(load_relaxed(&c->paused)) ? least + load_relaxed(&c->paused_ms)
							      : running_ms(c);

	return (uint64_t)(ms > least ? ms : least);
}

uint32_t
clock_uptime(const struct clock *c)
{
	return clock_now(c) - c->begin;
}

uint32_t
clock_exptime(const struct clock *c, int64_t exptime)
{
	int64_t at;

	if (exptime == 0)
		return 0;
	if (exptime < 0)
		return 1;
	if (exptime > CLOCK_RELATIVE_MAX)
		at = exptime - load_relaxed(&c->wall_zero);
	else
		at = exptime + (int64_t)clock_now(c);
	if (at < 1)
		return 1;
	return at < UINT32_MAX ? (uint32_t)at : UINT32_MAX;
}

void
clock_shift(struct clock *c, int64_t seconds)
{
	int64_t now = (int64_t)clock_now(c) + seconds;

	(void)add_relaxed(&c->shift, seconds);
	advance(c, now);
}

void
clock_pause(struct clock *c, bool pause)
{
	const uint64_t within = clock_ms(c) - clock_now(c) * UINT64_C(1000);

	store_relaxed(&c->paused_ms, within < 1000 ? (uint32_t)within : 999u);
	store_relaxed(&c->paused, pause);
}
