/* t/agreement/test_authority.c: nodes whose map is kept outside of the cluster (cluster/agreement/authority.h), with all that goes wrong between them and
 * there (assembly.h, shelf.h).
 *
 *	test_authority [ROUNDS [TEST]]
 */
#include <inttypes.h>
#include <stdio.h>
#include <stdlib.h>
#include <string.h>

#include "t/agreement/assembly.h"
#include "t/lib/rounds.h"
#include "t/lib/unit.h"

static struct assembly all;
static unsigned rounds;

static unsigned
any(unsigned n)
{
	return (unsigned)random_below(&all.r, n);
}

static void
begin(unsigned count, bool has_shelf)
{
	struct random_state r;

	random_init(&r);
	memset(&all, 0, sizeof(all));
	all.has_shelf = has_shelf;
	assembly_begin(&all, count == 0 ? 2 + (unsigned)random_below(&r, 5) : count, r);
}

/* Waits until the shelf decides, or with false nodes do. */
static void
await_authority(bool decides)
{
	for (unsigned passed = 0; (map_authority(assembly_newest_map(&all)) != 0) != decides;
	     passed += 10) {
		assert_in_range(passed, 0, 10000);
		assembly_run(&all, 10);
	}
	(void)assembly_settle(&all, 2000);
}

static void
begin_deciding(unsigned count)
{
	begin(count, true);
	await_authority(true);
	assembly_run(&all, 1000);
	all.longest = 0;
}

/* ---------------------------------------------------------------- one fault at a time */

static void
two_nodes_take_over(void **state)
{
	uint64_t worst = 0, sum = 0;

	(void)state;
	begin_deciding(2);
	for (unsigned i = 0; i < rounds; i++) {
		unsigned node = any(2), how = any(3);

		all.longest = 0;
		if (how == 0)
			assembly_crash(&all, node);
		else if (how == 1)
			assembly_kill(&all, node);
		else
			assembly_freeze(&all, node, true, 3000);
		assembly_run(&all, 200);
		(void)assembly_settle(&all, 2000);
		worst = all.longest > worst ? all.longest : worst;
		sum += all.longest;
		assembly_run(&all, 3000);
		if (how != 2)
			assembly_start(&all, node, any(2) == 0);
		assembly_run(&all, 3000);
		(void)assembly_settle(&all, 3000);
	}
	assembly_report(&all, "two nodes", sum, worst, rounds);
	assert_in_range(worst, 0, 1400 * MILLISECOND);
	assembly_end(&all);
}

static void
the_authority_may_be_away(void **state)
{
	uint64_t epoch;

	(void)state;
	begin_deciding(3);
	epoch = assembly_epoch(&all);
	for (unsigned i = 0; i < rounds; i++) {
		all.shelf.stands = all.now + any(20000) * MILLISECOND;
		assembly_run(&all, any(25000));
	}
	assert_int_equal(all.longest, 0);
	assert_int_equal(assembly_epoch(&all), epoch);
	assembly_end(&all);
}

/* A third of many nodes dies at once; the others look at the authority more or less often. */
static void
a_third_dies(void **state)
{
	(void)state;
	begin_deciding(rounds > 25 ? 128 : UNLESS_SANITIZED(SIZED(18, 36), SIZED(9, 15)));
	for (unsigned dead = 0; dead < all.count / 3;) {
		unsigned node = any(all.count);

		dead += all.nodes[node].server;
		assembly_kill(&all, node);
	}
	assembly_run(&all, 4000);
	for (unsigned p = 0; p < ASSEMBLY_POINTS; p++)
		if (assembly_has_copy(&all, p))
			assert_int_not_equal(assembly_owner(&all, p), MAP_NOBODY);
	assembly_end(&all);
}

