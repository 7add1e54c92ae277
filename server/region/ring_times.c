/* server/region/ring_times.c: see ring_times.h. */
#include "server/region/ring_times.h"

#include <stdlib.h>

#include "base/assert.h"
#include "cluster/arcs.h"

void
ring_times_fini(struct ring_times *t)
{
	free(t->steps);
	*t = (struct ring_times){0};
}

bool
ring_times_append(struct ring_times *t, uint64_t end, uint64_t time)
{
	ASSERT(end <= RING_SPACE && end > (t->count > 0 ? t->steps[t->count - 1].end : 0));
	if (t->count > 0 && t->steps[t->count - 1].time == time) {
		t->steps[t->count - 1].end = end;
		return true;
	}
	if (t->count == t->room) {
		const size_t room = t->room > 0 ? 2 * t->room : 4;
		struct ring_step *steps = reallocarray(t->steps, room, sizeof(*steps));

		if (steps == NULL)
			return false;
		t->steps = steps;
		t->room = room;
	}
	t->steps[t->count++] = (struct ring_step){end, time};
	return true;
}

static struct ring_step
step_of(const struct ring_times *t, size_t i)
{
	return i < t->count ? t->steps[i] : (struct ring_step){RING_SPACE, RING_TIME_NONE};
}

uint64_t
ring_times_at(const struct ring_times *t, uint32_t point)
{
	size_t low = 0, high = t->count;

	while (low < high) {
		const size_t middle = low + (high - low) / 2;

		if (t->steps[middle].end <= point)
			low = middle + 1;
		else
			high = middle;
	}
	return step_of(t, low).time;
}

uint64_t
ring_times_lowest(const struct ring_times *t)
{
	uint64_t lowest = RING_TIME_NONE;

	for (size_t i = 0; i < t->count; i++)
		if (t->steps[i].time < lowest)
			lowest = t->steps[i].time;
	return lowest;
}

uint64_t
ring_times_highest(const struct ring_times *t)
{
	uint64_t highest = ring_times_lowest(t);

	for (size_t i = 0; i < t->count; i++)
		if (t->steps[i].time != RING_TIME_NONE && t->steps[i].time > highest)
			highest = t->steps[i].time;
	return highest;
}

/* Replaces TO with MADE if that IS_WHOLE. */
static bool
conclude(struct ring_times *to, struct ring_times *made, bool is_whole)
{
	ring_times_fini(is_whole ? to : made);
	if (is_whole)
		*to = *made;
	return is_whole;
}

bool
ring_times_combine(struct ring_times *to, const struct ring_times *a, const struct ring_times *b,
    ring_time_rule *rule, const void *context)
{
	struct ring_times made = {0};
	bool is_whole = true;
	size_t i = 0, j = 0;

	for (uint64_t end = 0; end < RING_SPACE && is_whole;) {
		const struct ring_step x = step_of(a, i), y = step_of(b, j);

		end = x.end < y.end ? x.end : y.end;
		is_whole = ring_times_append(&made, end, rule(context, x.time, y.time));
		i += x.end == end;
		j += y.end == end;
	}
	return conclude(to, &made, is_whole);
}

uint64_t
ring_time_replaced(const void *context UNUSED, uint64_t a, uint64_t b)
{
	return b != RING_TIME_NONE ? b : a;
}

uint64_t
ring_time_within(const void *context UNUSED, uint64_t a, uint64_t b)
{
	return b != RING_TIME_NONE ? a : RING_TIME_NONE;
}

bool
ring_times_copy(struct ring_times *to, const struct ring_times *from)
{
	return ring_times_combine(to, from, from, ring_time_within, NULL);
}

bool
ring_times_of(struct ring_times *to, const struct topology *topology,
    uint64_t (*time_at)(const void *context, uint32_t point), const void *context)
{
	struct ring_times made = {0};
	struct arcs arcs = arcs_of(topology, topology);
	bool is_whole =
	    topology != NULL || ring_times_append(&made, RING_SPACE, time_at(context, 0));

	while (topology != NULL && is_whole && arcs_next(&arcs))
		is_whole =
		    ring_times_append(&made, arcs.end, time_at(context, (uint32_t)arcs.begin));
	return conclude(to, &made, is_whole);
}

void
ring_times_write(struct buffer *to, const struct ring_times *t)
{
	for (size_t i = 0; i < t->count; i++) {
		buffer_append_u64(to, t->steps[i].end);
		buffer_append_u64(to, t->steps[i].time);
	}
}

bool
ring_times_read(struct slice bytes, struct ring_times *to)
{
	struct ring_step step;
	bool is_valid = true;

	ring_times_fini(to);
	for (uint64_t begin = 0; is_valid && bytes.len > 0; begin = step.end) {
		step.end = 0;
		is_valid = slice_take_u64(&bytes, &step.end) &&
		    slice_take_u64(&bytes, &step.time) && step.end > begin &&
		    step.end <= RING_SPACE &&
		    (step.time <= INT64_MAX || step.time == RING_TIME_NONE) &&
		    ring_times_append(to, step.end, step.time);
	}
	if (!is_valid)
		ring_times_fini(to);
	return is_valid;
}
