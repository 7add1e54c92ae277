/* server/http/inside.h: a client of this server within its own process: it has a worker execute commands.
 *
 *	thread of HTTP            a pair of sockets            a worker
 *	inside_ask    -------- request ---------->  a connection like any client's: the worker executes the command here or
 *	done(answer)  <-------- reply ------------  at another node, while this thread goes on
 *
 * The connection belongs to one question, so questions never wait for each other. It needs no password: who asks by HTTP has been
 * asked before (access.c).
 */
#ifndef SERVER_HTTP_INSIDE_H
#define SERVER_HTTP_INSIDE_H

#include <event2/buffer.h>
#include <event2/event.h>
#include <stdbool.h>

#include "proto/command.h"
#include "server/core/endpoint.h"
#include "server/core/listen.h"

struct inside;
struct inside_user;
struct server;

/* Is called once, with the whole answer, or with NULL where there was none in time. Whoever asked must not free the question then. */
typedef void inside_done(void *context, struct evbuffer *answer);

/* Asks a worker of SERVER a question of one command in PROTOCOL (REST or text), which is moved out of QUESTION. NULL where that is impossible.
 * CLIENT is as for inside_connect, or zero. */
struct inside *inside_ask(struct event_base *base, struct server *server,
    const struct inside_user *user, struct endpoint client, enum protocol protocol,
    struct evbuffer *question, inside_done *done, void *context);

/* Forgets the question: DONE is not called. Leaves NULL. */
void inside_cancel(struct inside **inside);

/* Returns the USER for inside_ask under which a sidecar forwards requests as NAME. It lasts as long as
 * the process. NULL, which stands for nobody, if memory is out. */
const struct inside_user *inside_user_of(struct slice name);

/* Returns a connection with a worker, which takes it for one that FROM has accepted from CLIENT. It
 * has timeouts, and no callbacks yet. NULL if descriptors are out, or the worker is too busy. */
struct bufferevent *inside_connect(struct event_base *base, struct server *server,
    const struct listener *from, struct endpoint client);

/* FROM for the Redis commands of the key browser. The first two may read everything. The third has
 * the permissions of the user NAME; it is NULL if memory is out. */
extern const struct listener inside_browser_with_token, inside_browser_without_login;
const struct listener *inside_browser_of(struct slice name);

#endif
