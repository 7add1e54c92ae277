/* ringctl/commands/config_get.c: `config get` and `config diff`, and the pending settings in `status`.
 * Each node answers `settings list` with lines of the form "STAT SETTING:FIELD VALUE". */
#include <stdio.h>
#include <stdlib.h>
#include <string.h>

#include "ringctl/commands/config.h"
#include "ringctl/key_text.h"
#include "ringctl/record.h"

#define COUNT_OF(a) (sizeof(a) / sizeof((a)[0]))

static const char by_default[] = "the default";
static const char too_old[] = "it runs a release before 0.4.0, which has no cluster-wide settings";

/* ---------------------------------------------------------------- asking */

/* Returns what OBJECT has under NAME, after adding FRESH if it has nothing. Takes FRESH over. */
static json_t *
member(json_t *object, const char *name, json_t *fresh)
{
	if (json_object_get(object, name) == NULL)
		(void)json_object_set(object, name, fresh);
	json_decref(fresh);
	return json_object_get(object, name);
}

static void
add_line(json_t *answer, struct slice line)
{
	struct slice field = slice_take_until(&line, ' ');
	json_t *name = printable_text(slice_take_until(&field, ':')), *key = printable_text(field);
	json_t *settings = json_object_get(answer, "settings");

	if (field.len == 0)
		(void)json_object_set_new(answer, "storage", printable_text(line));
	else
		(void)json_object_set_new(member(settings, json_string_value(name), json_object()),
		    json_string_value(key), printable_text(line));
	json_decref(name);
	json_decref(key);
}

/* Returns {"settings": {NAME: {FIELD: VALUE}}, "storage": ...}, or {"error": LINE}; or NULL, and *WHY
 * says why. */
static json_t *
ask_node(const struct record_target *t, const char *names, const char **why)
{
	json_t *answer = json_pack("{s:{}}", "settings");
	struct buffer request = {0};
	struct session s = {0};
	struct slice line;
	bool good;

	buffer_printf(&request, "settings list%s%s\r\n", names[0] != '\0' ? " " : "", names);
	good = record_try(&s, t, buffer_bytes(&request), &line);
	while (good && slice_take_prefix(&line, "STAT ")) {
		add_line(answer, line);
		good = session_line(&s, &line);
	}
	*why = good ? too_old : s.why;
	if (!good || slice_is(line, "ERROR")) {
		json_decref(answer);
		answer = NULL;
	} else if (!slice_is(line, "END")) {
		(void)json_object_set_new(answer, "error", json_of(line));
	}
	session_release(&s, t->o, &t->address);
	buffer_fini(&request);
	return answer;
}

struct survey {
	struct answers all;
	const char *names;
};

static void
ask_member(void *survey, unsigned i)
{
	struct survey *s = survey;
	const struct record_target t = {s->all.o, address_of(topology_node(s->all.t, i)), true};

	s->all.stats[i] = ask_node(&t, s->names, &s->all.why[i]);
}

static void
ask_all(struct survey *s)
{
	struct answers *all = &s->all;
	json_t *stats = client_cluster_if_any(all->o, &all->t);

	if (stats != NULL) {
		answers_ask_members(all, stats, ask_member, s);
	} else {
		const struct record_target t = record_find_target(all->o);

		all->t = NULL;
		all->count = 1;
		all->stats[0] = ask_node(&t, s->names, &all->why[0]);
	}
	json_decref(stats);
}

/* A name may be unknown only to the nodes of an earlier release. */
static void
require_answer(struct answers *all)
{
	const struct record_target t = {.o = all->o};
	json_t *error = NULL;
	bool has_answer = false;

	for (unsigned i = 0; i < all->count; i++) {
		if (json_object_get(all->stats[i], "error") != NULL) {
			json_decref(error);
			error = json_incref(json_object_get(all->stats[i], "error"));
			json_decref(all->stats[i]);
			all->stats[i] = NULL;
			all->why[i] = "it refused to list these settings";
		}
		has_answer |= all->stats[i] != NULL;
	}
	if (!has_answer && error != NULL)
		record_reject(&t, "settings", slice_of_string(json_string_value(error)));
	if (!has_answer && all->why[0] == too_old)
		die(STATUS_REFUSED, "%s: %s; upgrade all nodes first", all->o->server, too_old);
	if (!has_answer)
		client_give_up(all->o, all->why[0]);
	json_decref(error);
}

