/* t/region/test_clock.c: the times of changes. The test is the wall clock. */
#include <criterion/criterion.h>
#include <pthread.h>
#include <stdlib.h>
#include <time.h>

#include "server/region/clock.h"
#include "server/region/rules.h"

#define THREADS ((size_t)4)
#define TIMES   ((size_t)20000)

static uint64_t wall = 1000 * REGION_SECOND;
static struct region_clock c;

int __real_clock_gettime(clockid_t id, struct timespec *now);
int __wrap_clock_gettime(clockid_t id, struct timespec *now);

int
__wrap_clock_gettime(clockid_t id, struct timespec *now)
{
	if (id != CLOCK_REALTIME)
		return __real_clock_gettime(id, now);
	*now = (struct timespec){(time_t)(wall / REGION_SECOND), (long)(wall % REGION_SECOND)};
	return 0;
}

Test(clock, times_follow_the_wall_clock_and_never_repeat)
{
	const uint64_t first = wall;

	cr_assert_eq(region_now(&c), first);
	cr_assert_eq(region_now(&c), first + 1);
	wall -= REGION_MS;
	cr_assert_eq(region_now(&c), first + 2);
	wall += REGION_SECOND;
	cr_assert_eq(region_now(&c), wall);
}

Test(clock, a_received_time_raises_it_by_at_most_the_skew)
{
	cr_assert_not(region_clock_raise(&c, wall + REGION_SKEW + 1));
	cr_assert_eq(region_now(&c), wall);
	cr_assert(region_clock_raise(&c, wall + REGION_SKEW));
	cr_assert(region_clock_raise(&c, 1));
	cr_assert_eq(region_now(&c), wall + REGION_SKEW + 1);
}

Test(clock, only_a_large_step_back_restarts_it)
{
	cr_assert(region_clock_raise(&c, wall + REGION_SKEW));
	wall -= REGION_SKEW;
	cr_assert_not(region_clock_restart(&c));
	wall--;
	cr_assert(region_clock_restart(&c));
	cr_assert_not(region_clock_restart(&c));
	cr_assert_eq(region_now(&c), wall + 1);
}

Test(clock, a_large_step_forward_restarts_it)
{
	cr_assert_not(region_clock_restart(&c));
	wall += REGION_SKEW;
	cr_assert_not(region_clock_restart(&c));
	wall += 600 * REGION_SECOND;
	cr_assert(region_clock_restart(&c));
	cr_assert_not(region_clock_restart(&c));
}

static void *
take_times(void *times)
{
	for (size_t i = 0; i < TIMES; i++)
		((uint64_t *)times)[i] = region_now(&c);
	return NULL;
}

Test(clock, threads_get_different_times)
{
	static uint64_t times[THREADS][TIMES];
	static bool is_given[THREADS * TIMES];
	pthread_t threads[THREADS];
	size_t different = 0;

	for (size_t t = 0; t < THREADS; t++)
		cr_assert_eq(pthread_create(&threads[t], NULL, take_times, times[t]), 0);
	for (size_t t = 0; t < THREADS; t++)
		cr_assert_eq(pthread_join(threads[t], NULL), 0);
	for (size_t i = 0; i < THREADS * TIMES; i++) {
		const uint64_t n = times[i / TIMES][i % TIMES] - wall;

		if (n < THREADS * TIMES && !is_given[n]) {
			is_given[n] = true;
			different++;
		}
	}
	cr_assert_eq(different, THREADS * TIMES);
}
