/* server/resp/gather.c: runs the commands of gathered.h: what plan.c needs of them, and their
 * executor for keys that are all on this node. */
#include <stdlib.h>

#include "server/core/worker.h"
#include "server/resp/item.h"
#include "server/resp/several.h"
#include "server/resp/types/transfer.h"

#define VALUES_MAX 2u

static const struct {
	resp_gathered *decide;
	uint32_t values; /* it needs those of so many of its first items */
} commands[RESP_OP_END] = {
    [OP_RESP_RENAME] = {resp_gathered_rename, 1},
    [OP_RESP_RENAMENX] = {resp_gathered_renamenx, 1},
    [OP_RESP_COPY] = {resp_gathered_copy, 1},
    [OP_RESP_MOVE] = {resp_gathered_move, 1},
    [OP_RESP_LCS] = {resp_gathered_lcs, VALUES_MAX},
    [OP_RESP_MSETNX] = {resp_gathered_msetnx, 0},
};

bool
is_gathered(unsigned op)
{
	return commands[op].decide != NULL;
}

bool
gather_needs_value(unsigned op, uint32_t i)
{
	return i < commands[op].values;
}

struct resp_item *
gather_items(const struct resp_call *call)
{
	const uint32_t n = stored_key_count(call);
	const unsigned db = resp_db(call->conn);
	struct resp_item *items = calloc(n, sizeof(*items));

	for (uint32_t i = 0; items != NULL && i < n; i++) {
		items[i].name = call->argv[resp_key_index(call, i < resp_key_count(call) ? i : 0)];
		items[i].db = i == 1 ? resp_gathered_target_db(call, db) : db;
	}
	return items;
}

/* The reply is kept out of the connection's output, because a write may yet fail. */
void
gather_decide(const struct resp_call *call, struct resp_item *items, struct buffer *reply)
{
	struct conn *c = call->conn;
	const struct outq before = c->out;
	char *p;

	reply->len = 0;
	outq_init(&c->out);
	commands[call->cmd->op].decide(call, items, stored_key_count(call));
	reply->failed |= c->out.broken;
	if ((p = buffer_extend(reply, outq_bytes(&c->out))) != NULL)
		(void)outq_take(&c->out, &c->worker->source, p, outq_bytes(&c->out));
	outq_clear(&c->out, &c->worker->source);
	c->out = before;
}

void
gather_next_piece(struct resp_item *items)
{
	items[0].piece.rank = items[0].piece.next;
	items[1].change = ITEM_KEEP;
}

/* The keys of MSETNX did not exist, so deleting them restores what was there. */
bool
gather_takes_back(unsigned op)
{
	return op == OP_RESP_MSETNX;
}

void
gather_cancel(unsigned op, struct resp_item *items, uint32_t n)
{
	for (uint32_t i = 0; i < n; i++)
		items[i].change = gather_takes_back(op) ? ITEM_DELETE : ITEM_KEEP;
}

/* ---------------------------------------------------------------- on one node */

static bool
read_items(const struct resp_call *call, struct resp_item *items, char *copies[VALUES_MAX])
{
	for (uint32_t i = 0; i < stored_key_count(call); i++) {
		const bool with_value = gather_needs_value(call->cmd->op, i);

		if (!resp_item_read(
			call->conn, &items[i], with_value, with_value ? &copies[i] : NULL))
			return false;
	}
	return true;
}

/* Applies the changes of the kind CHANGE, and returns the first refusal. */
static enum store_result
apply(const struct resp_call *call, const struct resp_item *items, enum item_change change)
{
	enum store_result first = STORE_OK;

	for (uint32_t i = 0; i < stored_key_count(call); i++) {
		const enum store_result result =
		    items[i].change == change ? resp_item_apply(call->conn, &items[i]) : STORE_OK;

		first = first != STORE_OK ? first : result;
	}
	return first;
}