/* ---------------------------------------------------------------- the result */

static bool
is_saved(json_t *answer)
{
	return strcmp(string_in(answer, "storage"), "file") == 0;
}

static json_t *
node_entry(json_t *node, json_t *fields)
{
	const char *origin = text_in(fields, "origin");

	return json_pack("{s:O, s:s?, s:s, s:s?, s:s?, s:s*, s:s?, s:b, s:o?}", "node", node,
	    "value", text_in(fields, "value"), "source", origin != NULL ? origin : by_default,
	    "cluster_value", text_in(fields, "cluster"), "pending", text_in(fields, "pending"),
	    "pending_reason", text_in(fields, "pending_reason"), "ignored",
	    text_in(fields, "ignored"), "exempt", text_in(fields, "exempt") != NULL, "overrides",
	    text_in(fields, "own") == NULL
		? NULL
		: json_pack("{s:s, s:s}", "value", text_in(fields, "own"), "source",
		      string_in(fields, "own_origin")));
}

/* Returns the FIELD that all NODES have, apart from exempt ones; NULL if they differ. */
static json_t *
common(json_t *nodes, const char *field)
{
	json_t *first = NULL;

	for (size_t i = 0; i < json_array_size(nodes); i++) {
		json_t *node = json_array_get(nodes, i), *value = json_object_get(node, field);

		if (json_is_true(json_object_get(node, "exempt")))
			continue;
		if (first != NULL && !json_equal(first, value))
			return NULL;
		first = value;
	}
	return first;
}

static void
add_node(json_t *settings, json_t *node, json_t *answer)
{
	const char *name;
	json_t *fields;

	json_object_foreach(json_object_get(answer, "settings"), name, fields)
	{
		json_t *setting = member(settings, name,
		    json_pack("{s:n, s:n, s:s?, s:s?, s:[]}", "value", "cluster_value", "change",
			text_in(fields, "change"), "unit", text_in(fields, "unit"), "nodes"));
		json_t *nodes = json_object_get(setting, "nodes");

		(void)json_array_append_new(nodes, node_entry(node, fields));
		(void)json_object_set_new(
		    setting, "value", json_pack("O?", common(nodes, "value")));
		(void)json_object_set_new(
		    setting, "cluster_value", json_pack("O?", common(nodes, "cluster_value")));
	}
}

json_t *
config_survey(const struct options *o, const char *names)
{
	struct survey s = {.all = {.o = o}, .names = names};
	json_t *settings = json_object(), *not_saved = json_array();
	bool is_cluster;

	ask_all(&s);
	require_answer(&s.all);
	is_cluster = s.all.t != NULL;
	for (unsigned i = 0; i < s.all.count; i++) {
		json_t *node =
		    is_cluster ? answers_name(&s.all, i) : json_of(slice_of_string(o->server));

		add_node(settings, node, s.all.stats[i]);
		if (s.all.stats[i] != NULL && !is_saved(s.all.stats[i]))
			(void)json_array_append_new(not_saved,
			    json_pack("{s:O, s:s}", "node", node, "storage",
				string_in(s.all.stats[i], "storage")));
		json_decref(node);
	}
	return json_pack("{s:b, s:o, s:o, s:o}", "cluster", is_cluster, "settings", settings,
	    "not_saved", not_saved, "not_asked", answers_forget(&s.all));
}

json_t *
run_config_get(const struct options *o, const struct arguments *a, enum status *status UNUSED)
{
	char *names = config_names(a);
	json_t *result = config_survey(o, names);

	free(names);
	return result;
}

/* ---------------------------------------------------------------- diff */

