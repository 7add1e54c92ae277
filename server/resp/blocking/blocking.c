/* server/resp/blocking/blocking.c: see ../blocking.h. The command is a report of its connection.
 *
 *	RESOLVES "$", or PROBES --> TRIES --anything but a null--> REPLIES
 *	                   |        |   ^
 *	     no key exists |   null v   | called; AWAITS_CALLS first, unless by its first key
 *	                   '-----> SLEEPS --timeout, CLIENT UNBLOCK--> null or error
 */
#include "server/resp/blocking.h"

#include <stdlib.h>

#include "proto/resp/take.h"
#include "server/core/dismiss.h"
#include "server/resp/blocking/conditions.h"
#include "server/resp/impl.h"
#include "server/resp/plan/several.h"
#include "server/resp/pubsub.h"
#include "server/resp/tally.h"
#include "server/txn/budget.h"

/* After its timeout, a command checks so often whether it can give up its attempt. */
#define OVERTIME_MS 20u

/* In a cluster, a pop with so many keys first looks for one that exists. */
#define PROBED_MIN 2u

/* A called pop waits so long for the primaries of its earlier keys, which may be hung. */
#define CALLS_MS 50u

enum stage {
	STAGE_RESOLVES,
	STAGE_PROBES,
	STAGE_AWAITS_CALLS,
	STAGE_TRIES,
	STAGE_SLEEPS,
	STAGE_REPLIES
};

struct blocked {
	struct conn_report report; /* the first member */
	struct conn *conn;
	enum stage stage;
	struct block_request request;
	struct buffer command;
	struct txn_share share;
	struct resp_plan *plan;
	struct slice reply;      /* in PLAN, not written yet */
	struct sleeper *sleeper; /* from the first null until the reply */
	struct alarm alarm;
	uint64_t deadline;  /* as worker_clock_ms; 0 = none */
	uint64_t begun;     /* the attempt, in latency ticks */
	uint64_t calls_end; /* of STAGE_AWAITS_CALLS, as worker_clock_ms */
	uint32_t probed;    /* so many keys are in the probe */
	uint16_t op;
	bool has_probed_twice;
	bool is_counted;     /* later attempts are left out of the statistics */
	bool has_wrong_type; /* that was the reply to the last attempt */
	bool is_last_try;
};

typedef enum report_result call_step(struct blocked *b, const struct resp_call *call);

/* ---------------------------------------------------------------- being blocked */

static void
on_alarm(struct alarm *alarm)
{
	conn_wake(
	    ((struct blocked *)(void *)((char *)alarm - offsetof(struct blocked, alarm)))->conn);
}

static void
set_blocked(struct blocked *b, bool is_blocked)
{
	if (b->conn->blocked == is_blocked)
		return;
	b->conn->blocked = is_blocked;
	store_relaxed(
	    &b->conn->session->blocked, (uint8_t)(is_blocked ? BLOCKED_WAITS : BLOCKED_NOT));
	(void)add_relaxed(&b->conn->worker->server->blocked_clients, is_blocked ? 1 : UINT32_MAX);
}

static enum report_result
begin_wait(struct blocked *b, const struct resp_call *call)
{
	struct conn *c = b->conn;

	if (!txn_share_grow(&b->share, c->worker->server, b->request.memory) ||
	    (b->sleeper = sleeper_new(c)) == NULL ||
	    !block_request_enlist(call, &b->request, b->sleeper)) {
		resp_memory_error(c);
		return REPORT_DONE;
	}
	if (b->deadline != 0)
		alarm_set(c->worker, &b->alarm, b->deadline);
	b->stage = STAGE_SLEEPS;
	set_blocked(b, true);
	return REPORT_MORE;
}

static void
end_wait(struct blocked *b)
{
	if (b->sleeper != NULL)
		b->conn->session->is_amid_reply = false;
	set_blocked(b, false);
	sleeper_free(&b->sleeper);
	alarm_cancel(b->conn->worker, &b->alarm);
	store_relaxed(&b->conn->last_active, b->conn->worker->now);
}

/* sleepers_rouse orders the new state before the connection's next turn. */
bool
blocking_interrupt(struct conn *c, bool with_error)
{
	uint8_t expected = BLOCKED_WAITS;

	if (!__atomic_compare_exchange_n(&c->session->blocked, &expected,
		with_error ? BLOCKED_GETS_ERROR : BLOCKED_GETS_NULL, false, __ATOMIC_RELAXED,
		__ATOMIC_RELAXED))
		return false;
	sleepers_rouse(c->worker);
	return true;
}

