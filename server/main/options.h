/* server/main/options.h: the command line. */
#ifndef SERVER_MAIN_OPTIONS_H
#define SERVER_MAIN_OPTIONS_H

#include <stdbool.h>
#include <stdio.h>

#include "server/settings/settings.h"

/* Fills S, which settings_init has made, from the command line alone. True where the server should go on.
 * False where it should end with *STATUS: after --help, --version or --license have been printed, or with a message
 * on stderr where something is refused: 1 or EX_USAGE, the one that memcached takes for it. */
bool options_parse(struct settings *s, int argc, char **argv, int *status);

/* The same for the words of one line of a configuration file. Prints nothing: returns false with the
 * reason in ERROR, which has SETTINGS_ERROR_MAX bytes. */
bool options_parse_words(struct settings *s, int argc, char **argv, char *error);

/* Returns how many arguments the option in WORD takes up, including its value: 1 or 2. Returns 0 if
 * WORD is neither an option nor an abbreviation of exactly one. */
int options_word_count(const char *word);

/* Set one option to TEXT (NULL: no value), and the extended options in LIST, as the command line
 * does. They return zero, or the exit status with the reason in ERROR. */
int options_set_value(struct settings *s, enum setting_id id, const char *text, char *error);
int options_set_extended(struct settings *s, const char *list, char *error);

/* What --help prints. */
void options_help(FILE *out);

/* What --license prints. */
void options_license(FILE *out);

/* The manual page, in man(7) macros. */
void options_manual(FILE *out);

#endif
