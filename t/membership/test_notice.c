/* t/membership/test_notice.c: which losses of a node the log tells. */
#include "server/membership/peers/notice.h"

#include "t/lib/unit.h"

static void
a_loss_and_the_return_are_told(void **state)
{
	struct notice n = {.lost = false};
	uint64_t away;

	(void)state;
	assert_false(notice_is_due(&n, 1000));
	notice_lost(&n, 1000);
	assert_true(notice_is_due(&n, 1000));
	notice_lost(&n, 3000);
	assert_false(notice_is_due(&n, 3000));
	assert_true(notice_back(&n, 5000, &away));
	assert_int_equal(away, 4000);
	assert_false(notice_back(&n, 6000, &away));
	assert_int_equal(away, 0);
}

/* A node that is lost every second for an hour is told five times, then every two minutes, and each return as well. */
static void
a_node_that_comes_and_goes_is_told_seldom(void **state)
{
	struct notice n = {.lost = false};
	unsigned losses = 0, returns = 0;
	uint64_t now, away, lost;

	(void)state;
	for (now = 1000; now < 3600000; now += 1000) {
		notice_lost(&n, now);
		losses += notice_is_due(&n, now);
		returns += notice_back(&n, now + 500, &away);
		if (now == 5000)
			assert_int_equal(losses, 5);
	}
	assert_int_equal(losses, returns);
	assert_in_range(losses, 30, 36);
	/* When it stays away, that is told, with the whole time. */
	notice_lost(&n, lost = now);
	while (!notice_is_due(&n, now))
		now += 1000;
	assert_in_range(now, lost, lost + 120000);
	assert_true(notice_back(&n, now + 1000, &away));
	assert_int_equal(away, now + 1000 - lost);
}

int
main(void)
{
	const struct CMUnitTest tests[] = {
	    cmocka_unit_test(a_loss_and_the_return_are_told),
	    cmocka_unit_test(a_node_that_comes_and_goes_is_told_seldom),
	};

	return cmocka_run_group_tests(tests, NULL, NULL);
}