static bool
is_interrupted(const struct blocked *b)
{
	return load_relaxed(&b->conn->session->blocked) > BLOCKED_WAITS;
}

static bool
has_timed_out(const struct blocked *b)
{
	return b->deadline != 0 && worker_clock_ms(b->conn->worker) >= b->deadline;
}

/* The attempt that was counted has not failed. */
static void
count_late_error(const struct blocked *b)
{
	bump_relaxed(&resp_tally_command(b->conn->worker, b->op)->failed, 1);
}

static enum report_result
give_up(const struct blocked *b)
{
	if (load_relaxed(&b->conn->session->blocked) == BLOCKED_GETS_ERROR) {
		resp_error(b->conn, "UNBLOCKED client unblocked via CLIENT UNBLOCK");
		count_late_error(b);
	} else {
		resp_null_array(b->conn);
	}
	return REPORT_DONE;
}

/* ---------------------------------------------------------------- attempts */

static enum report_result
with_call(struct blocked *b, const struct buffer *command, call_step *step)
{
	enum report_result result;
	struct stored_call s;

	if (!stored_call_init(&s, b->conn, buffer_bytes(command)))
		return REPORT_DONE;
	result = step(b, &s.call);
	resp_call_fini(&s.call);
	return result;
}

static enum report_result
take_plan(struct blocked *b, struct resp_plan *plan, enum stage stage)
{
	b->plan = plan;
	b->stage = stage;
	if (plan != NULL)
		return REPORT_MORE;
	resp_memory_error(b->conn);
	return REPORT_DONE;
}

/* The user may have lost a permission during the wait. */
static enum report_result
begin_attempt(struct blocked *b, const struct resp_call *call)
{
	struct resp_plan *plan;

	if (!resp_is_permitted(call) && !resp_authorize(call))
		return REPORT_DONE;
	if ((plan = resp_plan_new(b->conn)) != NULL)
		resp_plan_add(plan, call, (uint16_t)(b->conn->dialect | RESP_DIALECT_QUIET));
	if (plan != NULL && b->sleeper != NULL)
		txn_answer_call(resp_plan_txn(plan));
	b->begun = latency_ticks();
	return take_plan(b, plan, STAGE_TRIES);
}

static enum report_result
attempt_some(struct blocked *b, const struct resp_call *call, const bool *chosen, uint32_t count)
{
	struct buffer narrow = {0};
	enum report_result result;

	if (b->request.kind > CONDITION_ZSET || count == 0 || count == b->request.keys)
		return begin_attempt(b, call);
	block_request_narrow(call, &b->request, chosen, count, &narrow);
	result = narrow.failed ? begin_attempt(b, call) : with_call(b, &narrow, begin_attempt);
	buffer_fini(&narrow);
	return result;
}

/* Its other keys may have older waiters. */
static enum report_result
attempt_called(struct blocked *b, const struct resp_call *call)
{
	bool called[BLOCK_KEYS_MAX];

	resp_plan_free(&b->plan);
	if (b->calls_end != 0 && b->deadline != 0)
		alarm_set(b->conn->worker, &b->alarm, b->deadline);
	b->calls_end = 0;
	(void)sleeper_take_call(b->sleeper);
	b->conn->session->is_amid_reply = true; /* invalidations by this pop follow its reply */
	return attempt_some(b, call, called, sleeper_list_calls(b->sleeper, called));
}

/* The transaction that has called may have pushed to an earlier key too. A probe waits for its lock
 * there. If the probe finds an element, a second one arrives behind the call for that. */
static enum report_result
await_calls(struct blocked *b, const struct resp_call *call)
{
	bool called[BLOCK_KEYS_MAX];
	const uint32_t calls = sleeper_list_calls(b->sleeper, called);

	for (b->probed = 0; calls > 0 && !called[b->probed];)
		b->probed++;
	resp_plan_free(&b->plan);
	if (b->request.kind > CONDITION_ZSET || b->probed == 0 ||
	    sleeper_has_plain_calls(b->sleeper, CALLS_MS) ||
	    (b->plan = probe_plan(call, b->probed)) == NULL)
		return attempt_called(b, call);
	txn_answer_call(resp_plan_txn(b->plan));
	txn_try_once(resp_plan_txn(b->plan));
	b->has_probed_twice = b->stage == STAGE_AWAITS_CALLS;
	if (!b->has_probed_twice) {
		b->calls_end = worker_clock_ms(b->conn->worker) + CALLS_MS;
		alarm_set(b->conn->worker, &b->alarm, b->calls_end);
	}
	b->stage = STAGE_AWAITS_CALLS;
	return REPORT_MORE;
}

