/* ringctl/commands/status_print.c: `status` for people. The verdict comes first, then the problems,
 * notices that do not affect the verdict, the nodes, and a few facts. --verbose adds the rest. */
#include <ctype.h>
#include <stdio.h>
#include <string.h>
#include <sys/param.h>
#include <time.h>

#include "ringctl/commands/commands.h"
#include "ringctl/commands/config.h"
#include "ringctl/commands/durability.h"
#include "ringctl/commands/findings.h"
#include "ringctl/commands/flash.h"
#include "ringctl/commands/losses.h"
#include "ringctl/commands/problems.h"
#include "ringctl/commands/regions.h"
#include "ringctl/commands/retention.h"
#include "ringctl/commands/warming.h"
#include "ringctl/progress.h"
#include "ringctl/table.h"

#define PAGE_WIDTH      100u
#define RECENT_FAILOVER (24 * 3600) /* seconds; an older one is shown only with --verbose */

static bool
is_standalone(json_t *status)
{
	return json_is_true(json_object_get(status, "standalone"));
}

static const char *
age_of(long long at, char text[HUMAN_MAX])
{
	const long long now = time(NULL);

	return human_duration(text, now > at ? (uint64_t)(now - at) : 0);
}

static void
print_verdict(json_t *status)
{
	const long long replicas = number_in(status, "replicas");
	json_t *verdict = allocated(findings_verdict(status));

	(void)fputs(json_string_value(verdict), stdout);
	json_decref(verdict);
	if (is_standalone(status)) {
		(void)putchar('\n');
		return;
	}
	(void)printf(" (cluster %s, %lld replica%s", string_in(status, "cluster_id"), replicas,
	    replicas == 1 ? "" : "s");
	if (number_in(status, "zones") > 1)
		(void)printf(", %lld zones", number_in(status, "zones"));
	(void)puts(")");
}

/* ---------------------------------------------------------------- notices */

static void
print_failover_notices(json_t *votes)
{
	if (votes != NULL && number_in(votes, "voters") == 0)
		(void)printf(
		    "\nAutomatic failover is off: %s.\n"
		    "If a node goes down, run `ringctl failover NODE` to promote its replicas.\n",
		    string_in(votes, "why_not"));
	if (json_object_get(votes, "majority_zone") != NULL)
		(void)printf(
		    "\nNote: zone %s has a majority of the voters. If it fails, all writes stop.\n"
		    "Keep nodes running in at least three zones; a --witness is enough for the third.\n",
		    string_in(votes, "majority_zone"));
}

static void
print_different_settings(json_t *names)
{
	if (json_array_size(names) == 0)
		return;
	(void)fputs("\nSettings differ between nodes: ", stdout);
	config_print_names(names);
	(void)puts(". Run `ringctl config` for the values.");
}

static void
print_small_nodes(json_t *names)
{
	const bool is_one = json_array_size(names) == 1;

	if (json_array_size(names) == 0)
		return;
	(void)printf("\nNote: node%s ", is_one ? "" : "s");
	config_print_names(names);
	(void)printf(" %s too little memory, and evict%s before the other nodes do.\n"
		     "Raise %s -m, or move keys away with `ringctl nodes weight`.\n",
	    is_one ? "has" : "have", is_one ? "s" : "", is_one ? "its" : "their");
}

static void
print_notices(json_t *status)
{
	if (json_object_get(status, "job") != NULL)
		(void)printf(
		    "\nmembership change in progress (job %lld); run `ringctl jobs` for details\n",
		    number_in(status, "job"));
	status_print_losses(status);
	print_failover_notices(json_object_get(status, "votes"));
	print_different_settings(json_object_get(status, "different_settings"));
	status_print_pending(status);
	print_small_nodes(json_object_get(status, "small_nodes"));
	status_print_warming(status);
}

/* ---------------------------------------------------------------- nodes */

/* Each returns the cell of NODE, which has the member NAME. */
typedef json_t *cell_of(json_t *node, const char *name);

static json_t *
text_cell(json_t *node, const char *name)
{
	return json_string(string_in(node, name)[0] != '\0' ? string_in(node, name) : "-");
}

static json_t *
state_cell(json_t *node, const char *)
{
	return json_string(node_state(node));
}

static json_t *
number_cell(json_t *node, const char *name)
{
	return json_sprintf("%lld", number_in(node, name));
}

static json_t *
keys_cell(json_t *node, const char *)
{
	return json_sprintf("%lld", primary_keys(node));
}

static json_t *
megabytes_cell(json_t *node, const char *name)
{
	return json_sprintf("%lld", number_in(node, name) >> 20);
}

