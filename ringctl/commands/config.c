/* ringctl/commands/config.c: the effective settings of all nodes, and how they differ. It also
 * dispatches `config get`, `set`, `unset` and `diff`.
 *
 * Nodes report their options in `stats config`, without secrets. Releases before 0.3.0 have only
 * `stats settings`, with other names and units. If any node is that old, all nodes are asked for
 * `stats settings`, so that the values can be compared. */
#include <stdio.h>
#include <stdlib.h>
#include <string.h>
#include <strings.h>
#include <unistd.h>

#include "base/closest.h"
#include "ringctl/commands/config.h"
#include "ringctl/key_text.h"
#include "ringctl/record.h"

/* How long `ringctl status` waits for the settings of a node. */
#define STATUS_TIMEOUT_MS 500

/* Settings that identify a node or its machine, by their names in either group. */
static const char *const per_node_names[] = {"node", "zone", "witness", "peers", "join", "listen",
    "inter", "port", "tcpport", "udp-port", "udpport", "unix-socket", "domain_socket", "http",
    "config", "pidfile", "memory-file", "state-dir", "data-dir", "ssl_chain_cert", "ssl_key",
    "authority-cert", "authority-key", "oldest", "redis-cluster-port", "redis-replica-port",
    "sentinel-port", "sentinel-replica-port", "announce"};

static bool
is_among(const char *name, const char *const *names, size_t count)
{
	for (size_t i = 0; i < count; i++)
		if (closest_same_name(name, names[i]))
			return true;
	return false;
}

bool
config_is_per_node(const char *name)
{
	return is_among(name, per_node_names, sizeof(per_node_names) / sizeof(per_node_names[0]));
}

/* ---------------------------------------------------------------- asking */

static void
ask_for_settings(struct answers *all)
{
	bool has_old_node = false;

	answers_ask(all);
	for (unsigned i = 0; i < all->count; i++)
		has_old_node |= all->stats[i] != NULL && json_object_size(all->stats[i]) == 0;
	if (!has_old_node)
		return;
	json_decref(answers_forget(all));
	*all = (struct answers){.o = all->o, .group = "settings", .figure = "maxbytes"};
	answers_ask(all);
}

/* Returns the settings in STATS that A names, or all of them if A is empty. */
static json_t *
select_settings(json_t *stats, const struct arguments *a)
{
	json_t *settings = json_object(), *value;
	const char *name;

	json_object_foreach(stats, name, value)
	{
		if (a->count == 0 ||
		    is_among(name, (const char *const *)a->words, (size_t)a->count))
			(void)json_object_set_new(settings, name,
			    printable_text(slice_of_string(json_string_value(value))));
	}
	return settings;
}

/* ---------------------------------------------------------------- comparing */

/* Returns {setting: {value: [node, ...]}}. A node whose release lacks a setting is not listed. */
static json_t *
group_by_value(json_t *nodes)
{
	json_t *groups = json_object(), *node, *value;
	const char *name;
	size_t i;

	json_array_foreach(nodes, i, node)
	{
		json_object_foreach(json_object_get(node, "settings"), name, value)
		{
			const char *text = json_string_value(value);
			json_t *values;

			if (json_object_get(groups, name) == NULL)
				(void)json_object_set_new(groups, name, json_object());
			values = json_object_get(groups, name);
			if (json_object_get(values, text) == NULL)
				(void)json_object_set_new(values, text, json_array());
			(void)json_array_append(
			    json_object_get(values, text), json_object_get(node, "name"));
		}
	}
	return groups;
}

/* With --cluster-users, only the first nodes need a users file. */
static bool
may_differ(json_t *groups, const char *name)
{
	json_t *modes = json_object_get(groups, "cluster-users");

	if (strcmp(name, "users") == 0)
		return json_object_size(modes) == 1 && json_object_get(modes, "yes") != NULL;
	return config_is_per_node(name);
}

static void
require_known(json_t *groups, const char *wanted, const char *source)
{
	const char *name;
	json_t *values;

	json_object_foreach(groups, name, values)
	{
		if (closest_same_name(name, wanted))
			return;
	}
	die(STATUS_USAGE, "no node has a setting %s in `stats %s`; run ringctl config to list them",
	    wanted, source);
}

