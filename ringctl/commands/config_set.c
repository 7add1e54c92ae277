/* ringctl/commands/config_set.c: `config set` and `config unset`. The nodes check the names and the
 * values. What a change has done is read back from each node, not predicted, except in a dry run. */
#include <ctype.h>
#include <stdio.h>
#include <stdlib.h>
#include <string.h>
#include <strings.h>

#include "base/closest.h"
#include "base/quantity.h"
#include "ringctl/commands/config.h"
#include "ringctl/commands/impact.h"
#include "ringctl/key_text.h"
#include "ringctl/record.h"
#include "ringctl/usage.h"

#define REQUEST_MAX 1900u /* below the server's limit for a line */

/* ---------------------------------------------------------------- the arguments */

void
config_protect_negatives(int argc, char **argv)
{
	bool sets = false;

	for (int i = 2; i < argc; i++) {
		if (sets && argv[i][0] == '-' && isdigit((unsigned char)argv[i][1]) &&
		    asprintf(&argv[i], " %s", argv[i]) < 0)
			(void)allocated(NULL);
		sets |= strcmp(argv[i - 1], "config") == 0 && strcasecmp(argv[i], "set") == 0;
	}
}

/* Spaces, a byte-order mark and no-break spaces come with text that was copied. */
static bool
take_blank(struct slice *text)
{
	if (text->len == 0 || !isspace((unsigned char)text->ptr[0]))
		return slice_take_prefix(text, "\xc2\xa0") ||
		    slice_take_prefix(text, "\xef\xbb\xbf");
	slice_advance(text, 1);
	return true;
}

static void
skip_blanks(struct slice *text)
{
	while (take_blank(text))
		continue;
}

/* Takes a name off TEXT, with the dashes before it and the '=' or ':' behind it. Returns whether such a
 * sign, or more text, follows the name. */
static bool
take_name(struct slice *text, const char *signs, struct buffer *out)
{
	size_t len = 0;
	bool has_sign;

	skip_blanks(text);
	while (slice_take_prefix(text, "-"))
		continue;
	while (len < text->len &&
	    (isalnum((unsigned char)text->ptr[len]) || strchr(signs, text->ptr[len]) != NULL))
		len++;
	if (len == 0)
		die(STATUS_USAGE,
		    "expected the name of a setting, such as memory-limit; ringctl config get lists all");
	buffer_printf(out, "%s%.*s", out->len > 0 ? " " : "", (int)len, text->ptr);
	slice_advance(text, len);
	skip_blanks(text);
	has_sign = slice_take_prefix(text, "=");
	if (!has_sign)
		(void)slice_take_prefix(text, ":");
	skip_blanks(text);
	return has_sign || text->len > 0;
}

/* The protocol has no spaces in a value. Those around it and before a unit mean nothing. */
static void
add_value(struct buffer *out, struct slice value, const char *name)
{
	char last = '"';

	buffer_append(out, SLICE_LITERAL("="));
	while (value.len > 0) {
		const bool is_apart = take_blank(&value);
		char next;

		skip_blanks(&value);
		if (value.len == 0)
			break;
		next = value.ptr[0];
		if (next < ' ' || next > '~')
			die(STATUS_USAGE,
			    "the value of %s has a character that is not printable ASCII", name);
		if (is_apart && isalnum(last) && isalnum(next) && !(isdigit(last) && isalpha(next)))
			die(STATUS_USAGE, "the value of %s has a space in it; %s", name,
			    strcmp(name, "pool") == 0
				? "pools have their own command, as in: ringctl pools set default --ttl=48h"
				: "write it without spaces, and separate the parts of a list with commas");
		buffer_append(out, slice_of(value.ptr, 1));
		slice_advance(&value, 1);
		last = next;
	}
}

/* Frees B. */
static char *
string_of(struct buffer *b)
{
	char *text = allocated(b->failed ? NULL : strndup(buffer_bytes(b).ptr, b->len));

	if (b->len > REQUEST_MAX)
		die(STATUS_USAGE, "the settings have more than %u bytes; give fewer at a time",
		    REQUEST_MAX);
	buffer_fini(b);
	return text;
}

