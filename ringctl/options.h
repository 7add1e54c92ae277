/* ringctl/options.h: fills struct options from the command line and the remembered connection.
 *
 * GIVEN is indexed by letter, and has the options of the command line. Bad input ends the program. */
#ifndef RINGCTL_OPTIONS_H
#define RINGCTL_OPTIONS_H

#include "ringctl/usage.h"

/* Fills SYNTAX, which must be zeroed, for the command line ARGV. */
void options_describe(struct option_syntax *syntax, int argc, char **argv);

/* Reads the options, and moves the other words to ARGV[optind] and on. Exits after --help and --version. */
void options_parse(struct options *o, bool given[OPTION_LETTERS], int argc, char **argv);

/* Adds the options of the environment and the configuration file. */
void options_apply_remembered(struct options *o, const bool given[OPTION_LETTERS]);

/* Applies the connection options that are not NULL in VALUES, and then the remembered ones. */
void options_apply_connection(struct options *o, char *const values[OPTION_LETTERS]);

/* Settles the options whose meaning depends on COMMAND. Call it last. */
void options_fit(struct options *o, const struct command *command);

void options_set_database(struct options *o, unsigned db);

/* Releases 0.1.0 and 0.2.0 accepted their options with commands that ignore them. */
bool option_may_be_ignored(const struct option_row *row);

#endif