/* One node cannot reach the authority and lives by the word of the other one, which asks for much that comes late. */
static void
requests_come_late(void **state)
{
	(void)state;
	begin_deciding(2);
	for (unsigned i = 0; i < 2 * rounds; i++) {
		unsigned node = any(2);

		all.cut_shelf[node] = true;
		all.cut[0][1] = all.cut[1][0] = true;
		all.lost = 60;
		assembly_run(&all, 800 + any(400));
		all.cut[0][1] = all.cut[1][0] = false;
		assembly_run(&all, any(500));
		all.lost = 0;
		assembly_run(&all, 3000);
		all.cut_shelf[node] = false;
		assembly_run(&all, 3000);
	}
	assembly_end(&all);
}

/* A node that was cut off from everything reaches the authority again just when the other one is about to have its keys. */
static void
beats_come_at_the_last_moment(void **state)
{
	(void)state;
	begin_deciding(2);
	for (unsigned i = 0; i < 4 * rounds; i++) {
		unsigned node = any(2);

		all.cut[0][1] = all.cut[1][0] = all.cut_shelf[node] = true;
		all.delay = any(100) * MILLISECOND;
		assembly_run(&all, 700 + any(400));
		all.cut_shelf[node] = false;
		assembly_run(&all, 1500);
		all.cut[0][1] = all.cut[1][0] = false;
		all.delay = MILLISECOND;
		assembly_run(&all, 3000);
	}
	assembly_end(&all);
}

/* ---------------------------------------------------------------- moving */

static void
restart_all(void)
{
	for (unsigned i = 0; i < all.count; i++) {
		struct assembly_node *n = &all.nodes[i];

		for (unsigned j = 0; j < 15; j++) {
			agreement_leave(&n->agreement, n->clock);
			assembly_run(&all, 20);
		}
		assembly_crash(&all, i);
		assembly_run(&all, any(500));
		assembly_start(&all, i, any(2) == 0);
		assembly_run(&all, 4000);
	}
}

static void
clusters_move(void **state)
{
	(void)state;
	begin(3, false);
	await_authority(false);
	assembly_run(&all, 3000);
	all.longest = 0;
	for (unsigned i = 0; i < rounds / 8 + 1; i++) {
		all.has_shelf = !all.has_shelf;
		restart_all();
		await_authority(all.has_shelf);
	}
	printf("moves: nobody owned some keys for %" PRIu64 " ms at worst\n",
	    all.longest / MILLISECOND);
	assert_in_range(all.longest, 0, 100 * MILLISECOND);
	assembly_end(&all);
}

/* ---------------------------------------------------------------- what others write there */

static void
others_write_there(void **state)
{
	struct slice map;
	char bytes[4096];

	(void)state;
	begin_deciding(3);
	for (unsigned i = 0; i < rounds; i++) {
		struct shelf_value *v = shelf_find(&all.shelf, "map");
		uint64_t epoch = assembly_epoch(&all);

		map = slice_of(bytes, v->size);
		assert_in_range(v->size, 1, sizeof(bytes));
		memcpy(bytes, v->value, v->size);
		if (any(3) == 0)
			map = slice_of(NULL, 0);
		else if (any(2) == 0)
			map.len = any((unsigned)map.len);
		else
			bytes[any((unsigned)map.len)] ^= 1;
		shelf_write(&all.shelf, "map", map);
		assembly_run(&all, 3000);
		assert_int_equal(all.longest, 0);
		assert_in_range(assembly_epoch(&all), epoch, epoch + 1);
	}
	assembly_end(&all);
}

/* ---------------------------------------------------------------- backups and outages */

static void
restart(unsigned node, bool says_goodbye, bool with_file)
{
	if (says_goodbye)
		assembly_crash(&all, node);
	else
		assembly_kill(&all, node);
	assembly_run(&all, any(2000));
	assembly_start(&all, node, with_file);
}

