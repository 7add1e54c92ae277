/* t/cluster/test_node_list.c: lists of nodes as people and templates write them. */
#include <stdio.h>
#include <string.h>

#include "cluster/node_list.h"
#include "t/lib/unit.h"

static const struct topology_options usual = {
    .cluster = {"ringcache", 9}, .epoch = 1, .kind = RING_NATIVE, .replicas = 1};

/* All of these mean the same list, so nodes that have it in different forms agree. */
static void
forms_of_one_list_are_alike(void **state)
{
	static const char *const forms[] = {
	    "a=h:1,b=[::1]:2*3,i:4/5",
	    "a=h:1, b=[::1]:2*3, i:4/5",
	    " a=h:1,b=[::1]:2*3,i:4/5\n",
	    ",a=h:1,,b=[::1]:2*3 ,\t,i:4/5,",
	    "a=h:1,\r\nb=[::1]:2*3,\r\ni:4/5\r\n",
	    "a=h:1\nb=[::1]:2*3\n\ni:4/5\n",
	    "a=h:1 b=[::1]:2*3 i:4/5",
	    "a = h:1, b = [::1]:2 * 3, i : 4 / 5",
	};
	char problem[NODE_LIST_PROBLEM_MAX];
	struct topology *strict, *t;

	(void)state;
	assert_int_equal(topology_parse(&strict, &usual, slice_of_string(forms[0])), TOPOLOGY_OK);
	for (size_t i = 0; i < sizeof(forms) / sizeof(forms[0]); i++) {
		if (node_list_parse(&t, &usual, slice_of_string(forms[i]), problem) != TOPOLOGY_OK)
			fail_msg("\"%s\" is refused: %s", forms[i], problem);
		assert_true(slice_equal(topology_encode(t), topology_encode(strict)));
		topology_free(&t);
	}
	topology_free(&strict);
}

static void
the_wrong_node_is_named(void **state)
{
	static const struct {
		const char *list, *named;
	} rows[] = {
	    {"a=h:1, b=h, c=h:3", "in \"b=h\": expected [name=]host:port"},
	    {"a=h:1;b=h:2", "in \"a=h:1;b=h:2\": "},
	    {"a=h:1,b=h:2,c=h:x", "in \"c=h:x\": a node's port"},
	    {"a=h:1,b=h:2,b=i:2,c=i:3,d=i:4", "in \"b=i:2\": two nodes have the same"},
	    {"h,a=h:1,b=h:2", "in \"h\": "},
	    {"a=h:1*7,b=h:2*101", "in \"b=h:2*101\": a node's weight"},
	    {" ,\n", "the list contains no nodes"},
	};
	char problem[NODE_LIST_PROBLEM_MAX];
	struct topology *t;

	(void)state;
	for (size_t i = 0; i < sizeof(rows) / sizeof(rows[0]); i++) {
		assert_int_not_equal(
		    node_list_parse(&t, &usual, slice_of_string(rows[i].list), problem),
		    TOPOLOGY_OK);
		assert_null(t);
		if (strncmp(problem, rows[i].named, strlen(rows[i].named)) != 0)
			fail_msg("\"%s\" is refused with: %s", rows[i].list, problem);
	}
}

static void
what_is_wrong_for_all_names_no_node(void **state)
{
	struct topology_options options = usual;
	char problem[NODE_LIST_PROBLEM_MAX];
	struct topology *t;

	(void)state;
	options.replicas = TOPOLOGY_REPLICAS_MAX + 1;
	assert_int_equal(
	    node_list_parse(&t, &options, SLICE_LITERAL("a=h:1"), problem), TOPOLOGY_BAD_REPLICAS);
	assert_string_equal(problem, topology_status_text(TOPOLOGY_BAD_REPLICAS));
}

int
main(void)
{
	const struct CMUnitTest tests[] = {
	    cmocka_unit_test(forms_of_one_list_are_alike),
	    cmocka_unit_test(the_wrong_node_is_named),
	    cmocka_unit_test(what_is_wrong_for_all_names_no_node),
	};

	return cmocka_run_group_tests(tests, NULL, NULL);
}
