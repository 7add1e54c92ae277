/* server/resp/short_multi/client.c: finds short transactions in a client's input, and routes them.
 *
 * A transaction that is declined has had no effect, and stays in the input for multi.c.
 *
 * Like a plan, a transaction takes effect after all earlier commands of its connection, and before all
 * later ones. But consecutive short transactions are under way together, and have the order of single
 * commands among themselves (server/forward/order.h).
 */
#include <strings.h>

#include "base/progress.h"
#include "proto/resp/write.h"
#include "server/command/gate.h"
#include "server/command/routes.h"
#include "server/core/compat.h"
#include "server/core/durable.h"
#include "server/core/logins.h"
#include "server/core/shortcut.h"
#include "server/forward/order.h"
#include "server/resp/acl/acl.h"
#include "server/resp/guards.h"
#include "server/resp/impl.h"
#include "server/resp/plan/multi.h"
#include "server/resp/short_multi/impl.h"
#include "server/resp/slots/redirect.h"
#include "server/resp/tally.h"
#include "server/txn/txn.h"

#define MULTI  SLICE_LITERAL("*1\r\n$5\r\nMULTI\r\n")
#define EXEC   SLICE_LITERAL("*1\r\n$4\r\nEXEC\r\n")
#define QUEUED SLICE_LITERAL("+QUEUED\r\n")

/* So many transactions are parsed ahead at most, for their keys to be prefetched together. */
#define AHEAD_MAX 8u

/* One step of a connection. */
struct run {
	struct conn *conn;
	struct short_batch *batch;
	struct slice rules;    /* the ACL rules of its user, if any */
	bool is_open;          /* the next transaction has had its MULTI */
	bool peers_are_recent; /* all of them are known to take forwarded transactions */
	unsigned done;         /* transactions */
	uint64_t effort;       /* progress_count at its beginning */
};

static bool
take_command(struct slice *input, struct slice command)
{
	if (input->len < command.len ||
	    (memcmp(input->ptr, command.ptr, command.len) != 0 &&
		strncasecmp(input->ptr, command.ptr, command.len) != 0))
		return false;
	slice_advance(input, command.len);
	return true;
}

/* ---------------------------------------------------------------- replies and statistics */

/* The replies to MULTI and to the queued commands of T. */
static size_t
queued_size(const struct run *r, const struct short_txn *t)
{
	return (r->is_open ? 0 : RESP_OK.len) + t->count * QUEUED.len;
}

/* Writes them behind the output without appending them. NULL if memory is out. */
static char *
write_queued(const struct run *r, const struct short_txn *t)
{
	struct conn *c = r->conn;
	char *p = outq_reserve(&c->out, &c->worker->source, queued_size(r, t));

	if (p != NULL && !r->is_open)
		p = resp_write_raw(p, RESP_OK);
	for (unsigned i = 0; p != NULL && i < t->count; i++)
		p = resp_write_raw(p, QUEUED);
	return p;
}

/* What run.c does for N commands OP, which have no key. */
static void
count_commands(struct conn *c, unsigned op, unsigned n)
{
	if (n == 0)
		return;
	resp_tally_calls(resp_tally_command(c->worker, op), n, latency_ticks());
	latency_count(&c->worker->tally, command_rows[op].latency, n);
	counter_add(c->worker, surplus, n);
	store_relaxed(&c->session->last_op, (uint16_t)op);
}

/* ---------------------------------------------------------------- on this node */

/* False unless all keys of T are this node's. Sets *TEARS as can_tear would. */
static bool
are_local(struct worker *w, const struct short_txn *t, bool *tears)
{
	struct slice first = {0};

	for (unsigned i = 0; i < t->count; i++) {
		if (i > 0 && command_routes(w)->primary(w, &t->keys[i], false) != ROUTE_LOCAL)
			return false;
		if (!short_writes_key(t, i) || *tears)
			continue;
		if (first.len == 0)
			first = short_key_name(t, i);
		else
			*tears = !topology_are_grouped(
			    w->cluster->topology, first, short_key_name(t, i));
	}
	return true;
}

