/* server/txn/txn.c: the coordinator: two-phase locking over the parts of a transaction.
 *
 * txn_on_verdict drives it: whenever all parts that were asked have their verdict, it calls the
 * function for the present phase. tbl/phases.h has the phases, and README.md their diagram.
 */
#include "server/txn/txn.h"

#include "base/assert.h"
#include "server/core/dismiss.h"
#include "server/forward/request.h"
#include "server/settings/settings.h"
#include "server/txn/impl.h"

/* Locks that took longer to get are confirmed before the first step. The rest of TXN_DRAIN_MS is for the
 * rounds. */
#define CONFIRM_MS (TXN_DRAIN_MS / 4)

static const struct {
	bool retry, ran;
} verdicts[] = {
#define VERDICT(symbol, outcome, retry, ran) {retry, ran},
#include "server/txn/tbl/verdicts.h"
#undef VERDICT
};

bool
verdict_has_run(enum verdict verdict)
{
	return verdicts[verdict].ran;
}

/* ---------------------------------------------------------------- ending */

bool
txn_end_delay(struct txn *t)
{
	if (t->delay == NULL)
		return false;
	outq_slot_close(&t->conn->out, &t->worker->source, t->delay);
	t->delay = NULL;
	return true;
}

void
txn_set_writing(struct txn *t, bool is_writing)
{
	store_relaxed(&t->worker->unfinished, t->worker->unfinished - t->is_writing + is_writing);
	t->is_writing = is_writing;
}

static void
finish(struct txn *t, enum txn_result result)
{
	struct worker *w = t->worker;

	for (unsigned i = 0; i < t->part_count; i++)
		part_release(&t->parts[i]);
	txn_dismiss_deputy(t);
	if (w->cluster != NULL)
		TAILQ_REMOVE(&w->cluster->txn->txns, t, entry);
	(void)txn_end_delay(t);
	txn_end_writing(t);
	key_wait_end(&t->turn);
	t->result = result;
	if (result == TXN_REFUSED && t->repetition == REPETITION_BEGUN)
		txn_explain_repeated(t);
	if (unlikely(result != TXN_DONE))
		txn_log_result(t);
	txn_enter(t, PHASE_OVER);
	if (t->watch != NULL && t->kind == KIND_LOOSE) {
		t->watch->broken |= result != TXN_DONE;
		return;
	}
	if (t->role == ROLE_DEPUTY)
		return;
	counter_add(w, txn_commits, result == TXN_DONE);
	if (unlikely(t->tearing.state == TEARING_POSSIBLE) && t->changed && t->role != ROLE_GUEST &&
	    !t->options.is_convoy)
		counter_add(w, txn_ungrouped, 1);
	counter_add(w, txn_conflicts, result == TXN_CONFLICT);
	counter_add(w, txn_failures, result != TXN_DONE && result != TXN_CONFLICT);
}

void
txn_cancel(struct txn *t)
{
	t->changed |= t->conn == NULL && t->host == NULL && t->is_writing;
	finish(t, t->changed ? TXN_INTERRUPTED : TXN_REFUSED);
	t->ops->done(t->context);
}

/* The system's clock, which also counts the time in which this worker did not run. */
static uint64_t
clock_of(struct worker *w)
{
	(void)link_now(w);
	return w->cluster->clock;
}

/* Starts again at the next tick if that can help, or fails with ERROR. */
static void
retry_or_fail(struct txn *t, enum outcome_kind error, bool retry)
{
	const bool is_same_outage = t->phase == PHASE_ROUTE && t->failure.why.kind == error;

	t->failure.why.kind = error;
	t->failure.has_lost_node = t->options.runs_once && txn_suspects_script(t);
	if (t->options.tries_once || t->failure.has_lost_node || t->changed || t->conn == NULL ||
	    conn_is_abandoned(t->conn) || t->worker->cluster == NULL || !txn_may_wait(t, retry)) {
		finish(t, t->changed ? TXN_INTERRUPTED : TXN_REFUSED);
		return;
	}
	if (!is_same_outage)
		txn_log_failure(t, "retrying at the next tick");
	parts_free(t);
	txn_dismiss_deputy(t);
	txn_enter(t, PHASE_PAUSED);
}