static json_t *
milliseconds_cell(json_t *node, const char *name)
{
	return json_sprintf("%.1f", (double)number_in(node, name) / 1000);
}

static json_t *
duration_cell(json_t *node, const char *name)
{
	char text[HUMAN_MAX];

	return json_string(human_duration(text, (uint64_t)number_in(node, name)));
}

static json_t *
hits_cell(json_t *node, const char *name)
{
	char text[HIT_RATIO_MAX];

	return json_string(hit_ratio(text, number_in(node, name), number_in(node, "get_misses")));
}

static json_t *
forwarded_cell(json_t *node, const char *name)
{
	const long long forwards = number_in(node, name);
	char text[HIT_RATIO_MAX];

	return json_string(
	    hit_ratio(text, forwards, number_in(node, "client_requests_10s") - forwards));
}

enum shown { ALWAYS, IN_CLUSTER, IF_STANDALONE, IF_DIFFERENT, IF_VERBOSE };

static const struct column {
	struct table_column layout;
	const char *name;
	cell_of *cell;
	enum shown shown;
} columns[] = {
    {{"node", 0, 0}, "name", text_cell, ALWAYS},
    {{"state", 6, 0}, "state", state_cell, ALWAYS},
    {{"role", 8, 0}, "role", text_cell, ALWAYS},
    {{"zone", 5, 5}, "zone", text_cell, IF_DIFFERENT},
    {{"keys", 8, 0}, "own_items", keys_cell, IN_CLUSTER},
    {{"items", 8, 0}, "curr_items", number_cell, IF_STANDALONE},
    {{"replicas", 9, 3}, "copy_items", number_cell, IN_CLUSTER},
    {{"used MB", 8, 0}, "bytes", megabytes_cell, ALWAYS},
    {{"max MB", 7, 0}, "limit_maxbytes", megabytes_cell, ALWAYS},
    {{"conns", 6, 2}, "curr_connections", number_cell, ALWAYS},
    {{"hit ratio", 10, 4}, "get_hits", hits_cell, ALWAYS},
    {{"uptime", 7, 1}, "uptime", duration_cell, ALWAYS},
    {{"lag ms", 7, 0}, "lag_us", milliseconds_cell, IF_VERBOSE},
    {{"forwarded", 10, 0}, "client_forwards_10s", forwarded_cell, IF_VERBOSE},
    {{"epoch", 6, 0}, "epoch", number_cell, IF_VERBOSE},
    {{"release", 8, 0}, "release", text_cell, IF_DIFFERENT},
};

#define COLUMNS (sizeof(columns) / sizeof(columns[0]))
static_assert(COLUMNS <= TABLE_COLUMNS_MAX);

/* Returns 0, 1 or 2: no node has a value for NAME, all that have one agree, or they differ. */
static unsigned
count_values(json_t *nodes, const char *name)
{
	json_t *first = NULL;

	for (size_t i = 0; i < json_array_size(nodes); i++) {
		json_t *value = json_object_get(json_array_get(nodes, i), name);

		if (value == NULL || (json_is_string(value) && json_string_length(value) == 0))
			continue;
		if (first != NULL && !json_equal(first, value))
			return 2;
		first = value;
	}
	return first != NULL;
}

static bool
is_shown(const struct column *column, json_t *status)
{
	const unsigned values = count_values(json_object_get(status, "nodes"), column->name);

	switch (column->shown) {
	case IN_CLUSTER:
		return !is_standalone(status);
	case IF_STANDALONE:
		return is_standalone(status);
	case IF_DIFFERENT:
		return values > (status_is_verbose(status) ? 0 : 1);
	case IF_VERBOSE:
		return values > 0 && status_is_verbose(status);
	default:
		return true;
	}
}

static void
print_nodes_table(json_t *status)
{
	json_t *nodes = json_object_get(status, "nodes"), *rows = json_array();
	struct table_column layout[COLUMNS];
	size_t count = 0;

	for (size_t i = 0; i < json_array_size(nodes); i++)
		(void)json_array_append_new(rows, json_array());
	for (const struct column *c = columns; c < columns + COLUMNS; c++) {
		if (!is_shown(c, status))
			continue;
		layout[count++] = c->layout;
		for (size_t i = 0; i < json_array_size(nodes); i++) {
			json_t *node = json_array_get(nodes, i);

			(void)json_array_append_new(json_array_get(rows, i),
			    json_object_get(node, c->name) != NULL ? c->cell(node, c->name)
								   : json_string("-"));
		}
	}
	table_write(stdout, layout, count, rows,
	    status_is_verbose(status) ? SIZE_MAX : terminal_width(PAGE_WIDTH));
	json_decref(rows);
}