static char *
names_of(const struct arguments *a, const char *signs)
{
	struct buffer names = {0};

	for (int i = 0; i < a->count; i++) {
		struct slice word = slice_of_string(a->words[i]);

		if (take_name(&word, signs, &names))
			die(STATUS_USAGE,
			    "expected only names of settings; to change one, use ringctl config set NAME VALUE");
	}
	return string_of(&names);
}

char *
config_names(const struct arguments *a)
{
	return names_of(a, "-_*?");
}

/* Whether UNIT belongs to the number before it, as in `memory-limit 8 GB`. */
static bool
is_unit_of(struct slice value, const char *unit)
{
	char text[32];
	uint64_t ignored;

	if (value.len == 0 || !isdigit((unsigned char)value.ptr[value.len - 1]) ||
	    !isalpha((unsigned char)unit[0]))
		return false;
	(void)snprintf(text, sizeof(text), "1%s", unit);
	return quantity_parse(slice_of_string(text), "bytes", "bytes", &ignored) ||
	    quantity_parse(slice_of_string(text), "microseconds", "microseconds", &ignored);
}

/* Returns "NAME=VALUE ...". */
static char *
assignments_of(const struct arguments *a)
{
	struct buffer assignments = {0};

	for (int i = 0; i < a->count; i++) {
		struct slice value = slice_of_string(a->words[i]);
		struct buffer one = {0};
		const bool has_value = take_name(&value, "-_", &one);
		char *name = string_of(&one);

		if (!has_value && i + 1 < a->count && strcmp(a->words[i + 1], "=") == 0)
			i++;
		if (!has_value && ++i == a->count)
			die(STATUS_USAGE, "%s needs a value; write NAME VALUE or NAME=VALUE", name);
		if (!has_value)
			value = slice_of_string(a->words[i]);
		buffer_printf(&assignments, "%s%s", assignments.len > 0 ? " " : "", name);
		add_value(&assignments, value, name);
		if (i + 1 < a->count && is_unit_of(value, a->words[i + 1]))
			buffer_printf(&assignments, "%s", a->words[++i]);
		free(name);
	}
	return string_of(&assignments);
}

/* ---------------------------------------------------------------- the change */

/* Lifting a restriction needs the peer port, whose number the topology has. */
static struct slice
ask_as_operator(struct session *s, const struct record_target *t, struct slice request)
{
	struct topology *topology;
	struct slice line;

	session_close(s);
	*s = (struct session){0};
	request.len -= strlen("\r\n");
	json_decref(client_cluster(t->o, &topology));
	for (unsigned i = 0; i < topology_count(topology); i++) {
		const struct address a = address_of(topology_node(topology, i));
		json_t *stats = operator_group(t->o, &a, "", &s->why);

		json_decref(stats);
		if (stats == NULL)
			continue;
		if (!operator_ask(s, t->o, &a, FRAME_POOLS, request, &line))
			break;
		topology_free(&topology);
		return line;
	}
	client_give_up(t->o, s->why);
}

/* Returns the change as the server spells it: {NAME: VALUE or null}. */
static json_t *
send_change(const struct record_target *target, const char *verb, const char *words)
{
	const struct options *o = target->o;
	struct options patient = *o;
	const struct record_target t = {&patient, target->address, target->is_member};
	json_t *change = json_object();
	struct buffer request = {0};
	struct session s = {0};
	struct slice line;

	if (!o->has_timeout)
		patient.timeout = RECORD_TIMEOUT_MS;
	buffer_printf(&request, "settings %s %s\r\n", verb, words);
	line = record_ask(&s, &t, "settings", buffer_bytes(&request));
	if (is_operator(o) &&
	    memmem(line.ptr, line.len, "(--secret)", strlen("(--secret)")) != NULL)
		line = ask_as_operator(&s, &t, buffer_bytes(&request));
	if (!slice_take_prefix(&line, "OK "))
		record_reject(&t, "settings", line);
	while (line.len > 0) {
		struct slice value = slice_take_until(&line, ' ');
		json_t *name = printable_text(slice_take_until(&value, '='));

		(void)json_object_set_new(change, json_string_value(name),
		    value.len > 0 ? printable_text(value) : json_null());
		json_decref(name);
	}
	session_close(&s);
	buffer_fini(&request);
	return change;
}

