/* ringctl/commands/memory.c: `memory` and `commands`. Each node answers for itself, and
 * cluster/usage merges the answers. */
#include <stdio.h>
#include <stdlib.h>
#include <string.h>

#include "base/monotonic.h"
#include "cluster/usage/usage.h"
#include "ringctl/commands/commands.h"
#include "ringctl/table.h"

#define SAMPLE_MS  30000 /* a node may have to finish other samples first */
#define POLL_MS    20u
#define MEASURE_MS 1000u

#define PREFIXES_SHOWN 25u
#define KEYS_SHOWN     10u
#define COMMANDS_SHOWN 20u
#define COMMANDS_MAX   1000u
#define WIDTH          120u

/* ---------------------------------------------------------------- asking */

/* Returns the answers in the form of cluster/usage/usage.h, and frees them. Dies if no node has
 * answered; *STATUS fails if one has not. */
static struct buffer
lines_of(struct answers *all, const char *first, enum status *status)
{
	struct buffer lines = {0};
	json_t *errors = json_array(), *value;
	const char *name;

	for (unsigned i = 0; i < all->count; i++) {
		json_t *node = answers_name(all, i);

		if (all->stats[i] != NULL && json_object_get(all->stats[i], first) == NULL) {
			name = text_in(all->stats[i], "error");
			all->why[i] = name != NULL ? name : USAGE_TOO_OLD;
			(void)json_array_append_new(
			    errors, all->stats[i]); /* WHY may point into it */
			all->stats[i] = NULL;
			*status = STATUS_REFUSED;
		} else if (all->stats[i] == NULL && *status == STATUS_OK) {
			*status =
			    client_is_refusal(all->why[i]) ? STATUS_REFUSED : STATUS_NO_SERVER;
		}
		buffer_printf(&lines, "node %s\n", json_string_value(node));
		if (all->stats[i] == NULL)
			buffer_printf(&lines, "error %s\n", all->why[i]);
		json_object_foreach(all->stats[i], name, value)
		    buffer_printf(&lines, "%s %s\n", name, json_string_value(value));
		json_decref(node);
	}
	answers_require_one(all, *status);
	json_decref(answers_forget(all));
	json_decref(errors);
	(void)allocated(lines.failed ? NULL : lines.data);
	return lines;
}

/* PREFIX is NULL for commands. */
static json_t *
merged(struct answers *all, const char *prefix, enum status *status)
{
	struct buffer lines =
	    lines_of(all, prefix != NULL ? USAGE_MEMORY_FIRST : USAGE_COMMANDS_FIRST, status);
	char *text = NULL;
	size_t len = 0;
	FILE *out = allocated(open_memstream(&text, &len));
	bool good = prefix != NULL
	    ? usage_write_memory(out, buffer_bytes(&lines), slice_of_string(prefix), true)
	    : usage_write_commands(out, buffer_bytes(&lines));
	json_t *result;

	good &= fclose(out) == 0;
	result = allocated(good ? json_loadb(text, len, JSON_ALLOW_NUL, NULL) : NULL);
	free(text);
	buffer_fini(&lines);
	return result;
}

/* The peer port answers at once, so it is asked until the sample is ready. */
static json_t *
ask_peer_port(const struct options *o, const struct address *a, const char *group, const char **why)
{
	const uint64_t give_up_at = monotonic_ms() + (uint64_t)o->timeout;
	char request[USAGE_ARGUMENT_MAX + 32];
	const char *ticket = "0";
	json_t *stats = NULL;

	for (;;) {
		(void)snprintf(
		    request, sizeof(request), "memory %.20s%s", ticket, group + strlen("memory"));
		json_decref(stats);
		stats = operator_group(o, a, request, why);
		if ((ticket = text_in(stats, "pending")) == NULL)
			return stats;
		if (monotonic_ms() >= give_up_at)
			break;
		rest(POLL_MS);
	}
	json_decref(stats);
	*why = "timed out waiting for the sample";
	return NULL;
}

void
memory_ask(struct answers *all, struct slice prefix)
{
	char group[USAGE_ARGUMENT_MAX + 8], argument[USAGE_ARGUMENT_MAX];
	struct options patient = *all->o;

	(void)snprintf(group, sizeof(group), "memory %s", usage_argument(argument, prefix));
	if (!patient.has_timeout)
		patient.timeout = SAMPLE_MS;
	*all = (struct answers){
	    .o = all->o, .group = group, .patient = &patient, .at_peer_port = ask_peer_port};
	answers_ask(all);
	all->group = "memory";
	all->patient = NULL;
}

json_t *
run_memory(const struct options *o, const struct arguments *a, enum status *status)
{
	const char *prefix = a->count > 0 ? a->words[0] : "";
	struct answers all = {.o = o};

	if (strlen(prefix) > USAGE_PREFIX_MAX)
		die(STATUS_USAGE, "the prefix is longer than %u bytes", USAGE_PREFIX_MAX);
	memory_ask(&all, slice_of_string(prefix));
	return merged(&all, prefix, status);
}

