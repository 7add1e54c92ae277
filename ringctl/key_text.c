/* ringctl/key_text.c: see key_text.h. */
#include "ringctl/key_text.h"

#include <openssl/evp.h>
#include <stdlib.h>

#include "base/printable.h"
#include "ringctl/ringctl.h"

json_t *
printable_text(struct slice bytes)
{
	char *out = allocated(malloc(PRINTABLE_MAX(bytes.len)));
	json_t *text = json_stringn(out, printable_write(out, bytes).len);

	free(out);
	return text;
}

json_t *
key_text(const char *encoded)
{
	json_t *text;
	char *out;

	if (encoded == NULL)
		return json_null();
	out = allocated(malloc(PRINTABLE_KEY_MAX(strlen(encoded))));
	text = json_stringn(out, printable_key(out, slice_of_string(encoded)).len);
	free(out);
	return text;
}

bool
key_needs_base64(struct slice key)
{
	for (size_t i = 0; i < key.len; i++)
		if (key.ptr[i] == '\0' || byte_is_space(key.ptr[i]))
			return true;
	return false;
}

struct slice
key_for_meta(char text[KEY_META_MAX], struct slice key)
{
	size_t len;

	if (!key_needs_base64(key))
		return key;
	ASSERT(key.len <= KEY_BASE64_MAX);
	len = (size_t)EVP_EncodeBlock(
	    (unsigned char *)text, (const unsigned char *)key.ptr, (int)key.len);
	text[len++] = ' ';
	text[len++] = 'b';
	return slice_of(text, len);
}
