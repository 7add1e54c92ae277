/* ringctl/commands/impact.c: see impact.h. */
#include "ringctl/commands/impact.h"

#include <math.h>
#include <stdarg.h>
#include <stdio.h>
#include <stdlib.h>
#include <sys/param.h>
#include <unistd.h>

#include "base/quantity.h"
#include "cluster/arcs.h"
#include "ringctl/commands/config.h"
#include "ringctl/commands/forecast.h"
#include "ringctl/progress.h"
#include "ringctl/usage.h"

/* A chunk is at most this much larger than its items, on average. Pages can have more free space than
 * that, which the store compacts before it evicts. */
#define PADDING     1.125
#define NODES_NAMED 3u

/* ---------------------------------------------------------------- warnings */

json_t *
impact_new(void)
{
	return json_pack(
	    "{s:n, s:i, s:[], s:[]}", "items", "evicted_items", 0, "refusing_nodes", "warnings");
}

void
impact_warn(json_t *impact, const char *format, ...)
{
	va_list arguments;

	va_start(arguments, format);
	(void)json_array_append_new(
	    json_object_get(impact, "warnings"), json_vsprintf(format, arguments));
	va_end(arguments);
}

/* A job in the background would be stopped by its attempt to read. */
static bool
has_keyboard(void)
{
	const pid_t foreground = tcgetpgrp(STDIN_FILENO);

	return isatty(STDIN_FILENO) && (foreground <= 0 || foreground == getpgrp());
}

void
impact_confirm(const struct options *o, json_t *impact)
{
	json_t *warnings = json_object_get(impact, "warnings");
	const bool asks = json_array_size(warnings) > 0 && !o->yes && !o->dry_run && has_keyboard();
	/* The question must be seen, even if standard error is redirected. */
	const bool repeats = asks && !isatty(STDERR_FILENO);

	for (size_t i = 0; i < json_array_size(warnings); i++) {
		const char *text = json_string_value(json_array_get(warnings, i));

		(void)fprintf(stderr, "ringctl: warning: %s\n", text);
		if (repeats)
			(void)dprintf(STDIN_FILENO, "ringctl: warning: %s\n", text);
	}
	if (repeats)
		(void)dprintf(STDIN_FILENO, CONSENT_PROMPT);
	if (asks)
		require_consent();
}

/* ---------------------------------------------------------------- replicas */

/* Returns the share of the keys that have fewer than NEED replicas that are up. */
static double
share_without(json_t *stats, const struct topology *t, unsigned need)
{
	struct arcs arcs = arcs_of(t, t);
	bool is_up[TOPOLOGY_NODES_MAX];
	uint64_t lacking = 0;

	for (unsigned i = 0; i < topology_count(t); i++)
		is_up[i] = !node_is_down(stats, topology_node_name(t, i));
	while (need > 0 && arcs_next(&arcs)) {
		uint16_t holders[TOPOLOGY_HOLDERS_MAX];
		const unsigned count = topology_copies(t, (uint32_t)arcs.begin, holders);
		unsigned up = 0;

		for (unsigned i = 0; i < count; i++)
			up += is_up[holders[i]];
		if (up <= need)
			lacking += arcs.end - arcs.begin;
	}
	return (double)lacking / (double)RING_SPACE;
}

void
impact_add_replicas(json_t *impact, json_t *stats, const struct topology *now, unsigned need_now,
    const struct topology *next, unsigned need_next)
{
	const double share = share_without(stats, next, need_next);

	if (share > share_without(stats, now, need_now))
		impact_warn(impact,
		    "this change will refuse the writes of %.0f%% of the keys: min-replicas or "
		    "sync-replicas requires %u replica%s, and fewer would be up",
		    ceil(100 * share), need_next, need_next == 1 ? "" : "s");
}

/* ---------------------------------------------------------------- what the nodes hold */

struct holdings {
	struct answers settings, pools;
	json_t *stats; /* `stats cluster`, or a standalone server's `stats` */
	const struct quota_table *table;
};

