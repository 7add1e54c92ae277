/* ringctl/usage.c: see usage.h. */
#include "ringctl/usage.h"

#include <stdio.h>
#include <string.h>

const struct command command_rows[] = {
#define COMMAND(symbol, name, arguments, least, most, text)                                        \
	{name, arguments, text, least, most, run_##symbol, print_##symbol},
#include "ringctl/tbl/commands.h"
#undef COMMAND
    {0},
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
	for (const struct command *row = command_rows; row->name != NULL; row++)
		if (strcmp(row->name, name) == 0)
			return row;
	return NULL;
}

bool
command_subcommand(const struct command *row, char name[SUBCOMMAND_MAX])
{
	(void)snprintf(
	    name, SUBCOMMAND_MAX, "%.*s", (int)strcspn(row->arguments, " "), row->arguments);
	return name[0] >= 'a' && name[0] <= 'z';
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
	return !has_word("certs init help version completion", command->name);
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

bool
option_is_for_connection(const struct option_row *row)
{
	return row->scope == SCOPE_REMEMBERED || row->scope == SCOPE_REMOTE;
}

const struct option_row *
option_find(int letter)
{
	for (const struct option_row *row = option_rows; row->name != NULL; row++)
		if (row->letter == letter)
			return row;
	return NULL;
}
