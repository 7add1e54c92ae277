/* server/resp/types/slices.c: runs a long command on a structure in slices, with its key locked.
 *
 * The first attempt that pauses is undone. What follows depends on the connection:
 *
 *	a client's          the command becomes a transaction, so it arrives at the third case
 *	SLICING_UNLOCKED    a forwarded command queues for its key, and also arrives there
 *	SLICING_LOCKED      it becomes a job: a report that runs one slice in each turn
 *
 * So a job always writes to an inner connection, and never waits for a client. Nothing of its reply
 * leaves before the end. Eviction, flushes and replication ignore the lock: if the item has changed
 * between two slices, the job starts over.
 */
#include <stdlib.h>

#include "server/command/await.h"
#include "server/command/routes.h"
#include "server/resp/plan/several.h"
#include "server/resp/tracking.h"
#include "server/resp/types/attempt.h"
#include "server/txn/budget.h"

struct job {
	struct conn_report report; /* the first member */
	struct slice command;
	struct stored_call
	    stored; /* from the first turn on, when the caller's arguments are freed */
	struct attempt attempt;
	struct slices_task *task; /* runs in place of the attempt's body */
	bool is_parsed, has_attempt, has_written;
	struct txn_share share; /* of the reply */
	size_t shared;
	uint64_t writer;                  /* tracking_writer */
	char state[COLLECTION_STATE_MAX]; /* before the next slice */
	char bytes[];                     /* of the command */
};

static bool
is_primary(const struct job *j)
{
	struct worker *w = j->stored.call.conn->worker;

	return w->cluster == NULL ||
	    command_routes(w)->primary(w, &j->stored.key, false) == ROUTE_LOCAL;
}

/* Prepares the slice after the one that has just paused. False if the reply may not grow. */
static bool
advance(struct job *j)
{
	struct attempt *a = &j->attempt;
	const size_t grown = outq_bytes(&a->k.conn->out) - j->shared;

	j->has_written |= a->k.s.seqno != a->seqno;
	a->seqno = a->k.s.count > 0 ? a->k.s.seqno : 0;
	a->event = j->has_written && a->k.event != NOTIFY_SILENT ? NOTIFY_CONTINUED : a->k.event;
	a->then = j->has_written ? NOTIFY_PLAIN : a->k.then;
	a->k.is_resumed = true;
	memcpy(j->state, a->state, a->size);
	j->shared += grown;
	if (j->has_written)
		txn_share_overdraw(&j->share, a->k.conn->worker->server, grown);
	else
		a->is_too_long = !txn_share_grow_reply(&j->share, a->k.conn->worker->server, grown);
	return !a->is_too_long;
}

static enum report_result
interrupt(struct job *j)
{
	struct attempt *a = &j->attempt;

	if (a->k.is_resumed)
		attempt_drop(a);
	resp_error(a->k.conn,
	    "ERR interrupted, and a part of the command may have been applied: the key has moved to another node");
	return REPORT_DONE;
}

/* A busy replica would never finish, so it leaves the read to the primary. */
static enum report_result
start_over(struct conn *c, struct job *j)
{
	if (j->has_written && j->attempt.k.s.found)
		return interrupt(j);
	attempt_drop(&j->attempt);
	txn_share_clear(&j->share);
	j->shared = 0;
	j->has_attempt = j->has_written = false;
	c->not_owner = !is_primary(j);
	return c->not_owner ? REPORT_DONE : REPORT_PAUSE;
}

static enum report_result
run_turn(struct conn *c, struct job *j)
{
	struct attempt *a = &j->attempt;
	enum structure_result result;

	if (!j->is_parsed && !(j->is_parsed = stored_call_init(&j->stored, c, j->command)))
		return REPORT_DONE;
	if (!j->has_attempt) {
		resp_execute_quietly(&j->stored.call);
		return j->has_attempt ? REPORT_PAUSE : REPORT_DONE;
	}
	if (a->writes && !is_primary(j))
		return interrupt(j);
	if (j->task != NULL)
		return j->task->step(j->task) ? REPORT_PAUSE : REPORT_DONE;
	if ((result = attempt_slice(a, j->state)) == STRUCTURE_REFUSED)
		return start_over(c, j);
	if (result == STRUCTURE_OK && a->k.has_paused && !a->k.has_head && advance(j))
		return REPORT_PAUSE;
	attempt_finish(a, a->is_too_long ? STRUCTURE_NO_MEMORY : result);
	return REPORT_DONE;
}

