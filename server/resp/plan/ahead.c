/* server/resp/plan/ahead.c: see ahead.h. */
#include "server/resp/plan/ahead.h"

#include "server/core/finish.h"
#include "server/core/worker.h"
#include "server/resp/session.h"
#include "server/txn/txn.h"

static void
count_output(struct conn *c, size_t bytes)
{
	struct txn_share *share = &c->session->ahead;

	if (bytes > share->bytes)
		txn_share_overdraw(share, c->worker->server, bytes - share->bytes);
	else
		txn_share_shrink(share, share->bytes - bytes);
}

/* A request can keep later commands back by the weight of its slot, which exceeds the output limit.
 * So there is no extra room while one is under way, and never more than that limit. */
void
ahead_adjust(struct conn *c)
{
	struct server *server = c->worker->server;
	const size_t bytes = outq_bytes(&c->out), units = bytes / CONN_OUTPUT_LIMIT;
	bool wants_room;

	if (likely(units == 0 && c->session->ahead.bytes == 0))
		return;
	wants_room = units > 0 && txn_may_start(c) && conn_report_owes(c);
	c->out.extra_room = 0;
	if (wants_room || c->session->ahead.bytes > 0)
		count_output(c, units > 0 ? bytes : 0);
	if (!wants_room)
		return;
	if (units <= UINT16_MAX && txn_budget_has_room(server)) {
		c->out.extra_room = (uint16_t)units;
	} else if (conn_is_finishing(c) || load_relaxed(&c->worker->stopping)) {
		c->out.broken = true;
		worker_queue_turn(c->worker, c);
	} else {
		txn_budget_note_shortage(server);
	}
}

/* The report of a connection whose last one has run ahead. It gets its turn when the client has
 * read nearly all. */
static enum report_result
unread_more(struct conn *c, struct conn_report *report UNUSED)
{
	txn_share_clear(&c->session->ahead);
	return REPORT_DONE;
}

static void
unread_free(struct conn_report *report UNUSED)
{
}

void
ahead_after_step(struct conn *c)
{
	static struct conn_report unread = {.more = unread_more, .free = unread_free};

	if (unlikely(conn_is_finishing(c)))
		conn_close(c, CONN_NORMAL);
	ahead_adjust(c);
	if (unlikely(c->session->ahead.bytes > 0) && c->state == CONN_COMMANDS)
		report_begin(c, &unread);
}
