/* server/resp/plan/gather.c: runs the commands of gathered.h: at once if all keys are on this node, and
 * otherwise in the rounds of a plan (plan.h). */
#include <stdlib.h>

#include "server/core/outq_edit.h"
#include "server/core/worker.h"
#include "server/resp/item.h"
#include "server/resp/plan/plan_impl.h"
#include "server/resp/plan/several.h"
#include "server/resp/tally.h"
#include "server/resp/types/transfer.h"
#include "slab/sharing.h"

#define VALUES_MAX 2u

/* Whether CALL needs the value of item I. The second item of MOVE has no key argument. */
static bool
gather_needs_value(const struct resp_call *call, uint32_t i)
{
	return i < resp_key_count(call) && (resp_key_flags(call->cmd->op, i) & RESP_KEY_IS_READ);
}

/* Whether CALL gives its second key the value of the first, as RENAME does. */
static bool
is_transfer(const struct resp_call *call)
{
	return (call->row->flags & CMD_WRITE) && gather_needs_value(call, 0);
}

/* Has the function of CALL reply, and mark the changes in ITEMS. */
static void
decide(const struct resp_call *call, struct resp_item *items)
{
	static resp_executor *const functions[RESP_OP_END - OP_RESP_INVALID] = {
#define RESP(symbol, name, group, arity, first, last, step, flags, needs, latency, executor, ...)  \
	resp_exec_##executor,
#include "proto/resp/tbl/commands.h"
	};
	struct resp_call with_items = *call;

	ASSERT(call->row->traits & TRAIT_GATHERED);
	with_items.items = items;
	functions[call->cmd->op - OP_RESP_INVALID](&with_items);
}

/* Gives the zeroed ITEMS of CALL their names. */
static void
name_items(const struct resp_call *call, struct resp_item *items, uint32_t n)
{
	const unsigned db = resp_db(call->conn);

	for (uint32_t i = 0; i < n; i++) {
		items[i].name = call->argv[resp_key_index(call, i < resp_key_count(call) ? i : 0)];
		items[i].db = i == 1 ? resp_gathered_target_db(call, db) : db;
	}
}

/* Returns the items of CALL with their names, for the caller to free. NULL if memory is out. */
static struct resp_item *
gather_items(const struct resp_call *call)
{
	const uint32_t n = stored_key_count(call);
	struct resp_item *items = calloc(n, sizeof(*items));

	if (items != NULL)
		name_items(call, items, n);
	return items;
}

/* Calls the command's function for ITEMS, which have been read. Its reply goes to REPLY, not to the
 * connection's output, because a write may yet fail. */
static void
gather_decide(const struct resp_call *call, struct resp_item *items, struct buffer *reply)
{
	struct conn *c = call->conn;
	const struct outq before = c->out;
	char *p;

	reply->len = 0;
	outq_init(&c->out);
	decide(call, items);
	reply->failed |= c->out.broken;
	if ((p = buffer_extend(reply, outq_bytes(&c->out))) != NULL)
		(void)outq_take(&c->out, &c->worker->source, p, outq_bytes(&c->out));
	outq_clear(&c->out, &c->worker->source);
	c->out = before;
}

/* Whether the N ITEMS put a piece of a structure that is not its last. */
static bool
gather_has_more(const struct resp_item *items, uint32_t n)
{
	return n == 2 && items[1].change == ITEM_PUT && items[1].piece.next != 0;
}

/* A put was refused: replaces the changes of the N ITEMS by those that are still to be made. A
 * transfer keeps its source. If none of the keys existed, deleting them restores what was there. */
static void
gather_cancel(struct resp_item *items, uint32_t n)
{
	bool any_existed = false;

	for (uint32_t i = 0; i < n; i++)
		any_existed |= items[i].found;
	for (uint32_t i = 0; i < n; i++)
		items[i].change = any_existed ? ITEM_KEEP : ITEM_DELETE;
}

/* ---------------------------------------------------------------- on one node */

static bool
read_items(
    const struct resp_call *call, struct resp_item *items, uint32_t n, char *copies[VALUES_MAX])
{
	for (uint32_t i = 0; i < n; i++) {
		const bool with_value = gather_needs_value(call, i);

		if (!resp_item_read(
			call->conn, &items[i], with_value, with_value ? &copies[i] : NULL))
			return false;
	}
	return true;
}

/* Applies the changes of the kind CHANGE, and returns the first refusal. */
static enum store_result
apply(struct conn *c, const struct resp_item *items, uint32_t n, enum item_change change)
{
	enum store_result first = STORE_OK;

	for (uint32_t i = 0; i < n; i++) {
		const enum store_result result =
		    items[i].change == change ? resp_item_apply(c, &items[i]) : STORE_OK;

		first = first != STORE_OK ? first : result;
	}
	return first;
}