static bool
any_node(json_t *nodes, bool (*test)(json_t *node))
{
	for (size_t i = 0; i < json_array_size(nodes); i++)
		if (test(json_array_get(nodes, i)))
			return true;
	return false;
}

static bool
is_pending(json_t *node)
{
	return text_in(node, "pending") != NULL;
}

static bool
is_ignored(json_t *node)
{
	return text_in(node, "ignored") != NULL;
}

static bool
has_left_cluster_value(json_t *node)
{
	return text_in(node, "cluster_value") != NULL &&
	    strcmp(string_in(node, "source"), "a command") == 0;
}

static bool
has_explicit_value(json_t *node)
{
	return strcmp(string_in(node, "source"), by_default) != 0;
}

/* These defaults follow from the memory limit that a node has started with. So they differ, harmlessly,
 * until all nodes have restarted after a change of that limit. */
static bool
follows_memory_limit(const char *name)
{
	return strcmp(name, "replication-backlog") == 0 || strcmp(name, "script-memory") == 0;
}

static bool
is_meant_to_agree(const char *name, json_t *nodes)
{
	return !config_is_per_node(name) &&
	    (!follows_memory_limit(name) || any_node(nodes, has_explicit_value));
}

static json_t *
reasons_of(const char *name, json_t *nodes)
{
	const struct {
		const char *name;
		bool applies;
	} rows[] = {
	    {"differs", common(nodes, "value") == NULL && is_meant_to_agree(name, nodes)},
	    {"pending", any_node(nodes, is_pending)},
	    {"ignored", any_node(nodes, is_ignored)},
	    {"changed", any_node(nodes, has_left_cluster_value)},
	    {"not_received", common(nodes, "cluster_value") == NULL},
	};
	json_t *reasons = json_array();

	for (size_t i = 0; i < COUNT_OF(rows); i++)
		if (rows[i].applies)
			(void)json_array_append_new(reasons, json_string(rows[i].name));
	return reasons;
}

json_t *
run_config_diff(const struct options *o, const struct arguments *a, enum status *status)
{
	json_t *result = run_config_get(o, a, status), *differences = json_object(), *setting;
	json_t *settings = json_object_get(result, "settings");
	const char *name;

	/* With --cluster-users, only the first nodes need a users file. */
	if (strcmp(string_in(json_object_get(settings, "cluster-users"), "value"), "yes") == 0)
		(void)json_object_del(settings, "users");
	json_object_foreach(settings, name, setting)
	{
		json_t *reasons = reasons_of(name, json_object_get(setting, "nodes"));

		if (json_array_size(reasons) > 0)
			(void)json_object_set(differences, name, setting);
		(void)json_object_set_new(setting, "reasons", reasons);
	}
	if (json_object_size(differences) > 0)
		*status = STATUS_REFUSED;
	else if (json_array_size(json_object_get(result, "not_asked")) > 0)
		*status = STATUS_NOT_ASKED;
	(void)json_object_set_new(result, "settings", differences);
	return result;
}

/* ---------------------------------------------------------------- status */

void
config_add_pending(json_t *pending, json_t *derived, const struct options *o,
    const struct address *a, json_t *node)
{
	const struct record_target t = {o, *a, true};
	const char *name, *why;
	json_t *answer = ask_node(&t, "", &why), *fields;

	json_object_foreach(json_object_get(answer, "settings"), name, fields)
	{
		if (follows_memory_limit(name) && text_in(fields, "origin") == NULL)
			(void)json_object_set_new(derived, name, json_true());
		if (is_pending(fields) || is_ignored(fields))
			(void)json_array_append_new(pending,
			    json_pack("{s:s, s:O, s:s?, s:s?, s:s?, s:b}", "name", name, "node",
				node, "value", text_in(fields, "value"), "pending",
				text_in(fields, "pending"), "ignored", text_in(fields, "ignored"),
				"saved", text_in(fields, "cluster") == NULL || is_saved(answer)));
	}
	json_decref(answer);
}

