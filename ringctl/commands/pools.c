/* ringctl/commands/pools.c: lists, changes and removes pools. The server checks the settings. */
#include <ctype.h>
#include <stdio.h>
#include <string.h>

#include "ringctl/commands/commands.h"
#include "ringctl/commands/forecast.h"
#include "ringctl/commands/impact.h"
#include "ringctl/commands/regions.h"
#include "ringctl/record.h"
#include "ringctl/table.h"
#include "ringctl/usage.h"

#define VALUE_MAX        200u
#define COUNT_OF(a)      (sizeof(a) / sizeof((a)[0]))
#define LETTER_COUNT     (sizeof(POOL_OPTIONS) - 1)
#define FIRST_OF_REGIONS (LETTER_COUNT + 1)
#define SETTING_COUNT    (LETTER_COUNT + COUNT_OF(long_only))

/* The settings behind those of POOL_OPTIONS. */
static const enum option_id long_only[] = {
    OPTION_FLASH, OPTION_SHARE, OPTION_FOLLOW_REGIONS, OPTION_MAX_STALE, OPTION_REDELETE};

/* The statistics of `stats pools` that are added up over the nodes, and those of the worst node. */
static const char *const summed[] = {"min_bytes", "max_bytes", "memory", "bytes", "items", "hits",
    "misses", "evictions", "evictions_max", "evictions_memory", "evictions_rebalance",
    "evictions_peer", "expired", "refused_writes", "compressed_items", "compressed_bytes",
    "compressed_plain_bytes"};
static const char *const highest[] = {"latency_p50", "latency_p99"};

static const char *
setting_name(size_t i)
{
	const struct option_row *row = option_rows;

	while (
	    row->letter != (i < LETTER_COUNT ? POOL_OPTIONS[i] : (int)long_only[i - LETTER_COUNT]))
		row++;
	return row->name;
}

/* NULL if the option is not given. */
static const char *
given_value(const struct options *o, size_t i)
{
	return i < LETTER_COUNT ? o->pool[i] : option_text(o, long_only[i - LETTER_COUNT]);
}

/* ---------------------------------------------------------------- the table */

/* Returns the first line of the reply, and S has the rest. Dies if the reply is an error. */
static struct slice
send_request(struct session *s, const struct record_target *t, struct slice request)
{
	const struct slice line = record_ask(s, t, "pools", request);

	if (!slice_is(line, "OK") && !slice_has_prefix(line, "POOL "))
		record_reject(t, "pools", line);
	return line;
}

/* TEXT is NAME,SETTING=VALUE,... Unset settings become null. */
static json_t *
pool_of(struct slice text)
{
	json_t *settings = json_object(), *option = json_of(text);
	const struct slice name = slice_take_until(&text, ',');

	for (size_t i = 0; i < SETTING_COUNT; i++)
		(void)json_object_set_new(settings, setting_name(i), json_null());
	while (text.len > 0) {
		struct slice value = slice_take_until(&text, ',');
		const struct slice setting = slice_take_until(&value, '=');

		for (size_t i = 0; i < SETTING_COUNT; i++)
			if (slice_is(setting, setting_name(i)))
				(void)json_object_set_new(
				    settings, setting_name(i), json_of(value));
	}
	return json_pack(
	    "{s:o, s:o, s:o}", "name", json_of(name), "settings", settings, "option", option);
}

static json_t *
read_table(const struct record_target *t)
{
	json_t *pools = json_array(), *result = json_pack("{s:o}", "pools", pools);
	struct session s = {0};
	struct slice line = send_request(&s, t, SLICE_LITERAL("pools list\r\n"));

	while (!slice_is(line, "END") && !slice_is(line, "OK")) {
		if (slice_take_prefix(&line, "POOL "))
			(void)json_array_append_new(pools, pool_of(line));
		else if (slice_take_prefix(&line, "STORAGE "))
			(void)json_object_set_new(result, "storage", json_of(line));
		if (!session_line(&s, &line))
			client_give_up(t->o, s.why);
	}
	session_close(&s);
	return result;
}

/* ---------------------------------------------------------------- list */

long long
pools_figure(json_t *stats, const char *pool, const char *field)
{
	char name[128];
	const char *text;

	(void)snprintf(name, sizeof(name), "pools:%s:%s", pool, field);
	text = text_in(stats, name);
	return figure_number(text != NULL ? text : text_in(stats, name + strlen("pools:")));
}

