/* server/io/read_link.c: see drivers.h. */
#include <sys/param.h>
#include <sys/socket.h>

#include "base/monotonic.h"
#include "server/core/conn.h"
#include "server/core/conn_io.h"
#include "server/core/worker.h"
#include "server/io/drivers.h"

/* Limits per link and loop iteration, so that a peer cannot starve the clients. */
#define RECEIVES_MAX 8u
#define READING_US   500u

/* The limit of io_read_rest. A request that begins below it can take as much, so that most requests
 * end in the iteration in which they get a large buffer, and few connections hold one. */
#define REST_MAX ((size_t)512 << 10)

void
io_read_link(struct conn *c)
{
	const uint64_t until = monotonic_us() + READING_US;
	char *buffer = c->worker->receive;

	for (unsigned i = 0; i < RECEIVES_MAX && (conn_want(c) & CONN_WANT_INPUT); i++) {
		const ssize_t n = recv(c->fd, buffer, WORKER_RECEIVE, MSG_DONTWAIT);

		if (n > 0)
			conn_input(c, buffer, (size_t)n);
		if (n < (ssize_t)WORKER_RECEIVE || monotonic_us() >= until)
			return;
	}
}

bool
io_read_once(struct conn *c, size_t size)
{
	struct worker *w = c->worker;
	ssize_t n;

	ASSERT(size <= WORKER_RECEIVE);
	if (!(conn_want(c) & CONN_WANT_INPUT))
		return true;
	if ((n = recv(c->fd, w->receive, size, MSG_DONTWAIT)) <= 0)
		return false;
	w->more_input = (size_t)n == size;
	conn_input(c, w->receive, (size_t)n);
	w->more_input = false;
	if ((size_t)n == size && c->linked)
		io_read_link(c);
	return (size_t)n == size;
}

static bool
wants_rest(const struct conn *c)
{
	return conn_missing(c) > 0 && !c->paused && !conn_full(c);
}

bool
io_read_rest(struct conn *c, size_t *taken)
{
	size_t end = *taken + REST_MAX;

	if (*taken >= REST_MAX)
		return !wants_rest(c);
	while (wants_rest(c) && *taken < end) {
		size_t size;
		char *room = conn_receive_buffer(c, &size);
		ssize_t n;

		if (room == NULL ||
		    (n = recv(c->fd, room, MIN(size, end - *taken), MSG_DONTWAIT)) <= 0)
			break;
		*taken += (size_t)n;
		conn_received(c, (size_t)n);
		if (c->in.len - c->in.at < CONN_MISSING_MIN) /* the next request begins */
			end = *taken < REST_MAX ? *taken + REST_MAX : 0;
	}
	return true;
}