/* A source is deleted only after its target has been stored. */
static enum store_result
apply_all(const struct resp_call *call, struct resp_item *items)
{
	const enum store_result result = apply(call, items, ITEM_PUT);

	if (result != STORE_OK)
		gather_cancel(call->cmd->op, items, stored_key_count(call));
	(void)apply(call, items, ITEM_DELETE);
	return result;
}

/* A tree lies in its pool's memory, so another pool gets a copy. */
static bool
moves_tree(const struct resp_call *call, const struct resp_item *items)
{
	return call->cmd->op != OP_RESP_COPY && stored_key_count(call) == 2 &&
	    items[1].change == ITEM_PUT && items[1].piece.is_tree &&
	    resp_item_stays_in_pool(call->conn, &items[1]);
}

/* Executes CALL for the next piece of ITEMS. False if another piece follows, and there is no reply yet.
 * A client's connection cannot keep the keys locked, so it stores no such piece. */
static bool
run_piece(const struct resp_call *call, struct resp_item *items)
{
	const uint32_t n = stored_key_count(call);
	char *copies[VALUES_MAX] = {NULL};
	enum store_result result = STORE_OK;
	struct buffer reply = {.failed = !read_items(call, items, copies)};
	bool is_done;

	if (!reply.failed)
		gather_decide(call, items, &reply);
	is_done = !gather_has_more(items, n);
	if (reply.failed) {
		result = STORE_NO_MEMORY;
	} else if (moves_tree(call, items)) {
		result = transfer_move(call->conn, &items[1]) ? STORE_OK : STORE_NO_MEMORY;
		is_done = true;
	} else if (is_done || call->conn->inner) {
		result = apply_all(call, items);
	}
	if (item_reply_refusal(call->conn, result))
		is_done = true;
	else if (is_done)
		resp_raw(call->conn, buffer_bytes(&reply));
	for (unsigned i = 0; i < VALUES_MAX; i++)
		free(copies[i]);
	buffer_fini(&reply);
	return is_done;
}

/* A copy of several pieces, as a step of a transaction. The step's bytes stay until it has ended. */
struct long_copy {
	struct conn_report report; /* the first member */
	struct slice bytes;
	uint32_t rank;
};

/* Executes CALL for the piece at RANK. Returns the rank of the next piece, or 0 after the reply. */
static uint32_t
run_from(const struct resp_call *call, uint32_t rank)
{
	struct resp_item *items = gather_items(call);

	if (items == NULL) {
		(void)item_reply_refusal(call->conn, STORE_NO_MEMORY);
		return 0;
	}
	items[0].piece.rank = rank;
	rank = run_piece(call, items) ? 0 : items[0].piece.next;
	free(items);
	return rank;
}

static enum report_result
long_copy_more(struct conn *c, struct conn_report *report)
{
	struct long_copy *copy = (struct long_copy *)report;
	struct stored_call s;

	if (!stored_call_init(&s, c, copy->bytes))
		return REPORT_DONE;
	copy->rank = run_from(&s.call, copy->rank);
	resp_call_fini(&s.call);
	return copy->rank != 0 ? REPORT_PAUSE : REPORT_DONE;
}

static void
long_copy_free(struct conn_report *report)
{
	free(report);
}

void
resp_exec_gathered(const struct resp_call *call)
{
	const uint32_t rank = run_from(call, 0);
	struct long_copy *copy;

	if (rank == 0)
		return;
	if (!call->conn->inner) {
		call->session->is_repeated = true;
		run_as_plan(call);
	} else if ((copy = malloc(sizeof(*copy))) == NULL) {
		resp_memory_error(call->conn);
	} else {
		ASSERT(call->conn->slicing == SLICING_LOCKED);
		*copy = (struct long_copy){
		    {long_copy_more, long_copy_free}, call->cmd->resp.bytes, rank};
		report_begin(call->conn, &copy->report);
	}
}
