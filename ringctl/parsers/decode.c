/* ringctl/parsers/decode.c: see decode.h. */
#include "ringctl/parsers/decode.h"

#include <ctype.h>
#include <openssl/crypto.h>
#include <openssl/evp.h>

/* Takes two hex digits off the front of TEXT. Returns their value, or -1. */
static int
take_hex_byte(struct slice *text)
{
	int high, low;

	if (text->len < 2)
		return -1;
	high = OPENSSL_hexchar2int((unsigned char)text->ptr[0]);
	low = OPENSSL_hexchar2int((unsigned char)text->ptr[1]);
	slice_advance(text, 2);
	return high < 0 || low < 0 ? -1 : high * 16 + low;
}

bool
decode_percent(struct slice text, char *out, size_t size, struct slice *decoded)
{
	size_t len = 0;

	while (text.len > 0) {
		int byte = (unsigned char)text.ptr[0];

		slice_advance(&text, 1);
		if (byte == '%')
			byte = take_hex_byte(&text);
		if (byte < 0 || len == size)
			return false;
		out[len++] = (char)byte;
	}
	*decoded = slice_of(out, len);
	return true;
}

/* Copies the digits of TEXT to OUT, in the standard alphabet, and counts them. */
static bool
collect_digits(struct slice text, char *out, size_t *count)
{
	size_t padding = 0;

	*count = 0;
	for (size_t i = 0; i < text.len; i++) {
		const char c = text.ptr[i];

		if (byte_is_space(c))
			continue;
		if (c == '=')
			padding++;
		else if (padding == 0 && (c == '+' || c == '-'))
			out[(*count)++] = '+';
		else if (padding == 0 && (c == '/' || c == '_'))
			out[(*count)++] = '/';
		else if (padding == 0 && isalnum((unsigned char)c))
			out[(*count)++] = c;
		else
			return false;
	}
	return *count % 4 != 1 && (padding == 0 || padding == (4 - *count % 4) % 4);
}

/* OpenSSL alone would accept '=' anywhere, and counts the padding as decoded bytes. */
bool
decode_base64(struct slice text, char *out, struct slice *decoded)
{
	size_t count;

	if (!collect_digits(text, out, &count))
		return false;
	*decoded = slice_of(out, count / 4 * 3 + count % 4 * 3 / 4);
	while (count % 4 != 0)
		out[count++] = '=';
	return count == 0 ||
	    EVP_DecodeBlock((unsigned char *)out, (const unsigned char *)out, (int)count) >= 0;
}
