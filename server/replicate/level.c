/* server/replicate/level.c: see level.h.
 *
 * A note sets LEVEL_CLAIMED and then reads LEVEL_WORKERS; a worker lowers LEVEL_WORKERS and then
 * takes LEVEL_CLAIMED. All four are sequentially consistent, so one side sees the other. */
#include "server/replicate/level.h"

#include "server/journal/journal.h"
#include "server/replicate/lacks.h"
#include "server/replicate/state.h"

/* A peer stays level when its links close, as they do in a clean stop. */
static bool
is_level(const struct replica_session *session)
{
	const struct replicate_worker *w = session->worker;

	return session->outgoing && session->node != NODE_NONE &&
	    session_acked(session) == w->backlog.head &&
	    load_relaxed(&session->peer->compared) != 0 && !lacks_has_gap(session->peer) &&
	    replicate_has_resynced(w, session->node) &&
	    load_acquire(&session->peer->owed_jobs) == 0;
}

/* Returns whether the peer has fallen behind. */
static bool
set_level(struct replica_session *session, bool level)
{
	if (session->is_level == level)
		return false;
	session->is_level = level;
	(void)__atomic_add_fetch(
	    &session->peer->level_workers, level ? 1 : UINT32_MAX, __ATOMIC_SEQ_CST);
	return !level;
}

void
level_turn_end(struct replicate_worker *w, struct journal *j)
{
	struct replicate *r = w->replicate;
	const struct quota_rules *rules = quota_rules(r->store);
	const bool omits = rules != NULL && !quota_table_journals_all(&rules->table);
	struct replica_session *session;
	bool fell_behind = false;

	if (!omits && !w->tracks_level)
		return;
	w->tracks_level = omits;
	LIST_FOREACH(session, &w->sessions, entry)
		fell_behind |= set_level(session, omits && is_level(session));
	if (fell_behind && __atomic_exchange_n(&r->level_claimed, false, __ATOMIC_SEQ_CST))
		journal_advance_version(j);
}

void
level_stop(struct replicate_worker *w)
{
	struct replica_session *session;

	LIST_FOREACH(session, &w->sessions, entry)
		(void)set_level(session, session->is_level && is_level(session));
}

bool
level_claim(struct replicate *r, const struct replicate_peer *peer)
{
	__atomic_store_n(&r->level_claimed, true, __ATOMIC_SEQ_CST);
	return __atomic_load_n(&peer->level_workers, __ATOMIC_SEQ_CST) == r->options.workers;
}
