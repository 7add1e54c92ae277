/* ringctl/commands/regions.c: `regions`, `regions copy`, and the warning of `pools set --follow`. */
#include "ringctl/commands/regions.h"

#include <stdio.h>
#include <string.h>

#include "ringctl/fleet.h"
#include "ringctl/progress.h"
#include "ringctl/session.h"
#include "ringctl/table.h"
#include "ringctl/time_limit.h"

#define CONNECT_MS 1500u /* a source is down after a second */
#define POLL_MS    100u
#define TELL_MS    5000u

/* A node that shares no pool sends an empty reply. An older one sends other statistics, which add
 * nothing. */
static json_t *
ask_peer_port(const struct options *o, const struct address *a, const char *group, const char **why)
{
	json_t *stats = operator_group(o, a, group, why);

	return stats == NULL && *why == operator_empty_reply ? allocated(json_object()) : stats;
}

static json_t *
look(const struct options *o)
{
	struct answers all = {.o = o, .group = "regions", .at_peer_port = ask_peer_port};
	json_t *regions = regions_new();

	answers_ask(&all);
	answers_require_one(&all, STATUS_NO_SERVER);
	for (unsigned i = 0; i < all.count; i++)
		regions_add(regions,
		    all.t != NULL ? topology_node_name(all.t, i) : slice_of_string(o->server),
		    all.stats[i]);
	(void)json_object_set_new(regions, "not_asked", answers_forget(&all));
	return regions;
}

static const char *
first_error(json_t *source)
{
	return string_in(json_array_get(json_object_get(source, "errors"), 0), "error");
}

/* ---------------------------------------------------------------- after pools set --follow */

/* Returns a new reference, or NULL if the server does not answer. */
static json_t *
sources_at(const struct options *o, const struct address *address, const char *name)
{
	const char *why;
	json_t *stats = client_group_at(o, address, "regions", NULL, &why);
	json_t *regions = regions_new(), *pool, *sources;

	regions_add(regions, SLICE_LITERAL(""), stats);
	pool = find_by(json_object_get(regions, "pools"), "name", slice_of_string(name));
	sources = json_incref(json_object_get(pool, "sources"));
	json_decref(regions);
	json_decref(stats);
	return sources;
}

void
regions_warn_of_sources(const struct options *o, const struct address *address, const char *pool)
{
	const uint64_t end = monotonic_ms() + CONNECT_MS;
	json_t *sources = sources_at(o, address, pool), *source;
	size_t i;

	while (find_by(sources, "state", SLICE_LITERAL("connecting")) != NULL &&
	    monotonic_ms() < end) {
		json_decref(sources);
		rest(POLL_MS);
		sources = sources_at(o, address, pool);
	}
	json_array_foreach(sources, i, source)
	{
		if (regions_source_fails(source))
			(void)fprintf(stderr,
			    "ringctl: warning: pool %s cannot follow region %s yet: %s%s\n", pool,
			    string_in(source, "name"), first_error(source),
			    number_in(source, "max_stale_seconds") > 0
				? ". The pool may be flushed; to keep its items, clear --follow until that is fixed"
				: "");
	}
	json_decref(sources);
}

/* ---------------------------------------------------------------- copy */

/* Returns the sources of the pool NAME in REGIONS. Dies if there is nothing to copy from. */
static json_t *
sources_of(json_t *regions, const char *name)
{
	json_t *pool = find_by(json_object_get(regions, "pools"), "name", slice_of_string(name));

	if (pool == NULL)
		die(STATUS_REFUSED, "no shared pool is called %s; ringctl regions lists them",
		    name);
	if (strcmp(string_in(pool, "share"), "values") != 0)
		die(STATUS_REFUSED, "pool %s shares only deletes; a copy requires share=values",
		    name);
	if (json_array_size(json_object_get(pool, "sources")) == 0)
		die(STATUS_REFUSED,
		    "pool %s follows no region; run the command in the region that lacks the items",
		    name);
	return json_object_get(pool, "sources");
}

static long long
total(json_t *sources, const char *field)
{
	long long sum = 0;

	for (size_t i = 0; i < json_array_size(sources); i++)
		sum += number_in(json_array_get(sources, i), field);
	return sum;
}

static void
require_reachable(json_t *sources)
{
	json_t *source;
	size_t i;

	json_array_foreach(sources, i, source)
	{
		if (regions_source_fails(source))
			die(STATUS_REFUSED, "cannot copy from region %s (%s): %s",
			    string_in(source, "name"), string_in(source, "state"),
			    first_error(source));
	}
}

