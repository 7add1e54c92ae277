/* t/core/test_yield.c: a worker with long work, on a virtual clock. */
#include <criterion/criterion.h>
#include <time.h>

#include "server/core/yield.h"

#define SLICES   10000u
#define SLICE_US 100u

static _Thread_local uint64_t now, other_us, yields; /* NOW is 0 outside of a test */

int __real_clock_gettime(clockid_t clock, struct timespec *to);
int __wrap_clock_gettime(clockid_t clock, struct timespec *to);
int __wrap_sched_yield(void);

int
__wrap_clock_gettime(clockid_t clock, struct timespec *to)
{
	if (now == 0)
		return __real_clock_gettime(clock, to);
	*to = (struct timespec){(time_t)(now / 1000000), (long)(now % 1000000 * 1000)};
	return 0;
}

int
__wrap_sched_yield(void)
{
	now += other_us;
	yields++;
	return 0;
}

/* Another thread keeps the core for US after each yield. */
static void
work(struct yield *y, uint64_t us)
{
	other_us = us;
	yields = 0;
	for (unsigned i = 0; i < SLICES; i++) {
		now += SLICE_US;
		y->is_due = true;
		yield_if_due(y);
	}
}

Test(yield, a_thread_that_never_sleeps_does_not_starve_the_worker)
{
	struct yield y = {0};

	work(&y, 200);
	cr_assert_eq(yields, SLICES);
	work(&y, 4000);
	cr_assert_lt(yields * 4000, SLICES * SLICE_US / 5);
	work(&y, 200);
	cr_assert_gt(yields, SLICES * 9 / 10);
}
