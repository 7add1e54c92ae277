/* base/long_options.h: the table for getopt_long(), with stable abbreviations.
 *
 * getopt_long() accepts any unique prefix of an option, so a new option can make a working command
 * line ambiguous. An exact match always wins, however. This module therefore adds, as options of
 * their own, the prefixes that were unique in a release and that later options share. */
#ifndef BASE_LONG_OPTIONS_H
#define BASE_LONG_OPTIONS_H

#include <getopt.h>
#include <stddef.h>

#define LONG_OPTIONS_MAX               384
#define LONG_OPTIONS_ABBREVIATIONS_MAX 128
#define LONG_OPTIONS_NAME_MAX          40

/* All zero is an empty table. The table points into itself, so do not copy it. */
struct long_options {
	struct option rows[LONG_OPTIONS_MAX + 1]; /* for getopt_long(); ends with a zero row */
	size_t count;
	char abbreviations[LONG_OPTIONS_ABBREVIATIONS_MAX][LONG_OPTIONS_NAME_MAX];
	size_t abbreviation_count;
};

/* Adds an option. NAME must outlive T. HAS_ARG and VALUE are those of struct option. */
void long_options_add(struct long_options *t, const char *name, int has_arg, int value);

/* Makes every abbreviation that a release accepted keep its meaning. Call it after the last
 * long_options_add(). RELEASES has COUNT strings, oldest first, each with the space-separated names
 * that one release introduced. Every name must be in T. Append a string for each new release. */
void long_options_keep_abbreviations(
    struct long_options *t, const char *const *releases, size_t count);

#endif
