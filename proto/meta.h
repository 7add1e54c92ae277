/* proto/meta.h: the meta commands, mg ms md ma mn me: their parsers, for classic.c, and their flags, for all. */
#ifndef PROTO_META_H
#define PROTO_META_H

#include "proto/command.h"

/* Parse the first line of WINDOW for classic_parse, with its results. The caller has seen that WINDOW has 6 bytes or
 * more and begins with "mg ", or with the name of OP, which is OP_MS, OP_MD or OP_MA, and a blank. */
enum parse_result meta_parse_mg(struct slice window, const struct parse_limits *limits,
    struct command *command, struct parse_error *error);
enum parse_result meta_parse_other(enum opcode op, struct slice window,
    const struct parse_limits *limits, struct command *command, struct parse_error *error);

/* Skips the flags of an mg that only ask what to answer: v f s t c k q, and O with its token, each at most once. P is
 * behind the key. Returns the end of the line, which is before END, or NULL where there is anything else. */
const char *meta_plain_flags(const char *p, const char *end);

/* Whether FLAGS, which meta_plain_flags has skipped, contain FLAG. */
bool meta_plain_has(struct slice flags, char flag);

/* Takes the next flag off *REST, which begins as meta.tokens, into *FLAG; false after the last one. Most flags have one
 * byte, so it looks at byte after byte. */
static inline bool
meta_flag_next(struct slice *rest, struct slice *flag)
{
	const char *p = rest->ptr, *end = p + rest->len;

	while (p < end && *p == ' ')
		p++;
	flag->ptr = p;
	while (p < end && *p != ' ')
		p++;
	flag->len = (size_t)(p - flag->ptr);
	*rest = slice_of(p, (size_t)(end - p));
	return flag->len > 0;
}

/* Returns N of the flag Psync=N: how many replicas must have the change before the reply. 0 without it. */
unsigned meta_replicas(const struct command *cmd);

#define META_PRIMARY "Pprimary"

/* Whether CMD has the flag META_PRIMARY: no replica may answer it. */
bool meta_reads_primary(const struct command *cmd);

#endif
