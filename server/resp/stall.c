/* server/resp/stall.c: closes connections whose clients hold much input or large replies, and
 * neither send nor read. See server/core/input_budget.h.
 *
 * Progress is found by comparing two checks, so the drivers do not have to record it. Checks are
 * counted, not timed, so a pause of this process does not count against a client.
 */
#include <linux/sockios.h>
#include <sys/ioctl.h>

#include "server/core/finish.h"
#include "server/core/input_budget.h"
#include "server/forward/request.h"
#include "server/resp/impl.h"
#include "server/resp/plan/multi.h"

#define HOARD_MIN ((size_t)1 << 20)

/* Hoarders are closed for so long after a budget was short, here or at a peer. */
#define SHED_SECONDS 15u

#define NOT_EXECUTED "the remaining commands were not executed"

/* The kernel's share is included, because it takes more output only after a slow client has read
 * much of it. */
static size_t
unread_bytes(const struct conn *c)
{
	int queued = 0;

	(void)ioctl(c->fd, SIOCOUTQ, &queued);
	return outq_bytes(&c->out) + (size_t)queued;
}

/* Whether C waits for its client, and not for a lock, another node or a turn. */
static bool
waits_for_client(const struct conn *c)
{
	if (conn_is_blocked(c))
		return !c->owes_reply;
	if (c->state == CONN_CLOSING)
		return true;
	if (forward_unfetched(c) > 0 && outq_sendable(&c->out))
		return true;
	return conn_full(c) ? outq_sendable(&c->out) : c->waiting && !c->paused;
}

static bool
has_stalled(struct conn *c)
{
	const struct resp_stall now = {c->in.len - c->in.at, unread_bytes(c), c->last_active, 0};
	struct resp_stall *before = &c->session->stall;

	if (waits_for_client(c) && now.unexecuted == before->unexecuted &&
	    now.unread == before->unread && now.last_active == before->last_active)
		return ++before->seconds >= INPUT_STALL_SECONDS;
	*before = now;
	return false;
}

/* An error cannot be put into the middle of another reply. */
static void
refuse(struct conn *c, const char *error)
{
	if (c->state == CONN_COMMANDS || conn_is_blocked(c))
		resp_error(c, "%s; " NOT_EXECUTED, error);
	input_budget_note_refusal(c, slice_of_string(error));
	conn_give_up(c);
	if (c->session->ahead.bytes > 0) /* its output is what it hoards */
		c->out.broken = true;
}

/* Whether C holds a part of a budget that other clients need, or soon will. */
static bool
hoards(const struct conn *c)
{
	struct server *server = c->worker->server;
	const struct resp_multi *m = c->session->multi;
	const uint32_t shed_at = load_relaxed(&server->shed_at);

	if (c->input_counted && !input_budget_has_room(server))
		return true;
	if (shed_at == 0)
		return false;
	if (c->worker->now > shed_at + SHED_SECONDS) {
		store_relaxed(&server->shed_at, 0u);
		return false;
	}
	if (conn_report_owes(c) || c->session->ahead.bytes > HOARD_MIN)
		return true;
	return forward_unfetched(c) > HOARD_MIN || (m != NULL && m->share.bytes > HOARD_MIN) ||
	    (c->state == CONN_REPORT && c->session->unread_replies > HOARD_MIN);
}

void
resp_check_stall(struct conn *c)
{
	const bool is_hoarding = hoards(c);

	if (!is_hoarding && !c->input_counted)
		c->session->stall.seconds = 0;
	else if (!has_stalled(c))
		return;
	else if (c->input_counted && (conn_full(c) || conn_is_blocked(c)) &&
	    input_budget_is_at_limit(c))
		refuse(c, "ERR the pipeline is too long: read replies while you send");
	else if (is_hoarding)
		refuse(c, "OOM the client has stalled, and other clients are waiting for memory");
}
