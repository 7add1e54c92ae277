/* server/replicate/lacks_rounds.c: when a round is due, and what it has achieved. See lacks.h. */
#include "server/replicate/compare.h"
#include "server/replicate/lacks.h"
#include "server/replicate/placement.h"
#include "server/replicate/shortfall.h"
#include "server/replicate/state.h"

/* A node begins a round itself if its peer should have, after so many microseconds. It hears of the
 * peer's round only after the peer has walked over its store, so a large index adds to the time. */
#define OVERDUE_US      5000000u
#define OVERDUE_STEP_US UINT64_C(20) /* for each of store_scan_steps, which have 9 to 18 items */

/* Whether the peer was to begin a round and has not. It may know another list before the present one, by which nothing
 * has changed between the two nodes. */
static bool
is_overdue(const struct replica_session *session)
{
	const struct replicate_worker *w = session->worker;
	const struct replicate_peer *peer = session->peer;

	return load_relaxed(&peer->compared) < placement_since(w, session->node) &&
	    load_relaxed(&peer->rounds) == 0 &&
	    w->replicate->transport->clock() > load_relaxed(&peer->due_since) + OVERDUE_US +
		OVERDUE_STEP_US * store_scan_steps(w->replicate->store);
}

/* Whether the peer's items were left to others that have not listed theirs yet. Full nodes defer a
 * re-replication until a failback, and that needs all eligible holders to be fit. */
static bool
waits_for_others(const struct replica_session *session)
{
	const struct replica_session *other;

	if (!load_relaxed(&session->peer->left_to_others) || compare_will_list(session))
		return false;
	if (session->worker->placement.replaced > 0 && session->worker->eligible &&
	    (lacks_has_gap(session->peer) || lacks_trust(session->peer) != SOURCE_CURRENT))
		return false;
	LIST_FOREACH(other, &session->worker->sessions, entry)
		if (other->outgoing && other != session && compare_will_list(other))
			return true;
	return false;
}

/* The node with the lower index checks a pair of nodes, and each worker checks one pair at a time. */
static bool
is_background_due(const struct replica_session *session)
{
	const struct replicate_worker *w = session->worker;
	const uint64_t interval = w->replicate->options.resync_interval;

	return interval != 0 && !w->checks && session->node > w->placement.self &&
	    w->placement.copies > 0 && load_relaxed(&session->peer->compared) != 0 &&
	    w->replicate->transport->clock() >= load_relaxed(&session->peer->walked) + interval;
}

enum lacks_round_kind
lacks_round_due(const struct replica_session *session)
{
	const struct replicate_peer *peer = session->peer;

	if (!lacks_begins_rounds(session) || session->node == NODE_NONE)
		return LACKS_NO_ROUND;
	if (load_relaxed(&peer->anti_entropy_wanted) != peer->anti_entropy_begun ||
	    is_overdue(session))
		return waits_for_others(session) ? LACKS_NO_ROUND : LACKS_ROUND;
	return is_background_due(session) ? LACKS_BACKGROUND_ROUND : LACKS_NO_ROUND;
}

void
lacks_round_begin(struct replica_session *session, struct lacks_round *round)
{
	struct replicate_peer *peer = session->peer;

	round->epoch = session->worker->placement.epoch;
	round->lapses = partial_lapses(peer);
	round->is_mixed = !partial_is_ready(session->worker, false);
	if (round->background) {
		session->worker->checks |= round->initiator;
		return;
	}
	if (round->initiator)
		store_relaxed(&peer->anti_entropy_begun, load_relaxed(&peer->anti_entropy_wanted));
	if (round->initiator)
		shortfall_round_begin(peer);
	round->doubts = load_relaxed(&peer->doubts);
	round->gaps = load_relaxed(&peer->gaps);
	(void)add_relaxed(&peer->rounds, 1);
}

void
lacks_round_repeat(
    struct replica_session *session, const struct lacks_round *round, const char *why)
{
	if (round->is_partial)
		lacks_request_changes(session->peer, why);
	else
		anti_entropy_request(session->peer, why);
}

/* The nodes are equal as of the round's epoch, and of those since that changed nothing between
 * them, unless something is left for another round. */
void
lacks_round_finish(
    struct replica_session *session, const struct lacks_round *round, bool repeat, bool leaves)
{
	const struct replicate_worker *w = session->worker;
	struct replicate_peer *peer = session->peer;
	const uint64_t now = peer->transport->clock();
	const bool lasts = round->epoch >= placement_since(w, session->node);
	const bool is_last =
	    load_relaxed(&peer->anti_entropy_wanted) == load_relaxed(&peer->anti_entropy_begun);

	store_relaxed(&peer->finished, now);
	if (!round->is_partial)
		store_relaxed(&peer->walked, now);
	if (is_last && !repeat && !leaves && !round->is_partial && !round->is_mixed)
		partial_note_full_round(session, round);
	if (round->background)
		return;
	store_relaxed(&peer->listed, round->epoch);
	store_relaxed(&peer->left_to_others, leaves);
	if (repeat || leaves) {
		lacks_round_repeat(session, round, "the last resync left out items");
		return;
	}
	store_relaxed(&peer->caught_up, round->epoch);
	if (!is_last)
		return;
	if (round->initiator) {
		shortfall_round_complete(peer);
		raise_relaxed(&peer->doubts_cleared, round->doubts);
		raise_relaxed(&peer->gaps_closed, round->gaps);
		store_relaxed(&peer->wrote_alone, false);
	}
	if (lacks_trust(peer) == SOURCE_CURRENT && !lacks_has_gap(peer))
		store_relaxed(&peer->compared, lasts ? w->placement.epoch : round->epoch);
}

void
lacks_round_end(struct replica_session *session, const struct lacks_round *round)
{
	if (!round->background)
		(void)add_relaxed(&session->peer->rounds, UINT64_MAX);
	else if (round->initiator)
		session->worker->checks = false;
}
