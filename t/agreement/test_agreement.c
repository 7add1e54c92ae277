/* t/agreement/test_agreement.c: nodes that agree, with all that goes wrong between them (assembly.h).
 *
 *	test_agreement [ROUNDS [TEST]]
 */
#include <inttypes.h>
#include <stdio.h>
#include <stdlib.h>
#include <string.h>

#include "cluster/agreement/job.h"
#include "t/agreement/assembly.h"
#include "t/lib/rounds.h"
#include "t/lib/unit.h"

static struct assembly all;

#define MANY_NODES UNLESS_SANITIZED(SIZED(24u, 48u), SIZED(9u, 16u))
static unsigned rounds;

static void
begin(unsigned count, unsigned zones)
{
	struct random_state r;

	random_init(&r);
	if (count == 0)
		count = 3 + (unsigned)random_below(&r, 5);
	memset(&all, 0, sizeof(all));
	all.zones = zones;
	assembly_begin(&all, count, r);
}

static unsigned
any(unsigned n)
{
	return (unsigned)random_below(&all.r, n);
}

/* Waits until the nodes have voted for the first time. */
static void
begin_voting(unsigned count, unsigned zones)
{
	begin(count, zones);
	while (assembly_epoch(&all) == 1)
		assembly_run(&all, 1);
	(void)assembly_settle(&all, 1000);
}

/* ---------------------------------------------------------------- without faults */

/* Clients wait for some milliseconds at most, and nothing happens then. */
static void
nodes_begin_to_vote(void **state)
{
	(void)state;
	begin(3, 0);
	while (!assembly_is_settled(&all))
		assembly_run(&all, 1);
	all.longest = 0;
	while (assembly_epoch(&all) == 1)
		assembly_run(&all, 1);
	(void)assembly_settle(&all, 1000);
	assert_in_range(all.longest, 0, 100 * MILLISECOND);
	assembly_run(&all, 10000);
	assert_int_equal(assembly_epoch(&all), 2);
	assembly_end(&all);
}

static struct topology *
wish_for(const char *list)
{
	const struct topology *t = assembly_newest_map(&all)->topology;
	struct topology_options options = *topology_options(t);
	struct topology *wish;

	options.epoch++;
	assert_int_equal(topology_parse(&wish, &options, slice_of_string(list)), TOPOLOGY_OK);
	return wish;
}

/* The voters make a last list, which no vote can follow, and begin again when there are three nodes. */
static void
two_nodes_do_not_vote(void **state)
{
	struct topology *two, *three;

	(void)state;
	begin_voting(3, 0);
	two = wish_for("n0=x:1,n1=x:2");
	assembly_wish(&all, 2, two);
	assembly_run(&all, 1000);
	(void)assembly_settle(&all, 1000);
	assert_int_equal(assembly_newest_map(&all)->voter_count, 0);
	assert_int_equal(topology_count(assembly_newest_map(&all)->topology), 2);
	three = wish_for("n0=x:1,n1=x:2,n2=x:3");
	assembly_tell_list(&all, three);
	assembly_run(&all, 3000);
	assert_int_equal(assembly_newest_map(&all)->voter_count, 3);
	(void)assembly_settle(&all, 1000);
	topology_free(&two);
	topology_free(&three);
	assembly_end(&all);
}

/* Whether NODE has keys by the newest map. */
static bool
owns_keys(unsigned node)
{
	const struct topology *t = assembly_newest_map(&all)->topology;
	unsigned index;

	return topology_find_id(t, all.nodes[node].id, &index) && topology_node(t, index)->eligible;
}

