/* t/cluster/test_resync_meter.c: what counts as an advance, and the time that is left. */
#include <stdint.h>

#include "cluster/resync_meter.h"
#include "t/lib/unit.h"

/* A second passes, in which STEPS of a walk are made. A finished walk begins again. */
static bool
work(struct resync_meter *m, struct resync_sample *s, uint64_t steps)
{
	s->at += 1000;
	s->done += steps;
	s->steps_done = (s->steps_done + steps) % s->steps_total;
	return resync_meter_add(m, s);
}

static void
a_large_walk_advances_for_hours(void **state)
{
	struct resync_sample s = {.epoch = 1, .items = 1500000000, .steps_total = 400000000};
	struct resync_meter m = {0};

	(void)state;
	for (unsigned second = 0; second < 30000; second++) {
		s.items += 500;
		assert_true(work(&m, &s, 10000));
	}
	assert_in_range(resync_meter_seconds_left(&m), 10000, 10001);
	assert_int_equal((uint64_t)m.items, 500);
	for (unsigned second = 0; second < 60; second++)
		assert_false(work(&m, &s, 0));
	assert_int_equal(m.progress, 300000000);
	assert_int_equal(resync_meter_seconds_left(&m), 0);
	assert_int_equal((uint64_t)m.items, 0);
}

static void
exhaust(struct resync_meter *m, struct resync_sample *s)
{
	unsigned advances = 0;

	for (unsigned second = 0; second < 10000; second++)
		advances += work(m, s, 1000);
	assert_in_range(advances, 2 * RESYNC_METER_PASSES, 2 * RESYNC_METER_PASSES + 1);
}

static void
endless_repetition_is_no_advance(void **state)
{
	struct resync_sample s = {.epoch = 1, .items = 1000, .steps_total = 1000};
	struct resync_meter m = {0};

	(void)state;
	exhaust(&m, &s);
	s.epoch++;
	exhaust(&m, &s);
	s.at += RESYNC_METER_QUIET_MS;
	exhaust(&m, &s);
}

int
main(void)
{
	const struct CMUnitTest tests[] = {
	    cmocka_unit_test(a_large_walk_advances_for_hours),
	    cmocka_unit_test(endless_repetition_is_no_advance),
	};

	return cmocka_run_group_tests(tests, NULL, NULL);
}
