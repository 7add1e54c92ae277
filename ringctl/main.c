/* ringctl/main.c: chooses the command, checks that the options suit it, and prints its result. */
#include <getopt.h>
#include <stdio.h>
#include <string.h>
#include <strings.h>

#include "base/buffer.h"
#include "ringctl/commands/config.h"
#include "ringctl/fleet.h"
#include "ringctl/help.h"
#include "ringctl/mistakes.h"
#include "ringctl/options.h"
#include "ringctl/progress.h"
#include "ringctl/server_url.h"

/* A users file needs no connection, but a rotation in it may concern the remembered login. */
static bool
uses_remembered(const struct options *o, const struct command *command, const struct arguments *a)
{
	if (command->run == run_users && o->users != NULL)
		return has_word("rotate retire", a->words[0]);
	return command_is_remote(command);
}

/* Most URLs end with /0 out of habit, which must not drop the other databases from a restore or an
 * export. But no command deletes more than the URL says. */
static void
apply_url_database(struct options *o, const struct command *command, const struct arguments *a)
{
	const bool deletes = command->run == run_flush_all ||
	    option_text(o, OPTION_REPLACE) != NULL || option_text(o, OPTION_FLUSH) != NULL;
	const bool has_keys = command->run == run_ring
	    ? a->count > 0
	    : has_word(
		  "get set del flush-prefix flush-all restore import export verify", command->name);
	uint32_t database;

	if (o->has_redis_db || !has_keys || !server_url_database(&database))
		return;
	if (database != 0 || deletes)
		options_set_database(o, database);
}

/* A server that starts has no address yet, and its disk may be slow. */
static void
aim_at_parent(struct options *o)
{
	const char *kind = option_text(o, OPTION_AT_START);

	if (strcmp(kind, "rdb") != 0 && strcmp(kind, "aof") != 0)
		die(STATUS_USAGE, "invalid --at-start %s: expected rdb or aof", kind);
	o->server = "/dev/stdin";
	o->timeout_text = "10m";
	progress_report_to_parent("import");
}

/* A command that is missing here, and in the row of --dry-run, refuses that option. */
static bool
only_reads(const struct command *command, const struct arguments *a)
{
	if (command->run == run_databases || command->run == run_regions)
		return a->count == 0;
	if (command->run == run_pools)
		return a->count == 0 || has_word("list", a->words[0]);
	if (command->run == run_nodes)
		return a->count == 0 || has_word("list", a->words[0]);
	if (command->run == run_config)
		return a->count == 0 ||
		    (strcasecmp(a->words[0], "set") != 0 && strcasecmp(a->words[0], "unset") != 0);
	if (command->run == run_stats)
		return a->count == 0 || !has_word("reset", a->words[0]);
	if (command->run == run_users)
		return has_word("list check", a->words[0]);
	return has_word(
	    "status wait ready jobs ring top latency hotkeys clients commands memory bigkeys slow misses get help verify ping version completion",
	    command->name);
}

/* Returns the command that WORDS begin with, and its arguments in A. Capitals are a habit from
 * redis-cli, where SHUTDOWN stops one server and not a cluster: so they only read. */
static const struct command *
choose_command(const struct arguments *words, struct arguments *a)
{
	const struct command *command = command_rows;

	*a = (struct arguments){words->count - 1, words->words + 1};
	while (command->name != NULL && strcasecmp(command->name, words->words[0]) != 0)
		command++;
	if (command->name == NULL ||
	    (strcmp(command->name, words->words[0]) != 0 && !only_reads(command, a)))
		mistakes_refuse_command(words);
	mistakes_check_subcommand(command, a);
	return command;
}

_Noreturn static void
refuse_option(const struct option_row *row)
{
	const char *last = strrchr(row->commands, ' ');
	struct buffer others = {0};

	if (row->scope != SCOPE_SOME)
		die(STATUS_USAGE, "--%s applies only to commands that connect to a server",
		    row->name);
	if (slice_has_prefix(slice_of_string(row->name), "target-"))
		die(STATUS_USAGE,
		    "--%s applies only to ringctl export; import and verify take --source-%s",
		    row->name, row->name + strlen("target-"));
	if (slice_has_prefix(slice_of_string(row->name), "source-"))
		die(STATUS_USAGE,
		    "--%s applies only to ringctl import and verify; export takes --target-%s",
		    row->name, row->name + strlen("source-"));
	if (row->letter == 'o')
		die(STATUS_USAGE, "--compress applies only to ringctl pools; backup takes --zstd");
	if (last == NULL)
		die(STATUS_USAGE, "--%s applies only to ringctl %s", row->name, row->commands);
	for (const char *c = row->commands; c < last; c++)
		buffer_printf(&others, "%s%c", *c == ' ' ? "," : "", *c);
	die(STATUS_USAGE, "--%s applies only to ringctl %.*s and%s", row->name, (int)others.len,
	    buffer_bytes(&others).ptr, last);
}

/* If it ignored the option, `flush-prefix --redis-db 2` would delete the wrong keys. */
static void
refuse_unused_options(
    const bool given[OPTION_LETTERS], const struct command *command, const struct arguments *a)
{
	for (const struct option_row *row = option_rows; row->name != NULL; row++) {
		if (!given[row->letter] || option_applies(row, command))
			continue;
		if (row->letter == 'n' && !only_reads(command, a))
			die(STATUS_USAGE, "%s does not support --dry-run; nothing was changed",
			    command->name);
		if (!option_may_be_ignored(row))
			refuse_option(row);
	}
}

int
main(int argc, char **argv)
{
	struct options options = {.server = DEFAULT_SERVER, .timeout = 3000, .import.parallel = 4};
	const struct command *command;
	enum status status = STATUS_OK;
	struct arguments arguments;
	bool given[OPTION_LETTERS] = {false};
	json_t *result;

	config_protect_negatives(argc, argv);
	options_parse(&options, given, argc, argv);
	if (optind == argc && options.json)
		die(STATUS_USAGE, "expected a command; run ringctl --help for usage");
	if (optind == argc) {
		help_print_summary();
		return STATUS_USAGE;
	}
	command = choose_command(&(struct arguments){argc - optind, argv + optind}, &arguments);
	if (arguments.count < command->least || arguments.count > command->most)
		command_refuse_arguments(command);
	refuse_unused_options(given, command, &arguments);
	if (option_text(&options, OPTION_AT_START) != NULL)
		aim_at_parent(&options);
	else if (uses_remembered(&options, command, &arguments))
		options_apply_remembered(&options, given);
	if (has_word("ready status wait", command->name))
		user_from_image(&options);
	apply_url_database(&options, command, &arguments);
	options_fit(&options, command);
	if (!fleet_has_database(&options, options.redis_db))
		die(STATUS_USAGE,
		    "invalid --redis-db %u: expected a number from 0 to %u, the last database of %s; or " MORE_DATABASES,
		    options.redis_db, fleet_databases(&options) - 1, options.server);
	result = allocated(command->run(&options, &arguments, &status));
	if (options.json) {
		const size_t indent = option_text(&options, OPTION_FOLLOW) != NULL ? 0 : 2;

		(void)json_dumpf(result, stdout, JSON_INDENT(indent) | JSON_PRESERVE_ORDER);
		(void)putchar('\n');
	} else {
		command->print(result);
	}
	json_decref(result);
	return (int)status;
}