/* ---------------------------------------------------------------- memory, for people */

#define SIZE_MAX_LEN 32u

static const char *
size_text(char text[SIZE_MAX_LEN], long long bytes)
{
	static const char *const units[] = {"B", "KiB", "MiB", "GiB", "TiB", "PiB"};
	double value = (double)bytes;
	unsigned unit = 0;

	for (; value >= 1024 && unit < 5; unit++)
		value /= 1024;
	(void)snprintf(text, SIZE_MAX_LEN, "%.*f %s", unit > 0, value, units[unit]);
	return text;
}

static json_t *
percent_cell(const char *sign, long long part, long long whole)
{
	return json_sprintf("%s%.1f%%", sign, whole > 0 ? 100.0 * (double)part / (double)whole : 0);
}

static json_t *
amount_row(json_t *result, json_t *label, json_t *row)
{
	const long long items = number_in(row, "items"), bytes = number_in(row, "bytes");
	char size[SIZE_MAX_LEN], each[SIZE_MAX_LEN];

	return json_pack("[o, o, s, o, s, o, o]", label, json_sprintf("%lld", items),
	    size_text(size, bytes), percent_cell("", bytes, number_in(result, "bytes")),
	    size_text(each, items > 0 ? bytes / items : 0),
	    percent_cell("+/-", number_in(row, "items_error"), items),
	    percent_cell("+/-", number_in(row, "bytes_error"), bytes));
}

/* Prints the rows in the member LIST, which are named by their member LABEL. */
static void
print_amounts(json_t *result, const char *list, const char *title, const char *label)
{
	const struct table_column columns[] = {{title, 32, 0}, {"items", 11, 0}, {"bytes", 10, 0},
	    {"share", 7, 0}, {"per item", 10, 0}, {"error: items", 13, 0}, {"bytes", 9, 0}};
	json_t *all = json_object_get(result, list), *rows = json_array(), *row;
	long long items = 0, bytes = 0;
	char size[SIZE_MAX_LEN];
	size_t i;

	json_array_foreach(all, i, row)
	{
		json_t *name = json_object_get(row, label);

		if (i >= PREFIXES_SHOWN) {
			items += number_in(row, "items");
			bytes += number_in(row, "bytes");
			continue;
		}
		name = json_is_string(name) ? json_incref(name)
					    : json_sprintf("%lld", number_in(row, label));
		(void)json_array_append_new(rows, amount_row(result, name, row));
	}
	if (i > PREFIXES_SHOWN)
		(void)json_array_append_new(rows,
		    json_pack("[o, o, s, o]", json_sprintf("(%zu more)", i - PREFIXES_SHOWN),
			json_sprintf("%lld", items), size_text(size, bytes),
			percent_cell("", bytes, number_in(result, "bytes"))));
	if (i > 0) {
		(void)putchar('\n');
		table_write(stdout, columns, json_is_true(json_object_get(result, "exact")) ? 5 : 7,
		    rows, WIDTH);
	}
	json_decref(rows);
}

static void
print_keys(json_t *result)
{
	static const struct table_column columns[] = {{"biggest keys", 32, 0}, {"type", 11, 0},
	    {"bytes", 10, 0}, {"db", 7, 0}, {"node", 10, 0}};
	json_t *keys = json_object_get(result, "keys"), *rows = json_array();
	const long long sure = number_in(result, "keys_complete_above");
	char size[SIZE_MAX_LEN];
	long long least = 0;
	bool has_nodes = false;

	for (size_t i = 0; i < json_array_size(keys) && i < KEYS_SHOWN; i++) {
		json_t *key = json_array_get(keys, i);

		least = number_in(key, "bytes");
		has_nodes |= string_in(key, "node")[0] != '\0';
		(void)json_array_append_new(rows,
		    json_pack("[s, s, s, o, s]", string_in(key, "key_text"), string_in(key, "type"),
			size_text(size, least), json_sprintf("%lld", number_in(key, "database")),
			string_in(key, "node")));
	}
	if (least > 0) {
		(void)putchar('\n');
		table_write(stdout, columns, has_nodes ? 5 : 4, rows, WIDTH);
	}
	if (least > 0 && least < sure)
		(void)printf("Keys below %s may be missing here; ringctl bigkeys reads all keys.\n",
		    size_text(size, sure));
	json_decref(rows);
}

static void
print_part(json_t *result, const char *name, const char *text)
{
	char member[32], size[SIZE_MAX_LEN];
	long long items;

	(void)snprintf(member, sizeof(member), "%s_items", name);
	items = number_in(result, member);
	(void)snprintf(member, sizeof(member), "%s_bytes", name);
	if (items > 0)
		(void)printf("%-10s%lld items, %s\n", text, items,
		    size_text(size, number_in(result, member)));
}