static void
start_again(struct txn *t, const char *reason)
{
	txn_log(t, "retrying now: %s", reason);
	parts_free(t);
	txn_dismiss_deputy(t);
	txn_enter(t, PHASE_ROUTE);
}

static bool
is_unconfirmed(enum verdict verdict)
{
	return verdict == VERDICT_NOT_REPLICATED || verdict == VERDICT_NOT_SYNCED;
}

/* The worse a verdict, the higher. */
static int
severity(enum verdict verdict)
{
	if (verdict == VERDICT_OK || is_unconfirmed(verdict))
		return verdict != VERDICT_OK;
	if (verdict == VERDICT_CONFLICT)
		return 5;
	return verdict == VERDICT_BUSY ? 2 : verdicts[verdict].retry ? 3 : 4;
}

static const struct part *
worst_part(const struct txn *t)
{
	const struct part *worst = &t->parts[0];

	for (unsigned i = 1; i < t->part_count; i++)
		if (severity(t->parts[i].verdict) > severity(worst->verdict))
			worst = &t->parts[i];
	return worst;
}

static void
note_failure(struct txn *t, const struct part *p)
{
	t->failure.why = (struct outcome){
	    .kind = verdict_outcome(p->verdict), .peer = txn_node_name(t->worker, p->node_id)};
	t->failure.verdict = p->verdict;
}

static void
fail_for(struct txn *t, const struct part *p)
{
	note_failure(t, p);
	t->failure.was_declined |= p->verdict == VERDICT_DECLINED;
	if (p->verdict == VERDICT_DECLINED && txn_may_start_again(t))
		start_again(t, "the host has declined");
	else if (p->verdict == VERDICT_CONFLICT)
		finish(t, TXN_CONFLICT);
	else if (is_unconfirmed(p->verdict))
		finish(t, TXN_UNCONFIRMED);
	else
		retry_or_fail(t, t->failure.why.kind, verdicts[p->verdict].retry);
}

/* ---------------------------------------------------------------- rounds */

/* Tells the primaries of T that their locks are still needed, if that is due. */
static void
keep_locks(struct txn *t)
{
	const uint64_t now = clock_of(t->worker), heartbeat = txn_heartbeat_ms(t->worker);

	if (now - t->times.kept < heartbeat)
		return;
	t->lapsed |= now - t->times.kept >= 3 * heartbeat;
	t->times.kept = now;
	for (unsigned i = 0; i < t->part_count; i++)
		part_keep(&t->parts[i]);
}

/* Returns whether the round is the last. */
static bool
plan_round(struct txn *t)
{
	for (unsigned i = 0; i < t->part_count; i++) {
		t->parts[i].steps = 0;
		t->parts[i].may_change = t->parts[i].secures = false;
	}
	t->lent.len = 0;
	if (t->kind == KIND_INTERACTIVE)
		txn_share_clear(&t->share);
	return t->ops->plan(t->context, t->round++);
}

static bool
lacks_memory(const struct txn *t)
{
	bool failed = t->keys.failed || t->parts[0].message.failed;

	for (unsigned i = 0; i < t->part_count; i++)
		failed |= t->parts[i].message.failed;
	return failed;
}

static void
lock_further(struct txn *t)
{
	bool retry = true;
	enum outcome_kind refusal;

	if (further_has_lost_keys(t)) {
		retry_or_fail(t, OUTCOME_PEER_CHANGING, true);
		return;
	}
	if ((refusal = parts_extend(t, &retry)) == OUTCOME_OK) {
		further_ask(t);
		return;
	}
	t->failure.why.kind = refusal;
	if (!further_postpone(t, retry))
		retry_or_fail(t, refusal, retry);
}