static void
start_copy(const struct fleet *f, unsigned node, const char *pool)
{
	const struct address a = fleet_address(f, node);
	const struct slice name = fleet_name(f, node);
	struct session s = {0};
	struct slice line;
	char request[128];

	(void)snprintf(request, sizeof(request), "regions copy %s\r\n", pool);
	if (!session_ask(&s, f->o, &a, slice_of_string(request), &line))
		die(STATUS_REFUSED, "cannot start the copy on %.*s: %s", (int)name.len, name.ptr,
		    client_needs_secret(s.why) && f->o->user == NULL ? client_needs_user : s.why);
	if (!slice_is(line, "OK"))
		session_reject(f->o, name, "regions copy", "administer", line);
	session_close(&s);
}

/* The items that copies have stored on each node. */
struct copy {
	struct fleet fleet;
	const char *pool;
	long long counted[TOPOLOGY_NODES_MAX];
	long long items;
};

/* Returns whether NODE still copies. Its counter may have been reset since the last call. */
static bool
poll_node(struct copy *c, unsigned node)
{
	const struct address a = fleet_address(&c->fleet, node);
	const struct slice name = fleet_name(&c->fleet, node);
	const char *why;
	json_t *stats = client_group_at(c->fleet.o, &a, "regions", NULL, &why);
	json_t *regions = regions_new(), *sources;
	long long items;
	bool copies;

	if (stats == NULL)
		die(STATUS_REFUSED,
		    "no statistics from %.*s: %s. Repeat the command when the node is up",
		    (int)name.len, name.ptr, why);
	regions_add(regions, name, stats);
	sources = sources_of(regions, c->pool);
	items = total(sources, "copied_items");
	copies = total(sources, "copying") > 0;
	c->items += items >= c->counted[node] ? items - c->counted[node] : items;
	c->counted[node] = items;
	json_decref(regions);
	json_decref(stats);
	return copies;
}

static bool
poll_nodes(struct copy *c)
{
	bool copies = false;

	for (unsigned i = 0; i < fleet_count(&c->fleet); i++)
		if (fleet_has_keys(&c->fleet, i))
			copies |= poll_node(c, i);
	return copies;
}

static json_t *
copy_pool(const struct options *o, const char *pool)
{
	struct time_limit time_limit = time_limit_begin(o, o->job_wait);
	uint64_t tell_at = monotonic_ms() + TELL_MS;
	json_t *regions = look(o);
	struct copy c = {.pool = pool};

	require_reachable(sources_of(regions, pool));
	json_decref(regions);
	fleet_init(&c.fleet, o);
	(void)poll_nodes(&c);
	c.items = 0;
	for (unsigned i = 0; i < fleet_count(&c.fleet); i++)
		if (fleet_has_keys(&c.fleet, i))
			start_copy(&c.fleet, i, pool);
	while (poll_nodes(&c)) {
		if (time_limit_is_over(&time_limit, (uint64_t)c.items))
			die(STATUS_REFUSED,
			    "the copy has not ended within the time of --wait, and continues; watch it with ringctl regions");
		if (monotonic_ms() >= tell_at) {
			progress_note("%lld items copied so far", c.items);
			tell_at += TELL_MS;
		}
		rest(POLL_MS);
	}
	fleet_fini(&c.fleet);
	return json_pack("{s:s, s:I, s:f}", "pool", pool, "copied_items", (json_int_t)c.items,
	    "seconds", (double)(monotonic_ms() - time_limit.begun) / 1000);
}

json_t *
run_regions(const struct options *o, const struct arguments *a, enum status *status UNUSED)
{
	if (a->count == 0)
		return look(o);
	if (a->count != 2 || strcmp(a->words[0], "copy") != 0)
		die(STATUS_USAGE, "expected regions, or regions copy POOL");
	return copy_pool(o, a->words[1]);
}

/* ---------------------------------------------------------------- printing */

static json_t *
seconds(json_t *object, const char *milliseconds)
{
	const long long ms = number_in(object, milliseconds);
	char text[HUMAN_MAX];

	if (!json_is_integer(json_object_get(object, milliseconds)))
		return json_string("-");
	return ms < 100000 ? json_sprintf("%.1f s", (double)ms / 1000)
			   : json_string(human_duration(text, (uint64_t)ms / 1000));
}

