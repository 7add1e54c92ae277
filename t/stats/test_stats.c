/* t/stats/test_stats.c: a second sink for all groups of statistics, those of a cluster included. Each figure comes
 * with all that a format may want to write: kind, unit and help, and its label apart from its name. */
#include "t/lib/unit.h"

#include <string.h>

#include "server/core/slow.h"
#include "server/stats/stats.h"
#include "t/lib/clients.h"

#define TOLD_MAX 2000u

/* A figure that was told. */
struct told {
	const struct stats_group *group;
	enum stats_kind kind;
	char name[64], unit[32], label[64];
};

/* The sink. */
struct recorder {
	struct stats_sink sink;
	unsigned count;
	struct told told[TOLD_MAX];
};

/* ---------------------------------------------------------------- what holds of each figure */

static void
check_words(const struct stats_figure *figure, const struct stats_label *label)
{
	static const char letters[] = "abcdefghijklmnopqrstuvwxyz0123456789_-";

	assert_int_equal(strspn(figure->name, letters), strlen(figure->name));
	assert_true(figure->name[0] != '\0' || label != NULL);
	assert_true(strlen(figure->help) > 0);
	assert_true((figure->kind == STATS_TEXT) == (figure->unit[0] == '\0'));
	if (label == NULL)
		return;
	assert_int_equal(strspn(label->name, letters), strlen(label->name));
	assert_true(label->name[0] != '\0' && label->value.len > 0);
}

/* A name means one thing, in whatever groups it stands. Settings are apart: memcached has an `evictions` among them,
 * too. So is `stats activity`, which relays other groups as text. */
static void
check_pair(const struct told *a, const struct told *b)
{
	bool config_a = strcmp(a->group->name, "config") == 0;
	bool config_b = strcmp(b->group->name, "config") == 0;
	bool activity_a = strcmp(a->group->name, "activity") == 0;
	bool activity_b = strcmp(b->group->name, "activity") == 0;
	bool settings_a = strcmp(a->group->name, "settings") == 0;
	bool settings_b = strcmp(b->group->name, "settings") == 0;

	if (a->name[0] == '\0' || strcmp(a->name, b->name) != 0 || settings_a != settings_b ||
	    config_a != config_b || activity_a != activity_b)
		return;
	if (a->kind != b->kind || strcmp(a->unit, b->unit) != 0)
		fail_msg("%s: %s in '%s', %s in '%s'", a->name, a->unit, a->group->name, b->unit,
		    b->group->name);
	/* `stats actions` is a log, with a heading for each node. */
	if (strcmp(a->group->name, "actions") == 0)
		return;
	if (a->group == b->group && strcmp(a->label, b->label) == 0)
		fail_msg("%s %s is told twice in '%s'", a->name, a->label, a->group->name);
}

static void
record(struct stats_sink *sink, const struct stats_figure *figure, const struct stats_label *label)
{
	struct recorder *r = (struct recorder *)sink;
	struct told *told = &r->told[r->count];

	check_words(figure, label);
	assert_true(r->count < TOLD_MAX);
	*told = (struct told){.group = sink->group, .kind = figure->kind};
	(void)snprintf(told->name, sizeof(told->name), "%s", figure->name);
	(void)snprintf(told->unit, sizeof(told->unit), "%s", figure->unit);
	if (label != NULL)
		(void)snprintf(told->label, sizeof(told->label), "%s=%.*s", label->name,
		    (int)label->value.len, label->value.ptr);
	for (unsigned i = 0; i < r->count; i++)
		check_pair(&r->told[i], told);
	r->count++;
}

static void
record_number(struct stats_sink *sink, const struct stats_figure *figure,
    const struct stats_label *label, uint64_t value)
{
	assert_int_not_equal(figure->kind, STATS_TEXT);
	assert_true(!figure->absent || value == 0);
	record(sink, figure, label);
}

/* A number that comes as a text is one with decimals; of settings some are whole, or -1. */
static void
record_text(struct stats_sink *sink, const struct stats_figure *figure,
    const struct stats_label *label, struct slice value)
{
	for (size_t i = slice_is(value, "-1"); i < value.len && figure->kind != STATS_TEXT; i++)
		assert_non_null(strchr("0123456789.", value.ptr[i]));
	record(sink, figure, label);
}