/* ---------------------------------------------------------------- facts */

static void
print_risk(json_t *status)
{
	const char *loss = text_in(json_object_get(status, "loss"), "text");
	char text[512];

	if (loss == NULL)
		loss =
		    "unknown while a node runs a release before 0.6.0, or no node with items is up";
	(void)snprintf(text, sizeof(text), "risk: %c%s", tolower((unsigned char)loss[0]), loss + 1);
	paragraph_write_indented(stdout, text, 0, 2, terminal_width(SIZE_MAX));
}

/* A node forgets the time when it restarts, so there can be a backup that none of them knows. */
static void
print_last_backup(json_t *status)
{
	json_t *nodes = json_object_get(status, "nodes");
	const time_t at = (time_t)number_in(status, "last_backup_timestamp");
	char age[HUMAN_MAX], clock[32];
	long long uptime = 0;
	struct tm tm;

	for (size_t i = 0; i < json_array_size(nodes); i++)
		uptime = MAX(uptime, number_in(json_array_get(nodes, i), "uptime"));
	if (at > 0 && localtime_r(&at, &tm) != NULL && strftime(clock, sizeof(clock), "%F %T", &tm))
		(void)printf("last backup: %s ago (%s)\n", age_of(at, age), clock);
	else if (json_is_integer(json_object_get(status, "last_backup_timestamp")))
		(void)printf("last backup: none recorded since the %s started, %s ago\n",
		    is_standalone(status) ? "server" : "nodes",
		    human_duration(age, (uint64_t)uptime));
	else
		(void)puts("last backup: unknown");
}

/* The JSON value of the reason is a stable interface; this is its wording for people. */
static const char *
failover_reason(json_t *failover)
{
	return strcmp(string_in(failover, "reason"), "its process ended") == 0
	    ? "process exited"
	    : "stopped responding";
}

static void
print_votes(json_t *votes, bool is_verbose)
{
	json_t *last = json_object_get(votes, "last_failover");
	const long long reachable = number_in(votes, "reachable"),
			voters = number_in(votes, "voters"), needed = voters / 2 + 1;
	char age[HUMAN_MAX];

	if (last != NULL && (is_verbose || time(NULL) - number_in(last, "at") < RECENT_FAILOVER))
		(void)printf("last failover: %s, %s ago, took %.3f s (%s)\n",
		    string_in(last, "node"), age_of(number_in(last, "at"), age),
		    (double)MAX(number_in(last, "us"), 1000) / 1e6, failover_reason(last));
	if (json_is_true(json_object_get(votes, "authority"))) {
		if (is_verbose)
			(void)puts("coordinator: etcd");
	} else if (voters > 0 && (is_verbose || reachable < voters)) {
		const bool keepers_vote = reachable < needed && number_in(votes, "heard") >= needed;

		(void)printf("quorum: %lld of %lld voters reachable, %lld needed%s\n", reachable,
		    voters, needed,
		    keepers_vote ? "; the failover agents of hung nodes still vote" : "");
	}
	if (is_verbose && json_array_size(json_object_get(votes, "names")) > 0) {
		(void)fputs("voters: ", stdout);
		config_print_names(json_object_get(votes, "names"));
		(void)putchar('\n');
	}
}

static void
print_topology(json_t *status)
{
	json_t *share = json_object_get(status, "forwarded_share");

	(void)printf(
	    "topology: epoch %lld, ring %s", number_in(status, "epoch"), string_in(status, "ring"));
	if (json_is_string(json_object_get(status, "cluster_identity")))
		(void)printf(", identity %s", string_in(status, "cluster_identity"));
	(void)putchar('\n');
	if (json_is_real(share))
		(void)printf("forwarding: %.2f%% of the requests in the last 10 s were forwarded\n",
		    100 * json_real_value(share));
}

void
print_status(json_t *result)
{
	print_verdict(result);
	/* In a pipe, a sentence stays on one line for grep. */
	findings_write(stdout, result, "\n", terminal_width(SIZE_MAX));
	print_notices(result);
	(void)putchar('\n');
	print_nodes_table(result);
	(void)putchar('\n');
	status_print_capacity(result);
	status_print_durability(result);
	print_risk(result);
	print_last_backup(result);
	status_print_retention(result);
	print_votes(json_object_get(result, "votes"), status_is_verbose(result));
	if (status_is_verbose(result) && !is_standalone(result))
		print_topology(result);
	status_print_flash(result);
	status_print_regions(result);
}
