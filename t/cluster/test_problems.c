/* t/cluster/test_problems.c: the diagnosis from statistics, also those of older and newer releases. */
#include <criterion/criterion.h>
#include <stdlib.h>

#include "cluster/health/capacity.h"
#include "cluster/health/problems.h"

#define THREE  "a=h:1,b=h:2,c=h:3"
#define QUORUM "a:voters 3;a:voters_heard 2;"
#define C_DOWN "c:state unreachable;"

static struct topology *topology;
static struct facts *facts;

static void
forget(void)
{
	free(facts);
	topology_free(&topology);
}

TestSuite(problems, .fini = forget);

static void
take(struct slice lines)
{
	while (lines.len > 0) {
		struct slice value = slice_take_until(&lines, ';');
		const struct slice name = slice_take_until(&value, ' ');

		facts_take(facts, name, value);
	}
}

static void
given(const char *list, bool durable, const char *lines)
{
	const struct topology_options o = {
	    .cluster = SLICE_LITERAL("c"), .epoch = 1, .replicas = 1, .durable = durable};

	forget();
	cr_assert_eq(topology_parse(&topology, &o, slice_of_string(list)), TOPOLOGY_OK);
	facts = facts_new(topology, 1000);
	take(SLICE_LITERAL("a:state self;b:state linked;c:state linked"));
	take(slice_of_string(lines));
}

Test(problems, statistics_have_their_causes)
{
	static const char *const rows[][2] = {
	    {"a:health ok;a:journal_state ok;x:problems paused", "none"},
	    {"b:journal_state full", "journal_behind"},
	    {"b:journal_state full;b:sync_always 1", "disk_full"},
	    {"b:lacks_writes 1", "replica_incomplete"},
	    {"b:health no_lease;b:incomplete 1;b:withheld 1", "data_incomplete"},
	    {"b:withheld 1", "recovering"},
	    {"b:durable 1", "durability_not_in_effect"},
	    {"b:durable 1;b:health starting", "starting"},
	    {"b:voters 3;b:voters_heard 1", "no_quorum"},
	    {"b:voters 1;b:authority 1", "no_coordinator"},
	    {"b:ssl_cert_ends 999;c:ssl_cert_ends 2000",
		"certificate_expired,certificate_expiring"},
	    {"b:curr_connections 90;b:max_connections 100", "few_connections"},
	    {"b:due_us 9000000", "catching_up"},
	    {C_DOWN "b:due_us 9000000", "primary_down"},
	    {"b:problems primary_down", "link_down"},
	    {C_DOWN "b:problems primary_down,users_differ", "primary_down"},
	    {"a:problems requests_failing;b:problems memory_full", "memory_full"},
	    {"b:problems paused,sunspots", "paused,unknown"},
	    {"a:users_digest 1;b:users_digest 1", "none"},
	    {"a:users_digest 1;b:users_digest 2", "users_differ"},
	};

	for (size_t i = 0; i < sizeof(rows) / sizeof(rows[0]); i++) {
		char text[CAUSES_TEXT_MAX];

		given(THREE, false, rows[i][0]);
		cr_expect_str_eq(
		    causes_write(facts_causes(facts), text).ptr, rows[i][1], "%s", rows[i][0]);
	}
}

Test(problems, all_names_are_read_back)
{
	const uint64_t all = cause_bit(CAUSES) - 1;
	char text[CAUSES_TEXT_MAX];

	cr_assert_eq(causes_read(causes_write(all, text)), all);
}

static bool
advises(enum cause cause, const char *words)
{
	struct problem p;
	bool does;

	problem_init(&p, facts, cause);
	does = memmem(p.advice.data, p.advice.len, words, strlen(words)) != NULL;
	problem_fini(&p);
	return does;
}

Test(problems, advice_has_no_command_that_would_be_refused)
{
	given(THREE "~", false, QUORUM C_DOWN);
	cr_expect(advises(PROBLEM_NODE_DOWN, "ringctl nodes remove c"));
	given(THREE "~", true, QUORUM C_DOWN);
	cr_expect_not(advises(PROBLEM_NODE_DOWN, "ringctl"));
	given(THREE, true, QUORUM C_DOWN);
	cr_expect_not(advises(PROBLEM_PRIMARY_DOWN, "ringctl"));
	given(THREE, false, "a:voters 3;b:state unreachable;" C_DOWN);
	cr_expect_not(advises(PROBLEM_PRIMARY_DOWN, "ringctl"));
	given(THREE, true, "a:voters 3;b:state unreachable;" C_DOWN);
	cr_expect(advises(PROBLEM_PRIMARY_DOWN, "ringctl promote b,c"));
	given("a=h:1,[::1]:2", false, "[::1]:2:state unreachable");
	cr_expect(advises(PROBLEM_PRIMARY_DOWN, "ringctl failover '[::1]:2'"));
}

Test(problems, the_fullest_holder_limits_the_capacity)
{
	struct capacity c;

	given(THREE, false,
	    "a:limit_maxbytes 9000;b:limit_maxbytes 9000;b:bytes 7000;b:copy_bytes 3000");
	cr_assert(capacity_of(facts, &c));
	cr_expect(c.limited_by == 1 && c.used == 4000 && c.writable > 2700 && c.writable < 3300);
	given(THREE "!", false,
	    "a:limit_maxbytes 9000;a:problems none;a:writable_bytes 50;c:limit_maxbytes 1");
	cr_assert(capacity_of(facts, &c));
	cr_expect_eq(c.writable, 50);
}
