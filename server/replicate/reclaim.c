/* server/replicate/reclaim.c: see reclaim.h. */
#include "server/replicate/reclaim.h"

#include "server/replicate/edits/log.h"
#include "server/replicate/state.h"

#define LOOK_US 1000000u

/* A worker that appends more bytes between two looks is busy, and less is not worth releasing. */
#define BUSY_BYTES ((uint64_t)256 << 10)

static uint64_t
lowest_acked(const struct replicate_worker *w)
{
	uint64_t acked = w->timed;
	const struct replica_session *session;

	LIST_FOREACH(session, &w->sessions, entry) {
		if (!session->outgoing || session->node == NODE_NONE)
			continue;
		if (edit_logs_are_used(w->replicate) && edit_logs_owe(session))
			return 0;
		if (session_acked(session) < acked)
			acked = session_acked(session);
	}
	return acked;
}

static void
shrink(struct replicate_worker *w)
{
	struct backlog *b = &w->backlog;

	if (lowest_acked(w) < b->head)
		return;
	backlog_release(b, b->head);
	w->reclaim.released = b->head;
	if (backlog_resize(b, b->mask + 1 - w->reclaim.growth))
		w->reclaim.growth = 0;
}

void
reclaim_tick(struct replicate_worker *w)
{
	struct reclaim *r = &w->reclaim;
	uint64_t appended = w->backlog.head - r->head, now, acked;

	if (unlikely(r->growth != 0))
		shrink(w);
	if (w->backlog.head - w->backlog.tail < BUSY_BYTES ||
	    (now = w->replicate->transport->clock()) < r->next)
		return;
	r->next = now + LOOK_US;
	r->head = w->backlog.head;
	acked = lowest_acked(w);
	if (appended >= BUSY_BYTES || acked < w->backlog.tail + BUSY_BYTES)
		return;
	backlog_release(&w->backlog, acked);
	r->released = acked;
}
