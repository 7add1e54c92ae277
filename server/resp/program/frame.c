/* server/resp/program/frame.c: see frame.h. A stage's function returns false if the transaction has
 * to do something first. */
#include "server/resp/program/frame.h"

#include <stdlib.h>
#include <sys/param.h>

#include "server/core/shortcut.h"
#include "server/resp/admin/monitor.h"
#include "server/resp/impl.h"
#include "server/resp/keys/databases.h"
#include "server/resp/plan/plan.h"
#include "server/resp/tally.h"
#include "server/txn/flush.h"

#define SPARE_FRAMES 8u

/* What a further key takes until the transaction ends, besides three copies of its name. */
#define KEY_BYTES 112u

/* Other clients have their turn after so many bytes of commands, replies and effort. */
#define TURN_WORK    ((size_t)128 << 10)
#define COMMAND_WORK 512u

/* ---------------------------------------------------------------- life */

static struct conn *
make_conn(struct worker *w, struct program_frame *f)
{
	struct conn *c = conn_inner_new(w, PROTOCOL_RESP);

	if (c != NULL && resp_session_of(c) == NULL)
		conn_free(&c);
	if (c != NULL)
		c->session->frame = f;
	return c;
}

void
frame_free(struct program_frame **frame)
{
	struct program_frame *f = *frame;

	*frame = NULL;
	if (f->program.conn != NULL)
		conn_free(&f->program.conn);
	if (f->aside != NULL)
		conn_free(&f->aside);
	key_wait_end(&f->turn);
	buffer_fini(&f->state);
	buffer_fini(&f->command);
	buffer_fini(&f->result);
	free(f);
}

static struct program_frame *
take_frame(struct worker *w)
{
	struct program_frame *f = w->programs->spare;

	if (f != NULL) {
		w->programs->spare = f->child;
		w->programs->spare_count--;
		f->child = NULL;
		return f;
	}
	if ((f = calloc(1, sizeof(*f))) == NULL)
		return NULL;
	if ((f->program.conn = make_conn(w, f)) == NULL || (f->aside = make_conn(w, f)) == NULL)
		frame_free(&f);
	else
		conn_front(f->aside)->scripted = true;
	return f;
}

/* stored_call_init without the checks of the parser, which BYTES have passed. */
static bool
init_own(struct program_frame *f, struct slice bytes, uint16_t op, uint32_t argc)
{
	struct stored_call *s = &f->own;
	struct command *cmd = &s->cmd;
	struct conn *c = f->program.conn;

	cmd->op = cmd->resp.named = op;
	cmd->used = bytes.len;
	cmd->key = cmd->rest = cmd->value = SLICE_LITERAL("");
	cmd->resp.bytes = bytes;
	cmd->resp.argc = argc;
	cmd->resp.kept = 0;
	if (!resp_call_init_hashed(&s->call, c, cmd, &s->key))
		return false;
	if (s->call.key != NULL) {
		cmd->key = stored_key_name(&s->call, resp_db(c), 0, cmd->resp.key_bytes);
		s->key = store_key(c->worker->store, cmd->key.ptr, cmd->key.len);
	}
	return true;
}

struct program_frame *
frame_begin(
    struct program_context *x, struct slice command, uint16_t op, uint32_t argc, uint16_t dialect)
{
	struct program_frame *f = take_frame(x->worker);
	struct conn *c;

	if (f == NULL)
		return NULL;
	c = f->program.conn;
	c->dialect = dialect;
	f->aside->endpoint = x->client;
	f->aside->reads_primary = false;
	conn_front(c)->user = conn_front(f->aside)->user = x->user.name.len > 0 ? &x->user : NULL;
	if (!init_own(f, command, op, argc)) {
		frame_free(&f);
		return NULL;
	}
	f->program = (struct program){.call = &f->own.call,
	    .conn = c,
	    .result = SLICE_LITERAL(""),
	    .dialect = dialect & (RESP_DIALECT_DB_BITS | RESP_DIALECT_NO_TOUCH)};
	f->context = x;
	f->ops = NULL;
	f->admit = NULL;
	f->keeps_reply = false;
	f->begun = latency_ticks();
	resp_execute_quietly(&f->own.call);
	f->replied = 0;
	f->stage = f->ops != NULL ? FRAME_RESUMES : FRAME_REPLIES;
	return f;
}

static void
forget_command(struct program_frame *f)
{
	if (f->has_issued)
		resp_call_fini(&f->issued.call);
	f->has_issued = f->yields = f->is_ahead = false;
	f->words = 0;
}

