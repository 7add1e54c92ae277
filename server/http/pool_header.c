/* server/http/pool_header.c: the header X-Pool, which stands for the prefix of a pool.
 *
 * The prefix is written into the request's path, and the header is removed. So permissions, the
 * audit log and a request that begins anew after a password check all see the same full key. */
#include <event2/keyvalq_struct.h>
#include <stdlib.h>
#include <string.h>

#include "base/buffer.h"
#include "server/core/server.h"
#include "server/http/impl.h"
#include "server/http/reply.h"
#include "slab/quota.h"

#define HEADER "X-Pool"

/* False if memory is out. */
static bool
insert_prefix(struct evhttp_request *request, const struct quota_pool *pool, const char **rest)
{
	struct evhttp_uri *uri =
	    (struct evhttp_uri *)(uintptr_t)evhttp_request_get_evhttp_uri(request);
	const char *old = evhttp_uri_get_path(uri);
	const size_t route_len = (size_t)(*rest - old);
	char *prefix = evhttp_uriencode(pool->prefix, (ev_ssize_t)pool->prefix_len, 0);
	struct buffer path = {0};
	bool done;

	if (prefix == NULL)
		return false;
	buffer_append(&path, slice_of(old, route_len));
	buffer_append(&path, slice_of_string(prefix));
	buffer_append(&path, slice_of(*rest, strlen(*rest) + 1));
	done = !path.failed && evhttp_uri_set_path(uri, path.data) == 0;
	if (done)
		*rest = evhttp_uri_get_path(uri) + route_len;
	buffer_fini(&path);
	free(prefix);
	return done;
}

static unsigned
count_headers(const struct evkeyvalq *headers)
{
	const struct evkeyval *header;
	unsigned count = 0;

	TAILQ_FOREACH(header, headers, next)
		count += strcasecmp(header->key, HEADER) == 0;
	return count;
}

/* Only a client that may list the pools learns that NAME is not one of them. */
static void
refuse(struct http_site *site, struct evhttp_request *request, const char *name)
{
	if (!access_allows(site, request, ACCESS_CLIENT, ""))
		return;
	if (count_headers(evhttp_request_get_input_headers(request)) > 1)
		reply_error(request, HTTP_BADREQUEST, "send only one " HEADER " header");
	else
		reply_error(request, HTTP_BADREQUEST,
		    HEADER ": no pool is named '%.64s'; see ringctl pools list", name);
}

bool
pool_header_apply(struct http_site *site, struct evhttp_request *request, const char **rest)
{
	struct evkeyvalq *headers = evhttp_request_get_input_headers(request);
	const char *name = evhttp_find_header(headers, HEADER);
	const struct quota_pool *pool;
	struct quota_table table;

	if (evhttp_find_header(evhttp_request_get_output_headers(request), "Vary") == NULL)
		reply_header(request, "Vary", HEADER);
	if (name == NULL)
		return true;
	(void)quota_installed(site->server->store, &table);
	pool = quota_table_find(&table, slice_of_string(name));
	if (pool == NULL || count_headers(headers) > 1) {
		refuse(site, request, name);
		return false;
	}
	(void)evhttp_remove_header(headers, HEADER);
	if (pool->prefix_len == 0 || insert_prefix(request, pool, rest))
		return true;
	reply_error(request, HTTP_SERVUNAVAIL, "the server is out of memory");
	return false;
}
