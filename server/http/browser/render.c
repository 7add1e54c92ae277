/* server/http/browser/render.c: see render.h. */
#include "server/http/browser/render.h"

#include <assert.h>
#include <ctype.h>

#include "base/key_name.h"
#include "base/printable.h"
#include "base/utf8.h"
#include "proto/base64.h"

#define KEY_TEXT_BYTES 256u
#define CHARACTER_MAX  4u /* bytes */

/* For one encoded key or string. Only the HTTP thread uses it. */
static char encoded[3 * KEY_BYTES_MAX];

static_assert(KEY_BYTES_MAX == EXCERPT_BYTES, "an excerpt cuts no key, and has no longer string");

/* Returns how many of the first BYTES are UTF-8. */
static size_t
text_length(struct slice bytes)
{
	struct slice rest = bytes;
	size_t len;

	while (rest.len > 0 && (len = utf8_length(rest)) > 0)
		slice_advance(&rest, len);
	return bytes.len - rest.len;
}

struct slice
render_whole_characters(struct slice bytes)
{
	const size_t len = text_length(bytes);

	return bytes.len - len < CHARACTER_MAX ? slice_of(bytes.ptr, len) : bytes;
}

static struct slice
uri_encoded(struct slice key)
{
	static const char digits[] = "0123456789ABCDEF", plain[] = "-._~";
	size_t n = 0;

	ASSERT(key.len <= KEY_BYTES_MAX);
	for (size_t i = 0; i < key.len; i++) {
		const unsigned char byte = (unsigned char)key.ptr[i];

		if (isalnum(byte) || memchr(plain, byte, sizeof(plain) - 1) != NULL) {
			encoded[n++] = key.ptr[i];
		} else {
			encoded[n++] = '%';
			encoded[n++] = digits[byte / 16];
			encoded[n++] = digits[byte % 16];
		}
	}
	return slice_of(encoded, n);
}

void
render_key(struct json *j, struct slice key)
{
	const bool is_cut = key.len > KEY_TEXT_BYTES;
	size_t len;

	json_put_string(j, "key", uri_encoded(key));
	if (is_cut)
		key = render_whole_characters(slice_of(key.ptr, KEY_TEXT_BYTES));
	len = printable_write(encoded, key).len;
	if (is_cut)
		len += (size_t)snprintf(encoded + len, sizeof(encoded) - len, "...");
	json_put_string(j, "key_text", slice_of(encoded, len));
}

void
render_integer(struct json *j, const char *name, struct excerpt_part reply)
{
	if (reply.type == ':')
		json_member(j, slice_of_string(name), reply.text, false);
	else
		json_put_null(j, name);
}

void
render_string(struct json *j, const char *name, struct excerpt_part string)
{
	const bool is_cut = string.number > (int64_t)string.text.len;
	const struct slice bytes = is_cut ? render_whole_characters(string.text) : string.text;

	ASSERT(bytes.len <= EXCERPT_BYTES);
	json_open(j, name, '{');
	if (text_length(bytes) == bytes.len)
		json_put_string(j, "text", bytes);
	else
		json_put_string(j, "base64",
		    slice_of(encoded, (size_t)(base64_encode(encoded, bytes) - encoded)));
	json_put_number(j, "length", (uint64_t)string.number);
	if (is_cut)
		json_put_flag(j, "cut", true);
	json_close(j, '}');
}
