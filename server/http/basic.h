/* server/http/basic.h: parses the credentials of HTTP Basic authentication (RFC 7617). */
#ifndef SERVER_HTTP_BASIC_H
#define SERVER_HTTP_BASIC_H

#include <stdbool.h>

#include "auth/users.h"
#include "base/slice.h"
#include "proto/base64.h"

/* Length of the longest name, a colon and the longest password, in base64. */
#define BASIC_ENCODED_MAX BASE64_ENCODED_LEN(2 * USER_TEXT_MAX + 1)

struct basic_login {
	struct slice name, password;  /* they point into TEXT */
	char text[BASIC_ENCODED_MAX]; /* base64_decode requires as much room as its input */
};

/* Parses VALUE, the value of an Authorization header. Returns false, with an empty name and
 * password, if VALUE has another scheme or holds credentials that no user can have. */
bool basic_parse(struct basic_login *login, struct slice value);

#endif
