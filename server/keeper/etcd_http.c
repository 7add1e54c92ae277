/* server/keeper/etcd_http.c: see etcd_http.h. The client of libevent does the work. It must not be freed while it calls: so an answer is put
 * aside, and given on by an event of its own. */
#include "server/keeper/etcd_http.h"

#include <errno.h>
#include <event2/buffer.h>
#include <event2/bufferevent.h>
#include <event2/bufferevent_ssl.h>
#include <event2/event.h>
#include <event2/http.h>
#include <netdb.h>
#include <netinet/in.h>
#include <netinet/tcp.h>
#include <stdio.h>
#include <stdlib.h>
#include <string.h>

#include "base/assert.h"
#include "server/keeper/etcd_tls.h"

#define HEADERS_MAX ((ssize_t)16 << 10)

struct etcd_http {
	struct evhttp_connection *connection;
	struct event *finished; /* active when there is an answer to give on */
	etcd_replied *replied;
	void *context;
	char host[ETCD_HOST_MAX + 10]; /* with the port, as the header has it */
	bool asked, closed, patient;
	bool known; /* it has answered before */

	/* The answer. */
	int status;
	enum evhttp_request_error error;
	char trouble[200], place[200];
	struct evbuffer *body;
};

/* ---------------------------------------------------------------- answers */

/* REFUSED: the connection was not made; ERROR: what the system has said last. */
static const char *
reason_of(const struct etcd_http *h, const SSL *ssl, bool refused, int error)
{
	if (refused)
		return strerror(error == ETIMEDOUT ? ETIMEDOUT : ECONNREFUSED);
	if (error == EHOSTUNREACH || error == ENETUNREACH || error == ETIMEDOUT ||
	    error == EACCES || error == EPERM)
		return strerror(error);
	if (ssl != NULL && !SSL_is_init_finished(ssl))
		return "closed the connection during the TLS handshake; if it does not use TLS, use an http:// URL";
	if (h->error == EVREQ_HTTP_INVALID_HEADER || h->error == EVREQ_HTTP_DATA_TOO_LONG)
		return "sent a response that is too large or is not HTTP";
	return h->known ? "closed the connection"
			: "closed the connection immediately; if it uses TLS, use an https:// URL";
}

/* Says why there is no answer. */
static void
tell_trouble(struct etcd_http *h, bool refused, int error)
{
	struct bufferevent *stream = evhttp_connection_get_bufferevent(h->connection);
	const SSL *ssl = bufferevent_openssl_get_ssl(stream);

	h->patient = ssl != NULL &&
	    etcd_tls_trouble(
		ssl, bufferevent_get_openssl_error(stream), h->trouble, sizeof(h->trouble));
	if (!h->patient)
		(void)snprintf(
		    h->trouble, sizeof(h->trouble), "%s", reason_of(h, ssl, refused, error));
}

/* Comes before on_reply where a connection fails that was made. */
static void
on_error(enum evhttp_request_error error, void *http)
{
	struct etcd_http *h = http;

	h->error = error;
}

static void
on_reply(struct evhttp_request *request, void *http)
{
	int error = errno;
	struct etcd_http *h = http;
	const char *place;

	ASSERT(h->asked);
	h->status = request != NULL ? evhttp_request_get_response_code(request) : 0;
	if (h->status == 0) {
		tell_trouble(h, request != NULL, error);
	} else {
		h->known = true;
		place = evhttp_find_header(evhttp_request_get_input_headers(request), "Location");
		(void)snprintf(h->place, sizeof(h->place), "%s", place != NULL ? place : "");
		(void)evbuffer_add_buffer(h->body, evhttp_request_get_input_buffer(request));
	}
	event_active(h->finished, 0, 0);
}

/* The connection ends, maybe behind an answer that is still to come. */
static void
on_closed(struct evhttp_connection *connection, void *http)
{
	struct etcd_http *h = http;

	(void)connection;
	h->closed = true;
	if (!h->asked)
		event_active(h->finished, 0, 0);
}

/* Gives the answer on, whose memory lives on where the connection is freed meanwhile. */
static void
on_finished(evutil_socket_t fd, short what, void *http)
{
	struct etcd_http *h = http;
	struct evbuffer *body = h->body;
	char trouble[sizeof(h->trouble)], place[sizeof(h->place)];
	struct etcd_reply reply = {
	    .status = h->status, .trouble = trouble, .closed = h->closed, .patient = h->patient};

	(void)fd;
	(void)what;
	memcpy(trouble, h->trouble, sizeof(trouble));
	memcpy(place, h->place, sizeof(place));
	reply.place = place[0] != '\0' ? place : NULL;
	reply.body = slice_of((const char *)evbuffer_pullup(body, -1), evbuffer_get_length(body));
	h->asked = false;
	h->body = evbuffer_new();
	if (h->body == NULL)
		reply = (struct etcd_reply){
		    .trouble = "cannot be queried: out of memory", .closed = true};
	h->replied(h->context, &reply);
	evbuffer_free(body);
}

