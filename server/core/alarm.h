/* server/core/alarm.h: a worker's timers, in milliseconds of worker_clock_ms.
 *
 * The driver is told only of the earliest alarm, so pending alarms cost requests nothing. The
 * worker's thread calls all functions.
 */
#ifndef SERVER_CORE_ALARM_H
#define SERVER_CORE_ALARM_H

#include <stdint.h>

struct worker;

/* Zeroed, it is not set. It must not move while it is set. */
struct alarm {
	/* Called once, between commands. It may set or free the alarm. */
	void (*ring)(struct alarm *alarm);

	/* alarm.c's own. */
	uint64_t at;
	struct alarm *child, *next, **place;
};

struct worker_alarms {
	struct alarm *first;
	uint64_t
	    armed_us; /* when the driver calls worker_adopt, as monotonic_us; 0 = it does not */
};

/* ALARM, which may be set already, rings when the clock reaches AT. */
void alarm_set(struct worker *w, struct alarm *alarm, uint64_t at);

/* Harmless if ALARM is not set. */
void alarm_cancel(struct worker *w, struct alarm *alarm);

/* W was woken: rings the alarms that are due. */
void alarms_ring(struct worker *w);

#endif
