/* server/resp/convoy/write_convoy.c: the report that runs a write convoy and sends its replies. */
#include <stdlib.h>

#include "proto/resp/take.h"
#include "server/resp/admin/monitor.h"
#include "server/resp/blocking.h"
#include "server/resp/convoy/write_convoy_impl.h"
#include "server/resp/impl.h"
#include "server/resp/item.h"
#include "server/resp/plan/multi.h"
#include "server/resp/tally.h"
#include "server/resp/types/pops.h"

/* ---------------------------------------------------------------- which writes need a receipt */

/* Whether a second execution of CALL has the same effect and the same reply. */
static bool
is_repeatable(const struct resp_call *call)
{
	for (uint32_t i = 3; (call->row->flags & RESP_GET_OPTION) && i < call->argc; i++)
		if (resp_word_is(call->argv[i], "nx") || resp_word_is(call->argv[i], "get") ||
		    resp_word_is(call->argv[i], "ifeq"))
			return false;
	return call->row->flags & RESP_REPEATABLE;
}

static bool
batch_has_unsafe_write(const struct worker *w)
{
	for (unsigned i = 0; i < w->batched; i++) {
		const unsigned op = w->commands[i].op;

		if (op >= RESP_OP_FIRST && is_write(resp_row(op)) &&
		    !(resp_row(op)->flags & RESP_REPEATABLE))
			return true;
	}
	return false;
}

/* After one error, a client library repeats its whole pipeline. So once a client has pipelined a
 * write that is unsafe to repeat, its safe writes get receipts too. A muted client sees no
 * error. */
static bool
needs_receipt(const struct resp_call *call)
{
	const struct worker *w = call->conn->worker;
	struct resp_session *s = call->session;

	if (s->mutes != 0 || call->cmd->used > RECEIPT_COMMAND_MAX)
		return false;
	if (!s->has_unsafe_batch && w->batched > 1)
		s->has_unsafe_batch = !is_repeatable(call) || batch_has_unsafe_write(w);
	return s->has_unsafe_batch || !is_repeatable(call);
}

/* ---------------------------------------------------------------- commands outside the plan */

/* Has RUN execute CALL as if the connection had no convoy. If CALL begins a report of its own, that
 * becomes v->nested, and convoy_more finishes it before the convoy continues. */
static void
run_nested(struct write_convoy *v, const struct resp_call *call, resp_executor *run)
{
	struct conn *c = call->conn;

	report_suspend(c);
	run(call);
	if (c->state == CONN_REPORT)
		v->nested = c->report;
	if (c->state == CONN_CLOSING)
		c->out.broken = true;
	report_resume(c, &v->report);
}

static void
run_alone(const struct resp_call *call)
{
	if (!(call->row->flags & RESP_BLOCKING) || !blocking_run(call))
		run_as_plan(call);
}

/* The leader has had no effect, so it runs without a convoy. A leading block is still in the input,
 * where the connection finds it. A single command has left the input, so the plan's copy runs. */
static void
release_leader(struct conn *c, struct write_convoy *v)
{
	const struct resp_plan *p = v->plan;
	struct stored_call s;

	ASSERT(v->answered == 0 && v->lanes == NULL);
	v->stage = CONVOY_IS_OVER;
	if (v->has_leading_block)
		return;
	if (p->bytes.failed || p->commands.failed) {
		resp_memory_error(c);
	} else if (stored_call_init(&s, c, slice_of(p->bytes.data, plan_command_at(p, 0)->len))) {
		run_nested(v, &s.call, run_alone);
		resp_call_fini(&s.call);
	}
	resp_plan_free(&v->plan); /* a blocked client must not keep the slot of the receipt */
}

/* ---------------------------------------------------------------- which members have a reply */

/* The whole plan was refused because of WHY. Returns whether the next member gets that error;
 * otherwise it runs again. A read may succeed on its own, and so may any command if memory or
 * another hash tag was the reason. A plain write needs fewer replicas than a leader that pops. */
static bool
shares_refusal(const struct write_convoy *v, enum outcome_kind why)
{
	const struct resp_plan *p = v->plan;
	bool writes = false, pops = false;

	if (v->is_mixed) /* a lane may have an ordinary plan for one block */
		return !p->programs.is_convoy;
	if (v->answered == 0)
		return plan_command_at(p, 0)->place == PLACE_ALONE || why != OUTCOME_NO_MEMORY;
	for (size_t i = v->answered, end = convoy_member_end(p, i); i < end; i++) {
		writes |= is_write(resp_row(plan_command_at(p, i)->op));
		pops |= plan_command_at(p, i)->pops != POPS_NOTHING;
	}
	if (v->pops && !pops && why == OUTCOME_TOO_FEW_REPLICAS)
		return false;
	return writes && why != OUTCOME_NO_MEMORY;
}

