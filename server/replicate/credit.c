/* server/replicate/credit.c: see credit.h. */
#include "server/replicate/credit.h"

#include <sys/param.h>

#include "base/assert.h"
#include "server/flash/flash.h"
#include "server/replicate/lacks.h"
#include "server/replicate/placement.h"
#include "server/replicate/session.h"

/* All peers share this part of the write buffer. Each can have two grants in each of two rounds, and
 * those must fit into the half of the buffer that is free while the disk is not busy. */
#define BUFFER_PART 16u
#define GRANT_MIN   ((uint64_t)32 << 10)

/* A grant waits no longer, so that a resync ends however slow the disk is. */
#define DELAY_MAX_US 1000000u

static bool
send_credit(struct replica_session *session, uint8_t flags, uint64_t bytes)
{
	return replica_session_send(session, FRAME_WANT, WANT_CREDIT | flags, bytes, "", 0);
}

/* ---------------------------------------------------------------- the receiver */

static bool
send_grant(struct replica_session *session, uint8_t flags)
{
	const struct replicate_worker *w = session->worker;
	const unsigned peers = MAX(w->placement.count, 2) - 1;
	struct flash_stats stats;

	flash_stats(w->replicate->options.flash, &stats);
	return send_credit(session, flags, MAX(stats.buffer_size / BUFFER_PART / peers, GRANT_MIN));
}

void
credit_offer(struct replica_session *session)
{
	if (session->worker->replicate->options.flash == NULL || session->is_before_0_5)
		return;
	(void)send_grant(session, lacks_has_ever_resynced(session->peer) ? 0 : WANT_NO_REPLAY);
}

static bool
is_grant_due(const struct replica_session *session)
{
	const struct replicate *r = session->worker->replicate;

	if (session->credit.grant_by == 0)
		return false;
	return !flash_is_busy(r->options.flash) ||
	    r->transport->clock() >= session->credit.grant_by;
}

/* ---------------------------------------------------------------- the sender */

static void
take_grant(struct replica_session *session, const struct frame *frame)
{
	const struct replicate_worker *w = session->worker;
	struct credit *c = &session->credit;

	if (c->grant == 0)
		c->left = 0;
	c->grant = (int64_t)frame->id;
	c->left = MIN(c->left, c->grant) + c->grant;
	c->has_asked = false;
	if (!(frame->flags & WANT_NO_REPLAY))
		return;
	/* A resync under an earlier topology can make the peer fit, and yet leave out keys. Waits
	 * allow for that only before PLACED_AT. */
	if (frame->epoch < placement_since(w, session->node))
		c->omit_end = MIN(session->replay_end, w->placed_at);
	else
		c->omit_end = session->replay_end;
}

/* A resync can miss a later write, because it may have begun on the link of another worker. */
bool
credit_omits_value(const struct replica_session *session, const struct backlog_entry *e)
{
	return session->stream.sent < session->credit.omit_end && e->what == BACKLOG_SET &&
	    e->time != 0 && e->time < load_relaxed(&session->peer->met_at);
}

/* ---------------------------------------------------------------- both */

/* The clock is read first, so MET_AT is before any resync that another worker begins meanwhile. */
void
credit_init(struct replica_session *session)
{
	struct replicate_peer *peer = session->peer;
	const uint64_t now = peer->transport->clock();

	session->credit = (struct credit){0};
	if (load_relaxed(&peer->last_incarnation) != session->peer_incarnation)
		store_relaxed(&peer->met_at, now);
}

bool
credit_receive(struct replica_session *session, const struct frame *frame)
{
	const struct replicate *r = session->worker->replicate;

	if (frame->body.len > 0 || frame->id > INT32_MAX)
		return false;
	if (frame->id > 0) {
		take_grant(session, frame);
		return true;
	}
	if (r->options.flash == NULL)
		return false;
	session->credit.grant_by = r->transport->clock() + DELAY_MAX_US;
	credit_exchange(session);
	return true;
}

void
credit_exchange(struct replica_session *session)
{
	struct credit *c = &session->credit;

	ASSERT(replicate_worker_is_own(session->worker) && session_is_up(session));
	if (c->grant > 0 && c->left < c->grant && !c->has_asked)
		c->has_asked = send_credit(session, 0, 0);
	if (is_grant_due(session) && send_grant(session, 0))
		c->grant_by = 0;
}
