/* server/exec/routed.c: the fast path in a cluster and with --sync=always: see step.h. Its instructions are counted. */
#include "proto/plain_read.h"
#include "server/command/gate.h"
#include "server/command/hold.h"
#include "server/command/keys.h"
#include "server/exec/fast_path.h"
#include "server/exec/step.h"

/* routed_forward on a node with a near cache. */
static __attribute__((noinline)) void
read_cached(struct conn *c, enum read_form form, unsigned i, struct slice input, int node,
    const struct forward_how *how)
{
	const struct key_plan plan = {.op = how->reply_to.op, .runs = &exec_key_runs, .form = form};
	struct worker *w = c->worker;
	const size_t begin = i > 0 ? w->ends[i - 1] : 0;

	command_routes(w)->read_cached(c, &w->keys[i], (unsigned)node,
	    slice_of(input.ptr + begin, w->ends[i] - begin), how, &plan);
}

static __attribute__((noinline)) unsigned
routed_others(struct conn *c, enum read_form form, unsigned n, struct slice input)
{
	struct forward_how how = {.reply_to.op = form == READ_MG ? OP_MG : OP_BIN_GET,
	    .reads = true,
	    .only_wins = form == READ_MG};
	struct worker *w = c->worker;
	unsigned i = 0;

	/* The caller has already looked up a single key. */
	if (n > 1 && likely(command_routes(w)->is_marked(w)))
		i = exec_reads_own(c, form, w->keys, n);
	if (i > 0 && unlikely(conn_full(c)))
		return i;
	command_prepare_routes(w, w->keys + i, n - i);
	for (; i < n; i++) {
		struct store_key *key = &w->keys[i];
		int node = command_route(c, key, true);

		if (node == ROUTE_LOCAL && !exec_read_one(c, form, key))
			return i;
		if (node != ROUTE_LOCAL && form == READ_BINARY)
			how.reply_to.binary = plain_binary_request(slice_of(key->data, key->len));
		if (node != ROUTE_LOCAL && unlikely(w->near != NULL) && !c->inner)
			read_cached(c, form, i, input, node, &how);
		else if (node != ROUTE_LOCAL)
			routed_forward(c, i, input, node, &how);
		if (unlikely(conn_full(c)))
			return i + 1;
	}
	return n;
}

unsigned
routed_reads(struct conn *c, enum read_form form, unsigned n, struct slice input)
{
	static const struct key_plan plan = {
	    .op = OP_GET, .ends = true, .runs = &exec_key_runs, .form = READ_GET};

	if (form != READ_GET)
		return routed_others(c, form, n, input);
	if (likely(!c->inner))
		return command_routes(c->worker)->split(c, c->worker->keys, n, &plan);
	c->not_owner = true;
	return n;
}

static inline unsigned
sets_from(struct conn *c, const void *sets, unsigned first, unsigned n)
{
	n = exec_sets(c, (const struct plain_set *)sets + first, c->worker->keys + first, n);
	latency_count(&c->worker->tally, LATENCY_CLASS(LATENCY_TEXT, LATENCY_SET), n);
	return n;
}

unsigned
routed_sets(struct conn *c, unsigned n, struct slice input)
{
	static const struct forward_how how = {.reply_to.op = OP_SET};

	if (!fast_path_is_open(c, FAST_ROUTED_SETS, FAST_INPUT))
		return 0;
	return routed_sets_with(c, sets_from, c->worker->sets, n, input, &how);
}

/* A standalone server's gate does not depend on the key, so the first set stands for all. */
unsigned
held_sets(struct conn *c, unsigned n)
{
	struct worker *w = c->worker;
	struct hold *h;

	if (gate_delays(w, GATE_WRITE, &w->keys[0]) ||
	    gate_refusal(w, GATE_WRITE, &w->keys[0]) != OUTCOME_OK)
		return 0;
	h = w->holds_writes ? hold_begin(c) : NULL;
	n = exec_sets(c, w->sets, w->keys, n);
	hold_end(h, (struct reply_to){.op = OP_SET}, n, true);
	latency_count(&w->tally, LATENCY_CLASS(LATENCY_TEXT, LATENCY_SET), n);
	return n;
}
