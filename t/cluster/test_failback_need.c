/* t/cluster/test_failback_need.c: whether node a, which has returned, must fail back at once. */
#include <criterion/criterion.h>
#include <stdlib.h>

#include "cluster/health/failback_need.h"

#define THREE "a=h:1~,b=h:2,c=h:3"
#define FEW   "some keys have too few copies without it"

struct example {
	const char *list, *statistic, *value, *reason;
	unsigned replicas, needed;
	bool is_durable;
};

static void
expect(const struct example *e)
{
	const struct topology_options o = {.cluster = SLICE_LITERAL("c"),
	    .epoch = 1,
	    .replicas = e->replicas,
	    .durable = e->is_durable};
	char reason[FAILBACK_REASON_MAX] = "";
	struct topology *t;
	struct facts *f;

	cr_assert_eq(topology_parse(&t, &o, slice_of_string(e->list)), TOPOLOGY_OK, "%s", e->list);
	f = facts_new(t, 0);
	facts_take(f, slice_of_string(e->statistic), slice_of_string(e->value));
	cr_expect_eq(failback_is_needed(f, 0, e->needed, reason), e->reason[0] != '\0');
	cr_expect_str_eq(reason, e->reason, "%s with %s: \"%s\"", e->list, e->statistic, reason);
	free(f);
	topology_free(&t);
}

Test(failback_need, faults_of_other_nodes)
{
	static const struct example examples[] = {
	    {THREE, "b:problems", "few_connections", "", 1, 0, false},
	    {THREE, "b:state", "unreachable", "b is down", 1, 0, false},
	    {THREE, "c:problems", "stopping", "c is shutting down", 1, 0, false},
	    {THREE, "c:stop_state", "waiting", "c is waiting to stop", 1, 0, false},
	    {THREE, "b:learning", "1", "b has yet to copy some items", 1, 0, false},
	    {THREE, "b:problems", "memory_full", "b is out of memory", 1, 0, false},
	    {THREE ",d=h:4~", "d:state", "unreachable", "d is down", 2, 0, false},
	    {THREE ",d=h:4+~,e=h:5", "d:state", "unreachable", "", 2, 0, false},
	};

	for (size_t i = 0; i < sizeof(examples) / sizeof(examples[0]); i++)
		expect(&examples[i]);
}

Test(failback_need, copies)
{
	static const struct example examples[] = {
	    {THREE, "", "", FEW, 1, 0, true},
	    {THREE, "", "", FEW, 1, 1, false},
	    {THREE, "", "", "", 2, 0, true},
	    {THREE, "", "", FEW, 2, 2, false},
	    {THREE, "b:awaits_replicas", "1", FEW, 2, 0, true},
	    {"a=h:1+~,b=h:2,c=h:3", "b:awaits_replicas", "1", "", 1, 0, true},
	    {"a=h:1+~,b=h:2,c=h:3", "", "", "", 1, 0, true},
	    {"a=h:1~,b=h:2~,c=h:3,d=h:4", "", "", FEW, 2, 0, false},
	};

	for (size_t i = 0; i < sizeof(examples) / sizeof(examples[0]); i++)
		expect(&examples[i]);
}
