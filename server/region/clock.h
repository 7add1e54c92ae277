/* server/region/clock.h: the times of changes, in nanoseconds since 1970. A node never gives one twice,
 * and never goes back unless region_clock_restart says so. Any thread may call the functions. */
#ifndef SERVER_REGION_CLOCK_H
#define SERVER_REGION_CLOCK_H

#include <stdbool.h>
#include <stdint.h>

/* Zeroed, it follows the wall clock. */
struct region_clock {
	uint64_t last; /* atomic: the latest time that was given or received */
	uint64_t boot; /* of region_clock_restart: the system's start was not later; 0 = unknown */
};

/* The system's wall clock. */
uint64_t region_wall(void);

/* Returns a time that is later than all before it, and not before the wall clock. */
uint64_t region_now(struct region_clock *c);

/* Another node has sent TIME. False, and nothing changes, if that is more than S ahead of the wall clock. */
bool region_clock_raise(struct region_clock *c, uint64_t time);

/* Whether the wall clock has jumped since the last call: forward by more than S, or back by more than
 * twice that. C continues from there. Only one thread may call it. */
bool region_clock_restart(struct region_clock *c);

#endif
