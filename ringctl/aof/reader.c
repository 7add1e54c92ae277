/* ringctl/aof/reader.c: see reader.h. An incomplete command is parsed again once its bytes have
 * doubled, so the time stays linear. */
#include "ringctl/aof/reader.h"

#include <errno.h>
#include <strings.h>

#include "base/number.h"

#define READ_BYTES ((size_t)256 << 10)
#define DIGITS_MAX 10u /* of a length, which is below 2^32 */

enum scan { SCAN_OK, SCAN_MORE, SCAN_BAD };

void
aof_reader_fini(struct aof_reader *r)
{
	buffer_fini(&r->bytes);
	buffer_fini(&r->words);
}

/* The functions that take bytes off REST leave it at the damage, if there is any. */

static enum scan
take_line_end(struct slice *rest)
{
	if (slice_take_prefix(rest, "\r\n"))
		return SCAN_OK;
	return rest->len == 0 || slice_is(*rest, "\r") ? SCAN_MORE : SCAN_BAD;
}

static enum scan
take_length(struct slice *rest, char type, uint32_t *length)
{
	size_t digits = 0;

	if (rest->len == 0 || rest->ptr[0] != type)
		return rest->len == 0 ? SCAN_MORE : SCAN_BAD;
	slice_advance(rest, 1);
	while (digits < rest->len && digits <= DIGITS_MAX && rest->ptr[digits] >= '0' &&
	    rest->ptr[digits] <= '9')
		digits++;
	if (digits == rest->len && digits <= DIGITS_MAX)
		return SCAN_MORE;
	if (!number_parse_u32(slice_of(rest->ptr, digits), length))
		return SCAN_BAD;
	slice_advance(rest, digits);
	return take_line_end(rest);
}

/* Whether BYTES have the beginning of a command, behind the end of a line. */
static bool
has_command(struct slice bytes)
{
	const char *found;
	uint32_t length;

	while ((found = memmem(bytes.ptr, bytes.len, "\r\n*", 3)) != NULL) {
		slice_advance(&bytes, (size_t)(found + 2 - bytes.ptr));
		if (take_length(&bytes, '*', &length) == SCAN_OK &&
		    take_length(&bytes, '$', &length) == SCAN_OK)
			return true;
	}
	return false;
}

/* A damaged length can reach beyond the end of the file. That must not pass for a truncation. */
static enum scan
take_word(struct aof_reader *r, struct slice *rest)
{
	uint32_t length;
	const enum scan scan = take_length(rest, '$', &length);
	const struct slice word = slice_of(rest->ptr, scan == SCAN_OK ? length : 0);

	r->why = "expected the length of a word";
	if (scan != SCAN_OK)
		return scan;
	r->why = "a word reaches beyond the end of the file, and over further commands";
	if (rest->len < length)
		return r->has_ended && has_command(*rest) ? SCAN_BAD : SCAN_MORE;
	buffer_append(&r->words, slice_of((const char *)&word, sizeof(word)));
	slice_advance(rest, length);
	r->why = "a word does not end where its length says";
	return take_line_end(rest);
}

static void
restore_name(struct slice renamed, struct slice *word)
{
	while (renamed.len > 0 && word->len > 0) {
		struct slice name = slice_take_until(&renamed, '\n');
		const struct slice original = slice_take_until(&name, ' ');

		if (name.len == word->len && strncasecmp(name.ptr, word->ptr, name.len) == 0) {
			*word = original;
			return;
		}
	}
}

static enum scan
take_command(struct aof_reader *r, struct slice *rest)
{
	enum scan scan = take_length(rest, '*', &r->argc);

	r->why = "expected a command";
	r->words.len = 0;
	if (scan == SCAN_OK && r->argc == 0)
		return SCAN_BAD;
	for (uint32_t i = 0; scan == SCAN_OK && i < r->argc; i++)
		scan = take_word(r, rest);
	if (scan == SCAN_OK && !r->words.failed)
		restore_name(r->renamed, (void *)r->words.data);
	r->argv = (const void *)r->words.data;
	return scan;
}

static enum scan
take_annotation(struct slice *rest)
{
	if (memchr(rest->ptr, '\n', rest->len) == NULL)
		return SCAN_MORE;
	(void)slice_take_until(rest, '\n');
	return SCAN_OK;
}

static bool
read_more(struct aof_reader *r)
{
	struct buffer *b = &r->bytes;
	const size_t kept = b->len - r->at, wanted = kept > READ_BYTES ? kept : READ_BYTES;

	if (r->at > 0)
		memmove(b->data, b->data + r->at, kept);
	r->at = 0;
	b->len = kept;
	r->why = "out of memory";
	if (buffer_extend(b, wanted) == NULL)
		return false;
	for (b->len = kept; b->len < kept + wanted && !r->has_ended;) {
		const ssize_t n = r->read(r->context, b->data + b->len, kept + wanted - b->len);

		if (n < 0) {
			r->why = strerror(errno);
			return false;
		}
		r->has_ended = n == 0;
		b->len += (size_t)n;
	}
	return true;
}

enum aof_result
aof_next(struct aof_reader *r)
{
	for (;;) {
		const size_t have = r->bytes.len - r->at;
		struct slice rest = slice_of(buffer_bytes(&r->bytes).ptr + r->at, have);
		const bool is_annotation = slice_has_prefix(rest, "#");
		const enum scan scan =
		    is_annotation ? take_annotation(&rest) : take_command(r, &rest);

		if (r->words.failed) {
			r->why = "out of memory";
			return AOF_ERROR;
		}
		if (scan == SCAN_MORE && r->has_ended)
			return have == 0 ? AOF_END : AOF_TRUNCATED;
		if (scan == SCAN_MORE && !read_more(r))
			return AOF_ERROR;
		if (scan == SCAN_MORE)
			continue;
		r->at += have - rest.len;
		r->offset += have - rest.len;
		if (scan == SCAN_BAD || !is_annotation)
			return scan == SCAN_BAD ? AOF_ERROR : AOF_COMMAND;
	}
}