/* The head of the next reply of P, which resp_plan_has_skipped has fetched. */
static struct resp_element
peek(const struct resp_plan *p)
{
	struct resp_element head = {0};
	struct slice reply = p->piece;

	(void)resp_take(&reply, &head);
	return head;
}

/* Whether the next member gets its reply from the plan. */
static bool
has_reply(const struct write_convoy *v)
{
	struct resp_plan *p = v->plan;
	struct outcome why;

	if (p->commands.failed || v->answered == plan_client_commands(p))
		return false;
	if (resp_plan_has_failed(p))
		return txn_result(p->txn, &why) != TXN_REFUSED || shares_refusal(v, why.kind);
	if (resp_plan_has_skipped(p))
		return false;
	return !is_attempt(plan_command_at(p, v->answered)) || peek(p).type != '_';
}

/* ---------------------------------------------------------------- replies */

/* The error of an unconfirmed plan says that the write was executed, but without replies it is
 * unknown which members were skipped. So those that may have been get "interrupted" instead. */
static void
reply_failure(const struct write_convoy *v)
{
	struct resp_plan *p = v->plan;
	const bool may_be_skipped = p->programs.is_convoy &&
	    (v->answered > 0 || plan_command_at(p, 0)->place != PLACE_ALONE);
	struct outcome why;

	resp_plan_reply_failure(p, may_be_skipped && txn_result(p->txn, &why) == TXN_UNCONFIRMED);
}

/* Counts an attempt in the command statistics, which its primary has not done. If its reply is an
 * error, sends that through resp_error, which counts errors, and returns true. */
static bool
count_attempt(struct conn *c, struct resp_plan *p, unsigned op)
{
	const struct resp_element head = peek(p);

	resp_tally_composed(c->worker, op, latency_ticks(), head.type == '-');
	if (head.type != '-')
		return false;
	resp_error(c, "%.*s", (int)head.text.len, head.text.ptr);
	p->piece.len = 0;
	return true;
}

/* Whether the current EXEC gets one error in place of an array of replies. */
static bool
is_in_failed_block(const struct write_convoy *v)
{
	return v->is_in_block && (v->is_refused || resp_plan_has_failed(v->plan));
}

static void
end_reply(struct write_convoy *v)
{
	ASSERT(v->stage == CONVOY_REPLIES);
	plan_count(v->plan, 1);
	v->answered++;
	v->stage = v->is_in_block ? CONVOY_CONSUMES : CONVOY_DECIDES;
}

/* The plan's next command has left the input. In a failed block it gets no separate reply. */
static void
begin_reply(struct conn *c, struct write_convoy *v)
{
	const struct planned *command = plan_command_at(v->plan, v->answered);

	ASSERT(v->stage == CONVOY_DECIDES || v->stage == CONVOY_CONSUMES);
	v->stage = CONVOY_REPLIES;
	if (resp_plan_has_failed(v->plan)) {
		if (!v->is_in_block)
			reply_failure(v);
		end_reply(v);
	} else if (is_in_failed_block(v)) {
		if (command->place == PLACE_IN_BLOCK) /* has_reply has taken the first */
			(void)resp_plan_short_reply(v->plan);
		v->plan->piece.len = 0;
		end_reply(v);
	} else if (is_attempt(command) && count_attempt(c, v->plan, command->op)) {
		end_reply(v);
	}
}

/* The input begins behind a MULTI. Sends QUEUED for each command, and begins the reply to EXEC. */
static void
begin_block(struct conn *c, struct write_convoy *v)
{
	struct slice rest = *v->input;
	struct stored_call s;
	size_t queued = 0;

	while (convoy_take_call(c, &rest, &s)) {
		resp_call_fini(&s.call);
		if (s.cmd.op == OP_RESP_EXEC)
			break;
		resp_raw(c, SLICE_LITERAL("+QUEUED\r\n"));
		queued++;
	}
	v->is_refused = slice_equal(v->plan->piece, CONVOY_BLOCK_REFUSED);
	if (resp_plan_has_failed(v->plan))
		reply_failure(v);
	else if (v->is_refused)
		(void)item_reply_refusal(c, STORE_NO_MEMORY);
	else
		resp_array(c, queued);
	v->is_in_block = true;
}