/* T has keys that are not locked. A guard that comes late can deadlock, unless T starts again. */
static void
grow(struct txn *t)
{
	if (!txn_check_groups(t))
		retry_or_fail(t, OUTCOME_UNGROUPED, false);
	else if (t->scope.has_widened && txn_may_start_again(t))
		start_again(t, "a further key needs a guard");
	else if (txn_is_on_sidecar(t))
		retry_or_fail(t, OUTCOME_NOT_PERMITTED, false);
	else
		lock_further(t);
}

/* Other nodes are asked first, so that this one's steps do not delay theirs. */
static void
send_round(struct txn *t, bool is_last)
{
	const unsigned last = ASK_WAIT | ASK_END | (t->role == ROLE_GUEST ? ASK_HOST : 0);
	const bool may_commit = is_last || t->options.secures;

	ASSERT(is_last || t->part_count == 0 || t->parts[0].holds);
	if (is_last) {
		txn_enter(t, PHASE_LAST_ROUND);
		if (txn_unlock_at_once(t))
			return;
	}
	for (unsigned i = 0; unlikely(t->options.secures) && !is_last && i < t->part_count; i++) {
		if (!t->parts[i].may_change)
			continue;
		buffer_append_counted(&t->parts[i].message, SLICE_LITERAL(""));
		t->parts[i].secures = true;
		t->options.secures = false;
	}
	for (unsigned i = 0; i < t->part_count && !t->is_writing; i++)
		txn_set_writing(t, t->parts[i].may_change);
	if (t->part_count > 1 && may_commit && t->is_writing && t->worker->server->journal != NULL)
		txn_announce(t);
	for (int here = 0; here <= 1; here++)
		for (struct part *p = t->parts; p < t->parts + t->part_count; p++)
			if (p->is_here == here && (p->steps > 0 || is_last) && !p->is_unused)
				part_ask(p, is_last ? last : 0);
}

static void
fill_step(struct txn *t)
{
	const size_t n = t->lent.len < TXN_COPIED_AT_ONCE ? t->lent.len : TXN_COPIED_AT_ONCE;

	t->fill_to = mempcpy(t->fill_to, t->lent.ptr, n);
	slice_advance(&t->lent, n);
	if (t->lent.len > 0)
		txn_yield(t);
	else
		send_round(t, true);
}

static void
run_round(struct txn *t)
{
	bool is_last;

	txn_enter(t, PHASE_RUN);
	is_last = plan_round(t);
	if (lacks_memory(t))
		retry_or_fail(t, OUTCOME_NO_MEMORY, false);
	else if (t->phase == PHASE_RESTART)
		start_again(t, "the planner has asked for it");
	else if (t->locked < txn_key_count(t))
		grow(t);
	else if (t->lent.len > 0 && !t->parts[0].is_here)
		txn_enter(t, PHASE_FILL);
	else
		send_round(t, is_last);
}

/* Whether a primary is known to have given up the locks of T. */
static bool
has_lapsed(struct txn *t)
{
	if (!txn_has_remote_part(t))
		return false;
	keep_locks(t);
	for (unsigned i = 0; i < t->part_count; i++)
		t->lapsed |= t->parts[i].holds && !part_is_linked(&t->parts[i]);
	return t->lapsed;
}

/* A host runs a guest to its end, even if their link breaks. */
static bool
has_run_whole_or_not(const struct txn *t, const struct part *p)
{
	return t->part_count == 1 && t->phase == PHASE_LAST_ROUND &&
	    (is_unconfirmed(p->verdict) || (p->verdict == VERDICT_LOST && t->role == ROLE_GUEST));
}

static void
repeat(struct txn *t, const struct part *p)
{
	if (t->options.keeps_replies)
		txn_forgo_room(t);
	txn_log(t, "may have run, but its receipt allows a retry");
	txn_begin_repetition(t);
	if (is_unconfirmed(p->verdict))
		t->failure.unconfirmed = (uint8_t)p->verdict;
	else if (t->options.runs_once && ++t->failure.lost_answers > 1)
		t->failure.verdict = VERDICT_LOST; /* see txn_suspects_script */
	t->failure.why.peer = txn_node_name(t->worker, p->node_id);
	retry_or_fail(t, verdict_outcome(p->verdict), true);
}

