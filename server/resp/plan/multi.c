/* server/resp/plan/multi.c: MULTI, EXEC, DISCARD, WATCH and UNWATCH. */
#include "server/resp/plan/multi.h"

#include <stdlib.h>
#include <string.h>

#include "server/core/report.h"
#include "server/core/worker.h"
#include "server/resp/convoy/write_convoy.h"
#include "server/resp/impl.h"
#include "server/resp/plan/plan.h"
#include "server/resp/plan/several.h"

#define OVER_BUDGET "OOM large transactions take too much memory on this node; try again later"

/* The most memory that a watched key takes: its name, and its interest at the primary. */
#define WATCHED_SIZE (STORE_KEY_MAX + 100u)

/* ---------------------------------------------------------------- a connection's state */

static bool
is_in_multi(const struct resp_call *call)
{
	return call->session->divert != NULL;
}

/* NULL after an error reply. C is then closed, or its next commands would run unprotected. */
static struct resp_multi *
multi_of(struct conn *c)
{
	struct resp_session *s = c->session;

	if (s->multi != NULL)
		return s->multi;
	if ((s->multi = malloc(sizeof(*s->multi))) == NULL) {
		resp_memory_error(c);
		conn_close(c, CONN_ERROR);
		return NULL;
	}
	*s->multi = (struct resp_multi){0};
	return s->multi;
}

static void
release(struct resp_multi *m)
{
	txn_watch_free(&m->watch);
	buffer_fini(&m->queue);
	txn_share_clear(&m->share);
}

void
resp_multi_free(struct resp_multi **multi)
{
	if (*multi == NULL)
		return;
	release(*multi);
	free(*multi);
	*multi = NULL;
}

void
resp_multi_clear(struct conn *c)
{
	c->session->divert = NULL;
	resp_multi_free(&c->session->multi);
}

void
resp_multi_abort(struct conn *c, const char *error)
{
	resp_multi_clear(c);
	resp_error(c, "EXECABORT Transaction discarded because of: %s",
	    strncmp(error, "ERR ", 4) == 0 ? error + 4 : error);
}

/* ---------------------------------------------------------------- the queue */

/* If CALL does not fit into the queue, refuses it. */
static bool
fits(const struct resp_call *call)
{
	const struct resp_multi *m = call->session->multi;
	const size_t bytes = m->queue.len + call->cmd->resp.bytes.len;
	size_t most;

	if (m->commands == MULTI_COMMANDS_MAX)
		return resp_refuse(
		    call, "ERR a transaction can have at most %u commands", MULTI_COMMANDS_MAX);
	if (m->keys + resp_key_count(call) > PLAN_KEYS_MAX)
		return resp_refuse(
		    call, "ERR a transaction can have at most %u keys", PLAN_KEYS_MAX);
	if (bytes > MULTI_BYTES_MAX && bytes > (most = resp_command_max(call->conn, call->cmd->op)))
		return resp_refuse(call, "ERR a transaction can have at most %zu bytes",
		    most > MULTI_BYTES_MAX ? most : MULTI_BYTES_MAX);
	return true;
}

static bool
append(const struct resp_call *call)
{
	struct resp_multi *m = call->session->multi;
	const struct slice bytes = call->cmd->resp.bytes;
	char *p;

	if (!txn_share_grow(&m->share, call->conn->worker->server, bytes.len))
		return resp_refuse(call, OVER_BUDGET);
	if ((p = buffer_extend_counted(&m->queue, 1 + bytes.len)) == NULL)
		return resp_refuse(call, "OOM out of memory");
	memcpy(p + 1, bytes.ptr, bytes.len);
	m->commands++;
	m->keys += resp_key_count(call);
	return true;
}

/* Once EXEC is sure to fail, nothing more is kept. */
static bool
queue(const struct resp_call *call)
{
	if (unlikely(call->cmd->op == OP_RESP_SELECT))
		call->session->multi->dialect = dialect_after(call, call->session->multi->dialect);
	if (call->session->refused || (fits(call) && append(call)))
		resp_raw(call->conn, SLICE_LITERAL("+QUEUED\r\n"));
	if (call->session->refused)
		release(call->session->multi);
	return true;
}

void
resp_multi_begin(struct conn *c, bool has_input)
{
	if (multi_of(c) == NULL)
		return;
	c->session->divert = queue;
	c->session->multi->dialect = c->dialect;
	c->session->refused = false;
	resp_ok(c);
	if (unlikely(c->worker->holds_writes) && has_input)
		write_convoy_lead_block(c);
}

void
resp_exec_multi(const struct resp_call *call)
{
	if (is_in_multi(call)) {
		resp_error(call->conn, "ERR MULTI calls can not be nested");
		return;
	}
	resp_multi_begin(call->conn, !call->cmd->resp.is_last);
}

void
resp_exec_discard(const struct resp_call *call)
{
	if (!is_in_multi(call)) {
		resp_error(call->conn, "ERR DISCARD without MULTI");
		return;
	}
	resp_multi_clear(call->conn);
	resp_ok(call->conn);
}

