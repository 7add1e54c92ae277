/* server/resp/plan/exec.c: EXEC: runs the queue of a MULTI, as the connection's report.
 *
 * The commands with keys run first, as one plan (plan.h). Then the reply is written, and a command
 * without keys runs on the client's connection when its place in the reply has come. So no key is
 * locked while a client is slow to read. Until the last command with an effect has run, the report
 * owes (server/core/finish.h), and so does not depend on its client.
 *
 * A command that sees or changes all keys, such as DBSIZE or FLUSHDB, must run after the commands
 * before it and before those behind it. It ends a *stretch* of the queue, and each stretch has a
 * plan of its own. If the writes are not all in one plan, backups see a split write.
 */
#include <stdlib.h>

#include "base/progress.h"
#include "server/core/dismiss.h"
#include "server/core/protocol.h"
#include "server/core/report.h"
#include "server/core/worker.h"
#include "server/resp/acl/acl.h"
#include "server/resp/admin/monitor.h"
#include "server/resp/function/function.h"
#include "server/resp/impl.h"
#include "server/resp/keys/databases.h"
#include "server/resp/plan/multi.h"
#include "server/resp/plan/plan.h"
#include "server/resp/plan/plan_impl.h"
#include "server/resp/plan/receipt.h"
#include "server/resp/plan/several.h"
#include "server/resp/plan/split_write.h"
#include "server/resp/tracking.h"

/* One call of the report handles at most this many commands, and plans this many bytes. */
#define COMMANDS_AT_ONCE 1024u
#define BYTES_AT_ONCE    ((size_t)256 << 10)

/* The first byte of a queued command, once its stretch has begun. */
enum queued { QUEUED_PLANNED, QUEUED_KEYLESS, QUEUED_DENIED, QUEUED_UNPAIRED };

struct execution {
	struct conn_report report; /* must be the first field */
	struct conn *conn;
	struct resp_multi *multi;
	struct buffer stretch;  /* like the queue, but a planned command has only its first byte */
	struct slice rest;      /* of STRETCH: the commands that have no reply yet */
	struct slice unplanned; /* of the queue: the commands after the stretch */
	size_t discarded;       /* bytes of the queue whose memory is released */
	uint16_t dialect;       /* of the first command in UNPLANNED */
	bool is_planned;        /* the stretch has all of its commands */
	struct resp_plan *plan; /* of that stretch; NULL if it has no keys */
	struct conn_report *nested; /* of a command without keys */
	size_t effects;   /* unfinished commands of the stretch for which has_effect holds */
	bool is_effect;   /* NESTED is one of them */
	bool has_replied; /* the replies of the stretch have begun */
	bool has_begun;   /* the head of the reply to EXEC is written */
	bool has_failed;  /* PLAN has failed, so no more commands run */
	bool writes_on;   /* with SPLIT: a write may follow PLAN */
	struct split_write *split; /* NULL unless the writes are split */
	const char *next_write;    /* in the queue: see may_write_later */
};

/* ---------------------------------------------------------------- planning a stretch */

static bool
ends_stretch(const struct resp_call *call)
{
	const unsigned group = call->row->group;

	return (group == RESP_GROUP_GENERIC || group == RESP_GROUP_SERVER ||
		   group == RESP_GROUP_SCRIPTING || call->cmd->op == OP_RESP_CLIENT_TRACKING) &&
	    call->cmd->op != OP_RESP_TIME;
}

/* Whether other clients can tell if CALL, which has no keys, has run. It may err towards true. */
static bool
has_effect(const struct resp_call *call)
{
	const unsigned op = call->cmd->op;

	if (call->row->flags & CMD_WRITE)
		return true;
	if (call->row->group == RESP_GROUP_GENERIC || (call->row->flags & CMD_FENCE))
		return false;
	return op != OP_RESP_SELECT && op != OP_RESP_TIME && op != OP_RESP_UNWATCH;
}

uint16_t
dialect_after(const struct resp_call *call, uint16_t dialect)
{
	unsigned db;

	if (call->cmd->op != OP_RESP_SELECT || resp_parse_database(call, 1, &db) != NULL)
		return dialect;
	return (uint16_t)((dialect & ~RESP_DIALECT_DB_BITS) | resp_dialect_of_db(db));
}