static void
print_totals(json_t *result)
{
	const char *prefix = string_in(result, "prefix_text");
	char size[SIZE_MAX_LEN], used[SIZE_MAX_LEN], limit[SIZE_MAX_LEN];

	(void)printf("keys:     %lld items, %s%s%s", number_in(result, "items"),
	    size_text(size, number_in(result, "bytes")), prefix[0] != '\0' ? " under " : "",
	    prefix);
	if (json_is_true(json_object_get(result, "exact")))
		(void)puts(" (exact)");
	else if (prefix[0] == '\0')
		(void)printf(
		    " (sample of %lld; errors at 95%% confidence)\n", number_in(result, "sampled"));
	else
		(void)printf(" (sample of %lld; +/-%lld items and +/-%s at 95%% confidence)\n",
		    number_in(result, "sampled"), number_in(result, "items_error"),
		    size_text(size, number_in(result, "bytes_error")));
	if (prefix[0] != '\0')
		return;
	print_part(result, "replica", "replicas:");
	print_part(result, "expired", "expired:");
	print_part(result, "internal", "internal:");
	(void)printf("memory:   %s in items, %s in pages, limit %s\n",
	    size_text(size, number_in(result, "stored_bytes")),
	    size_text(used, number_in(result, "memory_used")),
	    size_text(limit, number_in(result, "memory_limit")));
}

void
print_memory(json_t *result)
{
	print_totals(result);
	print_amounts(result, "prefixes", "prefix", "prefix_text");
	print_amounts(result, "types", "type", "type");
	print_amounts(result, "databases", "database", "database");
	print_amounts(result, "ttls", "TTL", "ttl_text");
	print_keys(result);
	if (!json_is_true(json_object_get(result, "names")))
		(void)puts(
		    "\nPrefixes and keys are left out where the user lacks the permission dump, "
		    "or a node runs with -X.");
	answers_print_missing(result);
}

/* ---------------------------------------------------------------- commands */

static json_t *
ask_commands(const struct options *o, enum status *status)
{
	struct answers all = {.o = o, .group = "commands"};

	answers_ask(&all);
	return merged(&all, NULL, status);
}

/* Returns how much the member NAME of COMMAND has grown since the answer BEFORE. */
static long long
growth(json_t *before, json_t *command, const char *name)
{
	long long grown = number_in(command, name);
	json_t *old;
	size_t i;

	json_array_foreach(json_object_get(before, "commands"), i, old)
	{
		if (strcmp(string_in(old, "command"), string_in(command, "command")) == 0 &&
		    strcmp(string_in(old, "protocol"), string_in(command, "protocol")) == 0)
			grown -= number_in(old, name);
	}
	return grown > 0 ? grown : 0;
}

json_t *
run_busiest(const struct options *o, const struct arguments *a, enum status *status)
{
	const uint32_t n = wanted_number(a, COMMANDS_SHOWN, COMMANDS_MAX, "commands");
	json_t *before = ask_commands(o, status), *result, *commands, *command;
	const uint64_t begun = monotonic_ms();
	double seconds;
	bool compares;
	size_t i;

	rest(MEASURE_MS);
	result = ask_commands(o, status);
	seconds = (double)(monotonic_ms() - begun) / 1000;
	/* The counters of a node that answers only once are no growth. */
	compares =
	    json_equal(json_object_get(before, "not_asked"), json_object_get(result, "not_asked"));
	commands = json_object_get(result, "commands");
	json_array_foreach(commands, i, command)
	{
		const double calls = compares ? (double)growth(before, command, "calls") : 0;
		const double usec = compares ? (double)growth(before, command, "usec") : 0;

		(void)json_object_set_new(
		    command, "rate", json_integer((json_int_t)(calls / seconds + 0.5)));
		(void)json_object_set_new(
		    command, "usec_rate", json_integer((json_int_t)(usec / seconds + 0.5)));
	}
	(void)json_object_set_new(result, "commands", first_of(json_incref(commands), n, "rate"));
	json_decref(before);
	return result;
}

void
print_busiest(json_t *result)
{
	bool has_latencies = false;
	json_t *command;
	size_t i;

	(void)printf("%-24s %-10s %10s %10s %14s %12s %10s\n", "command", "protocol", "calls/s",
	    "ms/s", "calls", "seconds", "us/call");
	json_array_foreach(json_object_get(result, "commands"), i, command)
	{
		const double calls = (double)number_in(command, "calls");
		const double usec = (double)number_in(command, "usec");

		(void)printf("%-24s %-10s %10lld %10.1f %14.0f %12.3f %10.1f\n",
		    string_in(command, "command"), string_in(command, "protocol"),
		    number_in(command, "rate"), (double)number_in(command, "usec_rate") / 1000,
		    calls, usec / 1e6, calls > 0 ? usec / calls : 0);
		has_latencies |= strcmp(string_in(command, "protocol"), "memcached") == 0;
	}
	if (has_latencies)
		(void)puts(
		    "\nRedis commands show their execution time. memcached commands show their latency, "
		    "which includes the rest of a pipeline.");
	answers_print_missing(result);
}