static void
after_failed_round(struct txn *t, const struct part *worst)
{
	const bool is_in_doubt = has_run_whole_or_not(t, worst);

	if (is_in_doubt && t->repetition != REPETITION_FORBIDDEN) {
		repeat(t, worst);
		return;
	}
	t->failure.is_in_doubt = is_in_doubt && t->changed;
	fail_for(t, worst);
}

static void
after_round(struct txn *t)
{
	const struct part *worst = worst_part(t);

	for (const struct part *p = t->parts; p < t->parts + t->part_count; p++)
		t->changed |= p->may_change && verdicts[p->verdict].ran;
	if (unlikely(worst->verdict != VERDICT_OK))
		after_failed_round(t, worst);
	else if (t->phase == PHASE_LAST_ROUND)
		finish(t, TXN_DONE);
	else if (t->kind == KIND_INTERACTIVE && has_lapsed(t))
		retry_or_fail(t, OUTCOME_LOCKS_EXPIRED, true);
	else if (t->locked < txn_key_count(t))
		lock_further(t);
	else
		run_round(t);
}

static void
after_growing(struct txn *t)
{
	const struct part *worst = worst_part(t);

	further_note_verdicts(t);
	if (likely(worst->verdict == VERDICT_OK)) {
		after_round(t);
		return;
	}
	note_failure(t, worst);
	if (!further_postpone(t, true))
		fail_for(t, worst);
}

/* ---------------------------------------------------------------- locking */

/* Sends each part an empty message. A primary that has failed, or gives its keys away, is then found
 * before any other has written. */
static void
confirm_locks(struct txn *t)
{
	txn_log(t, "confirming its locks, which were slow");
	txn_enter(t, PHASE_CONFIRM);
	for (unsigned i = 0; i < t->part_count; i++)
		part_ask(&t->parts[i], 0);
}

/* All parts have granted their locks. If one is known to have lost them, T starts again while that
 * is still harmless. */
static void
commit(struct txn *t)
{
	if (has_lapsed(t))
		retry_or_fail(t, OUTCOME_LOCKS_EXPIRED, true);
	else if (t->part_count > 1 && t->phase != PHASE_CONFIRM &&
	    clock_of(t->worker) - t->times.begun >= CONFIRM_MS)
		confirm_locks(t);
	else
		run_round(t);
}

/* Waits for P, with no other locks but its deputy's. */
static void
lock_first(struct txn *t, struct part *p)
{
	for (unsigned i = 0; i < t->part_count; i++) {
		part_release(&t->parts[i]);
		t->parts[i].verdict = VERDICT_OK;
	}
	txn_enter(t, t->part_count > 1 ? PHASE_LOCK_FIRST : PHASE_LOCK_WAIT);
	parts_write_keys(t, p, t->deputy != NULL ? USE_GIVES_WAY : 0);
	part_ask(p, t->deputy != NULL ? ASK_WAIT | ASK_GROW : ASK_WAIT);
}

static void
after_deputy(struct txn *t)
{
	if (t->parts[0].verdict == VERDICT_OK)
		lock_first(t, t->parts);
	else
		fail_for(t, t->parts);
}

/* A wide transaction has its guard, and may wait at all nodes at once. Any other only tries. */
static void
lock_others(struct txn *t)
{
	const bool is_wide = t->scope.reach == TXN_WIDE;

	txn_enter(t, is_wide ? PHASE_LOCK_WAIT : PHASE_LOCK_TRY);
	for (struct part *p = t->parts; p < t->parts + t->part_count; p++) {
		if (p->holds)
			continue;
		parts_write_keys(t, p, is_wide ? USE_GIVES_WAY : 0);
		part_ask(p, is_wide ? ASK_WAIT | ASK_GROW : 0);
	}
}

/* Waits for the first part that lacks its locks, if there is one. A transaction that waits at a node
 * holds locks only at nodes with lower ids, so there is no deadlock. */