/* Sorts the settings of GROUPS into the three sections of RESULT. */
static void
add_sections(json_t *result, json_t *groups)
{
	json_t *common = json_object(), *per_node = json_object(), *differences = json_object();
	const char *name;
	json_t *values;

	json_object_foreach(groups, name, values)
	{
		if (json_object_size(values) == 1)
			(void)json_object_set_new(common, name,
			    json_string(json_object_iter_key(json_object_iter(values))));
		else if (may_differ(groups, name))
			(void)json_object_set(per_node, name, values);
		else
			(void)json_object_set(differences, name, values);
	}
	(void)json_object_set_new(result, "common", common);
	(void)json_object_set_new(result, "per_node", per_node);
	(void)json_object_set_new(result, "differences", differences);
}

static json_t *
compare_settings(const struct options *o, const struct arguments *a)
{
	struct answers all = {.o = o, .group = "config"};
	json_t *nodes = json_array(), *result, *groups;

	ask_for_settings(&all);
	for (unsigned i = 0; i < all.count; i++)
		if (all.stats[i] != NULL)
			(void)json_array_append_new(nodes,
			    json_pack("{s:o, s:o}", "name",
				all.t != NULL ? answers_name(&all, i)
					      : json_of(slice_of_string(o->server)),
				"settings", select_settings(all.stats[i], a)));
	if (json_array_size(nodes) == 0)
		client_give_up(o, all.why[0]);
	groups = group_by_value(nodes);
	for (int i = 0; i < a->count; i++)
		require_known(groups, a->words[i], all.group);
	result = json_pack("{s:s, s:o}", "source", all.group, "nodes", nodes);
	add_sections(result, groups);
	json_decref(groups);
	(void)json_object_set_new(result, "not_asked", answers_forget(&all));
	return result;
}

static const struct action {
	const char *name;
	command_run *run;
	command_print *print;
} actions[] = {
    {"get", run_config_get, print_config_get},
    {"set", run_config_set, print_config_change},
    {"unset", run_config_unset, print_config_change},
    {"diff", run_config_diff, print_config_diff},
};

static const struct action *
find_action(const char *name)
{
	for (size_t i = 0; i < sizeof(actions) / sizeof(actions[0]); i++)
		if (strcasecmp(name, actions[i].name) == 0)
			return &actions[i];
	return NULL;
}

json_t *
run_config(const struct options *o, const struct arguments *a, enum status *status)
{
	const struct action *action = a->count > 0 ? find_action(a->words[0]) : NULL;
	json_t *result;

	if (action == NULL)
		return compare_settings(o, a);
	result = action->run(o, &(struct arguments){a->count - 1, a->words + 1}, status);
	(void)json_object_set_new(result, "action", json_string(action->name));
	return result;
}

/* ---------------------------------------------------------------- for ringctl status */

struct status_nodes {
	struct options o;
	const struct topology *t;
	json_t *cluster_stats;
	json_t *settings[TOPOLOGY_NODES_MAX], *pending[TOPOLOGY_NODES_MAX],
	    *derived[TOPOLOGY_NODES_MAX];
};

/* Takes NAME over. A release without --local-settings does not know what is pending. */
static void
ask_for_status(struct status_nodes *all, unsigned i, const struct address *a, json_t *name)
{
	const char *why;

	all->settings[i] = client_group_at(&all->o, a, "config", NULL, &why);
	if (json_object_get(all->settings[i], "local-settings") != NULL) {
		all->pending[i] = json_array();
		all->derived[i] = json_object();
		config_add_pending(all->pending[i], all->derived[i], &all->o, a, name);
	}
	json_decref(name);
}

static void
ask_if_up(void *context, unsigned i)
{
	struct status_nodes *all = context;
	const struct address a = address_of(topology_node(all->t, i));

	if (node_figure(all->cluster_stats, topology_node_name(all->t, i), "epoch") != NULL)
		ask_for_status(all, i, &a, json_of(topology_node_name(all->t, i)));
}

static bool
is_derived_everywhere(const struct status_nodes *all, const char *name)
{
	for (unsigned i = 0; i < topology_count(all->t); i++)
		if (all->settings[i] != NULL && json_object_get(all->derived[i], name) == NULL)
			return false;
	return true;
}