/* Adds NODE to the nodes that GROUPS has for TEXT, and frees TEXT. */
static void
add_to_group(json_t *groups, json_t *text, json_t *node)
{
	(void)json_array_append(member(groups, json_string_value(text), json_array()), node);
	json_decref(text);
}

void
config_print_names(json_t *names)
{
	for (size_t i = 0; i < json_array_size(names); i++)
		(void)printf(
		    "%s%s", i == 0 ? "" : ", ", json_string_value(json_array_get(names, i)));
}

void
status_print_pending(json_t *result)
{
	json_t *groups = json_object(), *one;
	bool has_unsaved = false;
	const char *text;
	size_t i;

	json_array_foreach(json_object_get(result, "pending_settings"), i, one)
	{
		add_to_group(groups,
		    is_pending(one)
			? json_sprintf("Restart pending for %s %s (now %s)", string_in(one, "name"),
			      string_in(one, "pending"), string_in(one, "value"))
			: json_sprintf("The cluster-wide %s is ignored (%s)",
			      string_in(one, "name"), string_in(one, "ignored")),
		    json_object_get(one, "node"));
		has_unsaved |= is_pending(one) && json_is_false(json_object_get(one, "saved"));
	}
	if (json_object_size(groups) > 0)
		(void)putchar('\n');
	json_object_foreach(groups, text, one)
	{
		(void)printf("%s on ", text);
		config_print_names(one);
		(void)putchar('\n');
	}
	if (has_unsaved)
		(void)puts(
		    "A restart does not apply a value that the node could not save. Put it into the node's options, and add --state-dir.");
	json_decref(groups);
}

/* ---------------------------------------------------------------- printing */

/* Returns the value, a tab, and the rest of NODE's row. */
static json_t *
row_of(json_t *node, const char *unit)
{
	const char *value = string_in(node, "value"), *cluster = text_in(node, "cluster_value");
	const bool has_unit = unit != NULL && strspn(value, "0123456789") == strlen(value);
	json_t *own = json_object_get(node, "overrides"), *row;
	struct buffer text = {0};

	buffer_printf(&text, "%s%s%s\tfrom %s", value, has_unit ? " " : "", has_unit ? unit : "",
	    string_in(node, "source"));
	if (is_pending(node))
		buffer_printf(&text, "; %s after a restart", string_in(node, "pending"));
	else if (is_ignored(node))
		buffer_printf(&text, "; ignores the cluster-wide %s: %s", cluster,
		    string_in(node, "ignored"));
	else if (has_left_cluster_value(node))
		buffer_printf(&text, "; the cluster-wide value is %s", cluster);
	else if (json_is_object(own))
		buffer_printf(&text, "; overrides %s from %s", string_in(own, "value"),
		    string_in(own, "source"));
	row = json_of(buffer_bytes(&text));
	buffer_fini(&text);
	return row;
}

void
config_print_setting(const char *name, json_t *setting)
{
	json_t *nodes = json_object_get(setting, "nodes"), *groups = json_object(), *one;
	const char *row;
	size_t i;

	json_array_foreach(nodes, i, one)
	{
		add_to_group(
		    groups, row_of(one, text_in(setting, "unit")), json_object_get(one, "node"));
	}
	json_object_foreach(groups, row, one)
	{
		const int len = (int)strcspn(row, "\t");

		(void)printf("%-24s %-15.*s ", name, len, row);
		if (json_array_size(nodes) > 1) {
			(void)fputs("on ", stdout);
			config_print_names(one);
			(void)fputs(": ", stdout);
		}
		(void)puts(row + len + 1);
	}
	json_decref(groups);
}

void
print_config_get(json_t *result)
{
	const char *name;
	json_t *setting;

	json_object_foreach(json_object_get(result, "settings"), name, setting)
	{
		config_print_setting(name, setting);
	}
	answers_print_missing(result);
}

void
print_config_diff(json_t *result)
{
	print_config_get(result);
	if (json_object_size(json_object_get(result, "settings")) == 0)
		(void)puts("no setting differs, and none is pending");
}
