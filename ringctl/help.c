/* ringctl/help.c: see help.h. Also the commands `help` and `version`. */
#include "ringctl/help.h"

#include <stdio.h>
#include <string.h>

#include "ringctl/mistakes.h"

#include "config.h"

#define SCREEN_COLUMNS 80

/* The lines of the overview: a heading has no NAME. */
static const struct line {
	const char *name, *arguments, *text;
} overview[] = {
#define GROUP(title)                                        {NULL, NULL, title},
#define COMMAND(symbol, name, arguments, least, most, text) {name, arguments, text},
#include "ringctl/tbl/commands.h"
#undef COMMAND
};

/* Scripts find the commands in the lines that begin with two spaces and a letter. */
static const char introduction[] =
    "usage: ringctl [option...] command [argument...]\n"
    "\n"
    "Examples:\n"
    "  $ ringctl -s 10.0.0.1:11211 status     # is the cluster healthy?\n"
    "  $ ringctl top                          # watch the load and the hot keys\n"
    "  $ ringctl config set memory-limit 4g   # change a setting on all nodes\n"
    "\n"
    "Common options:\n"
    "  -s, --server=HOST:PORT       node or redis:// URL (default: " DEFAULT_SERVER ")\n"
    "  -W, --password-file=FILE     log in with the password in FILE\n"
    "  -u, --user=FILE              log in with the NAME:PASSWORD line in FILE\n"
    "  -S, --secret=FILE            cluster secret; required to change the topology\n"
    "  -A, --ca=FILE                use TLS, and trust the CA certificates in FILE\n"
    "  -n, --dry-run                show what a change would do, and change nothing\n"
    "  -j, --json                   print JSON";

/* Prints the names of the commands that follow the heading overview[AT]. */
static void
print_group(size_t at)
{
	size_t column = (size_t)printf("  %s:", overview[at].text);

	while (++at < sizeof(overview) / sizeof(overview[0]) && overview[at].name != NULL) {
		const char *name = overview[at].name, *previous = overview[at - 1].name;

		if (previous != NULL && strcmp(name, previous) == 0)
			continue;
		if (column + 1 + strlen(name) > SCREEN_COLUMNS)
			column = (size_t)printf("\n     ") - 1;
		column += (size_t)printf(" %s", name);
	}
	(void)putchar('\n');
}

void
help_print_summary(void)
{
	(void)puts(introduction);
	(void)puts("\nCommands:");
	for (size_t i = 0; i < sizeof(overview) / sizeof(overview[0]); i++)
		if (overview[i].name == NULL)
			print_group(i);
	(void)puts("\nRun ringctl help COMMAND for one command, or ringctl --help for everything.");
}

/* Prints TITLE and the options of COMMAND, or of all commands, that are or are not for the connection. */
static void
print_options(const char *title, const struct command *command, bool is_for_connection)
{
	char head[64];

	(void)printf("\n%s:\n", title);
	for (const struct option_row *row = option_rows; row->name != NULL; row++) {
		if (option_is_for_connection(row) != is_for_connection ||
		    (command != NULL && !option_applies(row, command)))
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
	(void)puts(introduction);
	(void)puts("\nRun ringctl help COMMAND to see only that command and its options.");
	for (size_t i = 0; i < sizeof(overview) / sizeof(overview[0]); i++) {
		if (overview[i].name == NULL)
			(void)printf("\n%s:\n", overview[i].text);
		else
			print_command(overview[i].name, overview[i].arguments, overview[i].text);
	}
	print_options("Connection options", NULL, true);
	print_options("Options of the commands", NULL, false);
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
help_print(const struct command *command)
{
	if (command == NULL) {
		print_overview();
		return;
	}
	(void)printf("usage: ringctl [option...] %s%s\n\n", command->name,
	    command->most > 0 ? " [argument...]" : "");
	for (const struct command *row = command; row->run == command->run; row++)
		print_command(row->name, row->arguments, row->text);
	print_options("Options", command, false);
	if (command_is_remote(command))
		print_options("Connection options", command, true);
}

json_t *
run_help(const struct options *o, const struct arguments *a, enum status *status)
{
	const struct command *command = a->count > 0 ? command_find(a->words[0]) : NULL;
	json_t *rows = json_array(), *options = json_array();

	(void)o;
	(void)status;
	if (a->count > 0 && command == NULL)
		mistakes_refuse_command(a);
	for (const struct command *row = command_rows; row->name != NULL; row++)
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
	help_print(command_find(string_in(result, "command")));
}

json_t *
run_version(
    const struct options *o UNUSED, const struct arguments *a UNUSED, enum status *status UNUSED)
{
	return json_pack("{s:s}", "version", PACKAGE_VERSION);
}

void
print_version(json_t *result)
{
	(void)printf("ringctl %s\n", text_in(result, "version"));
}