/* A node that is about to end gives its keys to others, which is no failover, and gets them back when it has started again. */
static void
nodes_leave(void **state)
{
	uint64_t worst = 0;

	(void)state;
	begin_voting(3, 0);
	for (unsigned i = 0; i < rounds; i++) {
		struct assembly_node *n = &all.nodes[any(3)];

		all.longest = 0;
		for (unsigned passed = 0; owns_keys(n->index); passed += 20) {
			assert_in_range(passed, 0, 1000);
			agreement_leave(&n->agreement, n->clock);
			assembly_run(&all, 20);
		}
		worst = all.longest > worst ? all.longest : worst;
		assembly_crash(&all, n->index);
		for (unsigned other = 0; other < 3; other++)
			if (other != n->index)
				assert_int_equal(all.nodes[other].agreement.failover.count, 0);
		assembly_start(&all, n->index, any(2) == 0);
		assembly_run(&all, 2000);
		(void)assembly_settle(&all, 3000);
		for (unsigned passed = 0; !owns_keys(n->index); passed += 20) {
			assert_in_range(passed, 0, 10000);
			assembly_run(&all, 20);
		}
	}
	printf(
	    "leaving: nobody owned some keys for %" PRIu64 " ms at worst\n", worst / MILLISECOND);
	assert_in_range(worst, 0, 100 * MILLISECOND);
	assembly_end(&all);
}

/* ---------------------------------------------------------------- jobs */

/* A list of three nodes or more, whose shares differ. */
static struct topology *
any_list(uint64_t epoch)
{
	struct topology_options options = *topology_options(all.list);
	unsigned left_out = any(all.count - 2), first = any(all.count);
	char list[ASSEMBLY_NODES * 16] = "";
	struct topology *t;

	for (unsigned i = left_out; i < all.count; i++) {
		unsigned node = (first + i) % all.count;
		size_t len = strlen(list);

		(void)snprintf(list + len, sizeof(list) - len, "%sn%u=x:%u*%u", len > 0 ? "," : "",
		    node, node + 1, 1 + any(4) / 3);
	}
	options.epoch = epoch;
	options.replicas = 1 + any(2);
	assert_int_equal(topology_parse(&t, &options, slice_of_string(list)), TOPOLOGY_OK);
	return t;
}

/* Asks for a job until one runs. Returns its goal. */
static struct topology *
begin_job(void)
{
	struct topology *goal;

	while (assembly_newest_map(&all)->job.state != MAP_JOB_RUNS) {
		unsigned node = any(all.count);

		goal = any_list(map_epoch(assembly_newest_map(&all)) + 1);
		if (all.nodes[node].server)
			assembly_begin_job(&all, node, goal, false);
		topology_free(&goal);
		assembly_run(&all, 100);
	}
	assert_int_equal(
	    topology_renew(&goal, assembly_newest_map(&all)->job.goal, 1), TOPOLOGY_OK);
	return goal;
}

static void
end_job(uint64_t milliseconds)
{
	for (uint64_t passed = 0; assembly_newest_map(&all)->job.state == MAP_JOB_RUNS;
	     passed += 10) {
		assert_in_range(passed, 0, milliseconds);
		assembly_run(&all, 10);
	}
}

/* Nodes come, go and get other shares, and no key is without an owner for long. */
static void
jobs_change_the_list(void **state)
{
	(void)state;
	begin_voting(7, 0);
	all.longest = 0;
	for (unsigned i = 0; i < rounds; i++) {
		struct topology *goal = begin_job();

		end_job(60000);
		assert_int_equal(assembly_newest_map(&all)->job.state, MAP_JOB_DONE);
		assert_true(job_is_reached(assembly_newest_map(&all)->topology, goal));
		topology_free(&goal);
	}
	printf("jobs: nobody owned some keys for %" PRIu64 " ms at worst; epoch %" PRIu64 "\n",
	    all.longest / MILLISECOND, assembly_epoch(&all));
	assert_in_range(all.longest, 0, 100 * MILLISECOND);
	assembly_end(&all);
}

/* Whoever asked for a job may be lost, as may any other node: the voters go on with it. Or it is cancelled half-way, and all nodes that are
 * left in the list own keys. */
