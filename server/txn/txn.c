/* server/txn/txn.c: the coordinator: two-phase locking over the parts of a transaction.
 *
 *	ROUTE --one part, or loose: keys and steps in one message-------> RUN --> OVER
 *	  |  `--several parts--> LOCK --all are granted-----------------> RUN, a round at a time
 *	PAUSED <--a primary is away or busy, and nothing has changed--------'
 *
 * It moves on whenever all parts that were asked have their verdict.
 */
#include "server/txn/txn.h"

#include <stdlib.h>

#include "base/assert.h"
#include "server/forward/request.h"
#include "server/settings/settings.h"
#include "server/txn/impl.h"

/* How long a planned move of keys waits for the transactions that hold them. */
#define DRAIN_MS 100u

/* Locks that took longer to get are confirmed before the first step. The rest of DRAIN_MS is for the
 * rounds. */
#define CONFIRM_MS (DRAIN_MS / 4)

static const struct {
	bool retry, ran;
} verdicts[] = {
#define VERDICT(symbol, outcome, retry, ran) {retry, ran},
#include "server/txn/tbl/verdicts.h"
#undef VERDICT
};

/* ---------------------------------------------------------------- making one */

struct txn *
txn_new(struct conn *c, const struct txn_ops *ops, void *context)
{
	struct txn *t = calloc(1, sizeof(*t));

	ASSERT(worker_is_own(c->worker) && !c->inner);
	if (t == NULL)
		return NULL;
	t->worker = c->worker;
	t->conn = c;
	t->ops = ops;
	t->context = context;
	t->origin_len = origin_write(c, t->origin);
	return t;
}

void
txn_free(struct txn **txn)
{
	struct txn *t = *txn;

	*txn = NULL;
	if (t == NULL)
		return;
	ASSERT(t->phase == PHASE_NEW || t->phase == PHASE_OVER);
	parts_free(t);
	buffer_fini(&t->names);
	buffer_fini(&t->keys);
	free(t);
}

static void
add_key(struct txn *t, struct slice name, unsigned use)
{
	const struct txn_key key = {
	    .at = (uint32_t)t->names.len, .len = (uint8_t)name.len, .use = (uint8_t)use};

	ASSERT(t->phase == PHASE_NEW && name.len > 0 && name.len <= STORE_KEY_MAX);
	buffer_append(&t->names, name);
	buffer_append(&t->keys, slice_of((const char *)&key, sizeof(key)));
}

void
txn_add_key(struct txn *t, struct slice name, bool writes)
{
	add_key(t, name, writes ? USE_WRITES : 0);
}

void
txn_loosen(struct txn *t)
{
	t->loose = true;
}

static struct txn_key *
key_at(const struct txn *t, size_t number)
{
	ASSERT(number < t->keys.len / sizeof(struct txn_key));
	return (struct txn_key *)(void *)t->keys.data + number;
}

void
txn_begin_watch(struct txn *t, struct txn_watch *watch)
{
	t->loose = true;
	t->watch = watch;
	t->watch_place = watch->count;
	for (size_t i = 0; !t->names.failed && i < t->keys.len / sizeof(struct txn_key); i++) {
		key_at(t, i)->use = USE_WATCH;
		watch_add_name(
		    watch, slice_of(t->names.data + key_at(t, i)->at, key_at(t, i)->len));
	}
}

void
txn_check_watch(struct txn *t, struct txn_watch *watch)
{
	struct slice names = buffer_bytes(&watch->names), name;

	t->watch = watch;
	t->watch_from = t->keys.len / sizeof(struct txn_key);
	while (slice_take_counted(&names, &name))
		add_key(t, name, USE_CHECK);
}

/* ---------------------------------------------------------------- for the planner */

unsigned
txn_part_of(const struct txn *t, size_t key)
{
	return key_at(t, key)->part;
}

bool
txn_has_remote_part(const struct txn *t)
{
	return t->part_count > 1 || (t->part_count == 1 && !t->parts[0].is_here);
}

char *
txn_add_step(struct txn *t, unsigned part, size_t size, bool only_reads)
{
	ASSERT(part < t->part_count);
	t->parts[part].steps++;
	t->parts[part].may_change |= t->parts[part].writes && !only_reads;
	return buffer_extend_counted(&t->parts[part].message, size);
}