static void
await_all_own_keys(void)
{
	for (unsigned passed = 0, owners = 0; owners < all.count; passed += 10) {
		const struct map *map;

		assert_in_range(passed, 0, 10000);
		assembly_run(&all, 10);
		map = assembly_newest_map(&all);
		owners = 0;
		for (unsigned i = 0; i < all.count; i++)
			owners += lease_is_for(map, i, all.nodes[i].agreement.options.incarnation);
	}
	(void)assembly_settle(&all, 3000);
}

static void
assert_fails_over(void)
{
	assembly_kill(&all, any(all.count));
	assembly_run(&all, 1000);
	(void)assembly_settle(&all, 3000);
}

static struct shelf
back_up(void)
{
	struct shelf backup = all.shelf;

	backup.calls = NULL;
	for (unsigned i = 0; i < SHELF_KEYS; i++) {
		struct shelf_value *v = &backup.values[i];

		if (v->value != NULL)
			v->value = memcpy(malloc(v->size + 1), v->value, v->size);
	}
	return backup;
}

/* The backup comes back as it was, as a store with another id, or as new writes of the old values. */
static void
an_old_backup_is_restored(void **state)
{
	(void)state;
	for (unsigned how = 0; how < 6; how++) {
		struct shelf backup;

		begin_deciding(2 + how % 2);
		backup = back_up();
		for (unsigned i = 0; i < all.count; i++) {
			restart(i, true, any(2) == 0);
			await_all_own_keys();
		}
		if (how / 2 < 2) {
			shelf_clear(&all.shelf);
			all.shelf = backup;
			all.shelf.number += how / 2;
		} else {
			for (struct shelf_value *v = backup.values; v < backup.values + SHELF_KEYS;
			     v++)
				if (v->revision != 0)
					shelf_write(
					    &all.shelf, v->key, slice_of(v->value, v->size));
			shelf_clear(&backup);
		}
		assembly_run(&all, 8000);
		for (unsigned i = 0; i < all.count; i++)
			assert_false(all.nodes[i].agreement.authority.replaced);
		assert_fails_over();
		assembly_end(&all);
	}
}

static void
a_beat_that_keeps_changing_replaces_the_node(void **state)
{
	char key[REGISTRY_KEY_MAX];

	(void)state;
	begin_deciding(3);
	(void)snprintf(key, sizeof(key), AUTHORITY_KEY_BEATS "%016" PRIx64, all.nodes[0].id);
	for (unsigned i = 0; i < 20; i++) {
		shelf_write(&all.shelf, key, SLICE_LITERAL("0000000000000007 0000000000000007"));
		assembly_run(&all, 100);
	}
	assert_true(all.nodes[0].agreement.authority.replaced);
	assembly_end(&all);
}

static void
cut_all_from_shelf(bool cut)
{
	for (unsigned i = 0; i < all.count; i++)
		all.cut_shelf[i] = cut;
}

static void
nodes_restart_during_an_outage(void **state)
{
	(void)state;
	for (unsigned i = 0; i < rounds / 3 + 1; i++) {
		begin_deciding(0);
		cut_all_from_shelf(true);
		for (unsigned j = 0; j < 3; j++) {
			restart(any(all.count), any(2) == 0, any(2) == 0);
			await_all_own_keys();
		}
		/* The node is down before the authority can learn of the decisions. */
		assembly_kill(&all, any(all.count));
		cut_all_from_shelf(false);
		assembly_run(&all, 1000);
		(void)assembly_settle(&all, 3000);
		assembly_end(&all);
	}
}

/* Only a node without a file reaches the authority, which has missed decisions. */
static void
a_blank_node_finds_an_old_map(void **state)
{
	uint64_t missed;

	(void)state;
	begin_deciding(2);
	cut_all_from_shelf(true);
	for (unsigned i = 0; i < 4; i++) {
		restart(0, true, false);
		await_all_own_keys();
	}
	missed = assembly_epoch(&all);
	all.cut[0][1] = all.cut[1][0] = true;
	restart(0, false, false);
	all.cut_shelf[0] = false;
	assembly_run(&all, 5000);
	assert_int_equal(assembly_owner(&all, 0), 0);
	assert_true(map_epoch(all.nodes[0].map) > missed);
	assembly_heal(&all);
	await_all_own_keys();
	assembly_end(&all);
}

