/* server/http/framing.c: see framing.h. */
#include "server/http/framing.h"

#include <ctype.h>
#include <string.h>
#include <strings.h>

#include "base/assert.h"
#include "base/number.h"
#include "base/slice.h"
#include "base/text_file.h"

static void
end_request(struct framing *f)
{
	*f = (struct framing){.requests = f->requests + 1};
}

/* ---------------------------------------------------------------- headers */

/* Whether the current line is the header NAME, given with its colon. *VALUE is empty if the line
 * was too long to keep, which no valid length or coding is. */
static bool
is_header(const struct framing *f, const char *name, struct slice *value)
{
	const size_t name_len = strlen(name), len = f->line_len - f->after_cr;

	if (len < name_len || strncasecmp(f->line, name, name_len) != 0)
		return false;
	*value =
	    text_trimmed(slice_of(f->line + name_len, len <= sizeof(f->line) ? len - name_len : 0));
	return true;
}

static enum framing_error
take_length(struct framing *f, struct slice value)
{
	uint64_t length;

	if (f->is_chunked || value.len == 0 || !isdigit((unsigned char)value.ptr[0]) ||
	    !number_parse_u64(value, &length) || (f->has_length && length != f->length))
		return FRAMING_BAD_LENGTH;
	f->has_length = true;
	f->length = length;
	return FRAMING_OK;
}

static enum framing_error
take_coding(struct framing *f, struct slice value)
{
	if (f->has_length || f->is_chunked)
		return FRAMING_BAD_LENGTH;
	f->is_chunked = value.len == 7 && strncasecmp(value.ptr, "chunked", 7) == 0;
	return f->is_chunked ? FRAMING_OK : FRAMING_BAD_CODING;
}

static enum framing_error
end_header(struct framing *f)
{
	struct slice value;

	if (!f->after_name)
		return FRAMING_BAD_HEADER;
	if (is_header(f, "Content-Length:", &value))
		return take_length(f, value);
	if (is_header(f, "Transfer-Encoding:", &value))
		return take_coding(f, value);
	if (is_header(f, "Host:", &value)) {
		if (f->has_host)
			return FRAMING_BAD_HOST;
		f->has_host = true;
	}
	return FRAMING_OK;
}

static void
end_headers(struct framing *f)
{
	if (f->is_chunked)
		f->part = FRAMING_CHUNK_SIZE;
	else if (f->length > 0)
		f->part = FRAMING_BODY;
	else
		end_request(f);
}

/* A space in a name is refused, and with it a folded line (RFC 9112, sections 5.1 and 5.2). */
static enum framing_error
take_header_byte(struct framing *f, char *byte)
{
	if (*byte == '\t')
		*byte = ' ';
	if (!f->after_name && (unsigned char)*byte <= ' ')
		return FRAMING_BAD_HEADER;
	f->after_name |= *byte == ':';
	return FRAMING_OK;
}

/* ---------------------------------------------------------------- chunks */

static enum framing_error
take_size_byte(struct framing *f, char *byte)
{
	const int c = tolower((unsigned char)*byte);

	if (f->after_name)
		return FRAMING_OK;
	if (isxdigit(c) && f->length <= UINT64_MAX >> 4) {
		f->length = f->length << 4 | (uint64_t)(isdigit(c) ? c - '0' : c - 'a' + 10);
		return FRAMING_OK;
	}
	if (f->line_len == 0 || (c != ';' && c != ' ' && c != '\t'))
		return FRAMING_BAD_CHUNK;
	*byte = ' ';
	f->after_name = true;
	return FRAMING_OK;
}

/* ---------------------------------------------------------------- lines */

static enum framing_error
end_line(struct framing *f)
{
	const bool is_empty = f->line_len == (size_t)f->after_cr;

	switch (f->part) {
	case FRAMING_REQUEST_LINE:
		f->part = is_empty ? FRAMING_REQUEST_LINE : FRAMING_HEADER;
		break;
	case FRAMING_HEADER:
		if (!is_empty)
			return end_header(f);
		end_headers(f);
		break;
	case FRAMING_CHUNK_SIZE:
		/* A proxy may take a bare LF for a part of the extension. */
		if (is_empty || (f->after_name && !f->after_cr))
			return FRAMING_BAD_CHUNK;
		f->part = f->length > 0 ? FRAMING_CHUNK_DATA : FRAMING_TRAILER;
		break;
	case FRAMING_CHUNK_END:
		f->part = FRAMING_CHUNK_SIZE;
		break;
	default:
		if (is_empty)
			end_request(f);
	}
	return FRAMING_OK;
}

static enum framing_error
take_line_byte(struct framing *f, char *byte)
{
	const bool in_chunk = f->part == FRAMING_CHUNK_SIZE || f->part == FRAMING_CHUNK_END;

	if (*byte == '\0' || f->after_cr)
		return in_chunk ? FRAMING_BAD_CHUNK : FRAMING_BAD_HEADER;
	f->after_cr = *byte == '\r';
	if (f->after_cr || f->part == FRAMING_REQUEST_LINE)
		return FRAMING_OK;
	if (f->part == FRAMING_HEADER)
		return take_header_byte(f, byte);
	if (f->part == FRAMING_CHUNK_SIZE)
		return take_size_byte(f, byte);
	if (f->part == FRAMING_CHUNK_END)
		return FRAMING_BAD_CHUNK;
	if (f->line_len == 0)
		*byte = '_';
	return FRAMING_OK;
}

/* Returns 1, or 0 on an error. */
static size_t
scan_line(struct framing *f, char *byte)
{
	const bool ends = *byte == '\n';
	const enum framing_error error = ends ? end_line(f) : take_line_byte(f, byte);

	f->error = error;
	if (error != FRAMING_OK)
		return 0;
	if (ends) {
		f->line_len = 0;
		f->after_cr = f->after_name = false;
		return 1;
	}
	if (f->line_len < sizeof(f->line))
		f->line[f->line_len] = *byte;
	f->line_len++;
	return 1;
}

/* Returns how many of the next LEN bytes belong to the body or chunk. */
static size_t
skip_data(struct framing *f, size_t len)
{
	ASSERT(f->length > 0);
	if (len < f->length) {
		f->length -= len;
		return len;
	}
	len = (size_t)f->length;
	f->length = 0;
	if (f->part == FRAMING_BODY)
		end_request(f);
	else
		f->part = FRAMING_CHUNK_END;
	return len;
}

size_t
framing_scan(struct framing *f, char *bytes, size_t len)
{
	size_t at = 0;

	while (at < len && f->error == FRAMING_OK) {
		if (f->part == FRAMING_BODY || f->part == FRAMING_CHUNK_DATA)
			at += skip_data(f, len - at);
		else
			at += scan_line(f, bytes + at);
	}
	return at;
}

const char *
framing_message(enum framing_error error)
{
	static const char *const messages[] = {
	    [FRAMING_BAD_HEADER] = "malformed header; expected one line of the form Name: value",
	    [FRAMING_BAD_HOST] = "the request has more than one Host header",
	    [FRAMING_BAD_LENGTH] =
		"ambiguous body length; send one Content-Length or one Transfer-Encoding",
	    [FRAMING_BAD_CODING] = "unsupported Transfer-Encoding; only chunked is supported",
	    [FRAMING_BAD_CHUNK] = "malformed chunk; expected a hexadecimal size, CRLF, data, CRLF",
	};

	ASSERT(error != FRAMING_OK);
	return messages[error];
}
