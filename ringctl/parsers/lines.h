/* ringctl/parsers/lines.h: splits a stream of any length into lines, as editors save them.
 *
 * The streaming counterpart of base/text_file.h: LF, CRLF and CR end a line, byte-order marks are
 * dropped, and UTF-16 with a byte-order mark becomes UTF-8. No I/O; each struct belongs to one
 * thread.
 */
#ifndef RINGCTL_PARSERS_LINES_H
#define RINGCTL_PARSERS_LINES_H

#include <iconv.h>
#include <stdint.h>

#include "base/slice.h"

#define LINES_FEED_MAX 65536u
#define LINES_HEAD     8u /* bytes that tell the kind of file */
#define LINES_LINE_MAX (256u << 20)

/* All zero is the start of a stream. */
struct lines {
	uint64_t number;   /* of the line that lines_next returned last, from 1 */
	const char *error; /* why the line after that one cannot be read, or NULL */
	/* for lines.c alone */
	char raw[LINES_FEED_MAX + LINES_HEAD]; /* input that is not converted yet */
	size_t raw_len;
	char *text;
	size_t start, scanned, len, size; /* of TEXT; no line ends between START and SCANNED */
	iconv_t utf16;
	bool has_encoding, is_utf16, after_cr, at_end;
};

/* Adds up to LINES_FEED_MAX bytes of input; an empty slice marks the end. Call it only after
 * lines_next has returned false, and not after an error. Invalidates the lines returned so far. */
void lines_feed(struct lines *l, struct slice bytes);

/* Returns the next complete line that is not blank, without its end. */
bool lines_next(struct lines *l, struct slice *line);

void lines_fini(struct lines *l);

#endif
