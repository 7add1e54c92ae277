/* t/agreement/test_job.c: a job goes from any list to any other, and each key has an owner with its item all the time.
 *
 * What the nodes have is played at some points of the ring: after each list those that hold a key by it get its item from others. */
#include "cluster/agreement/job.h"
#include "cluster/changes.h"
#include "cluster/pins.h"
#include "t/agreement/maps.h"
#include "t/lib/random.h"

#define NODES   14u
#define POINTS  64u
#define WITNESS 13u
#define STEPS   200u /* more than any job takes */

TestSuite(job, .fini = maps_free);

struct cluster {
	struct random_state r;
	bool zones;
	struct map *map;
	uint32_t points[POINTS];
	uint64_t has[POINTS][NODES]; /* ids of the nodes that have the item; 0 = none */
};

static unsigned
below(struct cluster *c, unsigned n)
{
	return (unsigned)random_below(&c->r, n);
}

/* A list of LEAST nodes or more, without marks. */
static struct topology *
any_list(struct cluster *c, unsigned least, uint64_t epoch)
{
	struct topology_options options = {.cluster = SLICE_LITERAL("test"),
	    .epoch = epoch,
	    .points = 20,
	    .replicas = 1 + below(c, 2)};
	unsigned zones = c->zones ? 1 + below(c, 3) : 1, first = below(c, NODES), count = 0;
	unsigned want = least + below(c, NODES - least);
	char list[NODES * 32] = "";
	struct topology *t;

	for (unsigned i = 0; i < NODES && count < want; i++) {
		unsigned node = (first + i * 5) % NODES;
		size_t len = strlen(list);

		(void)snprintf(list + len, sizeof(list) - len, "%sn%u=x:%u@z%u*%u%s",
		    count++ > 0 ? "," : "", node, node + 1, node % zones, 1 + below(c, 3) / 2,
		    node == WITNESS ? "!" : "");
	}
	cr_assert_eq(topology_parse(&t, &options, slice_of_string(list)), TOPOLOGY_OK, "%s", list);
	return t;
}

/* ---------------------------------------------------------------- items */

static bool
has(const struct cluster *c, unsigned point, uint64_t node)
{
	for (unsigned i = 0; i < NODES; i++)
		if (c->has[point][i] == node)
			return true;
	return false;
}

/* All nodes get what the map gives them, and drop the rest. */
static void
copy_items(struct cluster *c)
{
	for (unsigned p = 0; p < POINTS; p++) {
		uint16_t holders[TOPOLOGY_HOLDERS_MAX];
		unsigned n = topology_copies(c->map->topology, c->points[p], holders);

		memset(c->has[p], 0, sizeof(c->has[p]));
		for (unsigned i = 0; i < n; i++)
			c->has[p][i] = node_id(c->map, holders[i]);
	}
}

/* Turns to the next list: the owners by it have their items, and some other node has them, too. */
static void
turn_to(struct cluster *c, struct topology *next, const struct map *form)
{
	struct map *map;

	cr_assert_not_null(next);
	cr_assert_eq(map_new(&map, next, form), TOPOLOGY_OK);
	topology_free(&next);
	for (unsigned p = 0; p < POINTS; p++) {
		struct map_roles roles = map_roles(map, c->points[p]);
		unsigned copies = 0;

		cr_assert_neq(roles.owner, MAP_NOBODY);
		cr_assert(has(c, p, node_id(map, roles.owner)), "%s\nfollows\n%s",
		    topology_encode(map->topology).ptr, topology_encode(c->map->topology).ptr);
		for (unsigned i = 0; i < topology_count(map->topology); i++)
			copies += has(c, p, node_id(map, i));
		cr_assert_geq(copies, 2);
	}
	map_free(&c->map);
	c->map = map;
}

/* ---------------------------------------------------------------- nodes */

/* Nodes that have their items own keys: some of them, or all. Without a job those that do count among the holders again. False where there are
 * none. */
static bool
let_in(struct cluster *c)
{
	struct topology_node nodes[TOPOLOGY_NODES_MAX];
	const struct topology *t = c->map->topology;
	bool any = false, job = c->map->job.state == MAP_JOB_RUNS;
	struct map form = *c->map;
	struct topology *next;

	memcpy(nodes, topology_nodes(t), topology_count(t) * sizeof(nodes[0]));
	for (unsigned i = 0; i < topology_count(t); i++) {
		if (!nodes[i].eligible && map_gives_back(c->map, i) && (!any || below(c, 2) == 0)) {
			nodes[i].eligible = any = true;
			form.incarnations[i] = 100 + i;
		} else if (!job && !any && nodes[i].eligible && nodes[i].replaced) {
			nodes[i].replaced = false;
			any = true;
		}
	}
	if (!any)
		return false;
	cr_assert_eq(topology_with_nodes(&next, t, nodes, topology_epoch(t) + 1), TOPOLOGY_OK);
	if (!changes_keep_owners(t, next)) {
		topology_free(&next);
		return false;
	}
	turn_to(c, next, &form);
	return true;
}