/* CALL has just left the input. It is part of a member that has a reply, or precedes one. */
static void
consume(struct write_convoy *v, const struct resp_call *call)
{
	struct conn *c = call->conn;
	const unsigned op = call->cmd->op;

	ASSERT(v->stage == CONVOY_CONSUMES);
	if (v->lanes == NULL) /* lanes may yet write, so CLIENT PAUSE must still see an EXEC */
		store_relaxed(&c->session->last_op, call->cmd->op);
	v->messages -= is_publish(call);
	if (op == OP_RESP_MULTI || op == OP_RESP_EXEC)
		resp_tally_composed(c->worker, op, latency_ticks(), false);
	if (op == OP_RESP_MULTI) {
		resp_ok(c);
		begin_block(c, v);
	} else if (op == OP_RESP_EXEC) {
		v->is_in_block = false;
		v->stage = CONVOY_DECIDES;
	} else if (is_for_plan(call)) {
		ASSERT(call->cmd->used == plan_command_at(v->plan, v->answered)->len);
		begin_reply(c, v);
	} else if (!is_in_failed_block(v)) {
		run_nested(v, call, resp_execute);
	}
}

/* As in exec.c, the commands of a block that has failed are left out. */
static void
show_to_monitors(const struct write_convoy *v, const struct resp_call *call)
{
	if (call->cmd->op == OP_RESP_EXEC) {
		resp_multi_note_exec(call);
		monitor_note_exec(call->conn);
	} else if (call->cmd->op == OP_RESP_MULTI || !is_in_failed_block(v)) {
		monitor_note(call);
	}
}

/* False if memory is out. */
static bool
consume_next(struct conn *c, struct write_convoy *v)
{
	struct stored_call s;

	if (!convoy_take_call(c, v->input, &s))
		return false;
	if (c->session->audited_ahead > 0)
		c->session->audited_ahead--;
	consume(v, &s.call);
	if (monitor_is_on(c->worker))
		show_to_monitors(v, &s.call);
	resp_call_fini(&s.call);
	return true;
}

static void
begin_leading_block(struct conn *c, struct write_convoy *v)
{
	resp_multi_clear(c);
	store_relaxed(&c->session->queued, 0u);
	begin_block(c, v);
	v->stage = CONVOY_CONSUMES;
}

static void
decide_in_lanes(struct conn *c, struct write_convoy *v)
{
	if (!convoy_lanes_turn(c, v)) {
		v->stage = CONVOY_IS_OVER;
	} else if (!has_reply(v)) {
		convoy_adapt(c, v);
		convoy_lanes_plan_again(c, v);
		v->stage = CONVOY_RUNS;
	} else if (!convoy_lanes_take_block(v)) {
		v->stage = CONVOY_CONSUMES;
	} else if (v->has_leading_block) {
		begin_leading_block(c, v);
	} else {
		begin_reply(c, v);
	}
}

static void
decide(struct conn *c, struct write_convoy *v)
{
	ASSERT(v->stage == CONVOY_DECIDES);
	if (v->lanes != NULL) {
		decide_in_lanes(c, v);
	} else if (!has_reply(v)) {
		convoy_adapt(c, v);
		v->stage = CONVOY_IS_OVER;
		if (v->answered == 0)
			release_leader(c, v);
	} else if (v->answered > 0) {
		v->stage = CONVOY_CONSUMES;
	} else if (v->has_leading_block) {
		begin_leading_block(c, v);
	} else {
		begin_reply(c, v);
	}
}

static enum report_result
reply(struct conn *c, struct write_convoy *v)
{
	while (v->nested == NULL && v->stage != CONVOY_IS_OVER) {
		if (c->out.broken)
			return REPORT_CLOSE;
		if (v->stage == CONVOY_DECIDES) {
			decide(c, v);
		} else if (v->stage == CONVOY_RUNS || conn_full(c)) {
			return REPORT_MORE;
		} else if (v->stage == CONVOY_CONSUMES) {
			if (!consume_next(c, v))
				return REPORT_CLOSE;
		} else if (resp_plan_reply_next(v->plan)) {
			end_reply(v);
		}
	}
	return v->nested != NULL ? REPORT_MORE : REPORT_DONE;
}

/* ---------------------------------------------------------------- the report */

/* A block or an attempt without followers saves no sync, and returns to its usual path. A plan with
 * several hash tags is tried only once, because a failover can give them different primaries.
 * A leader that has waited for a switch (txn_drain_own) may no longer be one group, and runs alone. */
