/* cluster/usage/usage.h: merges what the nodes report for `stats memory` and `stats commands` into
 * the JSON that ringctl and the HTTP routes show. server/http/README.md describes that JSON.
 *
 * ANSWERS are lines "<name> <value>", as `stats nodes` has them, with or without "STAT ":
 *
 *	node n1              begins the lines of a node; a standalone server has no such line
 *	sampled 1200         ...
 *	node n2
 *	error it is down     in place of the node's lines
 *
 * They may be any bytes. Lines that make no sense are ignored.
 */
#ifndef CLUSTER_USAGE_USAGE_H
#define CLUSTER_USAGE_USAGE_H

#include <stdio.h>

#include "base/json.h"
#include "cluster/usage/groups.h"

/* The first line of a node that knows the question. */
#define USAGE_MEMORY_FIRST   "sampled"
#define USAGE_COMMANDS_FIRST "all_calls"

#define USAGE_TOO_OLD "the node is too old for this command; upgrade it"

/* The largest keys that a node, and the cluster, report. */
#define USAGE_KEYS 20u

/* The ranges of the time to live. One ends at its SECONDS; the first is for keys without a TTL. */
#define USAGE_TTLS 8u
extern const struct usage_ttl {
	const char *name, *text;
	uint32_t seconds;
} usage_ttls[USAGE_TTLS];

/* Writes PREFIX as the argument of `stats memory`, and returns TEXT. */
#define USAGE_ARGUMENT_MAX (3 * USAGE_PREFIX_MAX + 1)
const char *usage_argument(char text[USAGE_ARGUMENT_MAX], struct slice prefix);

/* PREFIX is the one that the nodes were asked for. Without SHOWS_NAMES, no key or prefix is
 * written. Both return false, and write nothing, if memory is out. */
bool usage_write_memory(FILE *out, struct slice answers, struct slice prefix, bool shows_names);
bool usage_write_commands(FILE *out, struct slice answers);

/* ---------------------------------------------------------------- for both writers */

struct usage_line {
	struct slice node, name, value;
};

/* Takes the next line off ANSWERS. LINE->node stays until a line changes it, and starts empty. */
bool usage_next_line(struct slice *answers, struct usage_line *line);

/* Writes the member "not_asked". */
void usage_put_missing(struct json *j, struct slice answers);

#endif
