/* ringctl/parsers/client_url.h: a URL as an application has it: that of url.h, with any query.
 *
 * Parameters that do not say how to connect, such as the size of a connection pool, are skipped.
 * Pure: any thread. */
#ifndef RINGCTL_PARSERS_CLIENT_URL_H
#define RINGCTL_PARSERS_CLIENT_URL_H

#include <limits.h>

#include "ringctl/parsers/url.h"

struct client_url {
	struct url url; /* its login has a name if and only if it has a password */
	bool tls;       /* by the scheme or by a parameter */
	char ca[PATH_MAX], cert[PATH_MAX], key[PATH_MAX]; /* empty if absent */
};

/* Whether TEXT was meant as a URL or has a login, so that no message may quote it. */
bool client_url_is_meant(struct slice text);

/* Like url_parse. As for redis-cli, a login without a colon is the password of "default". */
const char *client_url_parse(struct slice text, struct client_url *c);

#endif
