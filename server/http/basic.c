/* server/http/basic.c: see basic.h. */
#include "server/http/basic.h"

#include <string.h>
#include <strings.h>

bool
basic_parse(struct basic_login *login, struct slice value)
{
	const struct slice scheme = SLICE_LITERAL("Basic ");
	struct slice name, password;
	const char *colon;
	size_t len;

	login->name = login->password = slice_of("", 0);
	if (value.len < scheme.len || strncasecmp(value.ptr, scheme.ptr, scheme.len) != 0)
		return false;
	slice_advance(&value, scheme.len);
	while (value.len > 0 && value.ptr[0] == ' ')
		slice_advance(&value, 1);
	if (value.len > sizeof(login->text))
		return false;
	len = base64_decode(login->text, value);
	colon = memchr(login->text, ':', len);
	if (colon == NULL)
		return false;
	name = slice_of(login->text, (size_t)(colon - login->text));
	password = slice_of(colon + 1, len - name.len - 1);
	/* No user has a space in its name. */
	if (name.len == 0 || name.len > USER_TEXT_MAX || password.len > USER_TEXT_MAX ||
	    memchr(name.ptr, ' ', name.len) != NULL)
		return false;
	login->name = name;
	login->password = password;
	return true;
}