static void
begin(struct cluster *c, unsigned least, bool zones)
{
	struct map form = {.history = 7};
	struct topology *t;

	random_init(&c->r);
	c->zones = zones;
	for (unsigned p = 0; p < POINTS; p++)
		c->points[p] = (uint32_t)random_next(&c->r);
	t = any_list(c, least, 1);
	for (unsigned i = 0; i < topology_count(t); i++)
		form.incarnations[i] = 100 + i;
	cr_assert_eq(map_new(&c->map, t, &form), TOPOLOGY_OK);
	topology_free(&t);
	copy_items(c);
}

static void
set_goal(struct cluster *c, struct topology *goal)
{
	struct map form = *c->map;
	struct topology *same;

	form.job =
	    (struct map_job){.id = topology_epoch(goal), .state = MAP_JOB_RUNS, .goal = goal};
	cr_assert_eq(topology_renew(&same, c->map->topology, map_epoch(c->map) + 1), TOPOLOGY_OK);
	turn_to(c, same, &form);
}

/* Goes on with the job. False when it has ended. */
static bool
go_on(struct cluster *c)
{
	struct map form = *c->map;
	struct topology *next;

	copy_items(c);
	if (let_in(c))
		return true;
	cr_assert_neq(job_next(c->map, NULL, NULL), JOB_WAITS, "%s\nis to be\n%s",
	    topology_encode(c->map->topology).ptr, topology_encode(c->map->job.goal).ptr);
	(void)job_next(c->map, &next, &form);
	turn_to(c, next, &form);
	return c->map->job.state == MAP_JOB_RUNS;
}

/* ---------------------------------------------------------------- the tests */

Test(job, goes_to_any_list)
{
	struct cluster c;

	begin(&c, 3, true);
	for (unsigned round = 0; round < 60; round++) {
		struct topology *goal = any_list(&c, 3, map_epoch(c.map) + 1);
		unsigned steps = 0;

		set_goal(&c, goal);
		while (go_on(&c))
			cr_assert_lt(steps++, STEPS);
		cr_assert_eq(c.map->job.state, MAP_JOB_DONE);
		cr_assert(job_is_reached(c.map->topology, goal));
		for (unsigned i = 0; i < topology_count(c.map->topology); i++)
			cr_assert(topology_node(c.map->topology, i)->eligible &&
			    !topology_node(c.map->topology, i)->replaced);
		topology_free(&goal);
	}
	map_free(&c.map);
}

static void
reach(struct cluster *c, const struct topology_options *options)
{
	const struct topology *t = c->map->topology;
	struct topology *goal;

	cr_assert_eq(
	    topology_of_nodes(&goal, options, topology_nodes(t), topology_count(t)), TOPOLOGY_OK);
	set_goal(c, goal);
	for (unsigned steps = 0; go_on(c); steps++)
		cr_assert_lt(steps, STEPS);
	cr_assert(job_is_reached(c->map->topology, goal));
	cr_assert(
	    slice_equal(topology_options(c->map->topology)->pins, topology_options(goal)->pins));
	topology_free(&goal);
}

/* turn_to checks that each point keeps a primary with its item, and a second copy. */
Test(job, shards_a_single_primary)
{
	for (unsigned round = 0; round < 40; round++) {
		const unsigned count = 4 + round % 4;
		struct topology_node nodes[NODES];
		struct topology_options options;
		struct topology *t, *single;
		struct cluster c;
		struct map form;

		begin(&c, 3, true);
		t = any_list(&c, count, 1);
		options = *topology_options(t);
		options.kind = RING_SINGLE | RING_HASH_TAGS;
		options.points = 0;
		for (unsigned i = 0; i < count; i++) {
			nodes[i] = *topology_node(t, i);
			nodes[i].weight = 1;
		}
		cr_assert_eq(topology_of_nodes(&single, &options, nodes, count), TOPOLOGY_OK);
		form = *c.map;
		map_free(&c.map);
		for (unsigned i = 0; i < topology_count(single); i++)
			form.incarnations[i] = 100 + i;
		cr_assert_eq(map_new(&c.map, single, &form), TOPOLOGY_OK);
		copy_items(&c);
		options.kind = (round % 2 ? RING_SLOTS : RING_NATIVE) | RING_HASH_TAGS;
		reach(&c, &options);
		cr_assert_eq(topology_options(c.map->topology)->kind, options.kind);
		topology_free(&single);
		topology_free(&t);
		map_free(&c.map);
	}
}