static void
add_node(json_t *use, json_t *stats, const char *pool)
{
	for (size_t i = 0; i < COUNT_OF(summed); i++)
		(void)json_object_set_new(use, summed[i],
		    json_integer(number_in(use, summed[i]) + pools_figure(stats, pool, summed[i])));
	for (size_t i = 0; i < COUNT_OF(highest); i++) {
		const long long value = pools_figure(stats, pool, highest[i]);

		if (value >= number_in(use, highest[i]))
			(void)json_object_set_new(use, highest[i], json_integer(value));
	}
}

/* A node's age at eviction is weighted by its evictions. */
static json_t *
use_of(const struct answers *all, const char *pool)
{
	json_t *use = json_object();
	double ages = 0, evictions, hits, reads;

	for (unsigned i = 0; i < all->count; i++) {
		if (all->t != NULL && topology_node(all->t, i)->witness)
			continue;
		add_node(use, all->stats[i], pool);
		ages += (double)pools_figure(all->stats[i], pool, "eviction_age") *
		    (double)pools_figure(all->stats[i], pool, "evictions");
	}
	evictions = (double)number_in(use, "evictions");
	hits = (double)number_in(use, "hits");
	reads = hits + (double)number_in(use, "misses");
	(void)json_object_set_new(use, "eviction_age",
	    evictions > 0 ? json_integer((json_int_t)(ages / evictions)) : json_null());
	(void)json_object_set_new(
	    use, "hit_ratio", reads > 0 ? json_real(hits / reads) : json_null());
	return use;
}

static json_t *
list_pools(const struct record_target *t)
{
	json_t *result = read_table(t), *pools = json_object_get(result, "pools");
	struct answers all = {.o = t->o, .group = "pools"};

	answers_ask(&all);
	for (size_t i = 0; i < json_array_size(pools); i++) {
		json_t *pool = json_array_get(pools, i);

		(void)json_object_set_new(pool, "use", use_of(&all, string_in(pool, "name")));
	}
	(void)json_object_set_new(result, "not_asked", answers_forget(&all));
	return result;
}

/* ---------------------------------------------------------------- set and remove */

/* A prefix is taken literally. In other values spaces mean nothing, as in "512 MB", and a separator
 * is escaped so that the server refuses it. */
static void
write_value(FILE *request, const char *setting, const char *value)
{
	const bool is_prefix = strcmp(setting, "prefix") == 0;
	const bool is_follow = strcmp(setting, "follow") == 0;

	if (is_follow && value[0] == '\0')
		value = "none";
	if (value[0] == '\0' || strlen(value) > VALUE_MAX)
		die(STATUS_USAGE, "the value of --%s is %s", setting,
		    value[0] == '\0' ? "empty" : "too long");
	if (!is_prefix && value[0] == '-')
		die(STATUS_USAGE, "invalid --%s %s: see ringctl help pools", setting, value);
	(void)fprintf(request, " %s=", setting);
	for (const unsigned char *c = (const unsigned char *)value; *c != '\0'; c++) {
		if (is_follow && (*c == '+' || *c == ','))
			(void)fputc('+', request);
		else if (isalnum(*c) || strchr(is_prefix ? ":*" : "%.-_", *c) != NULL)
			(void)fputc(*c, request);
		else if (is_prefix || !isspace(*c))
			(void)fprintf(request, "%%%02X", *c);
	}
}

/* Returns the impact of the change, and in *POOL what the pool would be. TEXT is its name and the
 * given settings. Only a dry run reports an error, because the server's rules are the ones that count. */
static json_t *
rehearse(const struct record_target *t, bool sets, struct slice text, json_t **pool)
{
	char error[QUOTA_ERROR_SIZE] = "the server does not list its pools";
	char printed[QUOTA_POOL_TEXT_SIZE];
	struct quota_table now, next;
	const struct quota_pool *result;
	bool is_valid = impact_read_pools(t, &now);

	next = now;
	if (is_valid && sets)
		is_valid = quota_table_set(&next, text, error);
	else if (is_valid)
		is_valid = quota_table_remove(&next, text, error);
	if (!is_valid && t->o->dry_run)
		die(STATUS_REFUSED, "%s", error);
	result = quota_table_find(&next, slice_take_until(&text, ' '));
	*pool =
	    result != NULL ? pool_of(slice_of(printed, quota_pool_print(result, printed))) : NULL;
	return is_valid ? impact_of_pools(t->o, &now, &next) : impact_new();
}