void
resp_multi_note_exec(const struct resp_call *call)
{
	struct resp_session *s = call->session;
	const bool is_renamed = call->argv[0].len != sizeof(s->exec_word);

	memcpy(s->exec_word, is_renamed ? "EXEC" : call->argv[0].ptr, sizeof(s->exec_word));
}

void
resp_exec_exec(const struct resp_call *call)
{
	struct resp_multi *m = call->session->multi;

	if (!is_in_multi(call)) {
		resp_error(call->conn, "ERR EXEC without MULTI");
		return;
	}
	if (call->session->refused) {
		resp_error(
		    call->conn, "EXECABORT Transaction discarded because of previous errors.");
	} else {
		resp_multi_note_exec(call);
		call->session->multi = NULL;
		resp_multi_execute(call->conn, m);
	}
	resp_multi_clear(call->conn);
}

/* ---------------------------------------------------------------- WATCH */

struct watching {
	struct conn_report report; /* the first member */
	struct conn *conn;         /* NULL: it has gone */
	struct txn *txn;
	bool started, over;
};

static bool
no_steps(void *context, unsigned round)
{
	(void)context;
	(void)round;
	return true;
}

static void
on_watched(void *context)
{
	struct watching *r = context;

	r->over = true;
	if (r->conn != NULL && r->conn->paused)
		conn_wake(r->conn);
}

static enum report_result
watching_more(struct conn *c, struct conn_report *report)
{
	struct watching *r = (struct watching *)report;
	struct outcome why;

	if (!r->started && txn_may_start(c)) {
		r->started = true;
		txn_start(r->txn);
	}
	if (!r->over)
		return REPORT_PAUSE;
	if (txn_has_remote_part(r->txn))
		counter_add(c->worker, planned_away, 1);
	else
		counter_add(c->worker, planned_here, 1);
	if (txn_result(r->txn, &why) == TXN_DONE)
		resp_ok(c);
	else
		outcome_reply(c, (struct reply_to){0}, why);
	return REPORT_DONE;
}

/* A loose transaction ends within txn_abandon. */
static void
watching_free(struct conn_report *report)
{
	struct watching *r = (struct watching *)report;

	r->conn = NULL;
	if (r->started && !r->over)
		txn_abandon(r->txn);
	txn_free(&r->txn);
	free(r);
}

/* Returns how many keys of CALL it has added to T. */
static size_t
add_new_keys(const struct resp_call *call, const struct txn_watch *watch, struct txn *t)
{
	char buffer[STORE_KEY_MAX];
	size_t added = 0;

	for (uint32_t i = 0; i < resp_key_count(call); i++) {
		const struct slice name = stored_key_name(call, resp_db(call->conn), i, buffer);

		if (txn_watch_has(watch, name))
			continue;
		txn_add_key(t, name, false);
		added++;
	}
	return added;
}

static void
watch_keys(const struct resp_call *call, struct txn_watch *watch, struct txn_share *share)
{
	static const struct txn_ops ops = {.plan = no_steps, .done = on_watched};
	struct watching *r = calloc(1, sizeof(*r));
	size_t added;

	if (r == NULL || (r->txn = txn_new(call->conn, &ops, r)) == NULL) {
		free(r);
		txn_watch_break(watch);
		resp_memory_error(call->conn);
	} else if ((added = add_new_keys(call, watch, r->txn)) == 0) {
		watching_free(&r->report);
		resp_ok(call->conn);
	} else if (!txn_share_grow(share, call->conn->worker->server, added * WATCHED_SIZE)) {
		watching_free(&r->report);
		txn_watch_break(watch);
		resp_error(call->conn, OVER_BUDGET);
	} else {
		counter_add(call->conn->worker, surplus, 1); /* watching_more counts the request */
		txn_begin_watch(r->txn, watch);
		r->conn = call->conn;
		r->report = (struct conn_report){.more = watching_more, .free = watching_free};
		report_begin(call->conn, &r->report);
	}
}

/* After an error here, EXEC answers nil: a pipelining client may not have seen the error. */
void
resp_exec_watch(const struct resp_call *call)
{
	struct resp_multi *m;

	if (is_in_multi(call)) {
		resp_error(call->conn, "ERR WATCH inside MULTI is not allowed");
		return;
	}
	if ((m = multi_of(call->conn)) == NULL ||
	    (m->watch == NULL && (m->watch = txn_watch_new(call->conn->worker)) == NULL)) {
		conn_close(call->conn, CONN_ERROR);
	} else if (txn_watch_count(m->watch) + resp_key_count(call) > WATCH_KEYS_MAX) {
		txn_watch_break(m->watch);
		resp_error(
		    call->conn, "ERR a connection can watch at most %u keys", WATCH_KEYS_MAX);
	} else {
		watch_keys(call, m->watch, &m->share);
	}
}

/* Inside MULTI it is queued, and finds nothing left to do. */
void
resp_exec_unwatch(const struct resp_call *call)
{
	resp_multi_clear(call->conn);
	resp_ok(call->conn);
}
