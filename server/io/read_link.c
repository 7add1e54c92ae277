/* server/io/read_link.c: see drivers.h. */
#include <sys/socket.h>

#include "base/monotonic.h"
#include "server/core/conn.h"
#include "server/core/worker.h"
#include "server/io/drivers.h"

/* Limits per link and loop iteration, so that a peer cannot starve the clients. */
#define RECEIVES_MAX 8u
#define READING_US   500u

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
