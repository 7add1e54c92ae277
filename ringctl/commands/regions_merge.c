/* ringctl/commands/regions_merge.c: merges `stats regions`, and judges it for `status`. See regions.h. */
#include <limits.h>
#include <stdio.h>
#include <stdlib.h>
#include <string.h>

#include "ringctl/commands/findings.h"
#include "ringctl/commands/regions.h"
#include "ringctl/commands/survey.h"
#include "ringctl/progress.h"

#define COUNT_OF(a) (sizeof(a) / sizeof((a)[0]))
#define ERROR_MAX   512u
#define NAME_SIZE   128u

/* ---------------------------------------------------------------- merging */

enum merge { SUM, LOWEST, FURTHEST /* from 0 */ };

struct field {
	const char *name;
	enum merge merge;
};

static const struct field of_region[] = {{"log_bytes", SUM}, {"log_used_bytes", SUM},
    {"log_overwritten", SUM}, {"log_reach_seconds", LOWEST}};

static const struct field of_pool[] = {{"followers", SUM}, {"sent_bytes", SUM}};

/* Every node counts the same gap or flush. */
static const struct field of_source[] = {{"lag_ms", FURTHEST}, {"outage_ms", FURTHEST},
    {"max_stale_seconds", FURTHEST}, {"flush_in_ms", LOWEST}, {"bytes", SUM}, {"changes", SUM},
    {"conflicts", SUM}, {"gaps", FURTHEST}, {"flushes", FURTHEST}, {"clock_offset_ms", FURTHEST},
    {"copying", SUM}, {"copies", FURTHEST}, {"copied_items", SUM}};

/* One node's lines whose names begin with PREFIX. */
struct lines {
	json_t *stats;
	struct slice prefix;
};

static const char *
value_of(struct lines lines, const char *field)
{
	char name[2 * NAME_SIZE];

	(void)snprintf(
	    name, sizeof(name), "%.*s%s", (int)lines.prefix.len, lines.prefix.ptr, field);
	return text_in(lines.stats, name);
}

/* Returns TEXT, which may be NULL, in printable ASCII. */
static json_t *
clean(const char *text)
{
	char copy[ERROR_MAX];

	(void)snprintf(copy, sizeof(copy), "%s", text != NULL ? text : "");
	for (char *c = copy; *c != '\0'; c++)
		if ((unsigned char)*c < ' ' || (unsigned char)*c > '~')
			*c = '?';
	return allocated(json_string(copy));
}

/* A field that no node reports is null. */
static void
merge(json_t *to, struct lines lines, const struct field *fields, size_t count)
{
	const long long limit = LLONG_MAX / 2 / TOPOLOGY_NODES_MAX;

	for (const struct field *f = fields; f < fields + count; f++) {
		const char *text = value_of(lines, f->name);
		const bool has = json_is_integer(json_object_get(to, f->name));
		const long long so_far = number_in(to, f->name);
		long long value = figure_number(text);

		if (text == NULL || value > limit || value < -limit) {
			if (!has)
				(void)json_object_set_new(to, f->name, json_null());
			continue;
		}
		if (f->merge == SUM)
			value += so_far;
		else if (has &&
		    (f->merge == LOWEST ? so_far < value : llabs(so_far) > llabs(value)))
			value = so_far;
		(void)json_object_set_new(to, f->name, json_integer(value));
	}
}

/* Returns the element of the list MEMBER of OWNER that is called NAME. A new one has the list INNER. */
static json_t *
element(json_t *owner, const char *member, struct slice name, const char *inner)
{
	json_t *list = json_object_get(owner, member), *text = json_of(name);
	json_t *plain = clean(json_string_value(text));
	json_t *one = find_by(list, "name", slice_of_string(json_string_value(plain)));

	if (one == NULL) {
		one = allocated(json_pack("{s:O, s:[]}", "name", plain, inner));
		(void)json_array_append_new(list, one);
	}
	json_decref(text);
	json_decref(plain);
	return one;
}