/* Programs nest only as deep as the table has them: a script cannot call a script. */
/* NOLINTBEGIN(misc-no-recursion) */
void
frame_end(struct program_frame **frame)
{
	struct program_frame *f = *frame;
	struct program_worker *pw;

	if (f == NULL)
		return;
	pw = f->context->worker->programs;
	frame_end(&f->child);
	resp_plan_free(&f->plan);
	if (f->ops != NULL && f->ops->fini != NULL)
		f->ops->fini(f->state.data);
	forget_command(f);
	resp_call_fini(&f->own.call);
	txn_share_clear(&f->share);
	if (f->stage != FRAME_IS_OVER || pw->spare_count == SPARE_FRAMES ||
	    f->program.conn->out.broken || f->aside->out.broken) {
		if (f->stage == FRAME_HAS_NO_KEYS)
			split_write_free(&f->context->split); /* it would wake F */
		frame_free(frame);
		return;
	}
	key_wait_end(&f->turn);
	f->is_due = false;
	buffer_clear(&f->state);
	buffer_clear(&f->command);
	buffer_clear(&f->result);
	f->child = pw->spare;
	pw->spare = f;
	pw->spare_count++;
	*frame = NULL;
}

/* ---------------------------------------------------------------- turns */

static void
on_turn(struct key_wait *wait)
{
	struct program_frame *f = (void *)((char *)wait - offsetof(struct program_frame, turn));
	struct program_context *x = f->context;

	f->is_due = false;
	if (!f->is_suspended)
		return;
	f->is_suspended = false;
	x->work = 0;
	x->effort = progress_count;
	txn_resume(x->txn);
}

static void
ask_for_turn(struct program_frame *f, void (*wait)(struct key_wait *))
{
	if (f->is_due)
		return;
	f->is_due = true;
	f->turn.granted = on_turn;
	if (f->turn.worker != NULL || key_wait_begin(f->aside->worker, &f->turn))
		wait(&f->turn);
}

void
frame_wake(struct conn *c)
{
	ask_for_turn(c->session->frame, key_wait_yield);
}

static bool
suspend(struct program_frame *f)
{
	f->is_suspended = true;
	txn_suspend(f->context->txn);
	return false;
}

static bool
yield(struct program_frame *f)
{
	frame_wake(f->aside);
	return suspend(f);
}

/* ---------------------------------------------------------------- results */

static bool
fail(const struct program_frame *f)
{
	txn_lacks_memory(f->context->txn);
	return false;
}

/* Moves up to MOST bytes, and returns their number. */
static size_t
take_output(struct conn *c, struct buffer *to, size_t most)
{
	const size_t n = outq_bytes(&c->out) < most ? outq_bytes(&c->out) : most;
	char *p;

	to->failed |= c->out.broken;
	if (n > 0 && (p = buffer_extend(to, n)) != NULL)
		(void)outq_take(&c->out, &c->worker->source, p, n);
	if (to->failed || outq_bytes(&c->out) == 0)
		outq_clear(&c->out, &c->worker->source);
	return n;
}

/* RESULT must stay valid until F issues its next command. */
static bool
deliver_bytes(struct program_frame *f, struct slice result)
{
	f->program.result = result;
	f->stage = FRAME_RESUMES;
	f->context->work += COMMAND_WORK + f->command.len + result.len;
	return true;
}

/* f->result is complete. */
static bool
deliver(struct program_frame *f)
{
	return f->result.failed ? fail(f) : deliver_bytes(f, buffer_bytes(&f->result));
}

/* Does for ASIDE what a driver does for a client, one piece of a report in each turn. */
static bool
run_aside(struct program_frame *f)
{
	struct conn *c = f->aside;
	struct slice input = SLICE_LITERAL("");

	if (c->state == CONN_REPORT && !c->paused && LIST_EMPTY(&c->forwards))
		(void)report_step(c, &input);
	if (c->out.broken || c->state == CONN_CLOSING || f->result.len > TXN_REPLIES_MAX)
		return fail(f);
	if (c->paused || !LIST_EMPTY(&c->forwards))
		return suspend(f);
	(void)take_output(c, &f->result, SIZE_MAX);
	return c->state == CONN_REPORT ? yield(f) : deliver(f);
}

/* ---------------------------------------------------------------- commands */

