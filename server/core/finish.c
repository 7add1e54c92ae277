/* server/core/finish.c: see finish.h. */
#include "server/core/finish.h"

#include <sys/socket.h>

#include "server/core/worker.h"

#define PIECES 64u

bool
worker_hurries_owed(struct worker *w)
{
	bool has_any = false;
	struct conn *c;

	TAILQ_FOREACH(c, &w->conns, all) {
		if (!conn_report_owes(c))
			continue;
		worker_queue_turn(w, c);
		has_any = true;
	}
	return has_any;
}

/* ---------------------------------------------------------------- closing */

static void
note_reason(struct conn *c, enum conn_reason reason)
{
	ASSERT(worker_is_own(c->worker));
	if (c->state != CONN_CLOSING && !conn_is_finishing(c) && c->reason != CONN_IDLE)
		c->reason = reason;
}

void
conn_abort(struct conn *c, enum conn_reason reason)
{
	note_reason(c, reason);
	conn_release_state(c);
	c->owes_reply = false;
	conn_set_state(c, CONN_CLOSING);
}

void
conn_close(struct conn *c, enum conn_reason reason)
{
	if (c->inner || !conn_report_owes(c)) {
		conn_abort(c, reason);
		return;
	}
	note_reason(c, reason);
	c->finishes = true;
}

/* ---------------------------------------------------------------- without a socket */

static bool
owes(const struct conn *c)
{
	if (c->linked)
		return false;
	return conn_report_owes(c) ||
	    (c->worker->cluster != NULL && c->worker->server->cluster_hooks->conn_has_unsent(c));
}

/* Drops the output up to its first open slot. */
static void
drop_output(struct conn *c)
{
	struct outq_source *src = &c->worker->source;
	struct iovec pieces[PIECES];
	unsigned n;

	while ((n = outq_gather(&c->out, src, pieces, PIECES)) > 0) {
		size_t bytes = 0;

		for (unsigned i = 0; i < n; i++)
			bytes += pieces[i].iov_len;
		outq_sent(&c->out, src, bytes);
	}
}

/* Whether C, which has dropped its output, can go on without news. */
static bool
needs_turn(const struct conn *c)
{
	if (c->out.blocked > 0 && c->worker->server->cluster_hooks->conn_can_resume(c))
		return true;
	return c->state == CONN_REPORT && !c->paused && !conn_full(c);
}

/* After the shutdown each send fails, so the gap in a broken output does no harm. A send that is
 * under way ends with another call of this function. */
bool
conn_outlives_socket(struct conn *c)
{
	const struct io_driver *driver = c->worker->driver;

	if (!c->out.is_dropped) {
		if (!owes(c))
			return false;
		(void)shutdown(c->fd, SHUT_RDWR);
		c->out.is_dropped = true;
	}
	conn_close(c, CONN_ERROR);
	if (c->state == CONN_CLOSING && LIST_EMPTY(&c->forwards))
		return false;
	c->out.broken = false;
	if (driver->sending == NULL || !driver->sending(c))
		drop_output(c);
	if (needs_turn(c)) {
		c->waiting = false;
		worker_queue_turn(c->worker, c);
	}
	return true;
}

void
conn_cut_off(struct conn *c)
{
	if (c->out.is_dropped || owes(c)) {
		conn_abort(c, CONN_SHUTDOWN);
		if (c->worker->cluster != NULL)
			c->worker->server->cluster_hooks->conn_closed(c);
		c->out.is_dropped = false;
	}
	c->worker->driver->close(c);
}