static void
jobs_outlive_nodes(void **state)
{
	(void)state;
	begin_voting(6, 0);
	for (unsigned i = 0; i < rounds; i++) {
		struct topology *goal = begin_job();
		unsigned lost = any(all.count), other = (lost + 1) % all.count;
		bool cancel = any(3) == 0;

		topology_free(&goal);
		assembly_run(&all, any(3000));
		if (any(2) == 0)
			assembly_crash(&all, lost);
		else
			assembly_kill(&all, lost);
		assembly_run(&all, any(2000));
		assembly_start(&all, lost, true);
		while (cancel && assembly_newest_map(&all)->job.state == MAP_JOB_RUNS) {
			agreement_cancel_job(&all.nodes[other].agreement,
			    assembly_newest_map(&all)->job.id, all.nodes[other].clock);
			assembly_run(&all, 100);
		}
		end_job(120000);
		assembly_run(&all, 3000);
		for (unsigned j = 0; j < topology_count(assembly_newest_map(&all)->topology); j++)
			assert_true(
			    topology_node(assembly_newest_map(&all)->topology, j)->eligible);
	}
	assembly_end(&all);
}

/* Has the voters decide a job that ends with the present list. */
static void
run_empty_job(bool returns)
{
	const uint64_t before = assembly_newest_map(&all)->job.id;

	while (assembly_newest_map(&all)->job.id == before) {
		struct topology *goal;

		assert_int_equal(topology_unmarked(&goal, assembly_newest_map(&all)->topology,
				     map_epoch(assembly_newest_map(&all)) + 1),
		    TOPOLOGY_OK);
		assembly_begin_job(&all, any(all.count), goal, returns);
		topology_free(&goal);
		assembly_run(&all, 100);
	}
	end_job(10000);
	assert_int_equal(assembly_newest_map(&all)->job.state, MAP_JOB_DONE);
}

/* What an operator has taken from a node stays away from it, until a job is to return it. */
static void
jobs_return_keys(void **state)
{
	const unsigned node = 1;
	struct topology *marked;

	(void)state;
	begin_voting(4, 0);
	assert_int_equal(
	    topology_with_mark(&marked, assembly_newest_map(&all)->topology, node, false),
	    TOPOLOGY_OK);
	assembly_wish(&all, 0, marked);
	topology_free(&marked);
	assembly_run(&all, 2000);
	for (unsigned i = 0; i < 2; i++) {
		assert_false(topology_node(assembly_newest_map(&all)->topology, node)->eligible);
		run_empty_job(i == 1);
	}
	assert_true(topology_node(assembly_newest_map(&all)->topology, node)->eligible);
	assembly_end(&all);
}

/* ---------------------------------------------------------------- one fault after the other */

static void
processes_crash(void **state)
{
	uint64_t worst = 0, sum = 0;

	(void)state;
	begin_voting(3, 0);
	for (unsigned i = 0; i < rounds; i++) {
		unsigned node = any(3);

		all.longest = 0;
		assembly_crash(&all, node);
		assembly_run(&all, 200);
		(void)assembly_settle(&all, 2000);
		worst = all.longest > worst ? all.longest : worst;
		sum += all.longest;
		assembly_start(&all, node, any(2) == 0);
		assembly_run(&all, 2000 + any(1000));
		(void)assembly_settle(&all, 3000);
	}
	assembly_report(&all, "crashes", sum, worst, rounds);
	assert_in_range(worst, 0, 250 * MILLISECOND);
	assembly_end(&all);
}

static void
machines_die_or_stand_still(void **state)
{
	uint64_t worst = 0, sum = 0;

	(void)state;
	begin_voting(3, 0);
	for (unsigned i = 0; i < rounds; i++) {
		unsigned node = any(3), how = any(3);

		all.longest = 0;
		if (how == 0)
			assembly_kill(&all, node);
		else
			assembly_freeze(&all, node, how == 1, 1000 + any(3000));
		assembly_run(&all, 1000);
		(void)assembly_settle(&all, 2000);
		worst = all.longest > worst ? all.longest : worst;
		sum += all.longest;
		assembly_run(&all, 4000);
		if (how == 0)
			assembly_start(&all, node, any(2) == 0);
		assembly_run(&all, 2000 + any(1000));
		(void)assembly_settle(&all, 3000);
	}
	assembly_report(&all, "silence", sum, worst, rounds);
	assert_in_range(worst, 0, 1200 * MILLISECOND);
	assembly_end(&all);
}

