/* server/http/prefixes.c: DELETE /v1/prefixes/{prefix}, which is flush_prefix. */
#include <stdlib.h>
#include <string.h>

#include "base/atomics.h"
#include "proto/rest.h"
#include "server/core/server.h"
#include "server/http/exchange.h"
#include "server/http/impl.h"
#include "server/http/reply.h"
#include "server/settings/settings.h"

/* Takes PREFIX, which is written as in a URI. False if it is empty or too long. */
static bool
take_prefix(struct rest_request *wish, const char *prefix)
{
	size_t len = 0;
	char *decoded = evhttp_uridecode(prefix, 0, &len);
	const bool fits = decoded != NULL && len > 0 && len <= PROTO_PREFIX_MAX;

	if (fits) {
		wish->key_len = (uint8_t)len;
		memcpy(wish->key, decoded, len);
	}
	free(decoded);
	return fits;
}

static void
on_answer(struct http_site *site UNUSED, struct evhttp_request *request, struct evbuffer *answer)
{
	char head[REST_HEAD] = {0};

	(void)evbuffer_remove(answer, head, REST_HEAD);
	if (rest_read_reply(head).status == REST_OK)
		reply_body(request, HTTP_NOCONTENT, NULL, NULL);
	else
		reply_error(request,
		    rest_read_reply(head).status == REST_FORBIDDEN ? REPLY_FORBIDDEN
								   : HTTP_SERVUNAVAIL,
		    "%.*s", (int)evbuffer_get_length(answer),
		    (const char *)evbuffer_pullup(answer, -1));
}

static void
ask(struct http_site *site, struct evhttp_request *request, const struct rest_request *wish)
{
	char bytes[REST_HEAD + PROTO_KEY_MAX];
	const size_t len = (size_t)(rest_write_request(bytes, wish) - bytes);

	exchange_ask(site, request, PROTOCOL_REST, slice_of(bytes, len), on_answer);
}

/* An unescaped "?" or "#" would shorten the prefix, and so flush more than the client meant. */
void
prefixes_answer(struct http_site *site, struct evhttp_request *request, const char *prefix)
{
	struct rest_request wish = {.op = OP_REST_FLUSH_PREFIX};

	if (!load_relaxed(&site->server->settings->flush_enabled))
		reply_error(request, REPLY_FORBIDDEN, "flushing is disabled on this server (-F)");
	else if (strpbrk(evhttp_request_get_uri(request), "?#") != NULL)
		reply_error(request, HTTP_BADREQUEST,
		    "this route takes no query; write ? as %%3F and # as %%23 in a prefix");
	else if (!take_prefix(&wish, prefix))
		reply_error(request, HTTP_BADREQUEST, "a prefix must be 1 to %u bytes long",
		    PROTO_PREFIX_MAX);
	else
		ask(site, request, &wish);
}
