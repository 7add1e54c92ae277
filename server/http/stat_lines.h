/* server/http/stat_lines.h: reads a worker's reply to `stats cluster` or `stats activity`. */
#ifndef SERVER_HTTP_STAT_LINES_H
#define SERVER_HTTP_STAT_LINES_H

#include <stdbool.h>

#include "base/slice.h"

struct evbuffer;
struct topology;

struct stat_line {
	struct slice name, value;
};

/* Returns ANSWER in one piece; empty if ANSWER is NULL. */
struct slice stat_lines_text(struct evbuffer *answer);

/* Takes the next line "STAT <name> <value>" off TEXT. False if none is left. */
bool stat_lines_next(struct slice *text, struct stat_line *line);

/* Returns the value of the line NAME; empty if there is none. */
struct slice stat_lines_value(struct slice text, const char *name);

/* Whether LINE is a statistic of NODE. If so, the node's name is removed from LINE. */
bool stat_line_is_of_node(struct stat_line *line, struct slice node);

/* Takes the lines off TEXT that precede those of NODE. */
void stat_lines_skip_to_node(struct slice *text, struct slice node);

/* Returns the topology in TEXT, which the caller frees; NULL if there is none. */
struct topology *stat_lines_topology(struct slice text);

#endif