static bool
run_here(struct run *r, const struct short_txn *t)
{
	struct conn *c = r->conn;
	struct worker *w = c->worker;
	bool tears = false;
	char *end;

	if (w->cluster != NULL && (!are_local(w, t, &tears) || (tears && !txn_may_tear(w))))
		return false;
	if (t->pushes && !LIST_EMPTY(&c->forwards))
		return false;
	if (!short_is_admitted(w, t) || (end = write_queued(r, t)) == NULL)
		return false;
	outq_commit(&c->out, end);
	if (!short_lock_and_execute(c, t, false)) {
		outq_commit(&c->out, end - queued_size(r, t));
		return false;
	}
	counter_add(w, planned_here, t->count);
	counter_add(w, txn_commits, 1);
	counter_add(w, txn_ungrouped, tears);
	return true;
}

/* ---------------------------------------------------------------- on another node */

/* The transaction may have to be sent again, to any node or to this one. A long reply could be shed
 * (FORWARD_SHED), which only a single read survives. */
static bool
may_forward(struct run *r, const struct short_txn *t, unsigned node)
{
	struct worker *w = r->conn->worker;
	const struct link *l = link_to(w, node);
	char why[COMPAT_WHY_MAX];

	if (t->count > SHORT_FORWARDED_MAX || t->reads_much || !short_is_one_group(w, t) ||
	    l == NULL || !link_answers(l) || !gate_is_open(w) ||
	    DURABLE_OPTION(WRITES_WAIT, w->server->settings) || w->server->settings->sidecar ||
	    !short_has_room(w, t))
		return false;
	r->peers_are_recent = r->peers_are_recent || compat_permits_frames_0_4(w, why);
	return r->peers_are_recent;
}

/* Whether T, whose first key is NODE's, gets no MOVED. */
static bool
stays(struct conn *c, const struct short_txn *t, int node)
{
	if (!resp_is_cluster_client(c) || c->worker->cluster == NULL)
		return true;
	return t->keys[0].len < KEY_NAME_MAX &&
	    ((node == ROUTE_LOCAL && redirect_follows_routes(c)) ||
		redirect_count_staying(c, t->keys, 1) == 1);
}

/* A client of the fast path may use every key, but its rules can forbid single commands. */
static bool
is_permitted(const struct run *r, const struct short_txn *t)
{
	for (unsigned i = 0; r->rules.len > 0 && i < t->count; i++)
		if (!resp_acl_permits(r->rules, t->commands[i].op))
			return false;
	return true;
}

static bool
run_one(struct run *r, const struct short_txn *t)
{
	struct conn *c = r->conn;
	struct worker *w = c->worker;
	const int node =
	    w->cluster != NULL ? command_routes(w)->primary(w, t->keys, false) : ROUTE_LOCAL;
	char *end;

	if (!is_permitted(r, t) || !stays(c, t, node))
		return false;
	if (node == ROUTE_LOCAL)
		return run_here(r, t);
	if (!may_forward(r, t, (unsigned)node) || (end = write_queued(r, t)) == NULL)
		return false;
	outq_commit(&c->out, end);
	short_forward(c, t, (unsigned)node);
	return true;
}

/* ---------------------------------------------------------------- the input */

static bool
may_go_on(const struct run *r)
{
	return !conn_full(r->conn) && !r->conn->out.broken &&
	    progress_count - r->effort < WORKER_STEP_WORK;
}

/* Parses up to MOST transactions of INPUT into TXNS, and returns how many. */
static unsigned
parse_ahead(struct run *r, struct slice input, struct short_txn *txns, unsigned most)
{
	struct short_batch *b = r->batch;
	unsigned n = 0;

	b->count = 0;
	while (n < most && b->count < WORKER_BATCH &&
	    ((n == 0 && r->is_open) || take_command(&input, MULTI))) {
		short_batch_take(b, r->conn, &input, &txns[n]);
		if (txns[n].count == 0 || !take_command(&input, EXEC)) {
			b->count -= txns[n].count;
			break;
		}
		n++;
	}
	if (n > 0)
		store_prepare(r->conn->worker->store, b->keys, b->count);
	return n;
}

