/* base/printable.c: see printable.h. */
#include "base/printable.h"

#include <ctype.h>
#include <stdint.h>
#include <stdio.h>
#include <string.h>

#include "base/key_name.h"
#include "base/utf8.h"

/* Characters that control a terminal, reorder a line or cannot be seen. */
static const struct {
	uint32_t first, last;
} hidden[] = {
    {0x00, 0x1f},
    {0x7f, 0xa0},
    {0xad, 0xad},
    {0x61c, 0x61c},
    {0x2000, 0x200f},
    {0x2028, 0x202f},
    {0x205f, 0x206f},
    {0xfeff, 0xfeff},
    {0xe0000, 0xe007f},
};

/* Returns the length of the first character of TEXT, or 0 if that must be escaped. */
static size_t
visible_length(struct slice text)
{
	const size_t len = utf8_length(text);
	uint32_t code = (unsigned char)text.ptr[0];

	if (len > 1)
		code &= 0xffu >> (len + 1);
	for (size_t i = 1; i < len; i++)
		code = code << 6 | ((unsigned char)text.ptr[i] & 0x3fu);
	for (size_t i = 0; i < sizeof(hidden) / sizeof(hidden[0]); i++)
		if (code >= hidden[i].first && code <= hidden[i].last)
			return 0;
	return len;
}

static bool
needs_quotes(struct slice text)
{
	/* Unquoted, such a text would pass for the quoted form of another one. */
	if (text.len >= 2 && memcmp(text.ptr, "$'", 2) == 0)
		return true;
	while (text.len > 0) {
		const size_t len = visible_length(text);

		if (len == 0)
			return true;
		slice_advance(&text, len);
	}
	return false;
}

static struct slice
quoted(char *out, struct slice text)
{
	char *p = mempcpy(out, "$'", 2);

	while (text.len > 0) {
		size_t len = visible_length(text);

		if (len == 0 || text.ptr[0] == '\'' || text.ptr[0] == '\\') {
			p += snprintf(p, sizeof("\\xff"), "\\x%02x", (unsigned char)text.ptr[0]);
			len = 1;
		} else {
			p = mempcpy(p, text.ptr, len);
		}
		slice_advance(&text, len);
	}
	*p++ = '\'';
	return slice_of(out, (size_t)(p - out));
}

struct slice
printable_write(char *out, struct slice bytes)
{
	if (needs_quotes(bytes))
		return quoted(out, bytes);
	if (bytes.len > 0)
		memcpy(out, bytes.ptr, bytes.len);
	return slice_of(out, bytes.len);
}

static int
hex_value(char digit)
{
	const int c = tolower((unsigned char)digit);

	return !isxdigit(c) ? -1 : isdigit(c) ? c - '0' : c - 'a' + 10;
}

/* Decodes ENCODED into OUT, which has three bytes for each byte of ENCODED. */
static struct slice
decode(char *out, struct slice encoded)
{
	const char *in = encoded.ptr;
	char *p = out;

	for (size_t i = 0; i < encoded.len; i++) {
		if (in[i] == '%' && i + 2 < encoded.len && hex_value(in[i + 1]) >= 0 &&
		    hex_value(in[i + 2]) >= 0) {
			*p++ = (char)(hex_value(in[i + 1]) * 16 + hex_value(in[i + 2]));
			i += 2;
		} else if (in[i] == '*') {
			p = mempcpy(p, "...", 3);
		} else {
			*p++ = in[i];
		}
	}
	return slice_of(out, (size_t)(p - out));
}

struct slice
printable_key(char *out, struct slice encoded)
{
	const struct slice name = decode(out + PRINTABLE_MAX(encoded.len), encoded);
	const struct key_parts key = key_name_parse(name);
	const bool quotes =
	    key.head.len == 0 ? name.len > 0 : memchr(key.head.ptr, ' ', key.head.len) != NULL;
	char *p = out;

	/* The bytes before the head leave room for the additions. */
	p += (quotes ? quoted(p, key.head) : printable_write(p, key.head)).len;
	if (key.tail_len > 0)
		p = mempcpy(p, "...", 3);
	if (key.db != 0)
		p += snprintf(p, sizeof(" (db 1023)"), " (db %u)", key.db % KEY_DATABASES);
	return slice_of(out, (size_t)(p - out));
}