/* A source is deleted only after its target has been stored. */
static enum store_result
apply_all(struct conn *c, struct resp_item *items, uint32_t n)
{
	const enum store_result result = apply(c, items, n, ITEM_PUT);

	if (result != STORE_OK)
		gather_cancel(items, n);
	(void)apply(c, items, n, ITEM_DELETE);
	return result;
}

/* Lets the value of the first of two ITEMS stay in the store where it can. A value lies in its pool's
 * memory, so another pool gets a copy. So does a pool that may refuse it. */
static void
prepare_transfer(const struct resp_call *call, struct resp_item *items)
{
	const struct target *source = items[0].target, *t = items[1].target;

	items[0].copies_chunk = t->tail.len == 0;
	if (!(call->row->effect & RESP_MOVES) ||
	    quota_slot(t->store, &source->key) != quota_slot(t->store, &t->key) ||
	    store_shares_values(t->store, &t->key))
		return;
	items[0].moves_tree = true;
	items[0].moves_string = source->tail.len == 0 && t->tail.len == 0;
}

/* Whether the second of ITEMS gets the memory of the first. */
static bool
moves_value(const struct resp_item *items)
{
	if (!items[0].moves_tree || items[1].change != ITEM_PUT || items[1].value.ptr != NULL)
		return false;
	return items[1].piece.type == STORE_STRING || items[1].piece.is_tree;
}

/* Executes CALL for the next piece of its N ITEMS. Returns the rank of the piece that follows, or 0
 * after the reply. A client's connection cannot keep the keys locked, so it stores no such piece. */
static uint32_t
run_piece(const struct resp_call *call, struct resp_item *items, uint32_t n)
{
	struct conn *c = call->conn;
	const struct outq_mark start = outq_mark(&c->out);
	char *copies[VALUES_MAX] = {NULL};
	enum store_result result = STORE_NO_MEMORY;
	bool has_more = false;

	if (read_items(call, items, n, copies)) {
		decide(call, items);
		has_more = gather_has_more(items, n);
		if (moves_value(items))
			result = transfer_move(&items[1]);
		else
			result = !has_more || c->inner ? apply_all(c, items, n) : STORE_OK;
	}
	for (unsigned i = 0; i < VALUES_MAX; i++)
		free(copies[i]);
	if (!has_more && !resp_item_is_refused(result))
		return 0;
	outq_truncate(&c->out, &c->worker->source, start);
	return resp_item_reply_refusal(c, result) ? 0 : items[0].piece.next;
}

/* run_piece for the piece at RANK of a command that gives one key the value of another. */
static uint32_t
run_transfer(const struct resp_call *call, uint32_t rank)
{
	struct target source, t;
	struct resp_item items[] = {{.target = &source, .piece.rank = rank}, {.target = &t}};

	name_items(call, items, 2);
	target_of(&source, call, 0);
	if (call->row->flags & RESP_NAMES_DB)
		target_init(&t, call->conn, items[1].db, items[1].name);
	else
		target_of(&t, call, 1);
	prepare_transfer(call, items);
	return run_piece(call, items, 2);
}

static void
run_other(const struct resp_call *call)
{
	struct resp_item *items = gather_items(call);

	if (items == NULL)
		(void)item_reply_refusal(call->conn, STORE_NO_MEMORY);
	else
		(void)run_piece(call, items, stored_key_count(call));
	free(items);
}

/* A copy of several pieces, as a step of a transaction. The step's bytes stay until it has ended. */
struct long_copy {
	struct conn_report report; /* the first member */
	struct slice bytes;
	uint32_t rank;
};

static enum report_result
long_copy_more(struct conn *c, struct conn_report *report)
{
	struct long_copy *copy = (struct long_copy *)report;
	struct stored_call s;

	if (!stored_call_init(&s, c, copy->bytes))
		return REPORT_DONE;
	copy->rank = run_transfer(&s.call, copy->rank);
	resp_call_fini(&s.call);
	return copy->rank != 0 ? REPORT_PAUSE : REPORT_DONE;
}

static void
long_copy_free(struct conn_report *report)
{
	free(report);
}

void
gather_execute(const struct resp_call *call)
{
	struct long_copy *copy;
	uint32_t rank;

	if (stored_key_count(call) < 2) {
		decide(call, NULL);
		return;
	}
	if (!is_transfer(call)) {
		run_other(call);
		return;
	}
	if ((rank = run_transfer(call, 0)) == 0)
		return;
	if (!call->conn->inner) {
		call->session->is_repeated = true;
		run_as_plan(call);
	} else if ((copy = malloc(sizeof(*copy))) == NULL) {
		resp_memory_error(call->conn);
	} else {
		ASSERT(call->conn->slicing == SLICING_LOCKED);
		*copy = (struct long_copy){
		    {.more = long_copy_more, .free = long_copy_free}, call->cmd->resp.bytes, rank};
		report_begin(call->conn, &copy->report);
	}
}