/* Returns whether MOST transactions have run. */
static bool
run_some(struct run *r, struct slice *input, unsigned most)
{
	struct short_txn txns[AHEAD_MAX];
	const unsigned n = parse_ahead(r, *input, txns, most);

	for (const struct short_txn *t = txns; t < txns + n; t++) {
		if (!may_go_on(r) || !run_one(r, t))
			return false;
		slice_advance(input, (size_t)(t->bytes.ptr - input->ptr) + t->bytes.len + EXEC.len);
		r->is_open = false;
		r->done++;
	}
	return n == most;
}

/* Whether S, which has a MULTI or a WATCH, has had only the MULTI. */
static bool
has_just_begun(const struct resp_session *s)
{
	return s->divert != NULL && !s->multi->has_key && !s->refused && s->multi->commands == 0 &&
	    !s->multi->is_declined && s->multi->watch == NULL;
}

/* Executes the MULTI of the transaction at the front of INPUT, so that it is not parsed here again. */
static bool
decline(struct conn *c, struct slice *input)
{
	const bool is_open = c->session->multi != NULL;

	if (!is_open) {
		(void)take_command(input, MULTI);
		resp_multi_begin(c, input->len > 0);
		count_commands(c, OP_RESP_MULTI, 1);
		store_relaxed(&c->session->queued, c->session->divert != NULL);
	}
	if (c->session->multi != NULL)
		c->session->multi->is_declined = true;
	return !is_open;
}

/* Whether C executes nothing more until one of its requests is answered. */
static bool
await_earlier(struct conn *c)
{
	order_drain(c);
	return conn_full(c);
}

/* C executes nothing more until all of its requests, which are transactions, are answered. */
static void
block_later(struct conn *c)
{
	struct forward *f;

	for (f = order_newest(c); f != NULL; f = LIST_NEXT(f, entry))
		outq_slot_weigh(&c->out, f->slot, FORWARD_BLOCKS);
}

/* The look-ahead grows with each success, so that no more is parsed in vain than has been executed. */
bool
short_run(struct conn *c, struct slice *input)
{
	const bool was_open = c->session->multi != NULL;
	struct run r = {.conn = c, .is_open = was_open, .effort = progress_count};
	struct slice rest = *input;

	if (was_open ? !has_just_begun(c->session) : !take_command(&rest, MULTI))
		return false;
	if (SHORTCUT_IS_OFF(SHORT_MULTI) || !resp_path_is_open(c, FAST_SHORT_MULTI, FAST_INPUT))
		return false;
	if (conn_user(c) != NULL) {
		r.rules = conn_user(c)->rules;
		if (!resp_acl_permits(r.rules, OP_RESP_MULTI) ||
		    !resp_acl_permits(r.rules, OP_RESP_EXEC))
			return false;
	}
	if (order_newest(c) != NULL)
		return await_earlier(c);
	if ((r.batch = short_batch_new(c->worker)) == NULL)
		return false;
	for (unsigned most = 1; most <= AHEAD_MAX && run_some(&r, input, most) && input->len > 0;)
		most *= 2;
	short_batch_free(c->worker, &r.batch);
	if (r.done == 0)
		return decline(c, input);
	if (order_newest(c) != NULL)
		block_later(c);
	if (was_open) {
		resp_multi_clear(c);
		store_relaxed(&c->session->queued, 0u);
	}
	count_commands(c, OP_RESP_MULTI, r.done - was_open);
	count_commands(c, OP_RESP_EXEC, r.done);
	redirect_end_wait(c);
	if (unlikely(progress_count - r.effort >= WORKER_STEP_WORK))
		resp_pace(c, progress_count - r.effort);
	return true;
}