Test(job, moves_any_range_to_any_node)
{
	struct cluster c;

	begin(&c, 3, true);
	for (unsigned round = 0; round < 100; round++) {
		const struct topology *t = c.map->topology;
		const unsigned index = below(&c, (unsigned)topology_count(t));
		const uint32_t a = c.points[below(&c, POINTS)], b = c.points[below(&c, POINTS)];
		struct pin pin = {a < b ? a : b, a < b ? b : a, PIN_SETTLED, 0, SLICE_LITERAL("")};
		struct topology_options options = *topology_options(t);
		struct buffer edit = {0}, pins = {0};

		if (!topology_node(t, index)->witness && below(&c, 4) > 0)
			pin.node = topology_node(t, index)->id;
		pin_append(&edit, &pin);
		pins_edit(options.pins, buffer_bytes(&edit), &pins);
		options.pins = buffer_bytes(&pins);
		reach(&c, &options);
		if (pin.node != 0)
			cr_assert_eq(map_roles(c.map, a).owner, index);
		buffer_fini(&edit);
		buffer_fini(&pins);
	}
	map_free(&c.map);
}

/* All nodes that are listed own keys in the end, and nobody has to clean up. */
Test(job, is_cancelled_at_any_step)
{
	struct cluster c;

	begin(&c, 3, true);
	for (unsigned round = 0; round < 60; round++) {
		struct topology *goal = any_list(&c, 3, map_epoch(c.map) + 1), *next;
		struct map form;

		set_goal(&c, goal);
		topology_free(&goal);
		for (unsigned steps = below(&c, 12); steps > 0 && go_on(&c); steps--)
			;
		if (c.map->job.state != MAP_JOB_RUNS)
			continue;
		form = *c.map;
		job_cancel(c.map, &next, &form);
		turn_to(&c, next, &form);
		cr_assert_eq(c.map->job.state, MAP_JOB_CANCELLED);
		for (unsigned i = 0; i < STEPS; i++) {
			copy_items(&c);
			(void)let_in(&c);
		}
		for (unsigned i = 0; i < topology_count(c.map->topology); i++)
			cr_assert(topology_node(c.map->topology, i)->eligible);
	}
	map_free(&c.map);
}

static struct topology *
list_of(const char *list, uint64_t epoch)
{
	return map_of_list(list, epoch, 0)->topology;
}

/* What else changes while a job runs becomes a part of its goal. */
Test(job, follows_other_lists)
{
	const struct topology *now = list_of("a=x:1,b=x:2,c=x:3", 5);
	const struct topology *goal = list_of("a=x:1,b=x:2*2,d=x:4", 5);
	struct topology *merged = job_merge(goal, now, list_of("a=x:1,c=x:3~,b=x:2,e=x:5", 6));

	cr_assert(job_is_reached(merged, list_of("a=x:1,b=x:2*2,d=x:4,e=x:5", 6)));
	cr_assert_eq(topology_epoch(merged), 6);
	topology_free(&merged);
	merged = job_merge(goal, now, list_of("b=x:2,c=x:3*3", 6));
	cr_assert(job_is_reached(merged, list_of("b=x:2*2,d=x:4", 6)));
	topology_free(&merged);
}

/* An operator has marked a node, which keeps its mark: the others get its copies before one of them has another share.
 * In zones the holders may be such that there is no next step, and the job waits for the operator. */
Test(job, goes_on_beside_a_marked_node)
{
	struct cluster c;
	struct topology *goal, *next;
	struct map form;
	unsigned marked;

	begin(&c, 3, false);
	form = *c.map;
	marked = below(&c, (unsigned)topology_count(c.map->topology));
	form.incarnations[marked] = MAP_MARKED;
	cr_assert_eq(topology_with_mark(&next, c.map->topology, marked, false), TOPOLOGY_OK);
	turn_to(&c, next, &form);
	goal = any_list(&c, NODES - 1, map_epoch(c.map) + 1);
	set_goal(&c, goal);
	for (unsigned steps = 0; go_on(&c); steps++)
		cr_assert_lt(steps, STEPS);
	cr_assert(job_is_reached(c.map->topology, goal));
	topology_free(&goal);
	map_free(&c.map);
}

/* Of three nodes, only one can be re-replicated. Draining another would leave keys with one copy. */
Test(job, drains_a_re_replicated_node_first)
{
	const struct topology_options options = {
	    .cluster = SLICE_LITERAL("test"), .epoch = 1, .points = 20, .replicas = 1};
	struct map map = {.job = {.id = 1, .state = MAP_JOB_RUNS}}, form;
	struct topology *next;

	cr_assert_eq(topology_parse(&map.topology, &options, SLICE_LITERAL("a=x:1,b=x:2,c=x:3+")),
	    TOPOLOGY_OK);
	cr_assert_eq(
	    topology_parse(&map.job.goal, &options, SLICE_LITERAL("a=x:1*2,b=x:2,c=x:3*2")),
	    TOPOLOGY_OK);
	form = map;
	cr_assert_eq(job_next(&map, &next, &form), JOB_GOES_ON);
	for (unsigned i = 0; i < 3; i++)
		cr_assert_eq(topology_node(next, i)->eligible, !topology_node(next, i)->replaced);
	topology_free(&next);
	topology_free(&map.topology);
	topology_free(&map.job.goal);
}