static json_t *
different_settings(const struct status_nodes *all)
{
	const struct topology *t = all->t;
	json_t *nodes = json_array(), *names = json_array(), *groups, *values;
	const char *name;

	for (unsigned i = 0; i < topology_count(t); i++)
		if (all->settings[i] != NULL)
			(void)json_array_append_new(nodes,
			    json_pack("{s:o, s:O}", "name", json_of(topology_node_name(t, i)),
				"settings", all->settings[i]));
	groups = group_by_value(nodes);
	json_object_foreach(groups, name, values)
	{
		if (json_object_size(values) > 1 && !may_differ(groups, name) &&
		    !is_derived_everywhere(all, name))
			(void)json_array_append_new(names, printable_text(slice_of_string(name)));
	}
	json_decref(groups);
	json_decref(nodes);
	return names;
}

void
status_add_settings(
    json_t *result, const struct options *o, const struct topology *t, json_t *stats)
{
	struct status_nodes all = {.o = *o, .t = t, .cluster_stats = stats};
	json_t *pending = json_array();

	if (all.o.timeout > STATUS_TIMEOUT_MS)
		all.o.timeout = STATUS_TIMEOUT_MS;
	if (t != NULL) {
		in_parallel((unsigned)topology_count(t), ask_if_up, &all);
		(void)json_object_set_new(result, "different_settings", different_settings(&all));
	} else {
		const struct record_target target = record_find_target(o);

		ask_for_status(&all, 0, &target.address, json_of(slice_of_string(o->server)));
	}
	for (unsigned i = 0; i < TOPOLOGY_NODES_MAX; i++) {
		(void)json_array_extend(pending, all.pending[i]);
		json_decref(all.pending[i]);
		json_decref(all.derived[i]);
		json_decref(all.settings[i]);
	}
	(void)json_object_set_new(result, "pending_settings", pending);
}

/* ---------------------------------------------------------------- printing */

static bool
uses_color(void)
{
	const char *no_color = getenv("NO_COLOR"), *terminal = getenv("TERM");

	return isatty(STDOUT_FILENO) && (no_color == NULL || no_color[0] == '\0') &&
	    terminal != NULL && strcmp(terminal, "dumb") != 0;
}

static void
print_common(json_t *settings, const char *title)
{
	const char *name;
	json_t *value;

	if (json_object_size(settings) > 0)
		(void)printf("%s:\n", title);
	json_object_foreach(settings, name, value)
	{
		(void)printf("  %-26s %s\n", name, json_string_value(value));
	}
	if (json_object_size(settings) > 0)
		(void)putchar('\n');
}

static void
print_value(const char *name, const char *value, json_t *nodes, bool highlight)
{
	const bool color = highlight && uses_color();

	(void)printf(
	    "%s%c %-26s %-20s", color ? "\033[1;33m" : "", highlight ? '*' : ' ', name, value);
	for (size_t i = 0; i < json_array_size(nodes); i++)
		(void)printf(
		    "%s%s", i == 0 ? " on " : ", ", json_string_value(json_array_get(nodes, i)));
	(void)puts(color ? "\033[0m" : "");
}

static void
print_values(const char *name, json_t *values, bool highlight)
{
	const char *value;
	json_t *nodes;

	json_object_foreach(values, value, nodes)
	{
		print_value(name, value, nodes, highlight);
	}
}

static void
print_groups(json_t *groups, const char *title, bool highlight)
{
	const char *name;
	json_t *values;

	if (json_object_size(groups) == 0)
		return;
	(void)printf("%s:\n", title);
	json_object_foreach(groups, name, values)
	{
		print_values(name, values, highlight);
	}
	(void)putchar('\n');
}

/* The differences come last, so that they stay on the screen. */
static void
print_comparison(json_t *result)
{
	const size_t nodes = json_array_size(json_object_get(result, "nodes"));
	const size_t missing = json_array_size(json_object_get(result, "not_asked"));
	json_t *differences = json_object_get(result, "differences");
	const size_t count = json_object_size(differences);

	print_common(
	    json_object_get(result, "common"), nodes > 1 ? "Same on all nodes" : "Settings");
	print_groups(json_object_get(result, "per_node"), "Specific to each node", false);
	print_groups(differences, "Different", true);
	if (strcmp(string_in(result, "source"), "settings") == 0)
		(void)puts(
		    "A node is older than 0.3.0, so these are the values of `stats settings`.");
	if (nodes + missing > 1)
		(void)printf("%zu of %zu nodes compared: %zu setting%s\n", nodes, nodes + missing,
		    count, count == 1 ? " differs" : "s differ");
	answers_print_missing(result);
}

void
print_config(json_t *result)
{
	const struct action *action = find_action(string_in(result, "action"));

	(action != NULL ? action->print : print_comparison)(result);
}