static void
holdings_init(struct holdings *h, const struct options *o, const struct quota_table *table)
{
	struct answers own = {.o = o, .group = ""};
	struct topology *t = NULL;

	*h = (struct holdings){.settings = {.o = o, .group = "settings"},
	    .pools = {.o = o, .group = "pools"},
	    .stats = client_cluster_if_any(o, &t),
	    .table = table};
	topology_free(&t);
	answers_ask(&h->settings);
	answers_ask(&h->pools);
	if (h->stats == NULL) {
		answers_ask_one(&own);
		h->stats = own.stats[0];
	}
}

static void
holdings_fini(struct holdings *h)
{
	json_decref(answers_forget(&h->settings));
	json_decref(answers_forget(&h->pools));
	json_decref(h->stats);
}

/* A cluster may report a statistic under another name than a standalone server. */
static double
node_number(const struct holdings *h, unsigned i, const char *in_cluster, const char *standalone)
{
	const struct topology *t = h->settings.t;

	if (t == NULL)
		return (double)figure_number(text_in(h->stats, standalone));
	return (double)figure_number(node_figure(h->stats, topology_node_name(t, i), in_cluster));
}

static double
pool_number(const struct holdings *h, unsigned i, unsigned pool, const char *field)
{
	return (double)pools_figure(h->pools.stats[i], h->table->pools[pool].name, field);
}

static bool
parse_policy(const char *name, enum store_eviction *policy)
{
	char error[QUOTA_ERROR_SIZE];
	struct quota_pool p = {0};

	if (name == NULL ||
	    !quota_setting_parse(&p, QUOTA_SETTING_EVICTION, slice_of_string(name), error))
		return false;
	*policy = p.eviction;
	return true;
}

/* Returns false if node I has not answered. */
static bool
describe(const struct holdings *h, unsigned i, struct forecast_node *n)
{
	*n = (struct forecast_node){
	    .limit = figure_unsigned(text_in(h->settings.stats[i], "maxbytes"), 0),
	    .table = h->table};
	if (h->pools.count != h->settings.count || h->pools.stats[i] == NULL)
		return false;
	for (unsigned p = 0; p < h->table->count; p++) {
		n->pools[p].items = pool_number(h, i, p, "items");
		n->pools[p].bytes =
		    fmin(pool_number(h, i, p, "memory"), PADDING * pool_number(h, i, p, "bytes"));
	}
	return n->limit > 0 &&
	    parse_policy(text_in(h->settings.stats[i], "eviction"), &n->eviction);
}

/* ---------------------------------------------------------------- adding up the nodes */

struct tally {
	double items, evicted;
	bool is_upper_bound;
	bool is_guess;         /* no node tells which keys a new pool gets, so it gets all */
	json_t *refusing;      /* names */
	struct forecast worst; /* among those */
	const char *pool;      /* of WORST */
};

/* Only what the change adds counts, so raising the limit of a full node warns of nothing. */
static void
tally_add(struct tally *sum, const struct holdings *h, unsigned i, const struct forecast_node *now,
    const struct forecast_node *next)
{
	const struct forecast before = forecast_of(now), after = forecast_of(next);
	const double own = node_number(h, i, "own_items", "curr_items");
	double stored = 0;

	for (unsigned p = 0; p < now->table->count; p++)
		stored += now->pools[p].items;
	sum->items += own;
	if (after.evicted > before.evicted) {
		sum->evicted += (after.evicted - before.evicted) * own / stored;
		/* Values move to flash instead, as far as the disk keeps up. */
		sum->is_upper_bound |= after.is_upper_bound || pool_number(h, i, 0, "flash") > 0;
	}
	if (after.missing <= before.missing)
		return;
	(void)json_array_append_new(sum->refusing,
	    h->settings.t != NULL ? answers_name(&h->settings, i)
				  : json_of(slice_of_string(h->settings.o->server)));
	if (after.missing > sum->worst.missing) {
		sum->worst = after;
		sum->pool = next->table->pools[after.pool].name;
	}
}

