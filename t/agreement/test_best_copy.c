/* t/agreement/test_best_copy.c: the topology that `ringctl promote` chooses. */
#include <criterion/criterion.h>
#include <stdio.h>

#include "cluster/agreement/best_copy.h"
#include "cluster/arcs.h"

#define NODES 4u

static const struct {
	const char *marks;
	struct survivor survivor;
} states[] = {
    {"", {.is_up = true, .has_items = true}},
    {"", {.is_up = true, .has_items = true, .learning = {{1, 1, 1, 1}}}},
    {"", {.is_up = true, .has_items = true, .is_incomplete = true}},
    {"+~", {.is_up = true, .has_items = true}},
    {"", {.is_up = false}},
    {"+?", {.is_up = false}},
};
enum { WHOLE, LEARNER, DAMAGED, VOTED_OUT, DOWN, AWAITED, STATES };

static struct survivors survivors;
static struct best_copies best;
static struct topology *before;

static void
clean_up(void)
{
	topology_free(&before);
	topology_free(&best.next);
}

TestSuite(best_copy, .fini = clean_up);

/* Earlier nodes have older copies. */
static bool
choose(const unsigned state[NODES])
{
	const struct topology_options options = {.cluster = SLICE_LITERAL("c"),
	    .epoch = 1,
	    .kind = RING_NATIVE,
	    .points = 12,
	    .replicas = 1,
	    .durable = true};
	char list[128];

	clean_up();
	(void)snprintf(list, sizeof(list), "a=h:1%s,b=h:2%s,c=h:3%s,d=h:4%s",
	    states[state[0]].marks, states[state[1]].marks, states[state[2]].marks,
	    states[state[3]].marks);
	cr_assert_eq(topology_parse(&before, &options, slice_of_string(list)), TOPOLOGY_OK);
	survivors.topology = before;
	for (unsigned i = 0; i < NODES; i++) {
		survivors.nodes[i] = states[state[i]].survivor;
		survivors.nodes[i].age = NODES - i;
	}
	return best_copies_choose(&best, &survivors, 2);
}

/* Returns how many ranges have a copy of at least LEAST, and a primary with a worse copy. */
static unsigned
count_wasted(enum copy_grade least)
{
	struct arcs arcs = arcs_of(before, best.next);
	unsigned wasted = 0;

	while (arcs_next(&arcs)) {
		const uint32_t point = (uint32_t)arcs.begin;
		const unsigned primary = map_roles_of(best.next, point).owner;

		for (unsigned i = 0; i < NODES; i++)
			wasted += best_copy_grade(&survivors, i, point) >= least &&
			    best_copy_grade(&survivors, primary, point) < least;
	}
	return wasted;
}

Test(best_copy, a_complete_copy_always_wins)
{
	for (unsigned n = 0; n < STATES * STATES * STATES * STATES; n++) {
		unsigned state[NODES];
		bool any_up = false;

		for (unsigned i = 0, rest = n; i < NODES; i++, rest /= STATES) {
			state[i] = rest % STATES;
			any_up |= state[i] < DOWN;
		}
		cr_assert_eq(choose(state), any_up);
		if (!any_up)
			continue;
		cr_expect_eq(count_wasted(COPY_COMPLETE), 0, "states %u %u %u %u", state[0],
		    state[1], state[2], state[3]);
		for (unsigned i = 0; i < NODES; i++)
			cr_assert(state[i] < DOWN || !topology_node(best.next, i)->eligible);
	}
}

Test(best_copy, an_old_or_damaged_copy_serves_only_the_ranges_that_need_it)
{
	cr_assert(choose((unsigned[]){VOTED_OUT, AWAITED, LEARNER, LEARNER}));
	cr_assert(topology_node(best.next, 0)->awaited && best.shares[0][COPY_OLD] > 0);
	cr_assert_eq(count_wasted(COPY_OLD), 0);
	cr_assert(choose((unsigned[]){DAMAGED, DOWN, WHOLE, WHOLE}));
	cr_assert(topology_node(best.next, 0)->awaited && best.shares[0][COPY_DAMAGED] > 0);
	cr_assert_eq(count_wasted(COPY_DAMAGED), 0);
}

Test(best_copy, the_newer_of_two_old_copies_wins)
{
	cr_assert(choose((unsigned[]){VOTED_OUT, VOTED_OUT, DOWN, DOWN}));
	cr_assert_eq(count_wasted(COPY_OLD), 0);
	cr_assert(topology_node(best.next, 0)->awaited && !topology_node(best.next, 1)->awaited);
}
