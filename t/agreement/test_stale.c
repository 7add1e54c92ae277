/* t/agreement/test_stale.c: which items are stale after several changes of the topology. */
#include "cluster/agreement/stale.h"
#include "t/lib/unit.h"

#define POINTS 1000u

static struct topology *
topology_of(const char *list, uint64_t epoch)
{
	const struct topology_options options = {
	    .cluster = SLICE_LITERAL("test"), .epoch = epoch, .replicas = 1};
	struct topology *t;

	assert_int_equal(topology_parse(&t, &options, slice_of(list, strlen(list))), TOPOLOGY_OK);
	return t;
}

static uint32_t
point_of(unsigned n)
{
	return n * (UINT32_MAX / POINTS);
}

static bool
holds(const struct topology *t, const char *name, uint32_t point)
{
	uint16_t holders[TOPOLOGY_HOLDERS_MAX];
	unsigned n = topology_holders(t, point, holders, TOPOLOGY_HOLDERS_MAX), self;

	if (!topology_find(t, slice_of(name, strlen(name)), &self))
		return false;
	for (unsigned i = 0; i < n; i++)
		if (holders[i] == self)
			return true;
	return false;
}

static uint64_t
seqno_in(uint64_t epoch)
{
	return (epoch << TOPOLOGY_EPOCH_SHIFT) + 77;
}

static uint64_t
id_of(const struct topology *t, const char *name)
{
	unsigned self;

	assert_true(topology_find(t, slice_of(name, strlen(name)), &self));
	return topology_node(t, self)->id;
}

/* An item of B is stale unless B held its key in all topologies since. */
static void
what_was_not_held_in_between_is_stale(void **state)
{
	struct topology *two = topology_of("a=x:1,b=x:2,c=x:3", 2);
	struct topology *three = topology_of("a=x:1,b=x:2,c=x:3,d=x:4,e=x:5", 3);
	uint64_t b = id_of(two, "b");
	struct stale_ownership *stale =
	    stale_ownership_new(stale_ownership_new(NULL, two, b, 3), three, b, 4);
	unsigned count = 0;

	(void)state;
	assert_int_equal(stale_ownership_length(stale), 2);
	for (unsigned n = 0; n < POINTS; n++) {
		bool in_two = holds(two, "b", point_of(n)),
		     in_three = holds(three, "b", point_of(n));

		assert_int_equal(
		    stale_ownership_covers(stale, point_of(n), seqno_in(2)), !in_two || !in_three);
		assert_int_equal(
		    stale_ownership_covers(stale, point_of(n), seqno_in(3)), !in_three);
		assert_false(stale_ownership_covers(stale, point_of(n), seqno_in(4)));
		count += !in_two || !in_three;
	}
	assert_true(count > 0 && count < POINTS);
	stale_ownership_free(&stale);
	assert_null(stale);
}

static void
who_was_no_member_has_nothing(void **state)
{
	struct topology *t = topology_of("a=x:1,b=x:2", 2), *other = topology_of("c=x:3", 1);
	struct stale_ownership *stale = stale_ownership_new(NULL, t, id_of(other, "c"), 3);

	(void)state;
	for (unsigned n = 0; n < POINTS; n++) {
		assert_true(stale_ownership_covers(stale, point_of(n), seqno_in(2)));
		assert_false(stale_ownership_covers(stale, point_of(n), seqno_in(3)));
	}
	stale_ownership_free(&stale);
	topology_free(&other);
}

static void
who_missed_something_knows_nothing(void **state)
{
	struct stale_ownership *stale = stale_ownership_unknown(topology_of("a=x:1,b=x:2", 2), 5);

	(void)state;
	for (unsigned n = 0; n < POINTS; n++) {
		assert_true(stale_ownership_covers(stale, point_of(n), seqno_in(4)));
		assert_false(stale_ownership_covers(stale, point_of(n), seqno_in(5)));
	}
	assert_int_equal(stale_ownership_length(stale), 1);
	stale_ownership_free(&stale);
}

static void
without_a_past_nothing_is_stale(void **state)
{
	(void)state;
	assert_false(stale_ownership_covers(NULL, 7, 1));
	assert_int_equal(stale_ownership_length(NULL), 0);
}

/* Items that a node has ceased to hold are removed anyway, so they do not count. */
static void
only_keys_that_come_back_affect_a_node(void **state)
{
	struct topology *few = topology_of("a=x:1,b=x:2,c=x:3", 3);
	struct topology *many = topology_of("a=x:1,b=x:2,c=x:3,d=x:4,e=x:5", 3);
	const uint64_t b = id_of(few, "b");
	struct stale_ownership *stale =
	    stale_ownership_new(NULL, topology_of("a=x:1,b=x:2,c=x:3,d=x:4", 2), b, 3);

	(void)state;
	assert_true(stale_ownership_affects(stale, few, b));
	assert_false(stale_ownership_affects(stale, many, b));
	stale_ownership_distrust(stale, &(struct map_set){{1}});
	assert_true(stale_ownership_affects(stale, many, b));
	stale_ownership_free(&stale);
	topology_free(&few);
	topology_free(&many);
}

int
main(void)
{
	const struct CMUnitTest tests[] = {
	    cmocka_unit_test(without_a_past_nothing_is_stale),
	    cmocka_unit_test(what_was_not_held_in_between_is_stale),
	    cmocka_unit_test(who_was_no_member_has_nothing),
	    cmocka_unit_test(who_missed_something_knows_nothing),
	    cmocka_unit_test(only_keys_that_come_back_affect_a_node),
	};

	return cmocka_run_group_tests(tests, NULL, NULL);
}
