/* server/core/dismiss.c: see dismiss.h. */
#include "server/core/dismiss.h"

#include <linux/sockios.h>
#include <sys/ioctl.h>
#include <sys/socket.h>

#include "server/core/finish.h"
#include "server/core/input_budget.h"
#include "server/core/tls_conn.h"
#include "server/core/worker.h"

#define LINGER_SECONDS 30u

static bool
kernel_has_bytes(const struct conn *c, unsigned long queue)
{
	int bytes = 0;

	return ioctl(c->fd, queue, &bytes) == 0 && bytes > 0;
}

/* A reply that waits for blocked clients or cached copies has a slot, but no forwarded request. */
static bool
has_sent_all(const struct conn *c)
{
	return outq_bytes(&c->out) == 0 && LIST_EMPTY(&c->forwards);
}

/* A client that is still sending may not have read its earlier replies. */
static bool
is_idle(const struct conn *c)
{
	return !c->owes_reply && has_sent_all(c) && c->in.len == c->in.at &&
	    !kernel_has_bytes(c, SIOCOUTQ) && !kernel_has_bytes(c, SIOCINQ);
}

void
conn_dismiss(struct conn *c)
{
	ASSERT(worker_is_own(c->worker) && !c->inner && !c->linked);
	if (conn_is_dismissed(c))
		return;
	c->owes_reply |= conn_report_owes(c);
	c->dismissal = is_idle(c) ? DISMISSAL_OVER : DISMISSAL_SENDS;
	c->lingers = 0;
	if (c->owes_reply)
		conn_wake(c);
	else
		conn_close(c, CONN_NORMAL);
	worker_queue_turn(c->worker, c);
}

unsigned
dismiss_want(const struct conn *c)
{
	const unsigned input = c->input_ended ? 0 : CONN_WANT_INPUT;

	ASSERT(c->state == CONN_CLOSING && conn_is_dismissed(c));
	if (!has_sent_all(c))
		return input;
	if (c->dismissal == DISMISSAL_OVER || c->input_ended)
		return CONN_WANT_CLOSE;
	if (c->dismissal == DISMISSAL_SENDS)
		return input | CONN_WANT_TURN;
	return c->lingers > 0 ? input : CONN_WANT_CLOSE;
}

void
dismiss_resume(struct conn *c)
{
	ASSERT(c->state == CONN_CLOSING && conn_is_dismissed(c));
	c->paused = false; /* a stop would wait for it */
	if (c->dismissal != DISMISSAL_SENDS || !has_sent_all(c))
		return;
	if (conn_is_secure(c))
		tls_end_output(c);
	(void)shutdown(c->fd, SHUT_WR);
	c->dismissal = DISMISSAL_LINGERS;
	input_budget_linger(c, LINGER_SECONDS);
}
