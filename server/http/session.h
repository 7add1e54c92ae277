/* server/http/session.h: the state of one persistent connection, from request to request. */
#ifndef SERVER_HTTP_SESSION_H
#define SERVER_HTTP_SESSION_H

#include <event2/bufferevent.h>
#include <event2/http.h>
#include <stdbool.h>
#include <stdint.h>

#include "server/http/framing.h"

/* Seconds that a client may stall within a request or a response. */
#define SESSION_STALL_MAX 5

struct session {
	struct bufferevent *io;
	struct framing framing;
	uint64_t started;  /* requests that evhttp has delivered */
	uint64_t deadline; /* monotonic milliseconds after which the connection is not reused */
	bool idle;         /* the idle timeout applies */
};

void session_init(struct session *s, struct bufferevent *io);

/* Call when COUNT bytes were appended to the connection's input, before evhttp reads them. */
void session_received(struct session *s, size_t count);

/* Call when evhttp delivers REQUEST. If REUSABLE is false, the response closes the connection.
 * Returns false if REQUEST is malformed; it has then been answered. */
bool session_begin_request(struct session *s, struct evhttp_request *request, bool reusable);

#endif