/* A third of many nodes dies at once, with two voters of five. Some keys lose all copies; the others can be written soon. */
static void
a_third_dies(void **state)
{
	unsigned voters = 0, dead = 0;

	(void)state;
	begin_voting(rounds > 25 ? 128 : MANY_NODES, 0);
	assembly_run(&all, 1000);
	assert_int_equal(assembly_newest_map(&all)->voter_count, 5);
	while (dead < all.count / 3) {
		unsigned node = any(all.count);
		bool votes = node < 5;

		if (!all.nodes[node].server || (votes && voters == 2))
			continue;
		voters += votes;
		dead++;
		assembly_kill(&all, node);
	}
	assembly_run(&all, 3000);
	for (unsigned p = 0; p < ASSEMBLY_POINTS; p++)
		if (assembly_has_copy(&all, p))
			assert_int_not_equal(assembly_owner(&all, p), MAP_NOBODY);
	assembly_end(&all);
}

/* ---------------------------------------------------------------- the choice of voters */

static bool
is_voter(unsigned node)
{
	const struct map *map = assembly_newest_map(&all);

	for (unsigned i = 0; i < map->voter_count; i++)
		if (map->voters[i].node == all.nodes[node].id)
			return true;
	return false;
}

static unsigned
most_voters_in_a_zone(void)
{
	const struct map *map = assembly_newest_map(&all);
	unsigned seats[TOPOLOGY_NODES_MAX] = {0}, most = 0, index;

	for (unsigned i = 0; i < map->voter_count; i++) {
		unsigned *in_zone;

		assert_true(topology_find_id(map->topology, map->voters[i].node, &index));
		in_zone = &seats[topology_node(map->topology, index)->zone_index];
		most = ++*in_zone > most ? *in_zone : most;
	}
	return most;
}

static void
assert_no_new_map(uint64_t milliseconds)
{
	const uint64_t epoch = map_epoch(assembly_newest_map(&all));

	assembly_run(&all, milliseconds);
	assert_int_equal(map_epoch(assembly_newest_map(&all)), epoch);
}

/* Each zone fails in turn, for long enough that its voters are replaced. */
static void
zones_fail_and_return(void **state)
{
	(void)state;
	begin_voting(9, 3);
	for (unsigned zone = 0; zone < 3; zone++) {
		assert_int_equal(assembly_newest_map(&all)->voter_count, 5);
		assert_int_equal(most_voters_in_a_zone(), 2);
		for (unsigned i = 0; i < 3; i++)
			assembly_kill(&all, 3 * zone + i);
		assembly_run(&all, 1000);
		(void)assembly_settle(&all, 1000);
		assembly_run(&all, 10000);
		for (unsigned i = 0; i < 3; i++) {
			assert_false(is_voter(3 * zone + i));
			assembly_start(&all, 3 * zone + i, any(2) == 0);
		}
		assembly_run(&all, 4000);
	}
	assert_no_new_map(12000);
	assembly_end(&all);
}

static void
change_list(const char *list, unsigned voters, unsigned most_in_a_zone)
{
	struct topology *wish = wish_for(list);

	assembly_wish(&all, 0, wish);
	topology_free(&wish);
	assembly_run(&all, 12000);
	assert_int_equal(assembly_newest_map(&all)->voter_count, voters);
	assert_int_equal(most_voters_in_a_zone(), most_in_a_zone);
	assert_no_new_map(10000);
}

static void
voters_follow_the_topology(void **state)
{
	(void)state;
	begin_voting(6, 0);
	change_list("n0=x:1@a,n1=x:2@a,n2=x:3@a,n3=x:4@b,n4=x:5@b,n5=x:6@c", 5, 2);
	change_list("n0=x:1@a,n1=x:2@a,n2=x:3@a,n3=x:4@a,n4=x:5@b,n5=x:6@c", 3, 1);
	change_list("n0=x:1@a,n1=x:2@a,n2=x:3@a,n3=x:4@b,n4=x:5@b,n5=x:6@b", 5, 3);
	change_list("n0=x:1@a,n1=x:2@a,n3=x:4@b,n5=x:6@c", 3, 1);
	change_list("n0=x:1@a,n1=x:2@a,n2=x:3@b,n3=x:4@b,n5=x:6@c", 5, 2);
	assembly_end(&all);
}

