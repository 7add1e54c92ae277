/* t/replicate/test_wall_clock.c: an expiry in milliseconds on its way between nodes whose clocks
 * disagree. */
#include <criterion/criterion.h>

#include "server/replicate/record.h"
#include "server/replicate/state.h"
#include "server/replicate/wall_clock.h"

#define WALL INT64_C(1700000000)

static struct replicate sender, receiver;
static struct replicate_peer peer;
static struct replica_session session = {.peer = &peer};

/* Both nodes use this store, whose clock the test holds. */
static void
set_up(void)
{
	const char *error;

	store_thread_join();
	cr_assert_eq(
	    store_new(&sender.store, &(struct store_options){.memory_limit = 8u << 20}, &error), 0);
	receiver.store = sender.store;
	sender.options.wall_clock = WALL;
}

static void
tear_down(void)
{
	store_free(&sender.store);
	store_thread_leave();
}

TestSuite(wall_clock, .init = set_up, .fini = tear_down);

static uint64_t
received(const struct record *record)
{
	struct store_head head;

	expiry_ms_from_record(&receiver, &session, record, &head);
	return store_view_expiry(&(struct store_view){.exptime = head.exptime, .ms = head.ms});
}

/* Sends an item with 60,123 ms left. The receiver's store is 500 s older, and its wall clock ERROR
 * seconds ahead. Returns by how many milliseconds the replica expires later. */
static int64_t
lateness(int64_t error, uint64_t transit_ms)
{
	struct record record = {0};

	store_clock_hold(100000);
	expiry_ms_to_record(&sender, &(struct store_view){.exptime = 160, .ms = 124}, &record);
	receiver.options.wall_clock = WALL - 500 + error;
	store_clock_hold(600000 + transit_ms);
	return (int64_t)received(&record) - 660123;
}

Test(wall_clock, a_replica_is_late_by_the_transit_whatever_the_clocks_say)
{
	for (int64_t error = -5; error <= 5; error++)
		cr_assert_eq(lateness(error, 7), 8);
	peer.skew = 7200;
	cr_assert_eq(lateness(7203, 7), 8);
}

Test(wall_clock, a_long_pause_does_not_prolong_an_item)
{
	cr_assert_eq(lateness(0, 3600000), 10000);
}

Test(wall_clock, absurd_times_are_over_or_capped)
{
	receiver.options.wall_clock = WALL;
	store_clock_hold(100000);
	cr_assert_lt(received(&(struct record){.expiry = 0}), 1000);
	cr_assert_eq(received(&(struct record){.expiry = INT64_MAX}), STORE_EXPIRY_MS_MAX);
	peer.skew = -INT64_MAX / 2;
	cr_assert_eq(received(&(struct record){.expiry = 1}), STORE_EXPIRY_MS_MAX);
}