static void
gather(struct conn *c, struct write_convoy *v)
{
	struct resp_plan *p = v->plan;
	const bool is_outdated = v->had_one_primary && !has_one_primary(c->worker);
	const bool has_followers = !is_outdated && convoy_take_members(c, v);

	ASSERT(v->stage == CONVOY_GATHERS);
	if (!has_followers &&
	    (is_outdated || v->has_leading_block || p->commands.failed ||
		is_attempt(plan_command_at(p, 0)))) {
		c->gathers = false;
		release_leader(c, v);
		return;
	}
	if (v->has_leading_block) /* so that CLIENT PAUSE waits for it */
		store_relaxed(&c->session->last_op, (uint16_t)OP_RESP_EXEC);
	v->stage = CONVOY_RUNS;
	if (v->lanes != NULL)
		return;
	if (v->is_mixed)
		txn_try_once(p->txn);
	plan_forgo_room(p);
}

static enum report_result
convoy_more(struct conn *c, struct conn_report *report)
{
	struct write_convoy *v = (struct write_convoy *)report;

	if (v->nested != NULL) {
		const enum report_result result = v->nested->more(c, v->nested);

		if (result != REPORT_DONE)
			return result;
		report_free(&v->nested);
	}
	if (v->stage == CONVOY_GATHERS) {
		if (!txn_may_start(c))
			return REPORT_PAUSE;
		gather(c, v);
	}
	if (c->out.broken)
		return REPORT_CLOSE;
	if (v->stage == CONVOY_RUNS) {
		if (v->lanes != NULL ? !convoy_lanes_run(v) : !resp_plan_run(v->plan))
			return REPORT_PAUSE;
		c->gathers = false;
		v->stage = CONVOY_DECIDES;
	}
	return reply(c, v);
}

static bool
convoy_owes(const struct conn_report *report)
{
	const struct write_convoy *v = (const struct write_convoy *)report;

	if (v->stage == CONVOY_IS_OVER)
		return false;
	if (v->lanes != NULL)
		return convoy_lanes_owe(v);
	return v->messages > 0 && resp_plan_has_begun(v->plan);
}

static void
convoy_free(struct conn_report *report)
{
	struct write_convoy *v = (struct write_convoy *)report;

	if (v->nested != NULL)
		report_free(&v->nested);
	if (v->lanes != NULL)
		convoy_lanes_fini(v);
	resp_plan_free(&v->plan);
	free(v);
}

/* Makes a convoy the report of C, and gives it P, which may be NULL. NULL if memory is out. */
static struct write_convoy *
begin(struct conn *c, struct resp_plan *p)
{
	struct write_convoy *v = p != NULL ? malloc(sizeof(*v)) : NULL;

	if (v == NULL || !convoy_claim_plan(c, p)) {
		resp_plan_free(&p);
		free(v);
		return NULL;
	}
	*v = (struct write_convoy){
	    .report = {.more = convoy_more, .free = convoy_free, .owes = convoy_owes},
	    .plan = p,
	    .pops = p->pops,
	    .had_one_primary = has_one_primary(c->worker)};
	report_begin(c, &v->report);
	return v;
}

static void
begin_with(const struct resp_call *call)
{
	struct conn *c = call->conn;
	struct resp_plan *p = resp_plan_new(c);
	struct write_convoy *v;

	if (p != NULL)
		convoy_add_alone(p, call, c->dialect);
	if ((v = begin(c, p)) == NULL) {
		resp_memory_error(c);
		return;
	}
	v->may_be_passed = !v->pops && convoy_may_pass(call);
	if (call->key != NULL)
		first_key_set(&v->key, call->key);
}

bool
write_convoy_lead(const struct resp_call *call)
{
	if (!convoy_may_lead(call))
		return false;
	begin_with(call);
	return true;
}

bool
write_convoy_attempt(const struct resp_call *call)
{
	return convoy_may_block(call) && write_convoy_lead(call);
}

void
write_convoy_lead_block(struct conn *c)
{
	struct write_convoy *v;

	if (convoy_block_may_lead(c) && (v = begin(c, resp_plan_new(c))) != NULL)
		v->has_leading_block = true;
}

bool
write_convoy_run(const struct resp_call *call)
{
	if (call->key == NULL || !is_write(call->row) || !has_whole_pairs(call) ||
	    !receipt_is_due(call->conn, call->key))
		return false;
	if (pop_kind_of(call) != POPS_NOTHING) {
		if (!write_convoy_lead(call))
			run_as_plan(call);
		return true;
	}
	if (!needs_receipt(call))
		return false;
	begin_with(call);
	return true;
}

void
write_convoy_lend_input(struct conn *c, struct slice *input)
{
	if (c->report->more == convoy_more)
		((struct write_convoy *)c->report)->input = input;
}