static bool
is_permitted_in(const struct resp_call *call, uint16_t dialect)
{
	struct conn *c = call->conn;
	const uint16_t own = c->dialect;
	bool is_permitted;

	store_relaxed(&c->dialect, dialect);
	is_permitted = resp_is_permitted(call);
	if (unlikely(!is_permitted))
		resp_note_denial(call, DENIED_IN_MULTI);
	store_relaxed(&c->dialect, own);
	return is_permitted;
}

/* The user's permissions may have changed since the command was queued. */
static enum queued
kind_of(const struct resp_call *call, uint16_t dialect)
{
	if (!is_permitted_in(call, dialect))
		return QUEUED_DENIED;
	if (call->key == NULL && (!resp_is_program(call) || function_is_inert(call)))
		return QUEUED_KEYLESS;
	return has_whole_pairs(call) ? QUEUED_PLANNED : QUEUED_UNPAIRED;
}

static bool
make_plan(struct conn *c, struct execution *e)
{
	return e->plan != NULL || (e->plan = resp_plan_new(c)) != NULL;
}

/* Watched keys are checked with the first stretch. */
static bool
add_watch(struct conn *c, struct execution *e)
{
	if (e->has_begun || e->multi->watch == NULL)
		return true;
	if (!make_plan(c, e))
		return false;
	txn_check_watch(resp_plan_txn(e->plan), e->multi->watch);
	return true;
}

static void
begin_stretch(const struct conn *c, struct execution *e)
{
	resp_plan_free(&e->plan);
	e->stretch.len = 0;
	e->dialect = c->dialect;
	e->is_planned = e->has_replied = e->writes_on = false;
}

/* Returns the first of COMMANDS that may write, or their end. The search is bounded, and a command
 * that it does not examine counts as a write. */
static const char *
find_write(struct conn *c, struct slice commands)
{
	struct slice rest = commands, entry;

	for (unsigned i = 0; i < COMMANDS_AT_ONCE && slice_take_counted(&rest, &entry); i++) {
		struct parse_error error;
		struct command cmd;

		slice_advance(&entry, 1);
		if (entry.len > BYTES_AT_ONCE ||
		    protocol_of(c)->parse(c, entry, &cmd, &error) != PARSE_COMMAND ||
		    (resp_row(cmd.op)->flags & CMD_WRITE))
			break;
		commands = rest;
	}
	return commands.ptr;
}

static bool
may_write_later(struct conn *c, struct execution *e)
{
	if (e->next_write == NULL || e->next_write < e->unplanned.ptr)
		e->next_write = find_write(c, e->unplanned);
	return e->next_write < e->unplanned.ptr + e->unplanned.len;
}

/* LAST has ended the stretch. Begins a split write if the block writes in several parts. False if
 * memory is out. */
static __attribute__((noinline)) bool
note_split(struct execution *e, const struct resp_call *last)
{
	const bool plan_writes = e->plan != NULL && e->plan->writes;
	const bool last_writes = last->row->flags & CMD_WRITE;

	if (e->split == NULL && !plan_writes && !last_writes)
		return true;
	e->writes_on = last_writes || may_write_later(e->conn, e);
	if (e->split != NULL || !e->writes_on)
		return true;
	e->split = split_write_new(e->conn);
	return e->split != NULL;
}

/* Adds ENTRY of the queue to the stretch. False if memory is out. */
static bool
plan_one(struct conn *c, struct execution *e, struct slice entry)
{
	struct stored_call s;
	enum queued kind;
	bool good = true;

	ASSERT(!e->is_planned && !e->has_replied);
	if (!stored_call_init(&s, c, slice_of(entry.ptr + 1, entry.len - 1)))
		return false;
	kind = kind_of(&s.call, e->dialect);
	e->multi->queue.data[entry.ptr - e->multi->queue.data] = (char)kind;
	buffer_append_counted(
	    &e->stretch, slice_of(entry.ptr, kind == QUEUED_PLANNED ? 1 : entry.len));
	if (unlikely(c->session->tracker != NULL) && kind != QUEUED_DENIED)
		tracking_note(&s.call, resp_dialect_db(e->dialect));
	if (kind == QUEUED_PLANNED && (good = make_plan(c, e)))
		resp_plan_add(e->plan, &s.call, e->dialect);
	if (kind == QUEUED_KEYLESS) {
		e->dialect = dialect_after(&s.call, e->dialect);
		e->effects += has_effect(&s.call);
		e->is_planned = ends_stretch(&s.call);
		if (e->is_planned)
			good = note_split(e, &s.call);
	}
	if (monitor_is_on(c->worker) && kind != QUEUED_DENIED)
		monitor_note_queued(&s.call, resp_dialect_db(e->dialect));
	resp_call_fini(&s.call);
	return good && !e->stretch.failed;
}