static void
any_two_of_five_may_fail(void **state)
{
	(void)state;
	for (unsigned first = 0; first < 5; first++) {
		begin_voting(5, 0);
		assembly_run(&all, 1000);
		assembly_kill(&all, first);
		assembly_kill(&all, (first + 1 + any(4)) % 5);
		assembly_run(&all, 1000);
		(void)assembly_settle(&all, 1000);
		assembly_end(&all);
	}
}

/* One voter cannot reach the only node of a zone, and the other voters can. */
static void
voters_do_not_flap(void **state)
{
	struct topology *wish;

	(void)state;
	begin_voting(4, 0);
	wish = wish_for("n0=x:1@a,n1=x:2@b,n2=x:3@c,n3=x:4@b");
	assembly_wish(&all, 0, wish);
	topology_free(&wish);
	assembly_run(&all, 2000);
	all.cut[0][2] = all.cut[2][0] = true;
	assembly_run(&all, 30000);
	assert_no_new_map(30000);
	assembly_end(&all);
}

/* The pause is longer than a voter may be silent. The nodes resume 40 ms apart. */
static void
voters_keep_their_seats_if_all_nodes_pause(void **state)
{
	(void)state;
	begin_voting(6, 3);
	assembly_run(&all, 2000);
	for (unsigned last = 0; last < 6; last++) {
		for (unsigned i = 0; i < 6; i++)
			assembly_freeze(&all, (last + 1 + i) % 6, true, 10000 + 40 * i);
		assert_no_new_map(13000);
	}
	assembly_end(&all);
}

/* ---------------------------------------------------------------- disks that fail */

/* The node follows each topology, and votes again when its disk works. */
static void
a_disk_fails(void **state)
{
	(void)state;
	for (unsigned broken = 0; broken < 3; broken++) {
		const unsigned other = (broken + 1 + any(2)) % 3;

		begin_voting(3, 0);
		all.nodes[broken].disk_fails = true;
		assembly_crash(&all, other);
		assembly_start(&all, other, true);
		assembly_run(&all, 3000);
		(void)assembly_settle(&all, 1000);
		assert_true(owns_keys(broken) && owns_keys(other));
		all.nodes[broken].disk_fails = false;
		assembly_kill(&all, other);
		assembly_run(&all, 1000);
		(void)assembly_settle(&all, 2000);
		assembly_end(&all);
	}
}

static void
a_voter_without_a_disk_is_replaced(void **state)
{
	(void)state;
	begin_voting(4, 0);
	assert_true(is_voter(0));
	all.nodes[0].disk_fails = true;
	assembly_run(&all, 2000);
	assert_false(is_voter(0));
	assembly_kill(&all, 1);
	assembly_run(&all, 1000);
	(void)assembly_settle(&all, 1000);
	assert_true(owns_keys(0));
	assembly_end(&all);
}

/* ---------------------------------------------------------------- all faults at any time */

static void
cut_off(unsigned node)
{
	for (unsigned i = 0; i < all.count; i++)
		all.cut[node][i] = all.cut[i][node] = true;
}

static void
any_fault(void)
{
	unsigned node = any(all.count);

	switch (any(11)) {
	case 0:
		assembly_crash(&all, node);
		break;
	case 1:
		assembly_kill(&all, node);
		break;
	case 2:
	case 3:
		if (!all.nodes[node].server)
			assembly_start(&all, node, any(2) == 0);
		break;
	case 4:
		assembly_freeze(&all, node, any(2) == 0, any(2000));
		break;
	case 5:
		all.cut[node][any(all.count)] = true;
		break;
	case 6:
		cut_off(node);
		break;
	case 7:
		memset(all.cut, 0, sizeof(all.cut));
		break;
	case 8:
		all.lost = any(30);
		all.twice = any(10);
		break;
	case 9:
		all.nodes[node].disk_fails = !all.nodes[node].disk_fails;
		break;
	default:
		all.delay = any(100) * MILLISECOND;
	}
}

