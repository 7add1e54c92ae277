/* server/http/reply.c: see reply.h. */
#include "server/http/reply.h"

#include <stdarg.h>
#include <stdio.h>
#include <string.h>

#include "base/assert.h"
#include "base/json.h"
#include "server/http/shared_text.h"

/* An error is no longer. */
#define ERROR_MAX 512u

void
reply_header(struct evhttp_request *request, const char *name, const char *value)
{
	/* evhttp refuses values with line ends. */
	(void)evhttp_add_header(evhttp_request_get_output_headers(request), name, value);
}

void
reply_body(struct evhttp_request *request, int status, const char *type, struct evbuffer *body)
{
	ASSERT(status >= 200 && status < 600);
	if (type != NULL)
		reply_header(request, "Content-Type", type);
	/* No browser takes a value of the cache for a page, and none keeps an answer. */
	reply_header(request, "X-Content-Type-Options", "nosniff");
	reply_header(request, "Cache-Control", "no-store");
	if (body != NULL && evhttp_request_get_command(request) == EVHTTP_REQ_HEAD) {
		char length[24];

		(void)snprintf(length, sizeof(length), "%zu", evbuffer_get_length(body));
		reply_header(request, "Content-Length", length);
		body = NULL;
	}
	evhttp_send_reply(request, status, NULL, body);
}

void
reply_text(struct evhttp_request *request, int status, const char *type, struct slice text)
{
	struct evbuffer *body = evbuffer_new();

	if (body != NULL)
		(void)evbuffer_add(body, text.ptr, text.len);
	reply_body(request, status, type, body);
	if (body != NULL)
		evbuffer_free(body);
}

void
reply_shared(struct evhttp_request *request, int status, const char *type, struct shared_text *text)
{
	struct evbuffer *body = evbuffer_new();

	if (body != NULL && text != NULL && shared_text_send(text, body))
		reply_body(request, status, type, body);
	else
		reply_error(request, HTTP_SERVUNAVAIL, "the server is too busy; try again later");
	if (body != NULL)
		evbuffer_free(body);
}

void
reply_error(struct evhttp_request *request, int status, const char *format, ...)
{
	char text[ERROR_MAX], json[JSON_TEXT_MAX(ERROR_MAX) + 32], *p = json;
	va_list ap;
	int n;

	va_start(ap, format);
	n = vsnprintf(text, sizeof(text), format, ap);
	va_end(ap);
	ASSERT(n > 0);
	p += snprintf(p, sizeof(json), "{\"error\": \"");
	p = json_text(p, slice_of(text, strlen(text)));
	memcpy(p, "\"}\n", 3);
	reply_text(request, status, REPLY_JSON, slice_of(json, (size_t)(p + 3 - json)));
}