/* Releases the planned part of the queue, because the plan and its primaries hold copies. */
static void
discard_planned(struct execution *e)
{
	const size_t planned = e->multi->queue.len - e->unplanned.len;

	if (planned - e->discarded < BYTES_AT_ONCE)
		return;
	buffer_release_pages(&e->multi->queue, e->discarded, planned);
	e->discarded = planned;
}

/* False if memory is out. */
static bool
plan_some(struct conn *c, struct execution *e)
{
	const size_t before = e->unplanned.len;
	struct slice entry;

	for (unsigned i = 0; i < COMMANDS_AT_ONCE && before - e->unplanned.len < BYTES_AT_ONCE &&
	     !e->is_planned && slice_take_counted(&e->unplanned, &entry);
	     i++)
		if (!plan_one(c, e, entry))
			return false;
	e->is_planned |= e->unplanned.len == 0;
	e->rest = buffer_bytes(&e->stretch);
	discard_planned(e);
	return !e->is_planned || add_watch(c, e);
}

/* ---------------------------------------------------------------- the reply */

/* Executes CALL as if the connection were outside a transaction. A report that CALL begins becomes
 * e->nested, which execution_more finishes first. False if CALL has closed the connection. */
static bool
run_keyless(struct conn *c, struct execution *e, const struct resp_call *call)
{
	bool is_open;

	ASSERT(e->has_replied && !e->has_failed && e->nested == NULL);
	report_suspend(c);
	resp_execute(call);
	is_open = c->state != CONN_CLOSING;
	if (c->state == CONN_REPORT)
		e->nested = c->report;
	e->is_effect = has_effect(call);
	if (e->nested == NULL)
		e->effects -= e->is_effect;
	report_resume(c, &e->report);
	return is_open;
}

/* Replies to ENTRY of the queue. REPORT_MORE: the reply is not complete, and the next call goes on. */
static enum report_result
reply_to(struct conn *c, struct execution *e, struct slice entry)
{
	struct stored_call s;
	bool is_open = true;

	if (e->has_failed) {
		resp_plan_reply_failure(e->plan, false);
	} else if (entry.ptr[0] == QUEUED_PLANNED) {
		return resp_plan_reply_next(e->plan) ? REPORT_DONE : REPORT_MORE;
	} else if (entry.ptr[0] == QUEUED_DENIED) {
		resp_error(c,
		    "NOPERM ACLs rules changed between the moment the transaction was accumulated "
		    "and the EXEC call. This command is no longer allowed");
	} else if (stored_call_init(&s, c, slice_of(entry.ptr + 1, entry.len - 1))) {
		if (entry.ptr[0] == QUEUED_KEYLESS)
			is_open = run_keyless(c, e, &s.call);
		else
			resp_arity_error(&s.call);
		resp_call_fini(&s.call);
	}
	return is_open ? REPORT_DONE : REPORT_CLOSE;
}

/* Begins the reply to EXEC, unless that is done. False if the plan's failure is the whole reply. */
static bool
begin_reply(struct conn *c, struct execution *e)
{
	bool is_aborted = false;

	ASSERT(e->is_planned && (e->plan == NULL || e->plan->over));
	e->has_failed = e->plan != NULL && resp_plan_has_failed(e->plan);
	if (e->multi->watch != NULL && !e->has_failed)
		e->has_failed = is_aborted = receipt_shows_abort(e->plan);
	e->has_replied = true;
	if (unlikely(c->session->unlogged.len > 0))
		monitor_end_queued(c, !e->has_failed);
	if (e->has_begun)
		return true;
	txn_watch_free(&e->multi->watch);
	e->has_begun = true;
	if (is_aborted)
		resp_null_array(c);
	else if (e->has_failed)
		resp_plan_reply_failure(e->plan, false);
	else
		resp_array(c, e->multi->commands);
	return !e->has_failed;
}