/* Sets f->part, and *IS_WHOLE to whether it has all keys. False if some have to be locked first. */
static ALWAYS_INLINE bool
find_keys(struct program_frame *f, bool *is_whole)
{
	const struct resp_call *call = &f->issued.call;
	struct txn *t = f->context->txn;
	/* SORT only reads its further keys. */
	const bool writes =
	    f->own.call.row->group == RESP_GROUP_SCRIPTING && (f->own.call.row->flags & CMD_WRITE);
	char buffer[STORE_KEY_MAX];
	bool has_all = true;
	size_t number;

	*is_whole = stored_key_count(call) <= plan_whole_max(call->cmd->op);
	for (uint32_t i = 0; i < stored_key_count(call); i++) {
		const struct slice name = stored_key_name(call, resp_db(f->aside), i, buffer);

		if (!txn_find_key(t, name, &number)) {
			txn_grow(t, name, writes);
			txn_share_overdraw(
			    &f->share, f->context->worker->server, KEY_BYTES + 3 * name.len);
			has_all = false;
		} else if (i == 0) {
			f->part = txn_part_of(t, number);
		} else {
			*is_whole &= f->part == txn_part_of(t, number);
		}
	}
	if (has_all || !txn_grow_at_once(t))
		return has_all;
	f->part = 0;
	*is_whole = stored_key_count(call) <= plan_whole_max(call->cmd->op);
	return true;
}

static bool
dispatch(struct program_frame *f)
{
	const struct resp_call *call = &f->issued.call;
	struct program_context *x = f->context;
	bool is_whole;

	if (!find_keys(f, &is_whole))
		return false;
	if (unlikely(x->tokens.reader != 0) && f->admit != NULL)
		tracking_note_scripted(call, x->tokens.reader);
	if (resp_is_program(call)) {
		f->stage = FRAME_HAS_CHILD;
		f->child = frame_begin(
		    x, call->cmd->resp.bytes, call->cmd->op, call->argc, f->aside->dialect);
		return f->child != NULL || fail(f);
	}
	if (!is_whole) {
		f->stage = FRAME_HAS_PLAN;
		return (f->plan = resp_plan_within(x->txn, call)) != NULL || fail(f);
	}
	if (step_run_call(x->txn, f->part, call, &f->result))
		return deliver(f);
	f->stage = FRAME_HAS_STEP;
	return false;
}

/* If the command that F has issued is refused, the reply is on ASIDE. */
static bool
admit(struct program_frame *f)
{
	const struct resp_call *call = &f->issued.call;

	if (f->admit != NULL && !f->admit(f->state.data, call))
		return false;
	if (call->cmd->op < RESP_OP_FIRST)
		resp_error(f->aside, "ERR unknown command '%.*s'", resp_shown(call->argv[0]),
		    call->argv[0].ptr);
	else if (call->key != NULL && !has_whole_pairs(call))
		resp_arity_error(call);
	else
		return likely(!(call->row->flags & RESP_NAMES_DB)) || resp_admit_database(call);
	return false;
}

/* Gives f->command its head, and sets in REQUEST what the parser would find in its bytes. */
static void
end_command(struct program_frame *f, struct resp_request *request)
{
	char head[RESP_HEAD_MAX];
	const size_t n = (size_t)(resp_write_head(head, '*', f->words) - head);

	memcpy(f->command.data + RESP_HEAD_MAX - n, head, n);
	request->bytes = buffer_bytes(&f->command);
	slice_advance(&request->bytes, RESP_HEAD_MAX - n);
	request->argc = f->words;
	request->kept = (uint16_t)MIN(f->words, RESP_KEPT_WORDS);
	for (unsigned i = 0; i < request->kept; i++)
		request->words[i] = slice_of(f->command.data + f->places[i].at, f->places[i].len);
}

static void
issue(struct program_frame *f)
{
	struct stored_call *s = &f->issued;
	struct conn *c = f->aside;

	end_command(f, &s->cmd.resp);
	c->dialect = (uint16_t)(f->program.dialect | (f->admit == NULL ? RESP_DIALECT_QUIET : 0));
	f->result.len = 0;
	f->stage = FRAME_IS_ASIDE;
	if (!resp_take_own_command(c, &s->cmd)) {
		resp_error(c, "ERR the command is too large");
		return;
	}
	f->has_issued = resp_call_init(&s->call, c, &s->cmd, &s->key);
	if (!f->has_issued || !admit(f))
		return;
	if (monitor_is_on(c->worker) && f->admit != NULL)
		monitor_note_scripted(&s->call, &f->context->monitored);
	f->stage =
	    s->call.key != NULL || resp_is_program(&s->call) ? FRAME_LOCKS : FRAME_HAS_NO_KEYS;
}

bool
frame_settle_effect(struct program_frame *f, enum write_effect *kind)
{
	if (f->has_probed)
		*kind = f->is_update ? WRITE_UPDATES : WRITE_ADDS;
	else
		f->stage = FRAME_PROBES;
	return f->has_probed;
}

static bool
probe(struct program_frame *f)
{
	bool is_whole;

	if (find_keys(f, &is_whole)) {
		step_add_probe(f->context->txn, f->part, &f->issued.call);
		f->stage = FRAME_HAS_PROBE;
	}
	return false;
}