static enum report_result
continue_awaiting_calls(struct blocked *b)
{
	const bool is_over = resp_plan_run(b->plan);

	if (!is_over && worker_clock_ms(b->conn->worker) < b->calls_end)
		return REPORT_PAUSE;
	if (!is_over || b->has_probed_twice || resp_plan_has_failed(b->plan) ||
	    probe_first(b->plan, b->probed) == b->probed)
		return with_call(b, &b->command, attempt_called);
	sleeper_catch_up(b->sleeper);
	return with_call(b, &b->command, await_calls);
}

static enum report_result
wait_untried(struct blocked *b, const struct resp_call *call)
{
	resp_tally_composed(b->conn->worker, b->op, b->begun, false);
	b->is_counted = true;
	return begin_wait(b, call);
}

/* Only the keys up to the first that exists are locked together. */
static enum report_result
end_probing(struct blocked *b, const struct resp_call *call)
{
	const uint32_t first = probe_first(b->plan, b->request.keys);
	bool chosen[BLOCK_KEYS_MAX];

	resp_plan_free(&b->plan);
	for (uint32_t i = 0; i < b->request.keys; i++)
		chosen[i] = i <= first;
	if (first < b->request.keys)
		return attempt_some(b, call, chosen, first + 1);
	return wait_untried(b, call);
}

static enum report_result
end_resolving(struct blocked *b, const struct resp_call *call)
{
	struct buffer command = {0};

	dollars_replace(call, b->plan, &command);
	resp_plan_free(&b->plan);
	buffer_fini(&b->command);
	b->command = command;
	return command.failed ? take_plan(b, NULL, STAGE_TRIES)
			      : with_call(b, &b->command, begin_attempt);
}

/* A key that has got another type since the call is no reason to stop waiting. If a second call
 * meets a wrong type too, another key has it, such as the destination. */
static enum report_result
end_attempt(struct blocked *b)
{
	struct resp_element head;
	struct slice reply;

	b->reply = reply = resp_plan_short_reply(b->plan);
	(void)resp_take(&reply, &head);
	if (!b->is_counted)
		resp_tally_composed(
		    b->conn->worker, b->op, b->begun, head.type == '-' && b->sleeper == NULL);
	b->is_counted = true;
	b->has_wrong_type = !b->has_wrong_type && b->sleeper != NULL && head.type == '-' &&
	    slice_is(head.text, RESP_WRONG_TYPE);
	if (head.type == '-' && !b->has_wrong_type) {
		if (b->sleeper != NULL)
			count_late_error(b);
		resp_error(b->conn, "%.*s", (int)head.text.len, head.text.ptr);
		return REPORT_DONE;
	}
	if (head.type != '_' && !b->has_wrong_type) {
		end_wait(b);
		b->stage = STAGE_REPLIES;
		return REPORT_MORE;
	}
	resp_plan_free(&b->plan);
	if (b->sleeper == NULL)
		return with_call(b, &b->command, begin_wait);
	b->stage = STAGE_SLEEPS;
	return REPORT_MORE;
}

/* Whether the plan of B has had no effect, and will have none if it is freed now. */
static bool
is_harmless(const struct blocked *b, bool is_over)
{
	const struct txn *t = resp_plan_txn(b->plan);
	struct outcome why;

	return is_over ? txn_result(t, &why) == TXN_REFUSED : txn_is_idle(t);
}

/* An attempt that may have popped outlasts the timeout, or the element would be lost. */
static enum report_result
run_plan(struct blocked *b)
{
	struct worker *w = b->conn->worker;
	const bool is_over = resp_plan_run(b->plan);

	if (unlikely(conn_is_dismissed(b->conn)) && is_harmless(b, is_over))
		return REPORT_CLOSE;
	if (!is_over) {
		if (b->sleeper == NULL || (!is_interrupted(b) && !has_timed_out(b)))
			return REPORT_PAUSE;
		if (txn_is_idle(resp_plan_txn(b->plan)))
			return give_up(b);
		alarm_set(w, &b->alarm, worker_clock_ms(w) + OVERTIME_MS);
		return REPORT_PAUSE;
	}
	if (resp_plan_has_failed(b->plan)) {
		resp_plan_reply_failure(b->plan, false);
		return REPORT_DONE;
	}
	if (b->stage == STAGE_TRIES)
		return end_attempt(b);
	return with_call(b, &b->command, b->stage == STAGE_PROBES ? end_probing : end_resolving);
}

