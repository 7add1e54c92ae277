/* server/http/session.c: see session.h. */
#include "server/http/session.h"

#include <event2/buffer.h>
#include <event2/http_struct.h>
#include <event2/keyvalq_struct.h>
#include <string.h>
#include <strings.h>

#include "base/assert.h"
#include "server/core/clock.h"
#include "server/http/reply.h"

/* Seconds between two requests: longer than a scrape interval of one minute. */
#define IDLE_MAX 75

/* A client certificate is checked only in the handshake, so a connection must not live for ever. */
#define LIFETIME_MS (10u * 60 * 1000)

void
session_init(struct session *s, struct bufferevent *io)
{
	*s = (struct session){.io = io, .deadline = monotonic_ms() + LIFETIME_MS};
}

static void
set_idle(struct session *s, bool idle)
{
	const struct timeval timeout = {idle ? IDLE_MAX : SESSION_STALL_MAX, 0};

	if (s->idle != idle)
		(void)bufferevent_set_timeouts(s->io, &timeout, &timeout);
	s->idle = idle;
}

/* ---------------------------------------------------------------- input */

/* Scans the last COUNT bytes of INPUT. Returns how many of them remain after an error. */
static size_t
scan(struct framing *framing, struct evbuffer *input, size_t count)
{
	while (count > 0 && framing->error == FRAMING_OK) {
		struct evbuffer_iovec piece;
		struct evbuffer_ptr at;

		ASSERT(evbuffer_ptr_set(
			   input, &at, evbuffer_get_length(input) - count, EVBUFFER_PTR_SET) == 0);
		ASSERT(evbuffer_peek(input, -1, &at, &piece, 1) > 0 && piece.iov_len <= count);
		count -= framing_scan(framing, piece.iov_base, piece.iov_len);
	}
	return count;
}

/* Replaces the last COUNT bytes of INPUT with a final chunk, so that evhttp delivers the malformed
 * request. It would otherwise wait for more, or answer 413. */
static void
end_chunks(struct evbuffer *input, size_t count)
{
	static const char last[] = "0\r\n\r\n";
	struct evbuffer *kept = evbuffer_new();

	if (kept == NULL)
		return;
	(void)evbuffer_remove_buffer(input, kept, evbuffer_get_length(input) - count);
	(void)evbuffer_drain(input, count);
	(void)evbuffer_add(kept, last, sizeof(last) - 1);
	(void)evbuffer_add_buffer(input, kept);
	evbuffer_free(kept);
}

/* Empty lines may precede a request (RFC 9112, section 2.2), but evhttp rejects them. */
static void
skip_empty_lines(struct evbuffer *input)
{
	char byte;

	while (evbuffer_copyout(input, &byte, 1) == 1 && (byte == '\r' || byte == '\n'))
		(void)evbuffer_drain(input, 1);
}

void
session_received(struct session *s, size_t count)
{
	struct evbuffer *input = bufferevent_get_input(s->io);
	struct framing *f = &s->framing;
	const bool is_first = f->requests == s->started && f->part == FRAMING_REQUEST_LINE;

	if (f->error != FRAMING_OK)
		return;
	set_idle(s, false);
	count = scan(f, input, count) + f->line_len;
	/* evhttp consumes only whole lines, so the faulty line is still in the buffer. */
	if (f->error == FRAMING_BAD_CHUNK && count <= evbuffer_get_length(input))
		end_chunks(input, count);
	if (is_first)
		skip_empty_lines(input);
}

/* ---------------------------------------------------------------- requests */

static bool
has_close_option(const char *options)
{
	while (*(options += strspn(options, ", ")) != '\0') {
		const size_t len = strcspn(options, ", ");

		if (len == 5 && strncasecmp(options, "close", len) == 0)
			return true;
		options += len;
	}
	return false;
}

static bool
asks_to_close(const struct evkeyvalq *headers)
{
	for (const struct evkeyval *field = headers->tqh_first; field != NULL;
	     field = field->next.tqe_next)
		if (strcasecmp(field->key, "Connection") == 0 && has_close_option(field->value))
			return true;
	return false;
}

/* Whether the next bytes of the connection are certain to be a new request. */
static bool
has_clear_end(struct evhttp_request *request)
{
	const struct evkeyvalq *headers = evhttp_request_get_input_headers(request);
	const char *length = evhttp_find_header(headers, "Content-Length");

	/* HTTP/1.0 has no chunks. evhttp reads no body for HEAD, TRACE and unknown methods. */
	if (evhttp_find_header(headers, "Transfer-Encoding") != NULL)
		return request->chunked && request->minor > 0;
	return length == NULL || length[strspn(length, "0")] == '\0' || request->body_size > 0;
}

static void
on_sent(struct evhttp_request *request, void *session)
{
	struct session *s = session;

	(void)request;
	set_idle(s, evbuffer_get_length(bufferevent_get_input(s->io)) == 0);
}

/* evhttp exits the process if its read callback runs while a request awaits its response, which a
 * deferred callback can cause. Sending the response restores the callback. */
static void
pause_reading(struct bufferevent *io)
{
	bufferevent_data_cb on_write;
	bufferevent_event_cb on_event;
	void *context;

	bufferevent_getcb(io, NULL, &on_write, &on_event, &context);
	bufferevent_setcb(io, NULL, on_write, on_event, context);
}

bool
session_begin_request(struct session *s, struct evhttp_request *request, bool reusable)
{
	const enum framing_error error =
	    s->started++ >= s->framing.requests ? s->framing.error : FRAMING_OK;

	pause_reading(s->io);
	if (error != FRAMING_OK || !reusable || monotonic_ms() > s->deadline ||
	    asks_to_close(evhttp_request_get_input_headers(request)) || !has_clear_end(request))
		reply_header(request, "Connection", "close");
	if (error != FRAMING_OK) {
		reply_error(request,
		    error == FRAMING_BAD_CODING ? HTTP_NOTIMPLEMENTED : HTTP_BADREQUEST, "%s",
		    framing_message(error));
		return false;
	}
	skip_empty_lines(bufferevent_get_input(s->io));
	evhttp_request_set_on_complete_cb(request, on_sent, s);
	return true;
}
