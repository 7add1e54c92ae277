/* server/http/browser/query.h: the parameters of a request, as in db=3&key=a%00b. Values may be any
 * bytes, which libevent's parser cuts at the first zero. */
#ifndef SERVER_HTTP_BROWSER_QUERY_H
#define SERVER_HTTP_BROWSER_QUERY_H

#include "base/slice.h"

enum query_name {
	QUERY_DB,
	QUERY_CURSOR,
	QUERY_MATCH,
	QUERY_TYPE,
	QUERY_KEY,
	QUERY_LARGE,
	QUERY_NAMES
};

#define QUERY_CURSOR_MAX 41u /* bytes of a stream's ID */
#define QUERY_ERROR_MAX  160u

struct query {
	struct slice values[QUERY_NAMES]; /* ptr is NULL if the parameter is absent */
	char error[QUERY_ERROR_MAX];
};

/* Decodes the LEN bytes of TEXT in place, and points Q into them. ACCEPTED has a bit for each
 * enum query_name. Returns false with the reason in q->error. */
bool query_parse(struct query *q, char *text, size_t len, unsigned accepted);

/* Returns the parameter NAME, or FALLBACK if it is absent or empty. */
struct slice query_value_or(const struct query *q, enum query_name name, const char *fallback);

#endif