/* ---------------------------------------------------------------- in the rounds of a plan */

void
gathering_end(struct gathering *g)
{
	if (g->stage == STAGE_NONE)
		return;
	resp_call_fini(&g->parsed.call);
	free(g->items);
	buffer_fini(&g->reply);
	g->stage = STAGE_NONE;
}

static void
gathering_read(struct resp_plan *p)
{
	struct gathering *g = &p->gathering;

	g->stage = STAGE_READ;
	for (uint32_t i = 0; g->items != NULL && i < g->command->keys; i++)
		step_add_read(p->txn, part_of(p, g->command, i), &g->items[i],
		    gather_needs_value(&g->parsed.call, i));
}

void
gathering_begin(struct resp_plan *p, const struct planned *command)
{
	struct gathering *g = &p->gathering;

	ASSERT(worker_is_own(p->worker) && g->stage == STAGE_NONE);
	if (!plan_parse(p, command, &g->parsed))
		return;
	g->command = command;
	g->failed = false;
	if ((g->items = gather_items(&g->parsed.call)) == NULL)
		txn_lacks_memory(p->txn);
	gathering_read(p);
}

static void
gathering_fail(struct gathering *g, struct slice reply)
{
	if (g->failed)
		return;
	g->failed = true;
	buffer_fini(&g->reply);
	buffer_append(&g->reply,
	    is_error(reply) ? reply : SLICE_LITERAL("-ERR a peer sent an invalid reply\r\n"));
}

static bool
has_step(const struct gathering *g, enum stage stage, uint32_t item)
{
	return stage == STAGE_READ ||
	    g->items[item].change == (stage == STAGE_PUT ? ITEM_PUT : ITEM_DELETE);
}

/* The first stage after AFTER that has steps, or STAGE_NONE. */
static enum stage
next_stage(const struct gathering *g, enum stage after)
{
	for (unsigned stage = after + 1u; stage <= STAGE_DELETE; stage++)
		for (uint32_t i = 0; i < g->command->keys; i++)
			if (has_step(g, (enum stage)stage, i))
				return (enum stage)stage;
	return STAGE_NONE;
}

void
gathering_advance(struct resp_plan *p)
{
	struct gathering *g = &p->gathering;
	enum stage next;

	ASSERT(worker_is_own(p->worker) && g->stage != STAGE_NONE);
	for (uint32_t i = 0; i < g->command->keys; i++) {
		struct slice reply;

		if (!has_step(g, g->stage, i))
			continue;
		reply = txn_next_reply(p->txn, part_of(p, g->command, i));
		if (g->stage == STAGE_READ ? !step_take_item(reply, &g->items[i]) : is_error(reply))
			gathering_fail(g, reply);
		if (g->stage == STAGE_PUT && g->items[i].expiry.form != EXPIRY_NONE)
			(void)txn_next_reply(
			    p->txn, part_of(p, g->command, i)); /* see step_add_change */
	}
	if (g->stage == STAGE_READ && !g->failed)
		gather_decide(&g->parsed.call, g->items, &g->reply);
	if (g->stage == STAGE_PUT && g->failed)
		gather_cancel(g->items, g->command->keys);
	if (g->stage == STAGE_PUT && gather_has_more(g->items, g->command->keys)) {
		txn_forget_reply(p->txn, g->items[0].value.len);
		g->items[0].piece.rank = g->items[0].piece.next;
		g->items[1].change = ITEM_KEEP;
		gathering_read(p);
		return;
	}
	if ((next = next_stage(g, g->stage)) == STAGE_NONE) {
		buffer_append_counted(&p->replies, buffer_bytes(&g->reply));
		p->replies.failed |= g->reply.failed;
		p->joined++;
		if (!(g->command->dialect & RESP_DIALECT_QUIET))
			resp_tally_composed(
			    p->worker, g->command->op, p->begun, is_error(buffer_bytes(&g->reply)));
		gathering_end(g);
		return;
	}
	g->stage = next;
	if (p->is_move)
		txn_secure_next(
		    p->txn, next == STAGE_PUT && !gather_has_more(g->items, g->command->keys));
	for (uint32_t i = 0; i < g->command->keys; i++)
		if (has_step(g, next, i))
			step_add_change(p->txn, part_of(p, g->command, i), &g->items[i]);
}

bool
gathering_needs_round(const struct gathering *g)
{
	if (g->stage != STAGE_PUT)
		return g->stage == STAGE_READ;
	return !is_transfer(&g->parsed.call) || gather_has_more(g->items, g->command->keys) ||
	    next_stage(g, g->stage) != STAGE_NONE;
}