static void
warn_of_refusals(json_t *impact, const struct tally *sum)
{
	const size_t count = json_array_size(sum->refusing);
	char items[HUMAN_MAX], bytes[HUMAN_MAX], limit[HUMAN_MAX];
	struct buffer where = {0};

	if (sum->worst.pool > 0)
		buffer_printf(&where, " to the pool %s", sum->pool);
	for (size_t i = 0; i < count && count <= NODES_NAMED; i++)
		buffer_printf(&where, "%s %s", i == 0 ? " on" : ",",
		    json_string_value(json_array_get(sum->refusing, i)));
	if (count > NODES_NAMED)
		buffer_printf(&where, " on %zu nodes", count);
	impact_warn(impact,
	    "this change %s refuse writes that add data%.*s: %s%s%s items take %s and are never "
	    "evicted, and the limit would be %s",
	    sum->is_guess ? "may" : "will", (int)where.len, buffer_bytes(&where).ptr,
	    count > 1 ? "on the fullest node, " : "", sum->is_guess ? "up to " : "",
	    human_count(items, (uint64_t)sum->worst.pool_items),
	    human_bytes(bytes, (uint64_t)sum->worst.pool_bytes),
	    human_bytes(limit, sum->worst.pool_limit));
	buffer_fini(&where);
}

static void
tally_report(json_t *impact, const struct tally *sum)
{
	const uint64_t evicted = (uint64_t)llround(sum->evicted);
	char some[HUMAN_MAX], all[HUMAN_MAX];

	put_count(impact, "items", (uint64_t)sum->items);
	put_count(impact, "evicted_items", evicted);
	if (evicted > 0)
		impact_warn(impact, "this change will evict %s %s of %s items",
		    sum->is_upper_bound ? "up to" : "about", human_count(some, evicted),
		    human_count(all, (uint64_t)sum->items));
	if (json_array_size(sum->refusing) > 0)
		warn_of_refusals(impact, sum);
}

/* ---------------------------------------------------------------- settings */

/* Returns what CHANGE makes of the setting NAME on node I, or NULL if that stays. */
static const char *
next_value(const struct holdings *h, unsigned i, json_t *change, json_t *survey, const char *name)
{
	json_t *value = json_object_get(change, name);
	json_t *nodes =
	    json_object_get(json_object_get(json_object_get(survey, "settings"), name), "nodes");
	json_t *node = h->settings.t != NULL
	    ? find_by(nodes, "node", topology_node_name(h->settings.t, i))
	    : json_array_get(nodes, 0);

	if (value == NULL || node == NULL || json_is_true(json_object_get(node, "exempt")))
		return NULL;
	if (json_is_null(value))
		return text_in(json_object_get(node, "overrides"), "value");
	return json_string_value(value);
}

/* Raises *NOW and *NEXT to the value of a setting of node I before and after CHANGE. */
static void
raise_need(const struct holdings *h, unsigned i, const char *stat, const char *value, unsigned *now,
    unsigned *next)
{
	const uint64_t present = figure_unsigned(text_in(h->settings.stats[i], stat), 0);

	*now = MAX(*now, (unsigned)present);
	*next = MAX(*next, (unsigned)figure_unsigned(value, present));
}

static void
check_replicas(json_t *impact, const struct holdings *h, json_t *change, json_t *survey)
{
	unsigned now = 0, next = 0;

	for (unsigned i = 0; i < h->settings.count; i++) {
		raise_need(h, i, "min_replicas", next_value(h, i, change, survey, "min-replicas"),
		    &now, &next);
		raise_need(h, i, "sync_replicas", next_value(h, i, change, survey, "sync-replicas"),
		    &now, &next);
	}
	if (h->settings.t != NULL)
		impact_add_replicas(impact, h->stats, h->settings.t, now, h->settings.t, next);
}

static void
check_connections(json_t *impact, const struct holdings *h, json_t *change, json_t *survey)
{
	for (unsigned i = 0; i < h->settings.count; i++) {
		const char *limit = next_value(h, i, change, survey, "conn-limit");
		const double open = node_number(h, i, "curr_connections", "curr_connections");

		if (limit == NULL || open < (double)figure_number(limit) ||
		    figure_number(limit) >=
			figure_number(text_in(h->settings.stats[i], "maxconns")))
			continue;
		impact_warn(impact,
		    "this change will refuse new connections, also those of ringctl: %.0f are open "
		    "on one node, and the limit would be %s",
		    open, limit);
		return;
	}
}