void
txn_lacks_memory(struct txn *t)
{
	t->parts[0].message.failed = true;
}

struct slice
txn_next_reply(struct txn *t, unsigned part)
{
	struct slice reply;

	ASSERT(part < t->part_count);
	if (!slice_take_counted(&t->parts[part].replies, &reply))
		panic("a transaction takes more replies than it has asked for");
	return reply;
}

enum txn_result
txn_result(const struct txn *t, struct outcome *why)
{
	ASSERT(t->phase == PHASE_OVER);
	*why = t->why;
	return t->result;
}

/* ---------------------------------------------------------------- ending */

/* Returns whether replies were waiting. */
static bool
end_delay(struct txn *t)
{
	if (t->delay == NULL)
		return false;
	outq_slot_close(&t->conn->out, &t->worker->source, t->delay);
	t->delay = NULL;
	return true;
}

static void
finish(struct txn *t, enum txn_result result)
{
	struct worker *w = t->worker;

	for (unsigned i = 0; i < t->part_count; i++)
		part_release(&t->parts[i]);
	if (w->cluster != NULL)
		TAILQ_REMOVE(&w->cluster->txn->txns, t, entry);
	(void)end_delay(t);
	t->phase = PHASE_OVER;
	t->result = result;
	if (t->watch != NULL && t->loose) {
		t->watch->broken |= result != TXN_DONE;
		return;
	}
	counter_add(w, txn_commits, result == TXN_DONE);
	counter_add(w, txn_conflicts, result == TXN_CONFLICT);
	counter_add(w, txn_failures, result != TXN_DONE && result != TXN_CONFLICT);
}

