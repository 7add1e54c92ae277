/* t/agreement/test_serve.c: what a node may answer for a key, and when it may send. */
#include "cluster/agreement/serve.h"
#include "t/agreement/maps.h"

static struct map *map, *next;
static uint32_t point; /* of a key whose holders are a, b and c in this order, by MAP */

static void
begin(void)
{
	map = map_of_list("a=x:1,b=x:2,c=x:3", 5, 3);
	next = map_of_list("a=x:1,b=x:2~,c=x:3", 6, 3);
	while (map_roles(map, point).owner != 0 || map_roles(map, point).copy != 1)
		point += 1u << 20;
}

TestSuite(serve, .init = begin, .fini = maps_free);

/* The role of the node INDEX, which has released what TO moves. */
static enum serve_role
role(unsigned index, const struct map *to, bool given, bool marked)
{
	const struct serve_view view = {.node = topology_node(map->topology, index)->id,
	    .topology = map->topology,
	    .next = to != NULL ? to->topology : NULL,
	    .given = given,
	    .votes = true};

	return serve_role(&view, point, marked);
}

Test(serve, owner_answers_all_and_marked_copy_reads)
{
	cr_assert_eq(role(0, NULL, false, false), SERVE_ALL);
	cr_assert_eq(role(1, NULL, false, false), SERVE_NOTHING);
	cr_assert_eq(role(1, NULL, false, true), SERVE_READS);
	cr_assert_eq(role(2, NULL, false, true), SERVE_NOTHING);
}

/* The primary stays, but must not acknowledge writes with the old first replica. */
Test(serve, writes_stop_if_the_first_replica_changes)
{
	cr_assert_eq(role(0, next, true, true), SERVE_READS);
	cr_assert_eq(role(1, next, false, true), SERVE_READS);
	cr_assert_eq(role(1, next, true, true), SERVE_NOTHING);
}

Test(serve, a_primary_reads_until_its_keys_are_given_away)
{
	struct map *without_a = map_of_list("a=x:1~,b=x:2,c=x:3", 6, 3);

	cr_assert_eq(role(0, without_a, false, true), SERVE_READS);
	cr_assert_eq(role(0, without_a, true, true), SERVE_NOTHING);
	cr_assert_eq(role(1, without_a, true, true), SERVE_READS);
}

Test(serve, answers_leave_in_the_epoch_and_lease_of_their_turn)
{
	cr_assert(serve_may_send(5, 5, 100, 99));
	cr_assert_not(serve_may_send(5, 5, 100, 100));
	cr_assert_not(serve_may_send(5, 6, 100, 99));
	cr_assert_not(serve_may_send(5, 5, 0, 99));
}

/* Copies that have a change, as a set of the nodes a, b and c, and how many count. */
struct copies {
	unsigned has, count;
};

ParameterizedTestParameters(serve, copies_count_from_the_first_one)
{
	static struct copies copies[] = {{0, 0}, {1, 0}, {2, 1}, {4, 0}, {6, 2}, {7, 2}};

	return cr_make_param_array(struct copies, copies, sizeof(copies) / sizeof(copies[0]));
}

ParameterizedTest(struct copies *copies, serve, copies_count_from_the_first_one)
{
	struct serve_copy both[] = {{.has = copies->has & 2}, {.has = copies->has & 4}};

	cr_assert_eq(serve_copies(both, 2), copies->count);
	/* By the next map b is not eligible, and c is the first copy. */
	both[0].last = true;
	cr_assert_eq(serve_copies(both, 2), both[1].has ? 1u + both[0].has : 0);
}

Test(serve, waits_end_where_a_key_moves)
{
	struct map *same = map_of_list("c=x:3,a=x:1,b=x:2", 6, 3);
	struct map *without_a = map_of_list("a=x:1~,b=x:2,c=x:3", 6, 3);

	cr_assert(serve_waits(map->topology, same->topology, point));
	cr_assert(serve_waits(map->topology, next->topology, point));
	cr_assert_not(serve_waits(map->topology, without_a->topology, point));
}

/* Whose first copy leaves would go on acknowledging with it. */
Test(serve, owners_hear_that_their_copy_leaves)
{
	struct map *without_b = map_of_list("a=x:1,b=x:2~,c=x:3", 6, 3);
	struct map_set copies = {{2}}, owners = {{0}};

	map_owners(map, map, &copies, &owners);
	cr_assert_eq(owners.words[0], 0);
	map_owners(map, without_b, &copies, &owners);
	cr_assert_eq(owners.words[0], 5);
	owners = copies = (struct map_set){{0}};
	map_owners(map, without_b, &copies, &owners);
	cr_assert_eq(owners.words[0], 0);
}

/* Who follows must have all that the owner has written: for a key that moves, its next owner and first copy. */
Test(serve, heirs_are_those_that_answer_next)
{
	struct map *without_a = map_of_list("a=x:1~,b=x:2,c=x:3", 6, 3);
	struct map_set heirs;

	map_heirs(map, without_a, 0, &heirs);
	cr_assert_eq(heirs.words[0], 6);
	map_heirs(map, map, 0, &heirs);
	cr_assert_eq(heirs.words[0], 0);
}
