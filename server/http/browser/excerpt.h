/* server/http/browser/excerpt.h: reads RESP2 replies as they arrive, and keeps only what a page shows.
 *
 * The result is a flat sequence of parts, in which an array is followed by its elements. Two things
 * are left out, because no command can ask for less of them: the end of a long string, and the
 * last fields of a large stream entry. */
#ifndef SERVER_HTTP_BROWSER_EXCERPT_H
#define SERVER_HTTP_BROWSER_EXCERPT_H

#include <stdint.h>

#include "base/buffer.h"

/* A string is cut here. An entry gets no further field once its fields take this much. */
#define EXCERPT_BYTES ((size_t)64 << 10)

/* The depth of a stream entry's fields in the reply to XRANGE. Nothing is deeper. */
#define EXCERPT_FIELD_DEPTH 3u

#define EXCERPT_LINE_MAX 400u

struct excerpt_part {
	char type;         /* its first byte; '_' for a null */
	unsigned depth;    /* the arrays around it */
	int64_t number;    /* an integer, or the full length of a string or an array */
	struct slice text; /* the beginning of a string; otherwise the rest of the line */
};

/* All zero is the state before the first byte. */
struct excerpt {
	struct buffer parts; /* for excerpt_take; the owner frees it */
	unsigned replies;    /* that are complete */

	/* excerpt.c's own. */
	char line[EXCERPT_LINE_MAX];
	size_t line_len;
	uint64_t unread, wanted; /* bytes of the current string: with its line end; to be kept */
	unsigned depth;
	int64_t remaining[EXCERPT_FIELD_DEPTH]; /* elements of each open array */
	size_t array_begin;                     /* where the latest array begins in PARTS */
	bool drops_fields;
};

/* Takes the next BYTES. False if they are malformed or memory is out; X then takes no more. */
bool excerpt_feed(struct excerpt *x, struct slice bytes);

/* Takes the next part off PARTS. After the last complete part, returns a null at depth 0. */
struct excerpt_part excerpt_take(struct slice *parts);

#endif