static json_t *
source_row(json_t *pool, json_t *source)
{
	const bool copies = number_in(source, "copying") > 0 &&
	    strcmp(string_in(source, "state"), "streaming") == 0;

	return json_pack("[s, s, s, o, o, o, o, o, o]", string_in(pool, "name"),
	    string_in(source, "name"), copies ? "copying" : string_in(source, "state"),
	    seconds(source, "lag_ms"),
	    number_in(source, "max_stale_seconds") > 0 ? seconds(source, "flush_in_ms")
						       : json_string("never"),
	    json_sprintf("%lld", number_in(source, "gaps")),
	    json_sprintf("%lld", number_in(source, "flushes")),
	    json_sprintf("%lld", number_in(source, "conflicts")),
	    json_sprintf("%+lld ms", number_in(source, "clock_offset_ms")));
}

static void
print_sources(json_t *pools)
{
	static const struct table_column columns[] = {{.title = "pool"},
	    {.title = "source", .width = 7}, {.title = "state", .width = 10},
	    {.title = "lag", .width = 7}, {.title = "flush in", .width = 9},
	    {.title = "gaps", .width = 5}, {.title = "flushes", .width = 8},
	    {.title = "conflicts", .width = 10}, {.title = "clock offset", .width = 13}};
	json_t *rows = json_array(), *pool, *source;
	size_t i, j;

	json_array_foreach(pools, i, pool)
	{
		json_array_foreach(json_object_get(pool, "sources"), j, source)
		{
			(void)json_array_append_new(rows, source_row(pool, source));
		}
	}
	if (json_array_size(rows) > 0) {
		(void)putchar('\n');
		table_write(stdout, columns, sizeof(columns) / sizeof(columns[0]), rows, SIZE_MAX);
	}
	json_decref(rows);
}

/* Nodes with the same error share a line. */
static void
print_errors(json_t *pool, json_t *source)
{
	json_t *errors = json_object_get(source, "errors"), *one, *other;
	size_t i, j;

	json_array_foreach(errors, i, one)
	{
		const char *text = string_in(one, "error");

		if (find_by(errors, "error", slice_of_string(text)) != one)
			continue;
		(void)printf("%spool %s, source %s, on", i == 0 ? "\n" : "",
		    string_in(pool, "name"), string_in(source, "name"));
		json_array_foreach(errors, j, other)
		{
			if (strcmp(string_in(other, "error"), text) == 0)
				(void)printf(
				    "%s %s", other == one ? "" : ",", string_in(other, "node"));
		}
		(void)printf(": %s\n", text);
	}
}

static void
print_as_source(json_t *result)
{
	static const struct table_column columns[] = {{.title = "pool"},
	    {.title = "share", .width = 8}, {.title = "follower connections", .width = 21},
	    {.title = "sent", .width = 10}};
	json_t *rows = json_array(), *pool;
	char text[HUMAN_MAX];
	size_t i;

	json_array_foreach(json_object_get(result, "pools"), i, pool)
	{
		(void)json_array_append_new(rows,
		    json_pack("[s, s, o, s]", string_in(pool, "name"), string_in(pool, "share"),
			json_sprintf("%lld", number_in(pool, "followers")),
			human_bytes(text, (uint64_t)number_in(pool, "sent_bytes"))));
	}
	(void)putchar('\n');
	table_write(stdout, columns, sizeof(columns) / sizeof(columns[0]), rows, SIZE_MAX);
	json_decref(rows);
	(void)printf("\nThe region log reaches back %s%s.\n",
	    human_duration(text, (uint64_t)number_in(result, "log_reach_seconds")),
	    number_in(result, "log_overwritten") > 0 ? "" : ", and has not overwritten a change");
}

static void
print_regions_of(json_t *result)
{
	json_t *pools = json_object_get(result, "pools"), *pool;
	size_t i;

	if (text_in(result, "region") != NULL)
		(void)printf("region %s\n", text_in(result, "region"));
	else
		(void)puts("This region has no name: start its nodes with --region.");
	print_sources(pools);
	json_array_foreach(pools, i, pool)
	{
		json_t *sources = json_object_get(pool, "sources");

		for (size_t j = 0; j < json_array_size(sources); j++)
			print_errors(pool, json_array_get(sources, j));
	}
	print_as_source(result);
}

void
print_regions(json_t *result)
{
	if (text_in(result, "pool") != NULL)
		(void)printf("copied %lld missing items into pool %s\n",
		    number_in(result, "copied_items"), text_in(result, "pool"));
	else if (json_array_size(json_object_get(result, "pools")) > 0)
		print_regions_of(result);
	else
		(void)puts(
		    "No pool is shared with other regions. To share one, start the nodes with --region,\n"
		    "and run `ringctl pools set POOL --share=deletes`. The manual has the steps in regions.md.");
	answers_print_missing(result);
}
