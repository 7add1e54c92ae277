/* base/monotonic.h: reads the system's clocks. Any thread. */
#ifndef BASE_MONOTONIC_H
#define BASE_MONOTONIC_H

#include <stdint.h>
#include <time.h>

#include "base/assert.h"

/* Nanoseconds on CLOCK, one of the clocks of clock_gettime(2). */
static inline uint64_t
clock_read_ns(clockid_t clock)
{
	struct timespec ts;

	ASSERT(clock_gettime(clock, &ts) == 0);
	return (uint64_t)ts.tv_sec * 1000000000u + (uint64_t)ts.tv_nsec;
}

/* The monotonic clock, for timeouts and durations. */
static inline uint64_t
monotonic_ns(void)
{
	return clock_read_ns(CLOCK_MONOTONIC);
}

static inline uint64_t
monotonic_us(void)
{
	return monotonic_ns() / 1000;
}

static inline uint64_t
monotonic_ms(void)
{
	return monotonic_ns() / 1000000;
}

/* Unix time, which can step. */
static inline uint64_t
realtime_ms(void)
{
	return clock_read_ns(CLOCK_REALTIME) / 1000000;
}

#endif