/* A node that an operator has marked stays so, and one that is lost for good goes. */
Test(job, leaves_marks_alone)
{
	struct map *map = map_of_list("a=x:1,b=x:2~,c=x:3~,d=x:4,e=x:5", 1, 0), form = *map;
	struct topology *next;
	unsigned index;

	form.incarnations[1] = MAP_MARKED;
	form.incarnations[2] = 100;
	form.job = (struct map_job){
	    .id = 1, .state = MAP_JOB_RUNS, .goal = list_of("a=x:1,b=x:2,d=x:4,e=x:5", 1)};
	cr_assert_eq(map_new(&map, map->topology, &form), TOPOLOGY_OK);
	while (map->job.state == MAP_JOB_RUNS) {
		maps_keep(map);
		form = *map;
		cr_assert_neq(job_next(map, &next, &form), JOB_WAITS);
		cr_assert_eq(map_new(&map, next, &form), TOPOLOGY_OK);
		topology_free(&next);
	}
	maps_keep(map);
	cr_assert_not(topology_find(map->topology, SLICE_LITERAL("c"), &index));
	cr_assert(topology_find(map->topology, SLICE_LITERAL("b"), &index));
	cr_assert_not(topology_node(map->topology, index)->eligible);
	cr_assert_eq(map->incarnations[index], MAP_MARKED);
}

/* Returns any list with REPLICAS, of one node or more. */
static struct topology *
any_unvoted_list(struct cluster *c, unsigned replicas, uint64_t epoch)
{
	struct topology *any = any_list(c, 2, epoch), *t;
	struct topology_options options = *topology_options(any);
	size_t count = topology_node(any, 0)->witness || below(c, 4) > 0 ? topology_count(any) : 1;

	options.replicas = replicas;
	cr_assert_eq(topology_of_nodes(&t, &options, topology_nodes(any), count), TOPOLOGY_OK);
	topology_free(&any);
	return t;
}

/* A lone node cannot be set aside for another share, so every goal has a node that stays or is new. */
static bool
has_fixed_node(const struct topology *now, const struct topology *goal)
{
	unsigned index;

	for (unsigned i = 0; i < topology_count(goal); i++)
		if (!topology_node(goal, i)->witness &&
		    !topology_find_id(now, topology_node(goal, i)->id, &index))
			return true;
	return topology_members(goal) > 1;
}

Test(job, goes_to_any_list_without_voters)
{
	struct cluster c = {.zones = true};
	struct map_set all;

	random_init(&c.r);
	memset(&all, 0xff, sizeof(all));
	for (unsigned round = 0; round < 200; round++) {
		struct topology *now = any_unvoted_list(&c, round % 3, 1), *next;
		struct topology *goal = any_unvoted_list(&c, round % 3, 2);
		const bool possible = has_fixed_node(now, goal);
		enum job_step step;
		unsigned steps = 0;

		while ((step = job_next_unvoted(now, goal, &all, &next)) == JOB_GOES_ON) {
			cr_assert(changes_keep_owners(now, next));
			cr_assert_lt(steps++, STEPS);
			topology_free(&now);
			now = next;
		}
		cr_assert(!possible ||
			(step == JOB_ENDS && job_is_reached(now, goal) &&
			    topology_replaced(now) == 0),
		    "%s\nis to be\n%s", topology_encode(now).ptr, topology_encode(goal).ptr);
		topology_free(&now);
		topology_free(&goal);
	}
}

/* All regular holders of some keys are down, so their primary is a stand-in. */
Test(job, keeps_a_stand_in_that_is_a_primary)
{
	const struct map *now = map_of_list("a:1+~,b:1~,c:1~,d:1,e:1,f:1", 5, 3);
	struct map form = *now, *map;
	struct topology *next = NULL;

	for (unsigned i = 0; i < topology_count(now->topology); i++)
		form.incarnations[i] = MAP_PROCESS;
	form.job = (struct map_job){.id = 5,
	    .state = MAP_JOB_RUNS,
	    .goal = map_of_list("a:1,b:1,c:1,e:1,f:1", 5, 3)->topology};
	cr_assert_eq(map_new(&map, now->topology, &form), TOPOLOGY_OK);
	maps_keep(map);
	if (job_next(map, &next, &form) != JOB_WAITS)
		cr_assert(
		    changes_keep_owners(now->topology, next), "%s", topology_encode(next).ptr);
	topology_free(&next);
}
