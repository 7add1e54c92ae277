/* base/config_line.h: the syntax of one line of a configuration file.
 *
 *	name                    a flag
 *	name value              also "name = value" and "name: value"; the value may be quoted
 *	-m 64 --port=11211      words of a command line, as in Debian's /etc/memcached.conf
 *
 * A '#' starts a comment at the start of a word, and anywhere in a line of command-line words.
 * Inside quotes, or written "\#", it is an ordinary character. A line that starts with ';' is a
 * comment too. This module knows no option names and does no I/O. Any thread. */
#ifndef BASE_CONFIG_LINE_H
#define BASE_CONFIG_LINE_H

#include <stdbool.h>

#define CONFIG_WORDS_MAX 128

/* All strings are parts of the parsed text. A comment has neither a name nor words. */
struct config_line {
	char *name;  /* as written: compare it with closest_same_name() */
	char *value; /* without the quotes around it; NULL if the line has none */

	/* For getopt(): argv[0] is empty, and argv[argc] is NULL. argc is 0 for other lines. */
	int argc;
	char *argv[CONFIG_WORDS_MAX + 2];
};

/* Parses TEXT, a line without its end, in place. Returns NULL, or what is wrong with the line. */
const char *config_line_parse(struct config_line *line, char *text);

/* Reads yes, true, on or 1, or no, false, off or 0, in any case. False if TEXT is none of these. */
bool config_parse_bool(const char *text, bool *out);

#endif