/* Higher is worse. A state of a later release is the worst. */
static size_t
rank_of(const char *state)
{
	static const char *const states[] = {
	    "standby", "streaming", "connecting", "down", "refused"};
	size_t rank = 0;

	while (state != NULL && rank < COUNT_OF(states) && strcmp(state, states[rank]) != 0)
		rank++;
	return rank;
}

static void
add_source(json_t *source, struct slice node, struct lines lines)
{
	const char *state = value_of(lines, "state"), *error = value_of(lines, "error");
	const char *lag = value_of(lines, "lag_ms");

	if (rank_of(state) >= rank_of(text_in(source, "state")))
		(void)json_object_set_new(source, "state", clean(state));
	if (text_in(source, "slowest_node") == NULL ||
	    figure_number(lag) > number_in(source, "lag_ms"))
		(void)json_object_set_new(source, "slowest_node", json_of(node));
	if (error != NULL && strcmp(error, "none") != 0)
		(void)json_array_append_new(json_object_get(source, "errors"),
		    json_pack("{s:o, s:o, s:o}", "node", json_of(node), "state", clean(state),
			"error", clean(error)));
	merge(source, lines, of_source, COUNT_OF(of_source));
}

/* NAME is that of a line, with a prefix of SKIP bytes. A pool or source is added at its first line. */
static void
add_line(json_t *regions, struct slice node, json_t *stats, const char *name, size_t skip)
{
	const char *field = strrchr(name + skip, ':');
	struct slice rest = slice_of_string(name + skip);
	const struct slice pool_name = slice_take_until(&rest, ':');
	const struct slice second = slice_take_until(&rest, ':');
	const struct lines lines = {
	    stats, slice_of(name, field != NULL ? (size_t)(field + 1 - name) : 0)};
	json_t *pool;

	if (field == NULL || lines.prefix.len > NAME_SIZE ||
	    !(rest.len == 0 ? slice_is(second, "share") : slice_is(rest, "state")))
		return;
	pool = element(regions, "pools", pool_name, "sources");
	if (rest.len > 0) {
		add_source(element(pool, "sources", second, "errors"), node, lines);
		return;
	}
	(void)json_object_set_new(pool, "share", clean(value_of(lines, "share")));
	merge(pool, lines, of_pool, COUNT_OF(of_pool));
}

json_t *
regions_new(void)
{
	return allocated(json_pack("{s:n, s:[]}", "region", "pools"));
}

void
regions_add(json_t *regions, struct slice node, json_t *stats)
{
	/* At the peer port, the names lack the group. */
	const struct lines all = {stats,
	    text_in(stats, "regions:log_bytes") != NULL ? SLICE_LITERAL("regions:")
							: SLICE_LITERAL("")};
	const char *name = value_of(all, "region");
	json_t *value;

	if (name == NULL)
		return;
	if (strcmp(name, "none") != 0)
		(void)json_object_set_new(regions, "region", clean(name));
	merge(regions, all, of_region, COUNT_OF(of_region));
	json_object_foreach(stats, name, value)
	{
		if (strncmp(name, all.prefix.ptr, all.prefix.len) == 0)
			add_line(regions, node, stats, name, all.prefix.len);
	}
}

bool
regions_source_fails(json_t *source)
{
	return rank_of(text_in(source, "state")) >= rank_of("down");
}

/* ---------------------------------------------------------------- status */

/* A flush resets the lag, but not the length of the outage. */
static long long
behind_ms(json_t *source)
{
	const long long lag = number_in(source, "lag_ms"), outage = number_in(source, "outage_ms");

	return lag > outage ? lag : outage;
}

static bool
is_unhealthy(json_t *source)
{
	const long long max_stale = number_in(source, "max_stale_seconds");

	return max_stale > 0 ? behind_ms(source) / 500 >= max_stale : regions_source_fails(source);
}

