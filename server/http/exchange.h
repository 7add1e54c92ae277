/* server/http/exchange.h: a request that is answered when a worker has answered a question (inside.h). Meanwhile the client may go away, which
 * ends it.
 */
#ifndef SERVER_HTTP_EXCHANGE_H
#define SERVER_HTTP_EXCHANGE_H

#include <event2/buffer.h>
#include <event2/event.h>
#include <event2/http.h>
#include <stdint.h>

#include "base/slice.h"
#include "proto/command.h"

struct http_site;

/* Answers REQUEST by ANSWER, which is that of a worker. */
typedef void exchange_answer(
    struct http_site *site, struct evhttp_request *request, struct evbuffer *answer);

/* Has a worker answer QUESTION, one command in PROTOCOL, and then calls ANSWER. Where no worker answers, REQUEST gets an error. */
void exchange_begin(struct http_site *site, struct evhttp_request *request, enum protocol protocol,
    struct evbuffer *question, exchange_answer *answer);

/* The same for a QUESTION in memory, which is copied. */
void exchange_ask(struct http_site *site, struct evhttp_request *request, enum protocol protocol,
    struct slice question, exchange_answer *answer);

/* Has the password hashed (logins_begin), and then calls CHECKED. If that takes too long, REQUEST
 * gets an error. */
typedef void exchange_checked(struct http_site *site, struct evhttp_request *request, bool right);
void exchange_log_in(struct http_site *site, struct evhttp_request *request, struct slice name,
    struct slice password, exchange_checked *checked);

/* Calls AGAIN with NOTE after MILLISECONDS, unless the client goes away before. */
typedef void exchange_again(struct http_site *site, struct evhttp_request *request, uint64_t note);
void exchange_wait(struct http_site *site, struct evhttp_request *request, int milliseconds,
    exchange_again *again, uint64_t note);

/* For a route that waits in its own way. If the client goes away before exchange_resume, which
 * returns REQUEST for its answer, GONE is called with CONTEXT. */
typedef void exchange_gone(struct evhttp_connection *connection, void *context);
void exchange_suspend(struct evhttp_request *request, exchange_gone *gone, void *context);
struct evhttp_request *exchange_resume(struct evhttp_request *request);

#endif