static json_t *
change_pool(const struct record_target *t, const char *action, const char *name)
{
	const size_t verb_len = strlen("pools  ") + strlen(action);
	json_t *table, *result, *impact, *pool;
	struct session s = {0};
	char *text = NULL;
	size_t len = 0;
	FILE *request = allocated(open_memstream(&text, &len));

	(void)fprintf(request, "pools %s %s", action, name);
	for (size_t i = 0; i < SETTING_COUNT; i++)
		if (given_value(t->o, i) != NULL)
			write_value(request, setting_name(i), given_value(t->o, i));
	(void)fputs("\r\n", request);
	(void)fclose(request);
	impact = rehearse(t, strcmp(action, "set") == 0,
	    slice_of((char *)allocated(text) + verb_len, len - verb_len - strlen("\r\n")), &pool);
	impact_confirm(t->o, impact);
	if (!t->o->dry_run)
		(void)send_request(&s, t, slice_of(text, len));
	session_close(&s);
	free(text);
	table = read_table(t);
	if (!t->o->dry_run) {
		json_decref(pool);
		pool = json_incref(
		    find_by(json_object_get(table, "pools"), "name", slice_of_string(name)));
	}
	if (option_text(t->o, OPTION_FOLLOW_REGIONS) != NULL && !t->o->dry_run)
		regions_warn_of_sources(t->o, &t->address, name);
	result = json_pack("{s:s, s:o?, s:s, s:b, s:b, s:o}", "name", name, "pool", pool, "storage",
	    string_in(table, "storage"), "cluster", t->is_member, "dry_run", t->o->dry_run,
	    "impact", impact);
	json_decref(table);
	return result;
}

static void
check_name(const char *name)
{
	size_t len = 0;

	while (isalnum((unsigned char)name[len]) || name[len] == '_' || name[len] == '-')
		len++;
	if (len == 0 || len > VALUE_MAX || name[len] != '\0')
		die(STATUS_USAGE, "invalid pool name: use letters, digits, '_' and '-'");
}

json_t *
run_pools(const struct options *o, const struct arguments *a, enum status *status UNUSED)
{
	const char *action = a->count > 0 ? a->words[0] : "list";
	const bool lists = strcmp(action, "list") == 0, sets = strcmp(action, "set") == 0;
	struct options patient = *o;
	struct record_target t;

	if (lists ? a->count > 1 : a->count != 2 || !(sets || strcmp(action, "remove") == 0))
		die(STATUS_USAGE,
		    "expected pools list, pools set NAME --SETTING=VALUE... or pools remove NAME");
	for (size_t i = 0; i < SETTING_COUNT; i++)
		if (given_value(o, i) != NULL && !sets)
			die(STATUS_USAGE, "--%s applies only to ringctl pools set",
			    setting_name(i));
	if (!lists)
		check_name(a->words[1]);
	t = record_find_target(&patient);
	if (!lists && !o->has_timeout)
		patient.timeout = RECORD_TIMEOUT_MS;
	return lists ? list_pools(&t) : change_pool(&t, action, a->words[1]);
}

/* ---------------------------------------------------------------- printing */

static json_t *
row_of_settings(json_t *pool, size_t first, size_t end)
{
	json_t *row = json_pack("[s]", string_in(pool, "name"));

	for (size_t i = first; i < end; i++)
		(void)json_array_append_new(row,
		    json_string(string_in(json_object_get(pool, "settings"), setting_name(i))));
	return row;
}

static json_t *
settings_row(json_t *pool)
{
	return row_of_settings(pool, 0, LETTER_COUNT);
}

static json_t *
settings_row_with_flash(json_t *pool)
{
	return row_of_settings(pool, 0, FIRST_OF_REGIONS);
}

static json_t *
regions_row(json_t *pool)
{
	return row_of_settings(pool, FIRST_OF_REGIONS, SETTING_COUNT);
}

static json_t *
megabytes(json_t *use, const char *name)
{
	return json_sprintf("%.1f", (double)number_in(use, name) / (1 << 20));
}

static json_t *
count(json_t *use, const char *name)
{
	return json_is_integer(json_object_get(use, name))
	    ? json_sprintf("%lld", number_in(use, name))
	    : json_string("-");
}

