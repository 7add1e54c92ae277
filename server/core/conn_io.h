/* server/core/conn_io.h: the part of conn.h that drivers call for each request, in line. */
#ifndef SERVER_CORE_CONN_IO_H
#define SERVER_CORE_CONN_IO_H

#include <netinet/in.h>
#include <netinet/tcp.h>
#include <stdbool.h>
#include <stddef.h>
#include <sys/socket.h>

#include "base/assert.h"
#include "server/core/conn.h"
#include "server/core/worker.h"

#define CONN_SHORT_REQUEST 2048u /* bytes */

/* Fewer missing bytes are not worth a receive of their own. */
#define CONN_MISSING_MIN (8u << 10)

/* Tells whether the output of C is one piece, and C wants nothing but input when that is sent: the case after most
 * requests. Where false, conn_want knows. */
static inline bool
conn_is_plain(const struct conn *c)
{
	return c->state == CONN_COMMANDS && c->waiting && outq_is_plain(&c->out) && !c->paused &&
	    !c->out.broken;
}

/* Whether C has stopped at a short request that waits, as for a lock or for flash. WANT is its
 * conn_want. Such a client seldom sends more before the reply, so a driver keeps watching the socket
 * until it does. */
static inline bool
conn_awaits_reply(const struct conn *c, unsigned want)
{
	if (want != 0 || c->waiting || !conn_full(c))
		return false;
	return (c->state == CONN_COMMANDS || c->state == CONN_KEYS) &&
	    c->in.len - c->in.at < CONN_SHORT_REQUEST;
}

/* If C is a Redis client in the middle of a long argument, returns how many more bytes it needs
 * before it is parsed again; otherwise 0. conn_receive_buffer has them arrive behind the others. */
static inline size_t
conn_missing(const struct conn *c)
{
	const size_t held = c->in.len - c->in.at;

	if (likely(c->in.need < held + CONN_MISSING_MIN) || c->session == NULL || c->inner)
		return 0;
	return c->waiting && c->state == CONN_COMMANDS ? c->in.need - held : 0;
}

/* Does what conn_receive_buffer does. */
static inline char *
conn_receive_buffer_fast(struct conn *c, size_t *size)
{
	if (unlikely(c->in.len != c->in.at))
		return conn_receive_buffer(c, size);
	*size = WORKER_RECEIVE;
	return c->worker->receive;
}

/* Takes the first N bytes off c->out: the kernel has them. */
static inline void
conn_sent(struct conn *c, size_t n)
{
	counter_add(c->worker, bytes_written, n);
	c->sent += (uint32_t)n;
	outq_sent(&c->out, &c->worker->source, n);
}

/* C has taken its input, and there is nothing to send for it: has the kernel acknowledge the input by itself at once. It would wait
 * 40 ms for an answer to put that into, and so long a client without TCP_NODELAY holds back its next request (Nagle), such as the
 * no-op behind a quiet get that misses. The flag holds for this once; an even value leaves the kernel's ways as they are for
 * what comes later (tcp_sock_set_quickack). */
static inline void
conn_acknowledge(const struct conn *c)
{
	int once = 2;

	if (c->endpoint.transport == ENDPOINT_UNIX || c->linked || c->state == CONN_STREAM ||
	    !LIST_EMPTY(&c->forwards))
		return;
	(void)setsockopt(c->fd, IPPROTO_TCP, TCP_QUICKACK, &once, sizeof(once));
}

#endif