static void
lock_in_order(struct txn *t)
{
	struct part *next = t->parts, *end = t->parts + t->part_count;

	while (next < end && next->holds)
		next++;
	if (next == end) {
		commit(t);
		return;
	}
	for (struct part *p = next; p < end; p++) {
		part_release(p);
		p->verdict = VERDICT_OK;
	}
	txn_enter(t, PHASE_LOCK_WAIT);
	parts_write_keys(t, next, next > t->parts ? USE_GIVES_WAY : 0);
	part_ask(next, ASK_WAIT);
}

static void
after_locking(struct txn *t)
{
	const struct part *worst = worst_part(t);
	const bool may_go_on = worst->verdict == VERDICT_OK ||
	    (worst->verdict == VERDICT_BUSY && t->phase == PHASE_LOCK_TRY);

	if (worst->verdict == VERDICT_GIVE_WAY && t->scope.reach == TXN_CLOSED &&
	    link_now(t->worker) < t->times.deadline)
		lock_first(t, &t->parts[worst - t->parts]);
	else if (!may_go_on)
		fail_for(t, worst);
	else if (t->phase == PHASE_LOCK_FIRST)
		lock_others(t);
	else
		lock_in_order(t);
}

static void
after_confirming(struct txn *t)
{
	const struct part *worst = worst_part(t);

	if (worst->verdict == VERDICT_OK)
		commit(t);
	else
		fail_for(t, worst);
}

/* T has its parts, and no locks. If it needs only one round, the keys go with the steps. */
static void
ask_for_locks(struct txn *t)
{
	struct part *first = t->part_count == 1 ? t->parts : txn_wide_part(t);

	if (t->kind == KIND_INTERACTIVE && t->role != ROLE_GUEST && t->part_count > 0 &&
	    first != NULL) {
		lock_first(t, first);
		return;
	}
	parts_write_keys(t, NULL, 0);
	if (t->part_count <= 1 || t->kind == KIND_LOOSE) {
		run_round(t);
		return;
	}
	txn_enter(t, PHASE_LOCK_TRY);
	for (unsigned i = 0; i < t->part_count; i++)
		part_ask(&t->parts[i], 0);
}

/* ---------------------------------------------------------------- starting and advancing */

static void
note_peers(struct txn *t)
{
	for (const struct part *p = t->parts; p < t->parts + t->part_count; p++) {
		if (p->is_here)
			continue;
		if (t->watch != NULL && t->kind == KIND_LOOSE)
			watch_add_node(t->watch, p->node_id);
		if (t->delay == NULL && t->conn != NULL && t->failure.why.kind == OUTCOME_OK)
			t->delay = outq_slot(&t->conn->out, &t->worker->source, 0);
	}
}

/* Returns whether another node hosts this attempt of T. */
static bool
choose_host(struct txn *t)
{
	if (txn_is_on_sidecar(t))
		return parts_choose_host(t);
	return parts_suit_one_peer(t, t->part_count, t->parts[0].is_here);
}

/* The guards and the receipt of T are then those of another ring. A member's own transactions end
 * before a switch (txn_drain_own), unless its vote is interrupted. A guest plans anew at its host. */
static bool
has_outlived_ring(const struct txn *t)
{
	return t->is_for_single && !topology_is_single(t->worker->cluster->topology);
}