static void
all_faults_at_any_time(void **state)
{
	uint64_t worst = 0;

	(void)state;
	for (unsigned i = 0; i < rounds; i++) {
		uint64_t took;

		begin(0, i % 4);
		for (unsigned j = 0; j < 60; j++) {
			any_fault();
			assembly_run(&all, any(1000));
		}
		assembly_heal(&all);
		took = assembly_settle(&all, 5000);
		worst = took > worst ? took : worst;
		assembly_end(&all);
	}
	printf("all keys were owned %" PRIu64 " ms after the last fault, at worst\n", worst);
}

static void
all_faults_with_logs(void **state)
{
	(void)state;
	for (unsigned i = 0; i < (rounds + 24) / 25; i++) {
		struct random_state r;

		random_init(&r);
		memset(&all, 0, sizeof(all));
		all.log_wait = 6000 * MILLISECOND;
		assembly_begin(&all, 3 + i % 5, r);
		for (unsigned j = 0; j < 60; j++) {
			any_fault();
			assembly_run(&all, any(1000));
		}
		assembly_heal(&all);
		(void)assembly_settle(&all, 5000 + 2 * all.log_wait / MILLISECOND);
		assembly_end(&all);
	}
}

/* Node 1 has voted to fail node 2 over, and the proposer is gone. That vote binds all later
 * ballots, although node 2 is back and does not release its keys. */
static void
a_binding_vote_needs_no_release(void **state)
{
	const struct vote *vote = &all.nodes[1].agreement.voter.vote;
	uint64_t epoch;

	(void)state;
	begin_voting(3, 0);
	assembly_run(&all, 2000);
	epoch = assembly_epoch(&all);
	for (unsigned i = 0; i < 2; i++)
		all.cut[2][i] = all.cut[i][2] = true;
	for (unsigned passed = 0; vote->proposal == NULL; passed++) {
		assert_in_range(passed, 0, 5000);
		assembly_run(&all, 1);
	}
	assembly_kill(&all, 0);
	all.nodes[2].keeps_keys = true;
	memset(all.cut, 0, sizeof(all.cut));
	assembly_run(&all, 5000);
	assert_true(assembly_epoch(&all) > epoch);
	(void)assembly_settle(&all, 5000);
	assembly_end(&all);
}

int
main(int argc, char **argv)
{
	const struct CMUnitTest tests[] = {
	    cmocka_unit_test(nodes_begin_to_vote),
	    cmocka_unit_test(two_nodes_do_not_vote),
	    cmocka_unit_test(nodes_leave),
	    cmocka_unit_test(jobs_change_the_list),
	    cmocka_unit_test(jobs_outlive_nodes),
	    cmocka_unit_test(jobs_return_keys),
	    cmocka_unit_test(processes_crash),
	    cmocka_unit_test(machines_die_or_stand_still),
	    cmocka_unit_test(a_third_dies),
	    cmocka_unit_test(zones_fail_and_return),
	    cmocka_unit_test(voters_follow_the_topology),
	    cmocka_unit_test(any_two_of_five_may_fail),
	    cmocka_unit_test(voters_do_not_flap),
	    cmocka_unit_test(voters_keep_their_seats_if_all_nodes_pause),
	    cmocka_unit_test(a_disk_fails),
	    cmocka_unit_test(a_voter_without_a_disk_is_replaced),
	    cmocka_unit_test(a_binding_vote_needs_no_release),
	    cmocka_unit_test(all_faults_at_any_time),
	    cmocka_unit_test(all_faults_with_logs),
	};

	rounds = UNLESS_SANITIZED(SIZED(4, 25), SIZED(1, 6));
	if (argc > 1)
		rounds = (unsigned)strtoul(argv[1], NULL, 0);
	if (argc > 2)
		cmocka_set_test_filter(argv[2]);
	return cmocka_run_group_tests(tests, NULL, NULL);
}
