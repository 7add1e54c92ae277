/* server/replicate/edits/mend.c: see mend.h.
 *
 * A round adds its jobs before it publishes its end, and readers look at the end first. */
#include "server/replicate/edits/mend.h"

#include "server/core/durable.h"
#include "server/replicate/edits/capture.h"
#include "server/replicate/edits/log.h"
#include "server/replicate/placement.h"

static bool
may_be_promoted(const struct replica_session *session)
{
	return DURABLE(MEND, session->worker) &&
	    placement_is_eligible(session->worker, session->node);
}

static bool
follows_failover(const struct replica_session *session)
{
	const struct replicate_worker *w = session->worker;
	const struct replicate_peer *peer = session->peer;
	uint64_t now;

	if (w->placement.copies <= 1 ||
	    load_acquire(&peer->mended_epoch) >= placement_since(w, session->node))
		return false;
	now = peer->transport->clock();
	return now < load_relaxed(&w->replicate->mends_until) ||
	    now < load_relaxed(&peer->mends_until);
}

bool
mend_needs_round(const struct replica_session *session)
{
	const struct replicate_peer *peer = session->peer;

	if (!may_be_promoted(session))
		return false;
	/* A gap that was closed before the cluster became durable has had no mend. */
	return (load_acquire(&peer->mended_gaps) < load_relaxed(&peer->gaps) &&
		   lacks_has_gap(peer)) ||
	    follows_failover(session);
}

bool
mend_is_timed(const struct replica_session *session)
{
	return may_be_promoted(session) && follows_failover(session);
}

void
mend_note_silence(const struct replica_session *session)
{
	struct replicate_peer *peer = session->peer;

	if (mend_is_timed(session))
		store_relaxed(&peer->mends_until, peer->transport->clock() + MEND_FAILOVER_US);
}

void
mend_note_newer(struct replica_session *session, const struct store_key *key)
{
	if (mend_is_timed(session) && mend_covers(session, key))
		job_request(
		    session, key, (struct job_terms){.since = JOB_OWES_NOTHING, .for_round = true});
}

bool
mend_is_due(const struct replica_session *session)
{
	return load_acquire(&session->peer->mend_rounds) > 0 || mend_needs_round(session);
}

static void
raise_release(uint64_t *number, uint64_t to)
{
	uint64_t seen = load_relaxed(number);

	while (seen < to &&
	    !__atomic_compare_exchange_n(
		number, &seen, to, false, __ATOMIC_RELEASE, __ATOMIC_RELAXED))
		;
}

/* The digests of a round that the peer began may be older than the gap. */
void
mend_note_compared(struct replica_session *session, const struct lacks_round *round)
{
	struct replicate_worker *w = session->worker;

	for (unsigned i = 0; mend_is_due(session) && i < w->replicate->options.workers; i++)
		w->logged[i].is_news = true;
	raise_release(&session->peer->mended_epoch, round->epoch);
	if (round->initiator)
		raise_release(&session->peer->mended_gaps, round->gaps);
}

bool
mend_covers(const struct replica_session *session, const struct store_key *key)
{
	return DURABLE(MEND, session->worker) && capture_is_ordered(session->worker, key, NULL) &&
	    (mend_is_due(session) || load_acquire(&session->peer->mend_jobs) > 0);
}

static bool
is_too_large(const struct replica_session *session, const struct jobs *jobs)
{
	const struct hold *hold;
	size_t bytes = 0;

	LIST_FOREACH(hold, &jobs->holds, all)
		bytes += hold->bytes;
	return bytes > MEND_BYTES_MAX || load_relaxed(&session->peer->round_jobs) > MEND_JOBS_MAX;
}

void
mend_update(struct replica_session *session)
{
	const struct jobs *jobs = &session->peer->followers[session->worker->id].jobs;
	struct edit_sender *s = &session->sender;

	s->mends = mend_is_due(session) || load_relaxed(&jobs->unsent_mends) > 0;
	if (!s->mends || !is_too_large(session, jobs))
		return;
	s->mends = false;
	raise_release(&session->peer->mended_epoch, session->worker->placement.epoch);
	raise_release(&session->peer->mended_gaps, load_relaxed(&session->peer->gaps));
}

void
mend_hold(struct replica_session *session, struct slice name, uint32_t point)
{
	const struct store_key key = {.data = name.ptr, .len = (uint16_t)name.len};

	if (capture_is_ordered(session->worker, &key, NULL))
		(void)jobs_begin_hold(&session->peer->followers[session->worker->id].jobs, point);
}
