/* proto/escape.c: see escape.h. */
#include "proto/escape.h"
#include "base/number.h"

/* Whether CH stands for itself: the unreserved characters of RFC 3986, section 2.3. */
static bool
is_plain(unsigned char ch)
{
	return (ch >= 'a' && ch <= 'z') || (ch >= 'A' && ch <= 'Z') || (ch >= '0' && ch <= '9') ||
	    ch == '-' || ch == '.' || ch == '_' || ch == '~';
}

char *
escape_key(char *p, struct slice key)
{
	static const char digits[] = "0123456789ABCDEF";

	for (size_t i = 0; i < key.len; i++) {
		unsigned char ch = (unsigned char)key.ptr[i];

		if (is_plain(ch)) {
			*p++ = (char)ch;
			continue;
		}
		*p++ = '%';
		*p++ = digits[ch >> 4];
		*p++ = digits[ch & 15];
	}
	return p;
}

size_t
unescape_key(char *key, size_t room, struct slice text)
{
	size_t len = 0;

	while (text.len > 0 && len < room) {
		const bool escaped = text.ptr[0] == '%';

		if (escaped &&
		    (text.len < 3 || number_hex_digit(text.ptr[1]) < 0 ||
			number_hex_digit(text.ptr[2]) < 0))
			return 0;
		key[len++] = escaped
		    ? (char)(number_hex_digit(text.ptr[1]) * 16 + number_hex_digit(text.ptr[2]))
		    : text.ptr[0];
		slice_advance(&text, escaped ? 3 : 1);
	}
	return text.len == 0 ? len : 0;
}