static enum report_result
reply_some(struct conn *c, struct execution *e)
{
	for (unsigned i = 0; i < COMMANDS_AT_ONCE && e->nested == NULL && !conn_full(c); i++) {
		struct slice *commands =
		    e->rest.len == 0 && e->has_failed ? &e->unplanned : &e->rest;
		struct slice rest = *commands, entry;
		enum report_result result;

		if (!slice_take_counted(&rest, &entry))
			break;
		if ((result = reply_to(c, e, entry)) != REPORT_DONE)
			return result;
		*commands = rest;
	}
	if (e->rest.len > 0 || e->unplanned.len > 0 || e->nested != NULL)
		return REPORT_MORE;
	/* A final flush may still be under way, so an empty stretch follows to end the split
	 * write. */
	return e->split != NULL ? REPORT_MORE : REPORT_DONE;
}

/* Returns whether the plan is over. A split write ends with its last write, not with the last
 * reply, so that a slow reader delays no backup. */
static bool
run_plan(struct execution *e)
{
	if (likely(e->split == NULL))
		return e->plan == NULL || resp_plan_run(e->plan);
	if (!split_write_proceed(e->split) || (e->plan != NULL && !resp_plan_run(e->plan)))
		return false;
	if (!e->writes_on || (e->plan != NULL && resp_plan_has_failed(e->plan)))
		split_write_free(&e->split);
	return true;
}

/* A block whose first stretch has no plan waits for forwarded requests, as a plan would. Their
 * replies may wait for the client to read, which a block that has begun must not depend on. */
static bool
awaits_earlier(const struct conn *c, const struct execution *e)
{
	return !e->has_begun && e->plan == NULL && e->multi->commands > 1 && !txn_may_start(c);
}

static enum report_result
execution_more(struct conn *c, struct conn_report *report)
{
	struct execution *e = (struct execution *)report;

	if (e->nested != NULL) {
		const enum report_result result = e->nested->more(c, e->nested);

		if (result != REPORT_DONE)
			return result;
		report_free(&e->nested);
		e->effects -= e->is_effect;
	}
	if (e->rest.len == 0 && e->has_replied && !e->has_failed)
		begin_stretch(c, e);
	if (!e->is_planned && !plan_some(c, e))
		return REPORT_CLOSE;
	if (!e->is_planned) {
		progress_add(BYTES_AT_ONCE);
		return REPORT_MORE;
	}
	if (awaits_earlier(c, e))
		return REPORT_PAUSE;
	conn_owe_reply(c);
	if (!run_plan(e))
		return REPORT_PAUSE;
	return begin_reply(c, e) ? reply_some(c, e) : REPORT_DONE;
}

static bool
execution_owes(const struct conn_report *report)
{
	const struct execution *e = (const struct execution *)report;

	if (e->has_failed || (!e->has_begun && !resp_plan_has_begun(e->plan)))
		return false;
	return e->effects > 0 || e->unplanned.len > 0 || (e->has_begun && !e->has_replied);
}

/* The plan may use the watch in e->multi, so the plan is freed first. */
static void
execution_free(struct conn_report *report)
{
	struct execution *e = (struct execution *)report;

	if (e->nested != NULL)
		report_free(&e->nested);
	if (monitor_is_on(e->conn->worker) || unlikely(e->conn->session->unlogged.len > 0))
		monitor_note_exec(e->conn);
	resp_plan_free(&e->plan);
	if (unlikely(e->split != NULL))
		split_write_free(&e->split);
	resp_multi_free(&e->multi);
	buffer_fini(&e->stretch);
	free(e);
}

void
resp_multi_execute(struct conn *c, struct resp_multi *multi)
{
	struct execution *e = malloc(sizeof(*e));

	if (e == NULL) {
		resp_multi_free(&multi);
		resp_memory_error(c);
		return;
	}
	*e = (struct execution){
	    .report = {.more = execution_more, .free = execution_free, .owes = execution_owes},
	    .conn = c,
	    .multi = multi,
	    .unplanned = buffer_bytes(&multi->queue)};
	begin_stretch(c, e);
	report_begin(c, &e->report);
}
