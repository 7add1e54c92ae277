/* server/core/idle.c: see idle.h. */
#include "server/core/idle.h"

#include <netinet/in.h>
#include <netinet/tcp.h>
#include <poll.h>
#include <sys/socket.h>

#include "server/core/load_gate.h"
#include "server/core/protocol.h"
#include "server/core/worker.h"
#include "server/settings/settings.h"

static uint32_t
quiet_seconds(const struct conn *c)
{
	return c->worker->now - c->last_active;
}

/* A lingering connection watches LAST_ACTIVE for the end of its input (input_budget.h). */
static void
note_output(struct conn *c, uint32_t seconds_ago)
{
	if (seconds_ago < quiet_seconds(c) && c->lingers == 0)
		store_relaxed(&c->last_active, c->worker->now - seconds_ago);
}

/* A TCP socket buffers megabytes, so a slow client can read for long between two of our sends.
 * Probes of a closed window carry no data, and retransmissions to a dead host get no ACK. */
static void
note_kernel_output(struct conn *c)
{
	struct tcp_info info;
	socklen_t len = sizeof(info);

	if (getsockopt(c->fd, IPPROTO_TCP, TCP_INFO, &info, &len) == 0) {
		const uint32_t sent = info.tcpi_last_data_sent, acked = info.tcpi_last_ack_recv;

		note_output(c, (sent > acked ? sent : acked) / 1000);
	}
}

/* Whether C waits for memory, a lock, a message, the disk or another node. */
static bool
waits_for_server(const struct conn *c)
{
	if (c->state == CONN_STREAM)
		return c->paused;
	if (c->session != NULL &&
	    ((c->paused && c->state == CONN_COMMANDS) || protocol_of(c)->is_subscribed(c)))
		return true;
	if (outq_sendable(&c->out) || c->state == CONN_RELAY)
		return false;
	return (c->paused && c->state == CONN_REPORT) || !LIST_EMPTY(&c->forwards);
}

bool
idle_check(struct conn *c)
{
	const uint32_t limit = load_relaxed(&c->worker->server->settings->idle_timeout);

	if (limit == 0 || is_importer(c->from))
		return false;
	if (c->worker->meter == NULL) /* which takes them itself, each second */
		(void)conn_take_sent(c);
	if (c->out.has_sent || c->sent > 0)
		note_output(c, c->worker->now - c->worker->swept_at);
	c->out.has_sent = false;
	if (quiet_seconds(c) <= limit || waits_for_server(c))
		return false;
	note_kernel_output(c);
	return quiet_seconds(c) > limit;
}

bool
conn_has_left(const struct conn *c)
{
	struct pollfd socket = {.fd = c->fd, .events = POLLRDHUP};

	return poll(&socket, 1, 0) > 0 && (socket.revents & (POLLRDHUP | POLLHUP | POLLERR));
}
