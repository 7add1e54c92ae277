/* server/replicate/copies.c: whether the replicas of this node's keys are there and up to date, and
 * what commands must do where they are not. */
#include "base/assert.h"
#include "server/core/durable.h"
#include "server/replicate/anti_entropy.h"
#include "server/replicate/edits/log.h"
#include "server/replicate/mutation.h"
#include "server/replicate/placement.h"
#include "server/replicate/restate.h"
#include "server/replicate/state.h"

/* Less than REPLICATED_MS in server/forward/readers.c. */
#define MOMENT_US 10000u

unsigned
replicate_copies(const struct replicate_worker *w)
{
	unsigned others = w->placement.count > 0 ? w->placement.count - 1 : 0;

	return w->placement.copies < others ? w->placement.copies : others;
}

unsigned
replicate_least_copies(const struct replicate_worker *w)
{
	if (DURABLE(LEAST_COPIES, w))
		return w->placement.lacks_follower && !w->placement.may_be_alone;
	return replicate_copies(w) > 0;
}

bool
replicate_is_behind(const struct replicate_worker *w)
{
	const struct replica_session *session;

	LIST_FOREACH(session, &w->sessions, entry)
		if (session->outgoing && session_is_up(session) && session->node != NODE_NONE &&
		    (session_acked(session) < w->backlog.head ||
			load_relaxed(&session->peer->owed_jobs) > 0))
			return true;
	return false;
}

bool
replicate_is_far_behind(const struct replicate_worker *w)
{
	const uint64_t now = w->replicate->transport->clock();
	const struct replica_session *session;

	if (!edit_logs_are_used(w->replicate))
		return replicate_is_behind(w);
	LIST_FOREACH(session, &w->sessions, entry) {
		const uint64_t since = session->counts.lag_since;

		if (session->outgoing && session_is_up(session) && session->node != NODE_NONE &&
		    since != 0 && now > since + MOMENT_US)
			return true;
	}
	return false;
}

bool
replicate_uses_logs(const struct replicate *r)
{
	return edit_logs_are_used(r);
}

bool
replicate_finish(struct replicate_worker *w)
{
	struct replicate *r = w->replicate;

	if (!w->is_finished)
		(void)add_relaxed(&r->finished, 1);
	w->is_finished = true;
	return !edit_logs_are_used(r) || load_relaxed(&r->finished) == r->options.workers;
}

unsigned
replicate_holders(struct replicate_worker *w, const struct store_key *key, uint16_t *holders)
{
	ASSERT(replicate_worker_is_own(w));
	return placement_successors(w, placement_point_cached(w, key), holders);
}

bool
replicate_has_copy(struct replicate_worker *w, const struct store_key *key)
{
	uint16_t holders[HOLDERS_MAX];
	unsigned n = replicate_holders(w, key, holders);
	bool holds = false, compared = false;

	for (unsigned i = 0; i < n; i++) {
		holds |= holders[i] == w->placement.self;
		compared |= replicate_has_resynced(w, holders[i]);
	}
	return holds && compared;
}

/* ---------------------------------------------------------------- --min-replicas */

/* Whether the peer is connected, has missed nothing that the backlog has overwritten, and is less
 * than half of the backlog behind. */
static bool
is_up_to_date(const struct replica_session *session)
{
	const struct backlog *b = &session->worker->backlog;

	return session_is_up(session) && !lacks_has_gap(session->peer) &&
	    session_acked(session) >= b->tail &&
	    b->head - session_acked(session) <= (b->mask + 1) / 2;
}

bool
replicate_refuses_at(struct replicate_worker *w, uint32_t point)
{
	uint16_t holders[HOLDERS_MAX];
	unsigned n, found = 0, need = w->replicate->options.min_replicas;

	n = placement_holders(w, point, holders);
	for (unsigned i = 0; i < n; i++)
		found += w->outgoing[holders[i]] != NULL && is_up_to_date(w->outgoing[holders[i]]);
	return found < need;
}

bool
replicate_refuses(struct replicate_worker *w, const struct store_key *key)
{
	return w->replicate->options.min_replicas > 0 &&
	    replicate_refuses_at(w, placement_point_cached(w, key));
}

/* ---------------------------------------------------------------- deleting what is not here */

enum store_result
replicate_delete_missing(struct replicate_worker *w, const struct store_key *key)
{
	struct replicate *r = w->replicate;
	enum store_result result = STORE_NOT_FOUND;
	struct store_entry entry;

	ASSERT(replicate_worker_is_own(w));
	if (w->placement.copies + w->placement.replaced == 0)
		return STORE_NOT_FOUND;
	store_enter(r->store, key, &entry);
	if (entry.found) {
		result = STORE_EXISTS;
	} else {
		partial_note(&r->partial, key);
		restate_observe(r,
		    &(struct store_mutation){.event = STORE_EVENT_DELETE,
			.key = key,
			.version = store_seqno_take(r->store)});
	}
	store_leave(&entry);
	return result;
}
