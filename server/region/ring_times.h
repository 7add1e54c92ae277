/* server/region/ring_times.h: a time for each point of the ring, as steps. A point may have none, so this
 * also serves as a set of ranges. Zeroed, it has no time anywhere. All functions are pure.
 *
 * A function that returns false has run out of memory, and has left its result as it was.
 */
#ifndef SERVER_REGION_RING_TIMES_H
#define SERVER_REGION_RING_TIMES_H

#include <stdbool.h>
#include <stddef.h>
#include <stdint.h>

#include "base/buffer.h"

#define RING_TIME_NONE UINT64_MAX

struct topology;

/* The points from the END of the step before, or from 0, up to but not including END. */
struct ring_step {
	uint64_t end, time;
};

/* Neighbours have different times. Points after the last step have none. */
struct ring_times {
	struct ring_step *steps;
	size_t count, room;
};

void ring_times_fini(struct ring_times *t);

/* Gives TIME to the points after the last step, up to END, which is at most RING_SPACE. */
bool ring_times_append(struct ring_times *t, uint64_t end, uint64_t time);

uint64_t ring_times_at(const struct ring_times *t, uint32_t point);

/* Of the points that have a time. RING_TIME_NONE if there is none. */
uint64_t ring_times_lowest(const struct ring_times *t);
uint64_t ring_times_highest(const struct ring_times *t);

bool ring_times_copy(struct ring_times *to, const struct ring_times *from);

/* Gives each point of TO what RULE makes of its times in A and B. TO may be one of them. */
typedef uint64_t ring_time_rule(const void *context, uint64_t a, uint64_t b);
bool ring_times_combine(struct ring_times *to, const struct ring_times *a,
    const struct ring_times *b, ring_time_rule *rule, const void *context);

/* A rule without a context: A, at the points where B has a time. */
ring_time_rule ring_time_within;

/* A rule without a context: B where it has a time, and otherwise A. */
ring_time_rule ring_time_replaced;

/* Gives each range of TOPOLOGY the time that TIME_AT returns for one of its points. If TOPOLOGY is NULL,
 * the whole ring is one range. */
bool ring_times_of(struct ring_times *to, const struct topology *topology,
    uint64_t (*time_at)(const void *context, uint32_t point), const void *context);

/* The steps as pairs of numbers. If BYTES are malformed or memory is out, TO is left empty. */
void ring_times_write(struct buffer *to, const struct ring_times *t);
bool ring_times_read(struct slice bytes, struct ring_times *to);

#endif