/* ---------------------------------------------------------------- requests */

static bool
make_request(struct etcd_http *h, const char *path, const char *token, struct slice body)
{
	struct evhttp_request *r = evhttp_request_new(on_reply, h);
	struct evkeyvalq *headers;

	if (r == NULL)
		return false;
	headers = evhttp_request_get_output_headers(r);
	evhttp_request_set_error_cb(r, on_error);
	if (evhttp_add_header(headers, "Host", h->host) != 0 ||
	    evhttp_add_header(headers, "Content-Type", "application/json") != 0 ||
	    (token[0] != '\0' && evhttp_add_header(headers, "Authorization", token) != 0) ||
	    evbuffer_add(evhttp_request_get_output_buffer(r), body.ptr, body.len) != 0) {
		evhttp_request_free(r);
		return false;
	}
	errno = 0;
	return evhttp_make_request(h->connection, r, EVHTTP_REQ_POST, path) == 0;
}

/* TLS writes a request in pieces. Without this the second one waits until the first was acknowledged, 40 ms. */
static void
send_at_once(struct etcd_http *h)
{
	int fd = bufferevent_getfd(evhttp_connection_get_bufferevent(h->connection)), on = 1;

	if (fd >= 0)
		(void)setsockopt(fd, IPPROTO_TCP, TCP_NODELAY, &on, sizeof(on));
}

void
etcd_http_post(struct etcd_http *h, const char *path, const char *token, struct slice body)
{
	ASSERT(!h->asked);
	h->asked = true;
	h->status = 0;
	h->patient = false;
	h->error = EVREQ_HTTP_EOF;
	h->trouble[0] = h->place[0] = '\0';
	/* The connection may have ended in this turn of the event loop, before on_finished has run. */
	if (h->closed) {
		errno = ECONNRESET;
	} else if (make_request(h, path, token, body)) {
		send_at_once(h);
		return;
	}
	(void)snprintf(h->trouble, sizeof(h->trouble), "cannot be queried: %s", strerror(errno));
	event_active(h->finished, 0, 0);
}

/* ---------------------------------------------------------------- life */

/* Takes over SSL. */
static struct bufferevent *
stream_new(struct event_base *base, SSL *ssl)
{
	struct bufferevent *stream;

	if (ssl == NULL)
		return bufferevent_socket_new(base, -1, BEV_OPT_CLOSE_ON_FREE);
	stream = bufferevent_openssl_socket_new(base, -1, ssl, BUFFEREVENT_SSL_CONNECTING,
	    BEV_OPT_CLOSE_ON_FREE | BEV_OPT_DEFER_CALLBACKS);
	if (stream == NULL)
		SSL_free(ssl);
	return stream;
}

static struct evhttp_connection *
connection_new(
    struct event_base *base, const struct resolved_address *address, uint16_t port, SSL *ssl)
{
	struct bufferevent *stream = stream_new(base, ssl);
	struct evhttp_connection *c = NULL;
	char host[NI_MAXHOST];

	if (stream != NULL &&
	    getnameinfo((const struct sockaddr *)&address->address, address->len, host,
		sizeof(host), NULL, 0, NI_NUMERICHOST) == 0)
		c = evhttp_connection_base_bufferevent_new(base, NULL, stream, host, port);
	if (c == NULL && stream != NULL)
		bufferevent_free(stream);
	if (c == NULL)
		return NULL;
	evhttp_connection_set_max_body_size(c, (ssize_t)ETCD_BODY_MAX);
	evhttp_connection_set_max_headers_size(c, HEADERS_MAX);
	return c;
}

struct etcd_http *
etcd_http_new(struct event_base *base, const struct etcd_url *url,
    const struct resolved_address *address, SSL *ssl, etcd_replied *replied, void *context)
{
	struct etcd_http *h = calloc(1, sizeof(*h));
	bool brackets = strchr(url->host, ':') != NULL;

	if (h == NULL) {
		SSL_free(ssl);
		return NULL;
	}
	h->replied = replied;
	h->context = context;
	(void)snprintf(h->host, sizeof(h->host), "%s%s%s:%u", brackets ? "[" : "", url->host,
	    brackets ? "]" : "", url->port);
	h->connection = connection_new(base, address, url->port, ssl);
	if (h->connection != NULL)
		evhttp_connection_set_closecb(h->connection, on_closed, h);
	h->finished = event_new(base, -1, 0, on_finished, h);
	h->body = evbuffer_new();
	if (h->connection == NULL || h->finished == NULL || h->body == NULL)
		etcd_http_free(&h);
	return h;
}

void
etcd_http_free(struct etcd_http **http)
{
	struct etcd_http *h = *http;

	*http = NULL;
	if (h == NULL)
		return;
	if (h->connection != NULL)
		evhttp_connection_free(h->connection);
	if (h->finished != NULL)
		event_free(h->finished);
	if (h->body != NULL)
		evbuffer_free(h->body);
	free(h);
}