static bool
can_have_impact(json_t *change)
{
	for (void *it = json_object_iter(change); it != NULL;
	     it = json_object_iter_next(change, it))
		if (has_word("memory-limit eviction min-replicas sync-replicas conn-limit",
			json_object_iter_key(it)))
			return true;
	return false;
}

json_t *
impact_of_settings(const struct record_target *t, json_t *change)
{
	json_t *impact = impact_new(), *survey;
	struct tally sum = {.refusing = json_object_get(impact, "refusing_nodes")};
	struct options quick = *t->o;
	struct quota_table table;
	struct holdings h;

	if (!can_have_impact(change))
		return impact;
	quick.is_estimating = true;
	(void)impact_read_pools(t, &table);
	survey = config_survey(&quick, "");
	holdings_init(&h, &quick, &table);
	for (unsigned i = 0; i < h.settings.count; i++) {
		const char *limit = next_value(&h, i, change, survey, "memory-limit");
		struct forecast_node now, next;

		if (!describe(&h, i, &now))
			continue;
		next = now;
		if (limit != NULL)
			(void)quantity_parse(
			    slice_of_string(limit), "megabytes", "bytes", &next.limit);
		(void)parse_policy(next_value(&h, i, change, survey, "eviction"), &next.eviction);
		tally_add(&sum, &h, i, &now, &next);
	}
	tally_report(impact, &sum);
	check_replicas(impact, &h, change, survey);
	check_connections(impact, &h, change, survey);
	holdings_fini(&h);
	json_decref(survey);
	return impact;
}

/* ---------------------------------------------------------------- pools */

bool
impact_read_pools(const struct record_target *t, struct quota_table *table)
{
	char error[QUOTA_ERROR_SIZE];
	struct session s = {0};
	struct slice line;
	bool good = record_try(&s, t, SLICE_LITERAL("pools list\r\n"), &line);

	quota_table_init(table);
	while (good && slice_take_prefix(&line, "POOL "))
		good = quota_table_set(table, line, error) && session_line(&s, &line);
	good = good && slice_has_prefix(line, "STORAGE ");
	if (!good)
		quota_table_init(table);
	session_close(&s);
	return good;
}

/* Returns the share of all memory that has the prefix of P, or -1 if no node tells. */
static double
matching_share(const struct options *o, const struct quota_pool *p)
{
	struct answers all = {.o = o};
	double matching = 0, stored = 0;
	bool is_known = false;

	memory_ask(&all, slice_of(p->prefix, p->prefix_len));
	for (unsigned i = 0; i < all.count; i++) {
		const char *total = text_in(all.stats[i], "total"); /* items, then bytes */

		if (total == NULL)
			continue;
		is_known = true;
		matching += (double)figure_number(strchr(total, ' '));
		stored += (double)(figure_number(text_in(all.stats[i], "stored_bytes")) -
		    figure_number(text_in(all.stats[i], "replica_bytes")));
	}
	json_decref(answers_forget(&all));
	if (!is_known)
		return -1;
	return stored > 0 ? matching / stored : 0;
}

json_t *
impact_of_pools(
    const struct options *o, const struct quota_table *now, const struct quota_table *next)
{
	const struct quota_pool *fresh = forecast_new_prefix(now, next);
	json_t *impact = impact_new();
	struct tally sum = {.refusing = json_object_get(impact, "refusing_nodes")};
	struct options quick = *o;
	double matching = 0;
	struct holdings h;

	quick.is_estimating = true;
	if (fresh != NULL &&
	    (fresh->max.bytes > 0 || fresh->max.percent > 0 || fresh->has_eviction))
		matching = matching_share(&quick, fresh);
	sum.is_upper_bound = sum.is_guess = matching < 0;
	holdings_init(&h, &quick, now);
	for (unsigned i = 0; i < h.settings.count; i++) {
		struct forecast_node before, after;

		if (!describe(&h, i, &before))
			continue;
		after = before;
		forecast_regroup(&after, next, matching < 0 ? 1 : matching);
		tally_add(&sum, &h, i, &before, &after);
	}
	tally_report(impact, &sum);
	holdings_fini(&h);
	return impact;
}
