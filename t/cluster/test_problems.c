/* t/cluster/test_problems.c: the diagnosis from statistics, also those of older and newer releases. */
#include <criterion/criterion.h>
#include <stdlib.h>
#include <string.h>

#include "cluster/health/capacity.h"
#include "cluster/health/exposure.h"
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

#define ALL(line) "a:" line ";b:" line ";c:" line ";"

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

#define EMPTY ALL("limit_maxbytes 9000") ALL("problems none") ALL("writable_bytes 9000")

Test(problems, durable_nodes_leave_room_for_a_failover)
{
	struct capacity c;

	given(THREE, false, EMPTY);
	cr_assert(capacity_of(facts, &c));
	cr_expect(c.writable > 12000 && c.for_failover == 0);
	given(THREE, true, EMPTY);
	cr_assert(capacity_of(facts, &c));
	cr_expect(c.writable >= 8999 && c.writable <= 9000 && c.for_failover > 3000);
	given(THREE ",d=h:4", true, EMPTY "d:limit_maxbytes 9000");
	cr_assert(capacity_of(facts, &c));
	cr_expect_float_eq((double)c.writable / (double)(c.writable + c.for_failover), 0.75, 0.01);
}

Test(problems, the_capacity_can_be_unknown)
{
	static const struct {
		const char *lines;
		enum capacity_doubt doubt;
	} rows[] = {
	    {EMPTY, CAPACITY_KNOWN},
	    {EMPTY "a:problems no_quorum", CAPACITY_KNOWN},
	    {EMPTY ALL("problems no_quorum"), CAPACITY_NO_QUORUM},
	    {EMPTY "c:limit_maxbytes 0", CAPACITY_SILENT_PRIMARY},
	    {EMPTY "b:problems recovering", CAPACITY_RECOVERING},
	    {EMPTY "b:flash_state ok", CAPACITY_OLD_FLASH},
	    {EMPTY "b:flash_state ok;b:persistence none", CAPACITY_KNOWN},
	};
	struct capacity c;

	for (size_t i = 0; i < sizeof(rows) / sizeof(rows[0]); i++) {
		given(THREE, false, rows[i].lines);
		cr_assert(capacity_of(facts, &c));
		cr_expect_eq(c.doubt, rows[i].doubt, "row %zu", i);
	}
}

#define VOTING ALL("voters 3") ALL("voters_heard 3")
#define SECOND VOTING ALL("persistence sync_second")
#define ALWAYS VOTING ALL("persistence sync_always")

static void
expect_loss(const char *lines, const char *part)
{
	struct buffer text = {0};

	exposure_describe(facts, &text);
	cr_expect(*part == '\0'
		? text.len == 0
		: memmem(buffer_bytes(&text).ptr, text.len, part, strlen(part)) != NULL,
	    "%s: %.*s", lines, (int)text.len, buffer_bytes(&text).ptr);
	buffer_fini(&text);
}

Test(problems, a_failure_loses_what_the_weakest_node_can_lose)
{
	static const struct {
		bool durable;
		const char *lines, *part;
	} rows[] = {
	    {false, VOTING ALL("persistence none"),
		"few ms of writes; a crash of all nodes, all items"},
	    {false, VOTING ALL("persistence memory_file"), "a crash of all nodes, all items"},
	    {false, ALL("persistence none"), "last writes, or that node's items if it restarts"},
	    {false, ALL("persistence sync_always"), "all items if one node starts late or empty"},
	    {false, SECOND "b:learning 1", "now have no replica"},
	    {false, SECOND, "few ms of writes; a crash of all nodes, up to 2 s of writes and"},
	    {false, SECOND ALL("sync_replicas 1"), "usually loses no acknowledged write;"},
	    {false, SECOND "a:sync_replicas 1", "few ms"},
	    {false, SECOND "b:persistence sync_never", "about 30 s"},
	    {false, SECOND "b:journal_state failed", "until the journal has recovered"},
	    {false, SECOND "b:pools_without_journal 1", "journal=no"},
	    {false, SECOND C_DOWN, "now have no replica"},
	    {false, ALWAYS, "no acknowledged write; a crash of all nodes, the items of nodes that"},
	    {true, ALWAYS, "all nodes loses no acknowledged write"},
	    {true, ALWAYS "c:persistence sync_second",
		"about 1 s of writes; a crash of all nodes, up to 2 s"},
	    {true, SECOND ALL("sync_replicas 1"), "all nodes loses no acknowledged write"},
	    {true, ALWAYS "b:evicting_pools 1", "Pools that evict can lose any item"},
	    {true, ALWAYS "b:lacks_writes 1", "A lost disk can lose"},
	    {true, "a:persistence sync_always;b:persistence sync_always", ""},
	    {false, SECOND "b:persistence stone", ""},
	};

	for (size_t i = 0; i < sizeof(rows) / sizeof(rows[0]); i++) {
		given(THREE, rows[i].durable, rows[i].lines);
		expect_loss(rows[i].lines, rows[i].part);
	}
	given(THREE "~", false, SECOND);
	expect_loss("a drained node", "now have no replica");
	given(THREE "!", true, ALWAYS "c:persistence none");
	expect_loss("a witness", "loses no acknowledged write");
}

Test(problems, a_standalone_server_loses_what_it_has_not_saved)
{
	static const char *const rows[][2] = {
	    {"uptime 1", ""},
	    {"persistence none", "A restart or a crash loses all items"},
	    {"persistence memory_file", "a clean restart keeps them"},
	    {"persistence journal_keys", "last 5 minutes"},
	    {"persistence sync_second", "up to 2 s of writes; a lost disk, all items"},
	    {"persistence sync_always;journal_state full", "no acknowledged write; a lost disk"},
	};

	for (size_t i = 0; i < sizeof(rows) / sizeof(rows[0]); i++) {
		free(facts);
		facts = facts_new(NULL, 1000);
		take(slice_of_string(rows[i][0]));
		expect_loss(rows[i][0], rows[i][1]);
	}
}