static bool
issue_again(struct program_frame *f)
{
	f->is_update = step_shows_update(txn_next_reply(f->context->txn, f->part));
	resp_call_fini(&f->issued.call);
	f->has_issued = false;
	f->has_probed = true;
	issue(f);
	f->has_probed = false;
	return true;
}

/* Keeps the moments of backups out of the rest of the transaction, at all nodes. */
static __attribute__((noinline)) bool
admit_flush(struct program_frame *f)
{
	struct program_context *x = f->context;

	if (x->split == NULL)
		x->split = split_write_of_script(f->aside, frame_wake, txn_has_written(x->txn));
	if (x->split == NULL)
		return fail(f);
	if (!split_write_proceed(x->split))
		return suspend(f);
	if (txn_admit_flush(x->txn))
		return true;
	ask_for_turn(f, key_wait_delay);
	return suspend(f);
}

static bool
begin_aside(struct program_frame *f)
{
	const struct stored_call *s = &f->issued;
	struct conn *c = f->aside;

	if (unlikely(s->call.row->flags & CMD_WRITE) && s->call.row->group == RESP_GROUP_SERVER &&
	    !admit_flush(f))
		return false;
	f->stage = FRAME_IS_ASIDE;
	(void)worker_clock_ms(c->worker);
	if (f->admit != NULL)
		resp_execute(&s->call);
	else
		resp_execute_quietly(&s->call);
	f->program.dialect = c->dialect & (uint16_t)~RESP_DIALECT_QUIET; /* after SELECT */
	return true;
}

static bool
turn_is_over(const struct program_context *x)
{
	return x->work + (progress_count - x->effort) >= TURN_WORK;
}

/* Only a step runs here. RESUME may be on a fiber, and other commands can nest or wait. */
bool
frame_run_ahead(struct program_frame *f)
{
	ASSERT(f->stage == FRAME_RESUMES && f->words > 0);
	if (SHORTCUT_IS_OFF(RUN_AHEAD) || f->command.failed || turn_is_over(f->context))
		return false;
	issue(f);
	f->awaits_round =
	    f->stage == FRAME_LOCKS && !resp_is_program(&f->issued.call) && !dispatch(f);
	f->is_ahead = f->stage != FRAME_RESUMES;
	if (f->is_ahead)
		return false;
	forget_command(f);
	return true;
}

static bool
resume(struct program_frame *f)
{
	forget_command(f);
	if (turn_is_over(f->context)) {
		buffer_clear(&f->command); /* the next program can reuse a large one's memory */
		return yield(f);
	}
	f->ops->resume(&f->program, f->state.data);
	if (f->is_dropped)
		return false;
	if (f->is_ahead)
		return !f->awaits_round;
	if (f->words == 0 && f->yields)
		return yield(f);
	if (f->words == 0)
		f->stage = FRAME_REPLIES;
	else if (f->command.failed)
		return fail(f);
	else
		issue(f);
	return true;
}

static bool
advance(struct program_frame *f)
{
	switch (f->stage) {
	case FRAME_RESUMES:
		return resume(f);
	case FRAME_PROBES:
		return probe(f);
	case FRAME_HAS_PROBE:
		return issue_again(f);
	case FRAME_LOCKS:
		return dispatch(f);
	case FRAME_HAS_STEP:
		return deliver_bytes(f, txn_next_reply(f->context->txn, f->part));
	case FRAME_HAS_PLAN:
		if (!resp_plan_advance(f->plan, &f->result))
			return false;
		resp_plan_free(&f->plan);
		return deliver(f);
	case FRAME_HAS_CHILD:
		if (!frame_advance(f->child, &f->result))
			return false;
		frame_end(&f->child);
		return deliver(f);
	case FRAME_HAS_NO_KEYS:
		return begin_aside(f);
	case FRAME_IS_ASIDE:
		return run_aside(f);
	case FRAME_REPLIES:
	case FRAME_IS_OVER:
		break;
	}
	return true;
}

bool
frame_advance(struct program_frame *f, struct buffer *reply)
{
	while (f->stage != FRAME_REPLIES)
		if (!advance(f))
			return false;
	f->replied += take_output(f->program.conn, reply, TURN_WORK);
	if (outq_bytes(&f->program.conn->out) > 0)
		return yield(f);
	f->stage = FRAME_IS_OVER;
	if (!(f->program.conn->dialect & RESP_DIALECT_QUIET))
		resp_tally_composed(f->context->worker, f->own.cmd.op, f->begun,
		    !reply->failed && f->replied > 0 &&
			reply->data[reply->len - f->replied] == '-');
	return true;
}
/* NOLINTEND(misc-no-recursion) */
