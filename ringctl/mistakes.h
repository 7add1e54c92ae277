/* ringctl/mistakes.h: usage errors that say what to type instead, after a typing error or a habit from redis-cli.
 *
 * No message repeats a word that may be a password. */
#ifndef RINGCTL_MISTAKES_H
#define RINGCTL_MISTAKES_H

#include "ringctl/usage.h"

/* Reads the command line before any option takes effect, and sets error_style.is_json. Dies if it has
 * an unknown option, or one of redis-cli that ringctl would misread. */
void mistakes_check_options(const struct option_syntax *syntax, int argc, char **argv);

/* Dies because the first of WORDS is no command, or is not spelt exactly like one. */
_Noreturn void mistakes_refuse_command(const struct arguments *words);

/* Dies if the first of the arguments A is a misspelt subcommand of COMMAND, or one that only Redis has. */
void mistakes_check_subcommand(const struct command *command, const struct arguments *a);

#endif
