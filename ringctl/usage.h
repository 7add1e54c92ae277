/* ringctl/usage.h: the tables of commands and options, and the help that follows from them. */
#ifndef RINGCTL_USAGE_H
#define RINGCTL_USAGE_H

#include "ringctl/ringctl.h"

/* A row of tbl/commands.h. */
struct command {
	const char *name, *arguments, *text;
	int least, most;
	command_run *run;
	command_print *print;
};

enum option_scope { SCOPE_REMEMBERED, SCOPE_REMOTE, SCOPE_ANY, SCOPE_SOME };

/* A row of tbl/options.h. */
struct option_row {
	int letter;
	enum option_scope scope;
	const char *name, *argument, *commands, *text;
};

/* Ends with a row whose name is NULL. */
extern const struct option_row option_rows[];

/* Returns the first row of the command NAME, or NULL. */
const struct command *command_find(const char *name);

/* The same, but dies if there is no such command. */
const struct command *command_require(const char *name);

/* Dies with the usage of COMMAND, which is the first row of its name. */
_Noreturn void command_refuse_arguments(const struct command *command);

/* Whether COMMAND connects to a server. */
bool command_is_remote(const struct command *command);

/* Whether COMMAND uses the option ROW. */
bool option_applies(const struct option_row *row, const struct command *command);

/* Whether WORD is in the space-separated LIST. */
bool has_word(const char *list, const char *word);

/* Prints the help for COMMAND, or for all commands if COMMAND is NULL. */
void usage_print(const struct command *command);

#endif
