/* t/region/test_ring_times.c: times for the points of the ring, compared with plain arrays. */
#include <criterion/criterion.h>

#include "cluster/arcs.h"
#include "server/region/ring_times.h"
#include "t/lib/random.h"

#define CELLS 16u
#define CELL  (RING_SPACE / CELLS)

static void
check(const struct ring_times *t, const uint64_t times[CELLS])
{
	uint64_t lowest = RING_TIME_NONE, highest = RING_TIME_NONE;

	for (unsigned i = 0; i < CELLS; i++) {
		cr_assert_eq(ring_times_at(t, (uint32_t)(i * CELL)), times[i]);
		cr_assert_eq(ring_times_at(t, (uint32_t)((i + 1) * CELL - 1)), times[i]);
		if (times[i] < lowest)
			lowest = times[i];
		if (times[i] != RING_TIME_NONE && (highest == RING_TIME_NONE || times[i] > highest))
			highest = times[i];
	}
	cr_assert_eq(ring_times_lowest(t), lowest);
	cr_assert_eq(ring_times_highest(t), highest);
	for (size_t i = 1; i < t->count; i++)
		cr_assert_neq(t->steps[i].time, t->steps[i - 1].time);
}

/* The steps may end before the ring does. */
static void
fill(struct random_state *r, struct ring_times *t, uint64_t times[CELLS])
{
	const uint64_t cells = random_below(r, CELLS + 1);

	for (unsigned i = 0; i < CELLS; i++) {
		times[i] =
		    i < cells && random_below(r, 4) > 0 ? random_below(r, 3) : RING_TIME_NONE;
		if (i < cells)
			cr_assert(ring_times_append(t, (i + 1) * CELL, times[i]));
	}
}

static uint64_t
weighted_sum(const void *weight, uint64_t a, uint64_t b)
{
	return a % 7 * *(const uint64_t *)weight + b % 7;
}

Test(ring_times, random_steps_combine_and_copy_point_by_point)
{
	const uint64_t weight = 10;
	struct random_state r;

	random_init(&r);
	for (unsigned round = 0; round < 200; round++) {
		struct ring_times a = {0}, b = {0}, made = {0};
		uint64_t x[CELLS], y[CELLS], sum[CELLS], within[CELLS];

		fill(&r, &a, x);
		fill(&r, &b, y);
		check(&a, x);
		for (unsigned i = 0; i < CELLS; i++) {
			sum[i] = weighted_sum(&weight, x[i], y[i]);
			within[i] = y[i] != RING_TIME_NONE ? x[i] : RING_TIME_NONE;
		}
		cr_assert(ring_times_combine(&made, &a, &b, weighted_sum, &weight));
		check(&made, sum);
		cr_assert(ring_times_copy(&made, &b));
		cr_assert(ring_times_combine(&b, &a, &b, ring_time_within, NULL));
		check(&made, y);
		check(&b, within);
		ring_times_fini(&a);
		ring_times_fini(&b);
		ring_times_fini(&made);
	}
}

Test(ring_times, a_step_may_be_one_point)
{
	struct ring_times t = {0};

	cr_assert_eq(ring_times_at(&t, 0), RING_TIME_NONE);
	cr_assert(ring_times_append(&t, 1, 5));
	cr_assert(ring_times_append(&t, RING_SPACE - 1, RING_TIME_NONE));
	cr_assert(ring_times_append(&t, RING_SPACE, 6));
	cr_assert_eq(ring_times_at(&t, 0), 5);
	cr_assert_eq(ring_times_at(&t, 1), RING_TIME_NONE);
	cr_assert_eq(ring_times_at(&t, UINT32_MAX - 1), RING_TIME_NONE);
	cr_assert_eq(ring_times_at(&t, UINT32_MAX), 6);
	ring_times_fini(&t);
}

static uint64_t
seven(const void *context UNUSED, uint32_t point UNUSED)
{
	return 7;
}

Test(ring_times, without_a_topology_the_ring_is_one_range)
{
	struct ring_times t = {0};

	cr_assert(ring_times_of(&t, NULL, seven, NULL));
	cr_assert_eq(t.count, 1);
	cr_assert_eq(ring_times_at(&t, UINT32_MAX), 7);
	ring_times_fini(&t);
}