/* ---------------------------------------------------------------- all groups */

/* Two nodes, the first of which has something to tell in each group. */
static void
begin(struct nodes *ns, struct client *client)
{
	static const char said[] =
	    "set p:1 0 0 1\r\n1\r\nset p:2 0 0 1\r\n1\r\nset p:3 0 0 1\r\n1\r\nget p:1\r\nget p:2\r\n";

	nodes_init(ns, 2, (struct random_state){1});
	ns->nodes[0].m.settings.track_sizes = true;
	ns->nodes[0].m.settings.detail_enabled = true;
	*client = client_of(ns, 0);
	conn_input(client->c, said, sizeof(said) - 1);
	for (unsigned i = 0; i < 1000; i++) {
		nodes_turn(ns, 1);
		(void)client_serve(client);
	}
	slow_log_add(ns->nodes[0].m.server.slow, &(struct slow_entry){.keys = 1, .node = "n1"});
}

static void
ask(struct nodes *ns, struct conn *c, const struct stats_group *group, struct recorder *r)
{
	struct stats_cursor *cursor;
	enum report_result result;
	unsigned turns = 0;

	r->sink.group = group;
	assert_true((group->tell == NULL) != (group->begin == NULL));
	if (group->tell != NULL) {
		group->tell(c, &r->sink);
		return;
	}
	cursor = group->begin(c);
	assert_non_null(cursor);
	while ((result = cursor->more(cursor, &r->sink)) != REPORT_DONE) {
		assert_true(turns++ < TURNS_MAX);
		if (result == REPORT_PAUSE)
			nodes_turn(ns, 0);
	}
	cursor->free(cursor);
}

static void
test_all_groups(void **state)
{
	static const char *const names[] = {"", "settings", "config", "items", "slabs", "sizes",
	    "conns", "threads", "latency", "commands", "detail dump", "pubsub", "losses", "misses",
	    "evictions", "pools", "regions", "hotkeys", "slow", "cluster", "actions", "activity",
	    "node", "replication", "near", "nearkeys", "grant", "holders", "sidecar"};
	static struct recorder r;
	static struct nodes ns;
	const struct stats_group *group = NULL;
	struct client client;
	unsigned before;

	(void)state;
	begin(&ns, &client);
	r = (struct recorder){.sink = {.number = record_number, .text = record_text}};
	for (size_t i = 0; i < sizeof(names) / sizeof(names[0]); i++) {
		group = stats_group_next(client.c->worker, group);
		assert_non_null(group);
		assert_string_equal(group->name, names[i]);
		before = r.count;
		ask(&ns, client.c, group, &r);
		print_message("'%s': %u figures\n", group->name, r.count - before);
		/* Here no driver has answers leave, and nothing is evicted or cached, of which these would tell. */
		assert_true(r.count > before || strcmp(group->name, "latency") == 0 ||
		    strcmp(group->name, "evictions") == 0 || strcmp(group->name, "nearkeys") == 0 ||
		    strcmp(group->name, "holders") == 0 || strcmp(group->name, "regions") == 0);
	}
	assert_null(stats_group_next(client.c->worker, group));
	client_free(&client);
	nodes_fini(&ns);
}

/* A client that closes its connection leaves a long answer in the middle. */
static void
test_given_up(void **state)
{
	static struct nodes ns;
	const struct stats_group *group = NULL;
	struct client client;

	(void)state;
	begin(&ns, &client);
	while ((group = stats_group_next(client.c->worker, group)) != NULL) {
		struct stats_cursor *cursor = group->begin != NULL ? group->begin(client.c) : NULL;

		if (cursor != NULL)
			cursor->free(cursor);
	}
	nodes_turn(&ns, 1);
	nodes_turn(&ns, 1);
	client_free(&client);
	nodes_fini(&ns);
}

int
main(void)
{
	const struct CMUnitTest tests[] = {
	    cmocka_unit_test(test_all_groups),
	    cmocka_unit_test(test_given_up),
	};

	return cmocka_run_group_tests(tests, NULL, NULL);
}
