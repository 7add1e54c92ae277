/* ringctl/usage.h: the tables of commands and options. */
#ifndef RINGCTL_USAGE_H
#define RINGCTL_USAGE_H

#include "base/long_options.h"
#include "ringctl/ringctl.h"

#define DEFAULT_SERVER "127.0.0.1:11211"
#define PARALLEL_MAX   64u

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

/* The options as getopt_long takes them. */
struct option_syntax {
	char shorts[2 * OPTION_LETTERS + 1];
	struct long_options longs;
};

/* What getopt_long returns for a word that is no option, if its SHORTS begin with "-". */
#define OPTION_WORD 1

/* Both end with a row whose name is NULL. The rows of one command are adjacent. */
extern const struct command command_rows[];
extern const struct option_row option_rows[];

/* Returns the first row of the command NAME, or NULL. */
const struct command *command_find(const char *name);

/* Whether the arguments of ROW begin with a subcommand, which is then in NAME. */
#define SUBCOMMAND_MAX 32u
bool command_subcommand(const struct command *row, char name[SUBCOMMAND_MAX]);

/* Dies with the usage of COMMAND, which is the first row of its name. */
_Noreturn void command_refuse_arguments(const struct command *command);

/* Whether COMMAND connects to a server. */
bool command_is_remote(const struct command *command);

/* Whether COMMAND uses the option ROW. */
bool option_applies(const struct option_row *row, const struct command *command);

/* Whether WORD is in the space-separated LIST. */
bool has_word(const char *list, const char *word);

/* Whether ROW says which server to ask, or how. */
bool option_is_for_connection(const struct option_row *row);

/* Returns the option with this letter or number, or NULL. */
const struct option_row *option_find(int letter);

#endif