static json_t *
problem_of(json_t *pool, json_t *source)
{
	json_t *error = json_array_get(json_object_get(source, "errors"), 0);
	char behind[HUMAN_MAX], left[HUMAN_MAX], flush[2 * HUMAN_MAX] = "";

	if (json_is_integer(json_object_get(source, "flush_in_ms")))
		(void)snprintf(flush, sizeof(flush), ", and flushes the pool in %s",
		    human_duration(left, (uint64_t)number_in(source, "flush_in_ms") / 1000));
	return json_pack("{s:s, s:i, s:o, s:s, s:s}", "node",
	    error != NULL ? string_in(error, "node") : string_in(source, "slowest_node"), "status",
	    STATUS_NOT_READY, "text",
	    json_sprintf("is %s behind region %s in pool %s%s%s%s",
		human_duration(behind, (uint64_t)behind_ms(source) / 1000),
		string_in(source, "name"), string_in(pool, "name"), flush,
		error != NULL ? ": " : "", error != NULL ? string_in(error, "error") : ""),
	    "pool", string_in(pool, "name"), "source", string_in(source, "name"));
}

static json_t *
advice_for(json_t *pool, json_t *lost)
{
	char others[4 * NAME_SIZE] = "";
	json_t *source;
	size_t i;

	json_array_foreach(json_object_get(pool, "sources"), i, source)
	{
		const size_t len = strlen(others);

		if (source != lost)
			(void)snprintf(others + len, sizeof(others) - len, "%s%s",
			    len > 0 ? "+" : "", string_in(source, "name"));
	}
	/* A source that still follows the lost region would be refused as a chain. */
	return json_sprintf(
	    "if region %s stays down, stop following it%s: ringctl pools set %s --follow=%s",
	    string_in(lost, "name"), others[0] != '\0' ? " in every region; here" : "",
	    string_in(pool, "name"), others[0] != '\0' ? others : "none");
}

static void
judge(json_t *status, json_t *pool)
{
	json_t *source, *trouble, *advice;
	size_t i;

	json_array_foreach(json_object_get(pool, "sources"), i, source)
	{
		if (!is_unhealthy(source))
			continue;
		trouble = problem_of(pool, source);
		advice = advice_for(pool, source);
		(void)json_object_update_new(
		    trouble, json_pack("{s:s, s:O}", "kind", "region_behind", "advice", advice));
		(void)json_array_append_new(json_object_get(status, "troubles"), trouble);
		(void)json_array_append_new(json_object_get(status, "advice"), advice);
	}
}

void
status_add_regions(
    json_t *status, const struct options *o, const struct topology *t, json_t *cluster_stats)
{
	struct survey s = {.group = "regions", .t = t, .cluster_stats = cluster_stats};
	json_t *regions = regions_new(), *pools = json_object_get(regions, "pools");

	survey_ask(&s, o);
	for (unsigned i = 0; i < s.count; i++) {
		regions_add(regions, survey_name(&s, i), s.answers[i]);
		json_decref(s.answers[i]);
	}
	for (size_t i = 0; i < json_array_size(pools); i++)
		judge(status, json_array_get(pools, i));
	if (json_array_size(pools) > 0)
		(void)json_object_set(status, "regions", regions);
	json_decref(regions);
}

void
status_print_regions(json_t *status)
{
	json_t *pool, *source;
	size_t i, j;

	json_array_foreach(json_object_get(json_object_get(status, "regions"), "pools"), i, pool)
	{
		json_array_foreach(json_object_get(pool, "sources"), j, source)
		{
			/* An unhealthy source is among the problems. */
			if (!status_is_verbose(status) &&
			    (is_unhealthy(source) ||
				strcmp(string_in(source, "state"), "streaming") == 0))
				continue;
			(void)printf("pool %s follows region %s: %s%s\n", string_in(pool, "name"),
			    string_in(source, "name"), string_in(source, "state"),
			    regions_source_fails(source) ? "; run `ringctl regions` for the cause"
							 : "");
		}
	}
}