/* Returns a map with the epoch of MAP in which the node WITHOUT has no keys. */
static struct map *
rival_of(const struct map *map, unsigned without)
{
	struct topology_node nodes[ASSEMBLY_NODES];
	struct topology *t;
	struct map *rival;

	memcpy(nodes, topology_nodes(map->topology), all.count * sizeof(nodes[0]));
	nodes[without].eligible = false;
	assert_int_equal(
	    topology_with_nodes(&t, map->topology, nodes, map_epoch(map)), TOPOLOGY_OK);
	assert_int_equal(map_new(&rival, t, map), TOPOLOGY_OK);
	topology_free(&t);
	return rival;
}

/* A request that was given up has stored another map for an epoch that the nodes have decided.
 * A node without a file reads that map before it hears from its peers. */
static void
a_blank_node_finds_a_rival_map(void **state)
{
	const struct agreement *blank = &all.nodes[0].agreement;

	(void)state;
	for (unsigned i = 0; i < rounds / 5 + 1; i++) {
		struct map *rival;

		begin_deciding(3);
		cut_all_from_shelf(true);
		restart(0, true, false);
		await_all_own_keys();
		rival = rival_of(assembly_newest_map(&all), 1);
		shelf_write(&all.shelf, "map", rival->bytes);
		all.cut[1][0] = all.cut[2][0] = true;
		assembly_kill(&all, 0);
		assembly_run(&all, 1000);
		assembly_start(&all, 0, false);
		all.cut_shelf[0] = false;
		assembly_run(&all, 100);
		memset(all.cut, 0, sizeof(all.cut));
		assert_int_equal(blank->voter.vote.map->digest, rival->digest);
		/* No peer gets a lease for its own map from a node that has the rival. */
		for (unsigned passed = 0; blank->voter.vote.map->digest == rival->digest;
		     passed++) {
			assert_in_range(passed, 0, 10000);
			assert_true(agreement_until(&all.nodes[2].agreement, map_epoch(rival)) <=
			    all.nodes[2].clock);
			assembly_run(&all, 1);
		}
		map_free(&rival);
		cut_all_from_shelf(false);
		await_all_own_keys();
		assembly_end(&all);
	}
}

/* A restarted node gets its keys back while the authority still has its predecessor's beat. Its own
 * first beat arrives just when the other node is about to take the keys. */
static void
a_first_beat_comes_at_the_last_moment(void **state)
{
	(void)state;
	for (unsigned i = 0; i < 2 * rounds; i++) {
		begin_deciding(2);
		all.cut_shelf[1] = true;
		restart(1, true, true);
		await_all_own_keys();
		all.cut[0][1] = all.cut[1][0] = true;
		all.delay = any(100) * MILLISECOND;
		assembly_run(&all, 400 + any(600));
		all.cut_shelf[1] = false;
		assembly_run(&all, 1500);
		assembly_heal(&all);
		await_all_own_keys();
		assembly_end(&all);
	}
}

/* Each new process writes a beat, and is killed before it has its items. */
static void
a_crash_loop_does_not_delay_the_failover(void **state)
{
	(void)state;
	begin_deciding(2);
	for (unsigned i = 0; i < 8; i++) {
		assembly_kill(&all, 1);
		assembly_start(&all, 1, true);
		assembly_freeze(&all, 1, false, 1000);
		assembly_run(&all, 300);
	}
	for (unsigned p = 0; p < ASSEMBLY_POINTS; p++)
		assert_int_equal(assembly_owner(&all, p), 0);
	assembly_end(&all);
}