static json_t *
use_row(json_t *pool)
{
	json_t *use = json_object_get(pool, "use");
	const double p99 = (double)number_in(use, "latency_p99") / 1000;
	char ratio[HIT_RATIO_MAX];

	return json_pack("[s, o, o, o, o, s, o, o]", string_in(pool, "name"), count(use, "items"),
	    megabytes(use, "bytes"), megabytes(use, "memory"), megabytes(use, "max_bytes"),
	    hit_ratio(ratio, number_in(use, "hits"), number_in(use, "misses")),
	    p99 > 0 ? json_sprintf("%.1f", p99) : json_string("-"), count(use, "refused_writes"));
}

static json_t *
evictions_row(json_t *pool)
{
	json_t *use = json_object_get(pool, "use");

	return json_pack("[s, o, o, o, o, o, o]", string_in(pool, "name"), count(use, "evictions"),
	    count(use, "evictions_max"), count(use, "evictions_memory"),
	    count(use, "evictions_rebalance"), count(use, "evictions_peer"),
	    count(use, "eviction_age"));
}

/* TITLES ends with NULL. */
static void
print_table(json_t *pools, json_t *(*row_of)(json_t *pool), const char *const *titles)
{
	struct table_column columns[TABLE_COLUMNS_MAX] = {{.title = "pool"}};
	json_t *rows = json_array();
	size_t n = 1;

	while (*titles != NULL)
		columns[n++].title = *titles++;
	for (size_t i = 0; i < json_array_size(pools); i++)
		(void)json_array_append_new(rows, row_of(json_array_get(pools, i)));
	table_write(stdout, columns, n, rows, SIZE_MAX);
	json_decref(rows);
}

static void
print_shared(json_t *pools)
{
	const char *settings[SETTING_COUNT - FIRST_OF_REGIONS + 1] = {NULL};
	json_t *shared = json_array();

	for (size_t i = FIRST_OF_REGIONS; i < SETTING_COUNT; i++)
		settings[i - FIRST_OF_REGIONS] = setting_name(i);
	for (size_t i = 0; i < json_array_size(pools); i++)
		if (text_in(json_object_get(json_array_get(pools, i), "settings"), "share") != NULL)
			(void)json_array_append(shared, json_array_get(pools, i));
	if (json_array_size(shared) > 0) {
		print_table(shared, regions_row, settings);
		(void)putchar('\n');
	}
	json_decref(shared);
}

/* The column flash appears only if a pool has that setting. */
static void
print_settings(json_t *pools)
{
	const char *settings[FIRST_OF_REGIONS + 1] = {NULL};
	bool has_flash = false;

	for (size_t i = 0; i < json_array_size(pools); i++)
		has_flash |=
		    text_in(json_object_get(json_array_get(pools, i), "settings"), "flash") != NULL;
	for (size_t i = 0; i < (has_flash ? FIRST_OF_REGIONS : LETTER_COUNT); i++)
		settings[i] = setting_name(i);
	print_table(pools, has_flash ? settings_row_with_flash : settings_row, settings);
}

static void
print_list(json_t *pools)
{
	print_settings(pools);
	(void)putchar('\n');
	print_shared(pools);
	print_table(pools, use_row,
	    (const char *[]){"items", "data MB", "memory MB", "max MB", "hit ratio", "p99 us",
		"refused writes", NULL});
	(void)putchar('\n');
	print_table(pools, evictions_row,
	    (const char *[]){
		"evictions", "at max", "node full", "rebalance", "by peer", "age s", NULL});
}

static void
print_change(json_t *result)
{
	const char *option = text_in(json_object_get(result, "pool"), "option");
	const char *storage = string_in(result, "storage");
	const bool is_dry = json_is_true(json_object_get(result, "dry_run"));

	if (option == NULL)
		(void)printf(
		    "%s pool %s\n", is_dry ? "would remove" : "removed", string_in(result, "name"));
	else
		(void)printf("pool %s\n", option);
	if (is_dry)
		(void)puts("dry run: nothing was changed");
	if (is_dry || strcmp(storage, "file") == 0)
		return;
	(void)printf("not saved: %s, so the change is lost when %s.\n",
	    strcmp(storage, "none") == 0 ? "the server has no --state-dir"
					 : "the server cannot write its file (see its log)",
	    json_is_true(json_object_get(result, "cluster")) ? "all nodes stop" : "it stops");
	(void)puts(option != NULL ? "To keep it, put the line above into the configuration file."
				  : "If the configuration file has the pool, remove it there too.");
}

void
print_pools(json_t *result)
{
	if (json_object_get(result, "pools") == NULL) {
		print_change(result);
		return;
	}
	print_list(json_object_get(result, "pools"));
	answers_print_missing(result);
}
