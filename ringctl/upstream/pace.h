/* ringctl/upstream/pace.h: --rate, for any number of threads. */
#ifndef RINGCTL_UPSTREAM_PACE_H
#define RINGCTL_UPSTREAM_PACE_H

#include <stdbool.h>
#include <stddef.h>
#include <stdint.h>

/* Begins zeroed, except for RATE. */
struct pace {
	uint32_t rate;            /* keys per second; 0: no limit */
	_Atomic uint64_t next_ns; /* when the next key is due */
};

/* Returns how many keys, at most MOST, to read between two calls of pace_wait. */
size_t pace_step(const struct pace *p, size_t most);

/* Waits until COUNT more keys are allowed. Returns false if interrupt_pending(). */
bool pace_wait(struct pace *p, size_t count);

#endif
