/* t/agreement/test_positions.c: which logs may be used after a restart. */
#include <criterion/criterion.h>

#include "cluster/agreement/positions.h"

#define WINDOW 2500u
#define END    1000000u /* the log time of all nodes when their logs end */

enum { PRIMARY = 1, REPLICA, THIRD };

static struct positions primary, replica, known;

static void
begin_log(struct positions *p, uint64_t node)
{
	*p = (struct positions){
	    .node = node, .epoch = 5, .time = END, .version = 700, .window = WINDOW};
	for (uint64_t other = PRIMARY; other <= THIRD; other++)
		*positions_add(p, other) =
		    (struct position){other, END, 700, other != node, other > node, 0};
	positions_merge(&known, p);
}

static void
begin(void)
{
	begin_log(&primary, PRIMARY);
	begin_log(&replica, REPLICA);
}

TestSuite(positions, .init = begin);

Test(positions, bytes_give_the_same_positions_and_no_prefix_is_valid)
{
	static char bytes[POSITIONS_MAX], again[POSITIONS_MAX];
	const size_t len = positions_encode(&primary, bytes);
	struct slice rest = slice_of(bytes, len + 3);

	cr_assert(positions_decode(&replica, &rest));
	cr_assert_eq(rest.len, 3);
	cr_assert_eq(positions_encode(&replica, again), len);
	cr_assert_arr_eq(again, bytes, len);
	cr_assert(
	    positions_of(&replica, THIRD).current && !positions_of(&replica, PRIMARY).current);
	for (size_t n = 0; n < len; n++) {
		rest = slice_of(bytes, n);
		cr_assert_not(positions_decode(&replica, &rest));
	}
}

Test(positions, times_that_could_overflow_are_refused)
{
	static char bytes[POSITIONS_MAX];
	struct slice rest;

	primary.entries[1].served = POSITIONS_TIME_MAX;
	rest = slice_of(bytes, positions_encode(&primary, bytes));
	cr_assert_not(positions_decode(&replica, &rest));
}

Test(positions, a_full_table_takes_no_more_nodes)
{
	for (uint64_t node = 1; node <= TOPOLOGY_NODES_MAX; node++)
		cr_assert_not_null(positions_add(&known, node));
	cr_assert_null(positions_add(&known, TOPOLOGY_NODES_MAX + 1));
	cr_assert_eq(positions_of(&known, TOPOLOGY_NODES_MAX + 1).served, 0);
}

Test(positions, a_log_is_outdated_beyond_its_window)
{
	positions_add(&known, PRIMARY)->served = END + WINDOW;
	cr_assert_not(positions_are_outdated(&primary, &known));
	positions_add(&known, PRIMARY)->served++;
	positions_merge(&known, &primary);
	cr_assert(positions_are_outdated(&primary, &known));
	cr_assert_not(positions_are_outdated(&replica, &known));
}

Test(positions, replicas_do_not_cover_a_primary_that_went_on)
{
	cr_assert(positions_cover(&replica, PRIMARY, &known));
	positions_add(&known, PRIMARY)->served = END + WINDOW + 1;
	cr_assert_not(positions_cover(&replica, PRIMARY, &known));
	cr_assert(positions_cover(&replica, THIRD, &known));
}

Test(positions, doubtful_replicas_cover_nothing)
{
	positions_add(&replica, PRIMARY)->current = false;
	cr_assert_not(positions_cover(&replica, PRIMARY, &known));
	positions_add(&replica, THIRD)->served = positions_add(&known, THIRD)->served = 0;
	cr_assert_not(positions_cover(&replica, THIRD, &known));
}

Test(positions, an_outdated_log_covers_nothing)
{
	positions_add(&known, REPLICA)->served = END + POSITIONS_LEAP;
	cr_assert_not(positions_cover(&replica, PRIMARY, &known));
}

Test(positions, a_third_node_may_have_stood_in_during_a_missed_epoch)
{
	positions_add(&known, THIRD)->served = END + WINDOW + 1;
	known.epoch = replica.epoch + 1;
	cr_assert(positions_cover(&replica, PRIMARY, &known));
	known.epoch++;
	cr_assert_not(positions_cover(&replica, PRIMARY, &known));
}

Test(positions, a_replica_trails_a_primary_unless_it_has_later_writes)
{
	positions_add(&primary, PRIMARY)->served = END + POSITIONS_TRAIL;
	cr_assert_not(positions_trail(&replica, &primary));
	positions_add(&primary, PRIMARY)->served++;
	cr_assert(positions_trail(&replica, &primary));
	positions_add(&replica, PRIMARY)->version++;
	cr_assert_not(positions_trail(&replica, &primary));
}

Test(positions, writes_in_flight_count_only_if_every_write_does)
{
	cr_assert_not(positions_outrank(&replica, &primary, &known, true));
	positions_add(&replica, PRIMARY)->version++;
	cr_assert_not(positions_outrank(&replica, &primary, &known, false));
	cr_assert(positions_outrank(&replica, &primary, &known, true));
	positions_add(&replica, PRIMARY)->current = false;
	cr_assert_not(positions_outrank(&replica, &primary, &known, true));
}

Test(positions, a_damaged_log_gives_way_to_a_whole_one)
{
	primary.flags = POSITIONS_CLEAN | POSITIONS_PARTIAL;
	cr_assert(positions_outrank(&replica, &primary, &known, false));
	replica.flags = POSITIONS_PARTIAL;
	cr_assert_not(positions_outrank(&replica, &primary, &known, false));
	replica.flags = 0;
	positions_add(&primary, PRIMARY)->served = END + POSITIONS_TRAIL + 1;
	cr_assert_not(positions_outrank(&replica, &primary, &known, false));
}

Test(positions, a_log_that_lost_its_end_gives_way)
{
	positions_add(&replica, PRIMARY)->served = END + POSITIONS_LEAD + 1;
	cr_assert_not(positions_outrank(&replica, &primary, &known, false));
	positions_add(&replica, PRIMARY)->version++;
	cr_assert(positions_outrank(&replica, &primary, &known, false));
	primary.flags = POSITIONS_CLEAN;
	cr_assert_not(positions_outrank(&replica, &primary, &known, true));
}

Test(positions, hearsay_does_not_keep_replicas_current)
{
	positions_add(&known, THIRD)->served = END + WINDOW;
	positions_add(&known, PRIMARY)->served = END + WINDOW + 1;
	positions_learn(&replica, &known, WINDOW);
	cr_assert_eq(positions_of(&replica, PRIMARY).served, END + WINDOW + 1);
	cr_assert_not(positions_cover(&replica, PRIMARY, &known));
	cr_assert(positions_cover(&replica, THIRD, &known));
}