/* Returns the list to which NODE belongs now that the cluster-wide value is VALUE; NULL for none. */
static const char *
outcome(json_t *node, json_t *value)
{
	if (!json_equal(json_object_get(node, "cluster_value"), value))
		return "not_received";
	if (json_is_true(json_object_get(node, "exempt")))
		return NULL;
	if (text_in(node, "ignored") != NULL)
		return "ignored";
	return text_in(node, "pending") != NULL ? "needs_restart" : "in_effect";
}

static const char *
forecast(json_t *setting, json_t *node, json_t *value)
{
	const bool stays = json_is_null(value)
	    ? strcmp(string_in(node, "source"), "ringctl config set") != 0
	    : json_equal(json_object_get(node, "value"), value);

	return stays || strcmp(string_in(setting, "change"), "live") == 0 ? "in_effect"
									  : "needs_restart";
}

static json_t *
effect_of(json_t *setting, json_t *value, bool is_dry)
{
	json_t *effect = json_pack("{s:O, s:[], s:[], s:[], s:[]}", "value", value, "in_effect",
	    "needs_restart", "ignored", "not_received");
	json_t *node;
	size_t i;

	json_array_foreach(json_object_get(setting, "nodes"), i, node)
	{
		const char *list = is_dry ? forecast(setting, node, value) : outcome(node, value);

		if (list != NULL)
			(void)json_array_append(
			    json_object_get(effect, list), json_object_get(node, "node"));
	}
	return effect;
}

/* `memory-limit 8` is often meant as 8 GB. */
static void
explain_plain_size(json_t *impact, json_t *change, const char *words)
{
	const char *size = text_in(change, "memory-limit");
	char plain[64], typed[64];
	bool is_plain = false;

	if (size == NULL || json_array_size(json_object_get(impact, "warnings")) == 0)
		return;
	(void)snprintf(plain, sizeof(plain), "memory-limit=%s", size);
	for (struct slice rest = slice_of_string(words); rest.len > 0;) {
		const struct slice word = slice_take_until(&rest, ' ');

		(void)snprintf(typed, sizeof(typed), "%.*s", (int)word.len, word.ptr);
		is_plain |= closest_same_name(typed, plain);
	}
	if (is_plain && strspn(size, "0123456789") == strlen(size))
		impact_warn(impact, "memory-limit %s means %s megabytes; for gigabytes, write %sg",
		    size, size, size);
}

/* Has the nodes check the change, and returns its impact. *CHANGE is as for send_change. */
static json_t *
rehearse(const struct record_target *t, const char *words, json_t **change)
{
	json_t *impact;

	*change = send_change(t, "check", words);
	impact = impact_of_settings(t, *change);
	explain_plain_size(impact, *change, words);
	return impact;
}

static json_t *
change_settings(const struct options *o, const char *verb, const char *words)
{
	const struct record_target t = record_find_target(o);
	json_t *change, *impact = rehearse(&t, words, &change), *result, *value;
	json_t *effects = json_object(), *settings = json_object();
	const char *name;

	impact_confirm(o, impact);
	if (!o->dry_run) {
		json_decref(change);
		change = send_change(&t, verb, words);
	}
	result = config_survey(o, "");
	json_object_foreach(change, name, value)
	{
		json_t *setting = json_object_get(json_object_get(result, "settings"), name);

		(void)json_object_set(settings, name, setting);
		(void)json_object_set_new(effects, name, effect_of(setting, value, o->dry_run));
	}
	json_decref(change);
	(void)json_object_set_new(result, "settings", settings);
	(void)json_object_set_new(result, "dry_run", json_boolean(o->dry_run));
	(void)json_object_set_new(result, "changes", effects);
	(void)json_object_set_new(result, "impact", impact);
	return result;
}

json_t *
run_config_set(const struct options *o, const struct arguments *a, enum status *status UNUSED)
{
	char *assignments;
	json_t *result;

	if (a->count == 0)
		die(STATUS_USAGE,
		    "expected config set NAME VALUE, or NAME=VALUE; there may be several");
	assignments = assignments_of(a);
	result = change_settings(o, "set", assignments);
	free(assignments);
	return result;
}

