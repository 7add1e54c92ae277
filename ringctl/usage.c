/* ringctl/usage.c: see usage.h. */
#include "ringctl/usage.h"

#include <stdio.h>
#include <string.h>

#include "ringctl/parsers/client_url.h"

static const struct command commands[] = {
#define COMMAND(symbol, name, arguments, least, most, text)                                        \
	{name, arguments, text, least, most, run_##symbol, print_##symbol},
#include "ringctl/tbl/commands.h"
#undef COMMAND
    {0},
};

/* The lines of the overview: a heading has no NAME. */
static const struct line {
	const char *name, *arguments, *text;
} overview[] = {
#define GROUP(title)                                        {NULL, NULL, title},
#define COMMAND(symbol, name, arguments, least, most, text) {name, arguments, text},
#include "ringctl/tbl/commands.h"
#undef COMMAND
};

const struct option_row option_rows[] = {
#define OPTION(letter, name, argument, scope, commands, text)                                      \
	{letter, SCOPE_##scope, name, argument, commands, text},
#include "ringctl/tbl/options.h"
#undef OPTION
    {0},
};

const struct command *
command_find(const char *name)
{
	for (const struct command *row = commands; row->name != NULL; row++)
		if (strcmp(row->name, name) == 0)
			return row;
	return NULL;
}

const struct command *
command_require(const char *name)
{
	const struct command *command = command_find(name);

	if (command == NULL && client_url_is_meant(slice_of_string(name)))
		die(STATUS_USAGE, "expected a command; pass a URL with -s or --server");
	if (command == NULL)
		die(STATUS_USAGE, "unknown command %s; run ringctl --help for usage", name);
	return command;
}

void
command_refuse_arguments(const struct command *command)
{
	const char *space = command->arguments[0] != '\0' ? " " : "";

	if (command[1].run == command->run)
		die(STATUS_USAGE, "usage: ringctl %s%s%s; ringctl help %s shows the other forms",
		    command->name, space, command->arguments, command->name);
	die(STATUS_USAGE, "usage: ringctl %s%s%s", command->name, space, command->arguments);
}

bool
command_is_remote(const struct command *command)
{
	return command->run != run_certs && command->run != run_init && command->run != run_help;
}

bool
has_word(const char *list, const char *word)
{
	while (*list != '\0') {
		const size_t len = strcspn(list, " ");

		if (slice_is(slice_of(list, len), word))
			return true;
		list += len + (list[len] == ' ');
	}
	return false;
}

bool
option_applies(const struct option_row *row, const struct command *command)
{
	if (row->scope == SCOPE_SOME)
		return has_word(row->commands, command->name);
	return row->scope == SCOPE_ANY || command_is_remote(command);
}

static void
print_options(const struct command *command)
{
	char head[64];

	(void)puts("\nOptions:");
	for (const struct option_row *row = option_rows; row->name != NULL; row++) {
		if (command != NULL && !option_applies(row, command))
			continue;
		(void)snprintf(head, sizeof(head), "-%c, --%s%s%s", row->letter, row->name,
		    row->argument != NULL ? "=" : "", row->argument != NULL ? row->argument : "");
		if (row->letter > OPTION_LAST_LETTER)
			memset(head, ' ', strlen("-x,"));
		(void)printf("  %-28s %s\n", head, row->text);
	}
}

static void
print_command(const char *name, const char *arguments, const char *text)
{
	char head[64];

	(void)snprintf(
	    head, sizeof(head), "%s%s%s", name, arguments[0] != '\0' ? " " : "", arguments);
	(void)printf("  %-28s %s\n", head, text);
}

static void
print_overview(void)
{
	(void)puts("usage: ringctl [option...] command [argument...]\n"
		   "Run ringctl help COMMAND to see only that command and its options.");
	for (size_t i = 0; i < sizeof(overview) / sizeof(overview[0]); i++) {
		if (overview[i].name == NULL)
			(void)printf("\n%s:\n", overview[i].text);
		else
			print_command(overview[i].name, overview[i].arguments, overview[i].text);
	}
	print_options(NULL);
	(void)puts(
	    "\n"
	    "The options from --server to --timeout can also be set as RINGCTL_SERVER and so on, or in the --config file.\n"
	    "The command line overrides the environment, which overrides the file.\n"
	    "\n"
	    "By default, ringctl waits 60 s for an earlier change to finish, for a node that is down or catching up,\n"
	    "or for a busy import source. It waits 600 s for its own membership change. --wait sets both limits.\n"
	    "\n"
	    "Exit status: 0 success, 1 not found or rejected, 2 usage error, 3 server not responding.\n"
	    "status --check and wait also use: 4 a node is down, 5 topologies differ, 6 a node is catching up,\n"
	    "7 a node is up but does not respond to ringctl, 8 a node is up but not ready,\n"
	    "9 writes are refused or paused (only with --writes).\n"
	    "\n"
	    "See man ringctl for details.");
}

void
usage_print(const struct command *command)
{
	if (command == NULL) {
		print_overview();
		return;
	}
	(void)printf("usage: ringctl [option...] %s%s\n\n", command->name,
	    command->most > 0 ? " [argument...]" : "");
	for (const struct command *row = commands; row->name != NULL; row++)
		if (row->run == command->run)
			print_command(row->name, row->arguments, row->text);
	print_options(command);
}

json_t *
run_help(const struct options *o, const struct arguments *a, enum status *status)
{
	const struct command *command = a->count > 0 ? command_require(a->words[0]) : NULL;
	json_t *rows = json_array(), *options = json_array();

	(void)o;
	(void)status;
	for (const struct command *row = commands; row->name != NULL; row++)
		if (command == NULL || row->run == command->run)
			(void)json_array_append_new(rows,
			    json_pack("{s:s, s:s, s:s}", "name", row->name, "arguments",
				row->arguments, "text", row->text));
	for (const struct option_row *row = option_rows; row->name != NULL; row++)
		if (command == NULL || option_applies(row, command))
			(void)json_array_append_new(options,
			    json_pack("{s:s, s:s?, s:s?, s:s}", "name", row->name, "letter",
				row->letter > OPTION_LAST_LETTER ? NULL
								 : (char[]){(char)row->letter, 0},
				"argument", row->argument, "text", row->text));
	return json_pack("{s:s?, s:o, s:o}", "command", command != NULL ? command->name : NULL,
	    "commands", rows, "options", options);
}

void
print_help(json_t *result)
{
	usage_print(command_find(string_in(result, "command")));
}
