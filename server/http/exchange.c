/* server/http/exchange.c: see exchange.h.
 *
 * evhttp frees a request with its connection, and says so to who has asked for it (closecb). It ends the process when bytes arrive on a
 * connection that has a whole request and no answer yet (event_errx in evhttp_read_cb, libevent 2.1): so nothing is read meanwhile. */
#include "server/http/exchange.h"

#include <event2/bufferevent.h>
#include <stdlib.h>
#include <sys/eventfd.h>
#include <unistd.h>

#include "base/assert.h"
#include "server/core/logins.h"
#include "server/core/server.h"
#include "server/http/impl.h"
#include "server/http/inside.h"
#include "server/http/reply.h"

#define LOGIN_TIMEOUT 10 /* seconds */

struct exchange {
	struct http_site *site;
	struct evhttp_request *request;
	struct inside *inside; /* the question, or NULL */
	exchange_answer *answer;
	struct event *timer; /* or NULL */
	exchange_again *again;
	uint64_t note;
	struct login *login; /* or NULL */
	int login_fd;        /* its eventfd, or -1 */
	exchange_checked *checked;
};

void
exchange_suspend(struct evhttp_request *request, exchange_gone *gone, void *context)
{
	struct evhttp_connection *connection = evhttp_request_get_connection(request);

	(void)bufferevent_disable(evhttp_connection_get_bufferevent(connection), EV_READ);
	evhttp_connection_set_closecb(connection, gone, context);
}

struct evhttp_request *
exchange_resume(struct evhttp_request *request)
{
	evhttp_connection_set_closecb(evhttp_request_get_connection(request), NULL, NULL);
	return request;
}

static void
release(struct exchange *x)
{
	if (x->inside != NULL)
		inside_cancel(&x->inside);
	if (x->timer != NULL)
		event_free(x->timer);
	if (x->login != NULL)
		(void)login_end(&x->login);
	if (x->login_fd >= 0)
		(void)close(x->login_fd);
	free(x);
}

/* The client has gone, or the server ends. */
static void
on_close(struct evhttp_connection *connection, void *exchange)
{
	(void)connection;
	release(exchange);
}

/* Returns an exchange for REQUEST; NULL where memory is out. */
static struct exchange *
begin(struct http_site *site, struct evhttp_request *request)
{
	struct exchange *x = calloc(1, sizeof(*x));

	if (x == NULL)
		return NULL;
	x->site = site;
	x->request = request;
	x->login_fd = -1;
	exchange_suspend(request, on_close, x);
	return x;
}

/* Ends X, whose request is to be answered; returns that. */
static struct evhttp_request *
end(struct exchange *x)
{
	struct evhttp_request *request = exchange_resume(x->request);

	release(x);
	return request;
}

static void
refuse(struct evhttp_request *request)
{
	reply_error(request, HTTP_SERVUNAVAIL, "the server is too busy; try again later");
}

/* ---------------------------------------------------------------- a question */

static void
on_answer(void *exchange, struct evbuffer *answer)
{
	struct exchange *x = exchange;
	struct http_site *site = x->site;
	exchange_answer *tell = x->answer;
	struct evhttp_request *request;

	ASSERT(x->inside != NULL && x->timer == NULL);
	x->inside = NULL;
	request = end(x);
	if (answer != NULL)
		tell(site, request, answer);
	else
		refuse(request);
}

void
exchange_begin(struct http_site *site, struct evhttp_request *request, enum protocol protocol,
    struct evbuffer *question, exchange_answer *answer)
{
	struct evhttp_connection *connection = evhttp_request_get_connection(request);
	struct exchange *x = begin(site, request);
	struct endpoint client = {0};

	if (x == NULL) {
		refuse(request);
		return;
	}
	if (protocol == PROTOCOL_REST && connection != NULL)
		endpoint_of(
		    bufferevent_getfd(evhttp_connection_get_bufferevent(connection)), &client);
	x->answer = answer;
	x->inside = inside_ask(
	    site->base, site->server, site->user, client, protocol, question, on_answer, x);
	if (x->inside == NULL)
		refuse(end(x));
}

/* ---------------------------------------------------------------- a login */

static void
on_checked(evutil_socket_t fd, short what, void *exchange)
{
	struct exchange *x = exchange;
	struct http_site *site = x->site;
	exchange_checked *checked = x->checked;
	const enum login_answer answer = login_end(&x->login);

	(void)fd;
	(void)what;
	if (answer == LOGIN_NEW)
		refuse(end(x));
	else
		checked(site, end(x), answer == LOGIN_RIGHT);
}

void
exchange_log_in(struct http_site *site, struct evhttp_request *request, struct slice name,
    struct slice password, exchange_checked *checked)
{
	const struct timeval timeout = {LOGIN_TIMEOUT, 0};
	struct exchange *x = begin(site, request);

	if (x == NULL) {
		refuse(request);
		return;
	}
	x->checked = checked;
	if ((x->login_fd = eventfd(0, EFD_NONBLOCK | EFD_CLOEXEC)) >= 0)
		x->timer = event_new(site->base, x->login_fd, EV_READ, on_checked, x);
	if (x->timer != NULL && event_add(x->timer, &timeout) == 0)
		x->login = logins_begin(site->server->logins, name, password, x->login_fd);
	if (x->login == NULL)
		refuse(end(x));
}

/* ---------------------------------------------------------------- a pause */

static void
on_time(evutil_socket_t fd, short what, void *exchange)
{
	struct exchange *x = exchange;
	struct http_site *site = x->site;
	exchange_again *again = x->again;
	uint64_t note = x->note;

	(void)fd;
	(void)what;
	again(site, end(x), note);
}

void
exchange_wait(struct http_site *site, struct evhttp_request *request, int milliseconds,
    exchange_again *again, uint64_t note)
{
	const struct timeval pause = {milliseconds / 1000, milliseconds % 1000 * 1000};
	struct exchange *x = begin(site, request);

	ASSERT(milliseconds > 0);
	if (x == NULL) {
		refuse(request);
		return;
	}
	x->again = again;
	x->note = note;
	x->timer = event_new(site->base, -1, 0, on_time, x);
	if (x->timer == NULL || event_add(x->timer, &pause) != 0)
		refuse(end(x));
}

void
exchange_ask(struct http_site *site, struct evhttp_request *request, enum protocol protocol,
    struct slice question, exchange_answer *answer)
{
	struct evbuffer *copy = evbuffer_new();

	if (copy == NULL || evbuffer_add(copy, question.ptr, question.len) != 0)
		reply_error(request, HTTP_SERVUNAVAIL, "the server is out of memory");
	else
		exchange_begin(site, request, protocol, copy, answer);
	if (copy != NULL)
		evbuffer_free(copy);
}
