/* ringctl/parsers/lines.c: see lines.h. */
#include "ringctl/parsers/lines.h"

#include <errno.h>
#include <stdlib.h>

#include "base/text_file.h"
#include "cluster/logfile.h"

/* The most text that one feed yields: two bytes of UTF-16 become up to three. */
#define TEXT_PER_FEED ((size_t)2 * LINES_FEED_MAX)

/* Drops the lines that were returned, and makes room for the text of one feed. */
static bool
make_room(struct lines *l)
{
	char *text;

	if (l->start > 0)
		memmove(l->text, l->text + l->start, l->len - l->start);
	l->len -= l->start;
	l->scanned -= l->start;
	l->start = 0;
	if (l->size - l->len >= TEXT_PER_FEED)
		return true;
	if ((text = realloc(l->text, l->size + l->size / 2 + TEXT_PER_FEED)) == NULL)
		return false;
	l->text = text;
	l->size += l->size / 2 + TEXT_PER_FEED;
	return true;
}

/* Looks at the first LINES_HEAD bytes, which no valid line is shorter than. */
static void
detect_encoding(struct lines *l)
{
	const struct slice head = slice_of(l->raw, l->raw_len);

	l->has_encoding = true;
	if (slice_has_prefix(head, "\x1f\x8b") || slice_has_prefix(head, "\x28\xb5") ||
	    slice_has_prefix(head, "\xfd\x37")) {
		l->error = "the file is compressed; decompress it into ringctl import -";
	} else if (slice_has_prefix(head, LOGFILE_MAGIC)) {
		l->error = "this is not JSON Lines; load a Ringcache backup with ringctl restore";
	} else if (slice_has_prefix(head, "\xff\xfe") || slice_has_prefix(head, "\xfe\xff")) {
		l->utf16 = iconv_open("UTF-8", l->raw[0] == '\xff' ? "UTF-16LE" : "UTF-16BE");
		l->is_utf16 = (intptr_t)l->utf16 != -1;
		l->error = l->is_utf16 ? NULL : "cannot convert UTF-16; save the file as UTF-8";
	} else if (memchr(head.ptr, '\0', head.len < 2 ? head.len : 2) != NULL) {
		l->error = "the file starts with a zero byte; save it as UTF-8";
	}
}

static void
convert_utf16(struct lines *l)
{
	char *in = l->raw, *out = l->text + l->len;
	size_t room = l->size - l->len;

	if (iconv(l->utf16, &in, &l->raw_len, &out, &room) == (size_t)-1 &&
	    (errno != EINVAL || l->at_end))
		l->error = "invalid UTF-16";
	l->len = l->size - room;
	memmove(l->raw, in, l->raw_len);
}

void
lines_feed(struct lines *l, struct slice bytes)
{
	ASSERT(l->error == NULL && bytes.len <= LINES_FEED_MAX && l->raw_len < LINES_HEAD);
	l->at_end = bytes.len == 0;
	if (!l->at_end)
		memcpy(l->raw + l->raw_len, bytes.ptr, bytes.len);
	l->raw_len += bytes.len;
	if (!l->has_encoding && (l->raw_len >= LINES_HEAD || l->at_end))
		detect_encoding(l);
	if (!make_room(l))
		l->error = "out of memory";
	else if (l->len > LINES_LINE_MAX)
		l->error = "the line is longer than 256 MiB";
	if (l->error != NULL || !l->has_encoding)
		return;
	if (l->is_utf16) {
		convert_utf16(l);
	} else {
		memcpy(l->text + l->len, l->raw, l->raw_len);
		l->len += l->raw_len;
		l->raw_len = 0;
	}
}

static bool
take_line(struct lines *l, struct slice *line)
{
	if (l->after_cr && l->start < l->len) {
		l->after_cr = false;
		l->scanned = l->start += l->text[l->start] == '\n';
	}
	while (l->scanned < l->len && l->text[l->scanned] != '\n' && l->text[l->scanned] != '\r')
		l->scanned++;
	if (l->scanned == l->len && (!l->at_end || l->error != NULL || l->start == l->len))
		return false;
	*line = slice_of(l->text + l->start, l->scanned - l->start);
	if (l->scanned < l->len)
		l->after_cr = l->text[l->scanned++] == '\r';
	l->start = l->scanned;
	l->number++;
	return true;
}

/* Files that were concatenated have a byte-order mark before a later line, too. */
bool
lines_next(struct lines *l, struct slice *line)
{
	while (take_line(l, line)) {
		(void)slice_take_prefix(line, "\xef\xbb\xbf");
		if (text_trimmed(*line).len > 0)
			return true;
	}
	return false;
}

void
lines_fini(struct lines *l)
{
	if (l->is_utf16)
		(void)iconv_close(l->utf16);
	free(l->text);
}