/* Starts again at the next tick if that can help, or fails with ERROR. */
static void
retry_or_fail(struct txn *t, enum outcome_kind error, bool retry)
{
	t->why.kind = error;
	if (!retry || t->changed || t->conn == NULL || t->worker->cluster == NULL ||
	    link_now(t->worker) >= t->deadline) {
		finish(t, t->changed ? TXN_INTERRUPTED : TXN_REFUSED);
		return;
	}
	parts_free(t);
	t->phase = PHASE_PAUSED;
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
fail_for(struct txn *t, const struct part *p)
{
	t->why = (struct outcome){
	    .kind = verdict_outcome(p->verdict), .peer = txn_node_name(t->worker, p->node_id)};
	if (p->verdict == VERDICT_CONFLICT)
		finish(t, TXN_CONFLICT);
	else if (is_unconfirmed(p->verdict))
		finish(t, TXN_UNCONFIRMED);
	else
		retry_or_fail(t, t->why.kind, verdicts[p->verdict].retry);
}

/* ---------------------------------------------------------------- rounds */

uint64_t
txn_heartbeat_ms(const struct worker *w)
{
	return w->server->settings->peer_timeout / 4;
}

/* The system's clock, which also counts the time in which this worker did not run. */
static uint64_t
clock_of(struct worker *w)
{
	(void)link_now(w);
	return w->cluster->clock;
}

/* Tells the primaries of T that their locks are still needed, if that is due. */
static void
keep_locks(struct txn *t)
{
	const uint64_t now = clock_of(t->worker), heartbeat = txn_heartbeat_ms(t->worker);

	if (now - t->kept < heartbeat)
		return;
	t->lapsed |= now - t->kept >= 3 * heartbeat;
	t->kept = now;
	for (unsigned i = 0; i < t->part_count; i++)
		part_keep(&t->parts[i]);
}

static bool
plan_round(struct txn *t)
{
	bool failed = false;

	for (unsigned i = 0; i < t->part_count; i++) {
		t->parts[i].steps = 0;
		t->parts[i].may_change = false;
	}
	t->last_round = t->ops->plan(t->context, t->round++);
	for (unsigned i = 0; i < t->part_count; i++)
		failed |= t->parts[i].message.failed;
	return !failed;
}

/* Other nodes are asked first, so that this one's steps do not delay theirs. */
static void
run_round(struct txn *t)
{
	t->phase = PHASE_RUN;
	if (!plan_round(t)) {
		retry_or_fail(t, OUTCOME_NO_MEMORY, false);
		return;
	}
	ASSERT(t->last_round || t->parts[0].holds);
	for (int here = 0; here <= 1; here++)
		for (struct part *p = t->parts; p < t->parts + t->part_count; p++)
			if (p->is_here == here && (p->steps > 0 || t->last_round))
				part_ask(p, t->last_round ? ASK_WAIT | ASK_END : 0);
}

static void
after_round(struct txn *t)
{
	const struct part *worst = worst_part(t);

	for (const struct part *p = t->parts; p < t->parts + t->part_count; p++)
		t->changed |= p->may_change && verdicts[p->verdict].ran;
	if (worst->verdict != VERDICT_OK)
		fail_for(t, worst);
	else if (t->last_round)
		finish(t, TXN_DONE);
	else
		run_round(t);
}

/* ---------------------------------------------------------------- locking */

/* Sends each part an empty message. A primary that has failed, or gives its keys away, is then found
 * before any other has written. */
static void
confirm_locks(struct txn *t)
{
	t->has_confirmed = true;
	for (unsigned i = 0; i < t->part_count; i++)
		part_ask(&t->parts[i], 0);
}

/* All parts have granted their locks. If one is known to have lost them, T starts again while that
 * is still harmless. */
static void
commit(struct txn *t)
{
	keep_locks(t);
	for (unsigned i = 0; i < t->part_count; i++)
		t->lapsed |= !part_is_linked(&t->parts[i]);
	if (t->lapsed)
		retry_or_fail(t, OUTCOME_LOCKS_EXPIRED, true);
	else if (!t->has_confirmed && clock_of(t->worker) - t->begun >= CONFIRM_MS)
		confirm_locks(t);
	else
		run_round(t);
}

/* Waits for the first part that is busy. A transaction that waits at a node holds locks only at
 * nodes with lower ids, so there is no deadlock. */
static void
after_locking(struct txn *t)
{
	const struct part *worst = worst_part(t);
	struct part *next = t->parts, *end = t->parts + t->part_count;

	if (worst->verdict != VERDICT_OK && (worst->verdict != VERDICT_BUSY || t->waits_in_order)) {
		fail_for(t, worst);
		return;
	}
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
	t->waits_in_order = true;
	parts_write_keys(t, next);
	part_ask(next, ASK_WAIT);
}

static void
note_peers(struct txn *t)
{
	for (const struct part *p = t->parts; p < t->parts + t->part_count; p++) {
		if (p->is_here)
			continue;
		if (t->watch != NULL && t->loose)
			watch_add_node(t->watch, p->node_id);
		if (t->delay == NULL && t->why.kind == OUTCOME_OK)
			t->delay = outq_slot(&t->conn->out, &t->worker->source, 0);
	}
}

static void
begin(struct txn *t)
{
	bool retry = false;
	const enum outcome_kind refusal = parts_make(t, &retry);

	if (refusal != OUTCOME_OK) {
		retry_or_fail(t, refusal, retry);
		return;
	}
	t->round = 0;
	t->waits_in_order = t->has_confirmed = t->lapsed = false;
	t->begun = t->kept = t->worker->cluster != NULL ? clock_of(t->worker) : 0;
	note_peers(t);
	parts_write_keys(t, NULL);
	if (t->part_count == 1 || t->loose) {
		run_round(t);
		return;
	}
	t->phase = PHASE_LOCK;
	for (unsigned i = 0; i < t->part_count; i++)
		part_ask(&t->parts[i], 0);
}

/* Parts on this node answer from within part_ask, so this is not entered twice. */
void
txn_on_verdict(struct txn *t)
{
	if (t->advancing)
		return;
	t->advancing = true;
	while (t->pending == 0 && t->phase != PHASE_PAUSED && t->phase != PHASE_OVER)
		if (t->phase == PHASE_ROUTE)
			begin(t);
		else if (t->phase == PHASE_LOCK)
			after_locking(t);
		else
			after_round(t);
	t->advancing = false;
	if (t->phase == PHASE_OVER)
		t->ops->done(t->context);
}

bool
txn_may_start(const struct conn *c)
{
	return c->worker->cluster == NULL || LIST_EMPTY(&c->forwards);
}

void
txn_start(struct txn *t)
{
	struct worker *w = t->worker;

	ASSERT(t->phase == PHASE_NEW && txn_may_start(t->conn));
	t->phase = PHASE_ROUTE;
	if (w->cluster != NULL) {
		t->number = ++w->cluster->txn->numbers;
		t->deadline = link_now(w) + forward_patience(w) + w->server->settings->peer_timeout;
		t->tick = w->cluster->txn->ticks;
		TAILQ_INSERT_TAIL(&w->cluster->txn->txns, t, entry);
	}
	if (t->watch != NULL && t->watch->broken && !t->loose)
		finish(t, TXN_CONFLICT);
	else if (t->keys.failed || t->names.failed)
		retry_or_fail(t, OUTCOME_NO_MEMORY, false);
	else if (t->keys.len == 0)
		panic("a transaction without keys");
	txn_on_verdict(t);
}

/* ---------------------------------------------------------------- without its client */

static void
give_up(struct txn *t)
{
	finish(t, t->changed ? TXN_INTERRUPTED : TXN_REFUSED);
	t->ops->done(t->context);
}

/* A single part on another node goes on by itself once it has all of its message. */
void
txn_abandon(struct txn *t)
{
	struct part *here = NULL;

	ASSERT(t->phase != PHASE_NEW && t->phase != PHASE_OVER && !t->advancing);
	(void)end_delay(t);
	for (unsigned i = 0; i < t->part_count; i++)
		if (t->parts[i].is_here && t->parts[i].asked)
			here = &t->parts[i];
	if (t->phase != PHASE_RUN || t->loose ||
	    (here != NULL && here->branch.state == BRANCH_WAITING)) {
		give_up(t);
		return;
	}
	t->conn = NULL;
	t->watch = NULL;
	if (here != NULL && here->branch.state == BRANCH_OVER)
		here->sync.done(&here->sync, OUTCOME_OK);
	else if (here != NULL && t->worker->cluster == NULL)
		branch_hurry(&here->branch);
}

/* ---------------------------------------------------------------- the worker */

bool
txn_worker_init(struct worker *w)
{
	struct txn_worker *tw = calloc(1, sizeof(*tw));

	if (tw == NULL)
		return false;
	TAILQ_INIT(&tw->txns);
	TAILQ_INIT(&tw->sending);
	TAILQ_INIT(&tw->branches);
	w->cluster->txn = tw;
	return true;
}

/* All connections are closed, so what is left has been abandoned. */
void
txn_worker_fini(struct worker *w)
{
	struct txn_worker *tw = w->cluster->txn;

	if (tw == NULL)
		return;
	while (!TAILQ_EMPTY(&tw->txns))
		give_up(TAILQ_FIRST(&tw->txns));
	peer_branches_free(w);
	free(tw);
	w->cluster->txn = NULL;
}

/* A transaction that starts again may end and be freed, so each moves to the end of the list first. */
void
txn_tick(struct worker *w)
{
	struct txn_worker *tw = w->cluster->txn;
	struct txn *t;

	tw->ticks++;
	peer_branches_tick(w);
	branches_tick(w);
	while ((t = TAILQ_FIRST(&tw->txns)) != NULL && t->tick != tw->ticks) {
		t->tick = tw->ticks;
		TAILQ_REMOVE(&tw->txns, t, entry);
		TAILQ_INSERT_TAIL(&tw->txns, t, entry);
		if (end_delay(t))
			worker_queue_turn(w, t->conn);
		keep_locks(t);
		if (t->phase == PHASE_PAUSED) {
			t->phase = PHASE_ROUTE;
			txn_on_verdict(t);
		}
	}
}

bool
txn_is_busy(const struct worker *w)
{
	return !TAILQ_EMPTY(&w->cluster->txn->txns) || !TAILQ_EMPTY(&w->cluster->txn->branches);
}

bool
txn_lets_go(struct worker *w)
{
	struct txn_worker *tw = w->cluster->txn;
	const struct branch *b;

	if (tw->draining == 0)
		tw->draining = link_now(w);
	TAILQ_FOREACH(b, &tw->branches, entry)
		if ((b->state == BRANCH_HOLDING || b->state == BRANCH_RUNNING) &&
		    link_now(w) - tw->draining < DRAIN_MS)
			return false;
	tw->draining = 0;
	return true;
}
