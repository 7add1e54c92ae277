/* server/replicate/refill.c: see refill.h. */
#include "server/replicate/refill.h"

#include "base/atomics.h"
#include "cluster/agreement/complete.h"
#include "server/replicate/anti_entropy.h"
#include "server/replicate/lacks.h"
#include "server/replicate/placement.h"
#include "server/replicate/state.h"

/* What is sent at once may be so far ahead of the rate. */
#define AHEAD_US 10000u

/* A worker looks again after this time at the latest. */
#define REST_MAX_US 100000u

void
refill_count(struct replicate *r, size_t bytes, uint64_t now)
{
	uint64_t until = load_relaxed(&r->copied_until), later;

	if (r->options.refill_rate == 0 || bytes == 0)
		return;
	do
		later = (until > now ? until : now) +
		    bytes * UINT64_C(1000000) / r->options.refill_rate;
	while (!__atomic_compare_exchange_n(
	    &r->copied_until, &until, later, true, __ATOMIC_RELAXED, __ATOMIC_RELAXED));
}

uint64_t
refill_rest(const struct replicate *r, uint64_t now)
{
	uint64_t until = load_relaxed(&r->copied_until);
	uint64_t rest = until > now + AHEAD_US ? until - now - AHEAD_US : 0;

	return rest < REST_MAX_US ? rest : REST_MAX_US;
}

static bool
is_resync_due(const struct replica_session *session)
{
	return load_relaxed(&session->peer->rounds) > 0 ||
	    load_relaxed(&session->peer->compared) <
	    placement_since(session->worker, session->node);
}

void
refill_update(struct replica_session *session)
{
	bool replays;

	if (session->worker->hurries)
		session->replay_limited = false;
	replays = session->replay_limited && session_is_up(session) && session->node != NODE_NONE &&
	    session->stream.sent < session->replay_end && is_resync_due(session);
	if (replays != session->replays)
		(void)add_relaxed(&session->peer->replays, replays ? 1 : UINT64_MAX);
	session->replays = replays;
}

void
refill_replay(struct replica_session *session, uint64_t now)
{
	struct replicate *r = session->worker->replicate;
	size_t before = r->transport->unsent(session->link), after;

	if (refill_rest(r, now) > 0)
		return;
	stream_send(session, &session->stream, &session->worker->backlog, false,
	    r->transport->clock() + PACE_SLICE_US);
	after = r->transport->unsent(session->link);
	refill_count(r, after > before ? after - before : 0, now);
}

void
replicate_defer_copies(struct replicate *r, bool defers)
{
	store_relaxed(&r->defers_copies, defers);
}

/* A primary that was paused gets its keys back only after a resync. */
static bool
may_defer(const struct replicate_peer *peer)
{
	const uint8_t rank = load_relaxed(&peer->learner_rank);

	return rank != 0 && lacks_both_are_fit(peer) &&
	    !(rank == RANK_SUCCESSOR && (load_relaxed(&peer->freshness.flags) & FRAME_CATCHING_UP));
}

/* Release 0.2.0 reports nothing and drops nothing. The acquire pairs with the release in
 * receive_ack, which has set UNFIT before. */
static enum refill_fitness
reported_fitness(const struct replicate_peer *peer)
{
	if (!load_acquire(&peer->has_reported))
		return load_relaxed(&peer->takes_union) ? REFILL_FIT : REFILL_UNREPORTED;
	return load_relaxed(&peer->unfit) ? REFILL_UNFIT : REFILL_FIT;
}

enum refill_fitness
refill_fitness_of(struct replicate *r, uint64_t node_id)
{
	const struct replicate_peer *peer = replicate_peer_get(r, node_id);

	if (peer == NULL)
		return REFILL_UNFIT;
	return load_relaxed(&peer->freshness.exited) ? REFILL_EXITED : reported_fitness(peer);
}

void
refill_defer_unfit(struct replicate *r, bool defers)
{
	if (load_relaxed(&r->defers_unfit) != defers)
		store_relaxed(&r->defers_unfit, defers);
}

bool
refill_is_deferred(const struct replica_session *session)
{
	return load_relaxed(&session->worker->replicate->defers_unfit) &&
	    reported_fitness(session->peer) != REFILL_FIT;
}

bool
refill_holds_round(const struct replica_session *session)
{
	return load_relaxed(&session->peer->replays) > 0 || refill_is_deferred(session) ||
	    (load_relaxed(&session->worker->replicate->defers_copies) && may_defer(session->peer) &&
		!anti_entropy_closes_gap(session));
}