/* Requests that were given up reach the authority while the nodes decide without it. */
static void
outages_come_and_go(void **state)
{
	(void)state;
	for (unsigned i = 0; i < rounds; i++) {
		begin_deciding(2 + any(2));
		for (unsigned j = 0; j < 12; j++) {
			all.lost = any(2) * any(40);
			restart(any(all.count), any(2) == 0, any(2) == 0);
			assembly_run(&all, any(1200));
			all.shelf.stands = all.now + any(4000) * MILLISECOND;
			all.cut_shelf[any(all.count)] = any(3) == 0;
			assembly_run(&all, any(4000));
		}
		assembly_heal(&all);
		(void)assembly_settle(&all, 8000);
		assembly_end(&all);
	}
}

/* ---------------------------------------------------------------- all faults at any time */

static void
any_fault(void)
{
	unsigned node = any(all.count), other = any(all.count);

	switch (any(14)) {
	case 0:
		assembly_crash(&all, node);
		break;
	case 1:
		assembly_kill(&all, node);
		break;
	case 2:
	case 3:
	case 4:
		if (!all.nodes[node].server)
			assembly_start(&all, node, any(2) == 0);
		break;
	case 5:
		assembly_freeze(&all, node, any(2) == 0, any(2000));
		break;
	case 6:
		all.cut[node][other] = true;
		break;
	case 7:
		for (unsigned i = 0; i < all.count; i++)
			all.cut[node][i] = all.cut[i][node] = true;
		break;
	case 8:
		memset(all.cut, 0, sizeof(all.cut));
		memset(all.cut_shelf, 0, sizeof(all.cut_shelf));
		break;
	case 9:
		all.lost = any(30);
		all.twice = any(10);
		break;
	case 10:
		all.delay = any(100) * MILLISECOND;
		break;
	case 11:
	case 12:
		all.cut_shelf[node] = !all.cut_shelf[node];
		break;
	default:
		all.shelf.stands = all.now + any(4000) * MILLISECOND;
	}
}

static void
all_faults_at_any_time(void **state)
{
	uint64_t worst = 0;

	(void)state;
	for (unsigned i = 0; i < rounds; i++) {
		uint64_t took;

		begin(0, true);
		for (unsigned j = 0; j < 60; j++) {
			any_fault();
			assembly_run(&all, any(1000));
		}
		assembly_heal(&all);
		took = assembly_settle(&all, 8000);
		worst = took > worst ? took : worst;
		assembly_end(&all);
	}
	printf("all keys were owned %" PRIu64 " ms after the last fault, at worst\n", worst);
}

int
main(int argc, char **argv)
{
	const struct CMUnitTest tests[] = {
	    cmocka_unit_test(two_nodes_take_over),
	    cmocka_unit_test(the_authority_may_be_away),
	    cmocka_unit_test(a_third_dies),
	    cmocka_unit_test(requests_come_late),
	    cmocka_unit_test(beats_come_at_the_last_moment),
	    cmocka_unit_test(clusters_move),
	    cmocka_unit_test(others_write_there),
	    cmocka_unit_test(an_old_backup_is_restored),
	    cmocka_unit_test(a_beat_that_keeps_changing_replaces_the_node),
	    cmocka_unit_test(nodes_restart_during_an_outage),
	    cmocka_unit_test(a_blank_node_finds_an_old_map),
	    cmocka_unit_test(a_blank_node_finds_a_rival_map),
	    cmocka_unit_test(a_first_beat_comes_at_the_last_moment),
	    cmocka_unit_test(a_crash_loop_does_not_delay_the_failover),
	    cmocka_unit_test(outages_come_and_go),
	    cmocka_unit_test(all_faults_at_any_time),
	};

	rounds = UNLESS_SANITIZED(SIZED(4, 25), SIZED(1, 5));
	if (argc > 1)
		rounds = (unsigned)strtoul(argv[1], NULL, 0);
	if (argc > 2)
		cmocka_set_test_filter(argv[2]);
	return cmocka_run_group_tests(tests, NULL, NULL);
}