static enum report_result
job_more(struct conn *c, struct conn_report *report)
{
	struct job *j = (struct job *)(void *)report;
	const uint64_t outer = tracking_writer;
	enum report_result result;

	tracking_writer = j->writer;
	result = run_turn(c, j);
	tracking_writer = outer;
	return result;
}

static void
job_free(struct conn_report *report)
{
	struct job *j = (struct job *)(void *)report;

	if (j->task != NULL)
		j->task->free(j->task);
	buffer_fini(&j->attempt.notes);
	txn_share_clear(&j->share);
	if (j->is_parsed)
		resp_call_fini(&j->stored.call);
	free(j);
}

/* A body's state may point into the arguments, so the job runs the executor again. The holder of
 * the lock keeps the command's bytes, unless they lie in the connection's own input. */
static void
job_begin(const struct resp_call *call)
{
	struct slice bytes = call->cmd->resp.bytes;
	const size_t copied = call->conn->in.data != NULL ? bytes.len : 0;
	struct job *j = calloc(1, sizeof(*j) + copied);

	if (j == NULL) {
		resp_memory_error(call->conn);
		return;
	}
	if (copied > 0)
		bytes.ptr = memcpy(j->bytes, bytes.ptr, bytes.len);
	j->report = (struct conn_report){.more = job_more, .free = job_free};
	j->command = bytes;
	j->writer = tracking_writer;
	report_begin(call->conn, &j->report);
}

bool
slices_adopt(const struct attempt *a, const void *state)
{
	struct job *j = (struct job *)(void *)a->k.conn->report;

	if (a->k.conn->report->more != job_more)
		return false;
	ASSERT(!j->has_attempt && a->k.call == &j->stored.call);
	j->has_attempt = true;
	j->attempt = *a;
	j->attempt.k.notes = &j->attempt.notes;
	j->attempt.is_sliced = true;
	if (a->size > 0)
		memcpy(j->state, state, a->size);
	return true;
}

/* Until all workers look for locks, later commands of a link could overtake a write that queues for
 * its key. So a node prepares when it first uses a tree. */
bool
slices_are_possible(const struct attempt *a)
{
	const struct conn *c = a->k.conn;

	if (c->state != CONN_COMMANDS)
		return false;
	if (!c->inner)
		return !c->session->is_amid_reply;
	if (c->slicing == SLICING_UNLOCKED)
		return !a->writes || await_prepare(c->worker);
	return c->slicing == SLICING_LOCKED;
}

void
slices_begin(const struct attempt *a)
{
	struct conn *c = a->k.conn;

	c->session->is_repeated = c->slicing != SLICING_LOCKED;
	if (!c->inner)
		(a->writes ? run_as_plan : run_long_read)(a->k.call);
	else if (c->slicing == SLICING_UNLOCKED)
		await_bar(c, a->k.call->key);
	else
		job_begin(a->k.call);
}

void
slices_run_task(const struct resp_call *call, struct slices_task *task)
{
	const struct attempt a = {
	    .k = {.call = call, .conn = call->conn}, .writes = (call->row->flags & CMD_WRITE) != 0};
	bool goes_on;

	if (call->conn->state == CONN_REPORT && slices_adopt(&a, "")) {
		((struct job *)(void *)call->conn->report)->task = task;
		return;
	}
	while ((goes_on = task->step(task)) && !slices_are_possible(&a))
		continue;
	task->free(task);
	if (goes_on)
		slices_begin(&a);
}