json_t *
run_config_unset(const struct options *o, const struct arguments *a, enum status *status UNUSED)
{
	char *names;
	json_t *result;

	if (a->count == 0)
		die(STATUS_USAGE, "expected config unset NAME; there may be several");
	names = names_of(a, "-_");
	result = change_settings(o, "unset", names);
	free(names);
	return result;
}

/* ---------------------------------------------------------------- printing */

static void
print_effect(const char *name, json_t *effect, const char *unit, bool is_dry)
{
	static const struct {
		const char *list, *text, *dry_text;
	} rows[] = {
	    {"in_effect", "in effect on", "would take effect at once on"},
	    {"needs_restart", "needs a restart of", "would need a restart of"},
	    {"ignored", "ignored by", ""},
	    {"not_received", "has not reached", ""},
	};
	const char *value = text_in(effect, "value"), *joint = ": ";

	(void)printf("%s %s", name, value != NULL ? value : "as in each node's own options");
	if (value != NULL && unit != NULL && strspn(value, "0123456789") == strlen(value))
		(void)printf(" %s", unit);
	for (size_t i = 0; i < sizeof(rows) / sizeof(rows[0]); i++) {
		json_t *nodes = json_object_get(effect, rows[i].list);

		if (json_array_size(nodes) == 0)
			continue;
		(void)printf("%s%s ", joint, is_dry ? rows[i].dry_text : rows[i].text);
		config_print_names(nodes);
		joint = "; ";
	}
	(void)putchar('\n');
}

/* The nodes usually have the same reason, so one is enough. */
static void
print_pending_reason(json_t *setting)
{
	json_t *node;
	size_t i;

	json_array_foreach(json_object_get(setting, "nodes"), i, node)
	{
		if (text_in(node, "pending_reason") == NULL)
			continue;
		(void)printf(
		    "%s: %s\n", string_in(node, "node"), string_in(node, "pending_reason"));
		return;
	}
}

static void
print_not_saved(json_t *result, bool needs_restart)
{
	const bool is_cluster = json_is_true(json_object_get(result, "cluster"));
	json_t *nodes = json_object_get(result, "not_saved"), *one;
	size_t i;

	json_array_foreach(nodes, i, one)
	{
		(void)printf("not saved on %s: %s\n", string_in(one, "node"),
		    strcmp(string_in(one, "storage"), "none") == 0
			? "it has no --state-dir"
			: "it cannot write its file (see its log)");
	}
	if (json_array_size(nodes) == 0)
		return;
	(void)puts(is_cluster ? "The change is lost if all nodes stop and none has saved it."
			      : "The change is lost when the server stops.");
	if (needs_restart)
		(void)puts(
		    "A restart applies only saved values, so put this one into the configuration file.");
}

void
print_config_change(json_t *result)
{
	const bool is_dry = json_is_true(json_object_get(result, "dry_run"));
	json_t *effect, *missing = json_object_get(result, "not_asked");
	bool needs_restart = false, sets = false;
	const char *name;

	json_object_foreach(json_object_get(result, "changes"), name, effect)
	{
		json_t *setting = json_object_get(json_object_get(result, "settings"), name);

		print_effect(name, effect, text_in(setting, "unit"), is_dry);
		print_pending_reason(setting);
		if (json_array_size(json_object_get(effect, "ignored")) > 0)
			config_print_setting(name, setting);
		needs_restart |= json_array_size(json_object_get(effect, "needs_restart")) > 0;
		sets |= text_in(effect, "value") != NULL;
	}
	for (size_t i = 0; i < json_array_size(missing); i++)
		(void)printf(
		    "%s did not answer (%s). It gets the change when it is back; check with ringctl config diff.\n",
		    string_in(json_array_get(missing, i), "name"),
		    string_in(json_array_get(missing, i), "why"));
	if (sets)
		print_not_saved(result, needs_restart);
	if (is_dry)
		(void)puts("dry run: nothing was changed");
}
