/* t/agreement/test_grace.c: voters delay a failover that would drop items (assembly.h). */
#include <string.h>

#include "t/agreement/assembly.h"
#include "t/lib/unit.h"

#define GRACE_MS 3000u

/* A failover without a grace period is over after this time, also with an authority. */
#define FAILOVER_MS 1500u

enum { PRIMARY, REPLICA, THIRD };

static struct assembly all;

struct setup {
	unsigned count;
	bool authority;
};

static int
begin(void **state)
{
	const struct setup *setup = *state;
	struct random_state r;

	random_init(&r);
	memset(&all, 0, sizeof(all));
	all.grace = GRACE_MS * MILLISECOND;
	all.has_shelf = setup->authority;
	for (unsigned i = 0; i < setup->count; i++)
		all.nodes[i].is_signed = true;
	assembly_begin(&all, setup->count, r);
	assembly_run(&all, 4000);
	(void)assembly_settle(&all, 1000);
	return 0;
}

static int
end(void **state)
{
	(void)state;
	assembly_end(&all);
	return 0;
}

static bool
has_keys(unsigned node)
{
	return topology_node(assembly_newest_map(&all)->topology, node)->eligible;
}

static void
keeps_keys_for(unsigned milliseconds)
{
	for (unsigned ms = 0; ms < milliseconds; ms += 10) {
		assembly_run(&all, 10);
		assert_true(has_keys(PRIMARY));
	}
}

static void
fails_over_within(unsigned milliseconds)
{
	assembly_run(&all, milliseconds);
	assert_false(has_keys(PRIMARY));
}

static void
fall_behind(unsigned node)
{
	map_set_add(&all.nodes[node].lacks, PRIMARY);
	assembly_run(&all, 200);
}

static void
a_current_replica_takes_over_at_once(void **state)
{
	(void)state;
	map_set_add(&all.nodes[REPLICA].lacks, THIRD);
	assembly_kill(&all, PRIMARY);
	fails_over_within(FAILOVER_MS);
	assert_int_equal(all.nodes[REPLICA].agreement.graces, 0);
}

static void
an_exited_primary_gets_no_grace(void **state)
{
	(void)state;
	fall_behind(REPLICA);
	assembly_crash(&all, PRIMARY);
	fails_over_within(200);
}

static void
nothing_waits_beside_an_old_node(void **state)
{
	(void)state;
	assembly_kill(&all, THIRD);
	all.nodes[THIRD].is_signed = false;
	assembly_start(&all, THIRD, true);
	assembly_run(&all, 4000);
	fall_behind(REPLICA);
	assembly_kill(&all, PRIMARY);
	fails_over_within(FAILOVER_MS);
}

/* With seven nodes, the last is no voter. */
static void
the_grace_period_ends(void **state)
{
	(void)state;
	fall_behind(all.count - 1);
	assembly_kill(&all, PRIMARY);
	keeps_keys_for(GRACE_MS);
	fails_over_within(FAILOVER_MS);
	assert_int_equal(all.nodes[REPLICA].agreement.graces, 1);
}

/* First the machine pauses, and then the server alone, so that its keeper gives up the keys. */
static void
a_paused_primary_keeps_its_keys(void **state)
{
	(void)state;
	fall_behind(REPLICA);
	for (unsigned i = 0; i < 2; i++) {
		assembly_freeze(&all, PRIMARY, i == 0, 2500);
		keeps_keys_for(2 * GRACE_MS);
		assert_true(assembly_is_settled(&all));
	}
}

static void
a_replica_that_catches_up_ends_the_wait(void **state)
{
	(void)state;
	fall_behind(REPLICA);
	assembly_kill(&all, PRIMARY);
	keeps_keys_for(FAILOVER_MS);
	map_set_remove(&all.nodes[REPLICA].lacks, PRIMARY);
	fails_over_within(500);
}

/* The replica falls behind between the proposal and its vote. */
static void
a_vote_waits_too(void **state)
{
	(void)state;
	all.delay = 20 * MILLISECOND;
	assembly_kill(&all, PRIMARY);
	for (unsigned ms = 0; all.nodes[REPLICA].agreement.phase != AGREEMENT_ASKS &&
	     all.nodes[THIRD].agreement.phase != AGREEMENT_ASKS;
	     ms++) {
		assert_true(ms < FAILOVER_MS);
		assembly_run(&all, 1);
	}
	fall_behind(all.nodes[REPLICA].agreement.phase == AGREEMENT_ASKS ? THIRD : REPLICA);
	keeps_keys_for(GRACE_MS - 500);
	fails_over_within(2 * FAILOVER_MS);
}

/* Otherwise the silent node would inherit keys. */
static void
a_crash_of_another_node_ends_the_wait(void **state)
{
	(void)state;
	fall_behind(REPLICA);
	assembly_kill(&all, PRIMARY);
	keeps_keys_for(FAILOVER_MS);
	assembly_crash(&all, THIRD);
	fails_over_within(200);
}

static void
two_silent_nodes_share_one_period(void **state)
{
	(void)state;
	fall_behind(REPLICA);
	assembly_kill(&all, PRIMARY);
	assembly_kill(&all, THIRD);
	keeps_keys_for(GRACE_MS);
	fails_over_within(FAILOVER_MS);
	assert_false(has_keys(THIRD));
}

static void
a_later_silent_node_gets_its_own_period(void **state)
{
	(void)state;
	map_set_add(&all.nodes[REPLICA].lacks, THIRD);
	fall_behind(REPLICA);
	assembly_kill(&all, PRIMARY);
	keeps_keys_for(2000);
	assembly_kill(&all, THIRD);
	keeps_keys_for(GRACE_MS);
	fails_over_within(FAILOVER_MS);
	assert_false(has_keys(THIRD));
}

/* A node asks for its keys back while the primary that has them is silent. */
static void
a_failback_needs_the_silent_primary(void **state)
{
	(void)state;
	assembly_crash(&all, THIRD);
	assembly_run(&all, 1000);
	fall_behind(REPLICA);
	assembly_kill(&all, PRIMARY);
	assembly_start(&all, THIRD, true);
	for (unsigned ms = 0; ms < GRACE_MS; ms += 10) {
		keeps_keys_for(10);
		assert_false(has_keys(THIRD));
	}
	(void)assembly_settle(&all, 2 * FAILOVER_MS);
}

#define CASE(test, ...)                                                                            \
	cmocka_unit_test_prestate_setup_teardown(test, begin, end, (&(struct setup){__VA_ARGS__}))
#define CASES(test) CASE(test, 3, false), CASE(test, 7, false), CASE(test, 3, true)

int
main(void)
{
	const struct CMUnitTest tests[] = {
	    CASES(a_current_replica_takes_over_at_once),
	    CASES(an_exited_primary_gets_no_grace),
	    CASES(the_grace_period_ends),
	    CASES(a_paused_primary_keeps_its_keys),
	    CASES(a_replica_that_catches_up_ends_the_wait),
	    CASE(nothing_waits_beside_an_old_node, 3, false),
	    CASE(a_vote_waits_too, 3, false),
	    CASE(a_crash_of_another_node_ends_the_wait, 5, false),
	    CASE(two_silent_nodes_share_one_period, 5, false),
	    CASE(a_later_silent_node_gets_its_own_period, 5, false),
	    CASE(a_failback_needs_the_silent_primary, 5, false),
	};

	return cmocka_run_group_tests(tests, NULL, NULL);
}