static void
begin(struct txn *t)
{
	bool retry = false;
	enum outcome_kind refusal = OUTCOME_OK;

	txn_add_guards(t);
	if (t->keys.failed)
		refusal = OUTCOME_NO_MEMORY;
	else if (t->conn != NULL && unlikely(conn_is_dismissed(t->conn)) && !txn_must_go_on(t))
		refusal = OUTCOME_NO_NODE;
	else if (unlikely(has_outlived_ring(t)))
		refusal = OUTCOME_PEER_CHANGING;
	else if (!txn_check_groups(t))
		refusal = OUTCOME_UNGROUPED;
	else if (!txn_lock_at_once(t))
		refusal = parts_make(t, &retry);
	if (refusal == OUTCOME_OK && t->role == ROLE_HOST &&
	    (txn_has_remote_part(t) || txn_may_spread(t)))
		refusal = OUTCOME_PEER_CHANGING;
	if (refusal != OUTCOME_OK) {
		retry_or_fail(t, refusal, retry);
		return;
	}
	txn_set_writing(t, false);
	t->round = 0;
	t->lapsed = false;
	if (t->worker->cluster != NULL) {
		t->times.begun = t->times.kept = clock_of(t->worker);
		t->times.epoch = topology_epoch(t->worker->cluster->topology);
	}
	if (choose_host(t))
		t->role = ROLE_GUEST;
	else if (t->role == ROLE_GUEST)
		t->role = ROLE_CLIENT;
	note_peers(t);
	t->scope.has_widened = false;
	if (t->parts[0].holds) /* by txn_lock_at_once */
		run_round(t);
	else if (!txn_send_deputy(t))
		ask_for_locks(t);
}

/* T has all that its phase has waited for. False if no further work follows in this turn. */
static bool
advance(struct txn *t)
{
	switch (t->phase) {
	case PHASE_ROUTE:
		begin(t);
		break;
	case PHASE_DEPUTY:
		after_deputy(t);
		break;
	case PHASE_LOCK_FIRST:
	case PHASE_LOCK_TRY:
	case PHASE_LOCK_WAIT:
		after_locking(t);
		break;
	case PHASE_CONFIRM:
		after_confirming(t);
		break;
	case PHASE_FILL:
		fill_step(t);
		break;
	case PHASE_GROW:
		after_growing(t);
		break;
	case PHASE_RUN:
	case PHASE_LAST_ROUND:
		after_round(t);
		break;
	case PHASE_PAUSED:
	case PHASE_GROW_LATER:
	case PHASE_OVER:
		return false;
	case PHASE_NEW:
	case PHASE_RESTART:
		panic("a transaction cannot advance in %s", phase_name(t->phase));
	}
	return true;
}

/* Parts on this node answer from within part_ask, so this is not entered twice. */
void
txn_on_verdict(struct txn *t)
{
	if (t->advancing)
		return;
	t->advancing = true;
	while (t->pending == 0 && !t->is_suspended && advance(t))
		continue;
	t->advancing = false;
	if (t->phase == PHASE_OVER)
		t->ops->done(t->context);
}

void
txn_on_tick(struct txn *t)
{
	if (txn_end_delay(t))
		worker_queue_turn(t->worker, t->conn);
	keep_locks(t);
	if (t->phase == PHASE_PAUSED || t->phase == PHASE_GROW_LATER) {
		txn_enter(t, t->phase == PHASE_PAUSED ? PHASE_ROUTE : PHASE_GROW);
		txn_on_verdict(t);
	}
}

void
txn_start(struct txn *t)
{
	struct worker *w = t->worker;

	ASSERT(t->phase == PHASE_NEW && (t->conn == NULL || txn_may_start(t->conn)));
	txn_enter(t, PHASE_ROUTE);
	if (w->cluster != NULL) {
		t->is_for_single =
		    topology_is_single(w->cluster->topology) && !txn_is_on_sidecar(t);
		t->number = ++w->cluster->txn->numbers;
		if (t->times.deadline == 0)
			t->times.deadline =
			    link_now(w) + forward_patience(w) + w->server->settings->peer_timeout;
		t->times.tick = w->cluster->txn->ticks;
		TAILQ_INSERT_TAIL(&w->cluster->txn->txns, t, entry);
	}
	if (t->watch != NULL && t->watch->broken && t->kind != KIND_LOOSE)
		finish(t, TXN_CONFLICT);
	else if (t->keys.failed || t->names.failed)
		retry_or_fail(t, OUTCOME_NO_MEMORY, false);
	else if (t->keys.len == 0 && t->kind != KIND_INTERACTIVE)
		panic("a transaction without keys");
	txn_on_verdict(t);
}
