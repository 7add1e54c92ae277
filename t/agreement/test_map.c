/* t/agreement/test_map.c: maps as bytes, who answers for a key by them, and from whom the next one takes keys. */
#include "t/agreement/maps.h"

#define THREE "a=x:1,b=x:2,c=x:3"

TestSuite(map, .fini = maps_free);

static bool
loses(const struct map *from, const struct map *to, unsigned index)
{
	struct map_set losers;

	map_losers(from, to, &losers);
	return map_set_has(&losers, index);
}

Test(map, is_what_its_bytes_say)
{
	struct map *map = map_of_list(THREE, 5, 2), *same;

	cr_assert_eq(map_decode(&same, map->bytes), TOPOLOGY_OK);
	cr_assert(slice_equal(map->bytes, same->bytes));
	cr_assert_eq(same->digest, map->digest);
	cr_assert_eq(map_epoch(same), 5);
	cr_assert_eq(same->history, 7);
	cr_assert_eq(same->voter_count, 2);
	cr_assert_eq(same->voters[1].node, node_id(map, 1));
	cr_assert_eq(same->incarnations[2], 1);
	cr_assert(map_same_voters(map, same));
	map_free(&same);
	cr_assert_null(same);
}

Test(map, refuses_bytes_that_are_cut)
{
	struct map *map = map_of_list(THREE, 5, 3), *cut;

	for (size_t n = 0; n < map->bytes.len; n++) {
		cr_assert_neq(map_decode(&cut, slice_of(map->bytes.ptr, n)), TOPOLOGY_OK);
		cr_assert_null(cut);
	}
}

Test(map, says_that_a_running_job_changes_only_pins)
{
	struct map *map = map_of_list(THREE, 5, 3), form = *map, *made;

	form.job = (struct map_job){.id = 5, .state = MAP_JOB_DONE, .only_pins = true};
	cr_assert_eq(map_new(&made, map->topology, &form), TOPOLOGY_BAD_BYTES);
	form.job.state = MAP_JOB_RUNS;
	form.job.goal = map->topology;
	for (unsigned only_pins = 0; only_pins < 2; only_pins++) {
		form.job.only_pins = only_pins;
		cr_assert_eq(map_new(&made, map->topology, &form), TOPOLOGY_OK);
		cr_assert_eq(made->job.state, MAP_JOB_RUNS);
		cr_assert_eq(map_job_has_learners(&made->job), !only_pins);
		map_free(&made);
	}
}

Test(map, refuses_two_voters_on_one_node)
{
	struct map *map = map_of_list(THREE, 5, 2), form = *map, *wrong;

	form.voters[1].node = form.voters[0].node;
	cr_assert_eq(map_new(&wrong, map->topology, &form), TOPOLOGY_BAD_BYTES);
}

Test(map, has_the_largest_list_of_nodes)
{
	static char list[TOPOLOGY_NODES_MAX * 16];
	size_t n = 0;
	struct map *map;

	for (unsigned i = 0; i < TOPOLOGY_NODES_MAX; i++)
		n += (size_t)snprintf(
		    list + n, sizeof(list) - n, "%sn%u=x:%u", i > 0 ? "," : "", i, i + 1);
	map = map_of_list(list, 1, MAP_VOTERS_MAX);
	cr_assert_leq(map->bytes.len, MAP_BYTES_MAX);
	cr_assert_not(loses(map, map, TOPOLOGY_NODES_MAX - 1));
}

/* What the next map takes from the nodes a, b and c. */
struct change {
	char from[48], to[48];
	bool losers[3];
};

ParameterizedTestParameters(map, takes_keys)
{
	static struct change changes[] = {
	    {THREE, THREE, {false, false, false}},
	    {THREE, "a=x:1~,b=x:2,c=x:3", {true, false, false}},
	    {THREE, "b=x:2,c=x:3", {true, false, false}},
	    {THREE, "c=x:3,a=x:1,b=x:2", {false, false, false}},
	    {"a=x:1~,b=x:2,c=x:3", THREE, {false, true, true}},
	    {"a=x:1~,b=x:2,c=x:3", "a=x:1~,b=x:2~,c=x:3", {false, true, false}},
	};

	return cr_make_param_array(struct change, changes, sizeof(changes) / sizeof(changes[0]));
}

ParameterizedTest(struct change *change, map, takes_keys)
{
	struct map *from = map_of_list(change->from, 1, 0), *to = map_of_list(change->to, 2, 0);

	for (unsigned i = 0; i < 3; i++)
		cr_expect_eq(loses(from, to, i), change->losers[i], "%s to %s: node %u",
		    change->from, change->to, i);
}

Test(map, takes_all_keys_from_an_earlier_process)
{
	struct map *from = map_of_list(THREE, 1, 0), form = *from, *to;
	struct topology *next;

	form.incarnations[1] = 2;
	cr_assert_eq(topology_renew(&next, from->topology, 2), TOPOLOGY_OK);
	cr_assert_eq(map_new(&to, next, &form), TOPOLOGY_OK);
	maps_keep(to);
	cr_assert(loses(from, to, 1));
	cr_assert_not(loses(from, to, 0));
	topology_free(&next);
}

/* The owner and the first copy are the first two eligible holders, at each point. */
Test(map, gives_the_roles_to_eligible_holders)
{
	struct map *map = map_of_list("a=x:1,b=x:2~,c=x:3,d=x:4", 1, 0);

	for (size_t i = 0; i < ring_size(topology_ring(map->topology)); i++) {
		uint32_t point = ring_point(topology_ring(map->topology), i);
		struct map_roles roles = map_roles(map, point);
		uint16_t owner;

		cr_assert_eq(topology_holders(map->topology, point, &owner, 1), 1);
		cr_assert_eq(roles.owner, owner);
		cr_assert_neq(roles.copy, 1);
		cr_assert_neq(roles.copy, MAP_NOBODY);
		cr_assert_neq(roles.copy, owner);
	}
}