/* A worker that is stopping pops nothing that it might not deliver. */
static enum report_result
sleep_or_try(struct blocked *b)
{
	struct conn *c = b->conn;

	c->session->is_amid_reply = false;
	c->owes_reply = false;
	if (c->input_ended || conn_is_dismissed(c) || load_relaxed(&c->session->killed))
		return REPORT_CLOSE;
	if (is_interrupted(b) || b->is_last_try)
		return give_up(b);
	b->is_last_try = has_timed_out(b);
	if (!load_relaxed(&c->worker->stopping) && sleeper_take_call(b->sleeper)) {
		counter_add(c->worker, blocked_wakeups, 1);
		return conn_has_left(c) ? REPORT_CLOSE : with_call(b, &b->command, await_calls);
	}
	if (b->is_last_try)
		return give_up(b);
	sleeper_rest(b->sleeper, b->has_wrong_type);
	resp_catch_up(c);
	return REPORT_PAUSE;
}

/* ---------------------------------------------------------------- the report */

static enum report_result
write_reply(struct blocked *b)
{
	const size_t n = b->reply.len < OUTQ_BLOCK ? b->reply.len : OUTQ_BLOCK;

	resp_raw(b->conn, slice_of(b->reply.ptr, n));
	slice_advance(&b->reply, n);
	return b->reply.len > 0 ? REPORT_MORE : REPORT_DONE;
}

/* Input that is read ahead also leads here, without a conn_wake. */
static enum report_result
blocked_more(struct conn *c, struct conn_report *report)
{
	struct blocked *b = (struct blocked *)report;
	enum report_result result = REPORT_MORE;

	conn_pause(c, false);
	while (result == REPORT_MORE && b->stage != STAGE_REPLIES)
		if (b->stage == STAGE_AWAITS_CALLS)
			result = continue_awaiting_calls(b);
		else
			result = b->stage == STAGE_SLEEPS ? sleep_or_try(b) : run_plan(b);
	return result == REPORT_MORE ? write_reply(b) : result;
}

static void
blocked_free(struct conn_report *report)
{
	struct blocked *b = (struct blocked *)report;

	end_wait(b);
	resp_plan_free(&b->plan);
	txn_share_clear(&b->share);
	buffer_fini(&b->command);
	free(b);
}

/* The present millisecond has begun already, so the deadline is one later. */
static enum report_result
start(struct blocked *b, const struct resp_call *call)
{
	if (b->request.timeout_ms > 0)
		b->deadline = b->conn->worker->now_ms + (uint64_t)b->request.timeout_ms + 1;
	buffer_append(&b->command, call->cmd->resp.bytes);
	if (b->command.failed)
		return take_plan(b, NULL, STAGE_TRIES);
	if (dollars_occur(call))
		return take_plan(b, dollars_plan(call), STAGE_RESOLVES);
	if (block_request_would_overtake(call, &b->request))
		return begin_wait(b, call);
	if (b->conn->worker->cluster == NULL || b->request.kind > CONDITION_ZSET ||
	    b->request.keys < PROBED_MIN)
		return begin_attempt(b, call);
	b->begun = latency_ticks();
	if (block_request_meets_crowd(call, &b->request))
		return wait_untried(b, call);
	return take_plan(b, probe_plan(call, b->request.keys), STAGE_PROBES);
}

/* Whether CALL is a pop that has found an element without a plan. */
static bool
pops_at_once(const struct resp_call *call, const struct block_request *request)
{
	if (request->kind > CONDITION_ZSET ||
	    (call->conn->worker->cluster != NULL && request->keys >= PROBED_MIN))
		return false;
	return !block_request_would_overtake(call, request) && run_at_once(call);
}

bool
blocking_run(const struct resp_call *call)
{
	struct conn *c = call->conn;
	struct block_request request;
	struct blocked *b;

	if (c->inner || call->key == NULL)
		return false;
	if (!block_request_parse(call, &request)) {
		resp_tally_composed(c->worker, call->cmd->op, latency_ticks(), true);
		return true;
	}
	if (request.timeout_ms < 0)
		return false;
	if (pops_at_once(call, &request))
		return true;
	if ((b = malloc(sizeof(*b))) == NULL) {
		resp_memory_error(c);
		return true;
	}
	*b = (struct blocked){.report = {.more = blocked_more, .free = blocked_free},
	    .conn = c,
	    .request = request,
	    .alarm.ring = on_alarm,
	    .op = call->cmd->op};
	if (start(b, call) == REPORT_DONE)
		blocked_free(&b->report);
	else
		report_begin(c, &b->report);
	return true;
}
