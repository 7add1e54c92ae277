/* server/txn/retry.c: whether a transaction that has failed starts again, also if it may have run. */
#include "base/assert.h"
#include "base/monotonic.h"
#include "server/forward/request.h"
#include "server/forward/unavailable.h"
#include "server/txn/impl.h"

/* A shorter transaction cannot have used up a lease. */
#define SUSPECT_MS 400u

bool
txn_may_repeat(const struct txn *t)
{
	return txn_key_count(t) > 0 || t->scope.reach != TXN_CLOSED || t->options.stays;
}

void
txn_allow_repetition(struct txn *t)
{
	ASSERT(t->phase == PHASE_NEW && txn_may_repeat(t));
	t->repetition = REPETITION_ALLOWED;
	t->options.tries_once = false;
}

void
txn_begin_repetition(struct txn *t)
{
	ASSERT(t->repetition != REPETITION_FORBIDDEN);
	t->repetition = REPETITION_BEGUN;
	t->changed = false;
	for (size_t i = 0; t->watch != NULL && i < txn_key_count(t); i++)
		txn_key_at(t, i)->use &= (uint8_t)~USE_CHECK;
	t->watch = NULL;
}

bool
txn_is_in_doubt(const struct txn *t)
{
	ASSERT(t->phase == PHASE_OVER);
	return t->failure.is_in_doubt;
}

void
txn_continue_repetition(struct txn *t, const struct txn *whole)
{
	ASSERT(t->phase == PHASE_NEW);
	txn_begin_repetition(t);
	t->failure.lost_answers = 1;
	t->times.deadline = whole->times.deadline;
}

void
txn_note_recovered(struct txn *t)
{
	ASSERT(txn_is_in_doubt(t));
	t->failure.is_in_doubt = false;
	t->result = TXN_DONE;
}

/* An earlier attempt of T may have run. If that is certain, the commands of a convoy get the error of
 * any unconfirmed write, which no library retries. */
void
txn_explain_repeated(struct txn *t)
{
	t->result = TXN_INTERRUPTED;
	if (t->failure.why.kind == OUTCOME_UNGROUPED) /* see txn_forbid_tearing */
		t->failure.why.kind = OUTCOME_PEER_CHANGING;
	if (t->failure.unconfirmed == VERDICT_OK || !t->options.is_convoy)
		return;
	t->result = TXN_UNCONFIRMED;
	t->failure.why.kind = verdict_outcome((enum verdict)t->failure.unconfirmed);
}

/* Whether the node that was running T has failed: its host, or this node after a long time. */
bool
txn_suspects_script(const struct txn *t)
{
	struct worker *w = t->worker;

	if (w->cluster == NULL || t->round == 0)
		return false;
	if (t->role == ROLE_GUEST)
		return t->failure.verdict == VERDICT_LOST || t->failure.verdict == VERDICT_DROPPED;
	return monotonic_ms() - t->times.begun >= SUSPECT_MS &&
	    (worker_lease_has_ended(w) || w->cluster->standing != CLUSTER_ANSWERS ||
		!cluster_has_keys(w->cluster));
}

/* T may have run, so it outwaits an outage for its receipt: a client would retry after an error. */
static bool
awaits_receipt(const struct txn *t)
{
	return t->options.keeps_replies ||
	    (t->failure.unconfirmed == VERDICT_OK &&
		link_now(t->worker) + forward_patience(t->worker) <
		    t->times.deadline + TXN_REPEAT_MS);
}

bool
txn_may_wait(const struct txn *t, bool retry)
{
	if (retry && link_now(t->worker) < t->times.deadline &&
	    !unavailable_lasts(t->worker, t->failure.why))
		return true;
	return t->repetition == REPETITION_BEGUN && awaits_receipt(t) &&
	    t->failure.why.kind != OUTCOME_NO_MEMORY && t->failure.why.kind != OUTCOME_PEER_WRONG &&
	    !conn_has_left(t->conn);
}
