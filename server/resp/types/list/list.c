/* server/resp/types/list/list.c: the list commands that address elements by their index. */
#include "server/resp/types/list/list.h"

#include "server/core/worker.h"
#include "server/resp/types/pops.h"

/* Elements that one edit removes, between two chances to pause. */
#define REMOVED_AT_ONCE 256u

bool
list_count_arg(
    const struct resp_call *call, uint32_t i, int64_t least, const char *error, int64_t *n)
{
	if (resp_parse_integer(call->argv[i], n) && *n >= least)
		return true;
	resp_error(call->conn, "ERR %s", error);
	return false;
}

/* ---------------------------------------------------------------- both ends */

struct push {
	bool at_tail, needs_list;
	uint32_t next;
};

static void
push_body(struct collection *k, void *state)
{
	struct push *push = state;

	for (; push->next < k->call->argc && (k->s.found || !push->needs_list); push->next++) {
		if (collection_pause_writes(k, true))
			return;
		list_insert(&k->s, push->at_tail ? k->s.count : 0, k->call->argv[push->next]);
	}
	resp_integer(k->conn, k->s.count);
}

void
resp_exec_list_push(const struct resp_call *call)
{
	const unsigned op = call->cmd->op;
	const struct push push = {.at_tail = op == OP_RESP_RPUSH || op == OP_RESP_RPUSHX,
	    .needs_list = op == OP_RESP_LPUSHX || op == OP_RESP_RPUSHX,
	    .next = 2};

	collection_write(call, STORE_LIST, push.at_tail ? NOTIFY_RPUSH : NOTIFY_LPUSH, push_body,
	    &push, sizeof(push));
}

static void
pop_one_body(struct collection *k, void *state UNUSED)
{
	uint32_t rank;

	if (k->s.count == 0) {
		resp_null(k->conn);
		return;
	}
	rank = k->call->cmd->op == OP_RESP_RPOP ? k->s.count - 1 : 0;
	resp_bulk(k->conn, structure_key(&k->s, rank));
	structure_remove(&k->s, rank, 1);
}

struct pops {
	int64_t left;
	struct pop_check check;
};

static void
pop_many_body(struct collection *k, void *state)
{
	const bool at_tail = k->call->cmd->op == OP_RESP_RPOP;
	const uint32_t count = k->s.count;
	struct pops *p = state;
	uint32_t n = 0;

	if (count == 0) {
		resp_null_array(k->conn);
		return;
	}
	if (!p->check.has_passed) {
		p->left = p->left < count ? p->left : count;
		if (!pop_check(
			k, &p->check, at_tail ? count - (uint32_t)p->left : 0, (uint32_t)p->left))
			return;
		resp_array(k->conn, (size_t)p->left);
	}
	for (; n < p->left && !collection_pause(k); n++)
		resp_bulk(k->conn, structure_key(&k->s, at_tail ? count - 1 - n : n));
	if (n > 0)
		structure_remove(&k->s, at_tail ? count - n : 0, n);
	p->left -= n;
}

void
resp_exec_list_pop(const struct resp_call *call)
{
	const enum notify_change event = call->cmd->op == OP_RESP_RPOP ? NOTIFY_RPOP : NOTIFY_LPOP;
	struct pops p = {0};

	if (call->argc == 2)
		collection_write(call, STORE_LIST, event, pop_one_body, NULL, 0);
	else if (call->argc > 3)
		resp_arity_error(call);
	else if (list_count_arg(call, 2, 0, "value is out of range, must be positive", &p.left))
		collection_write(call, STORE_LIST, event, pop_many_body, &p, sizeof(p));
}

static void
drop_body(struct collection *k, void *state UNUSED)
{
	if (k->s.count > 0)
		structure_remove(&k->s, k->event == NOTIFY_RPOP ? k->s.count - 1 : 0, 1);
	resp_ok(k->conn);
}

void
resp_exec_list_drop(const struct resp_call *call)
{
	const enum notify_change event = call->cmd->op == OP_RESP_RDROP ? NOTIFY_RPOP : NOTIFY_LPOP;

	counter_add(call->conn->worker, unchanged, 1); /* a move is one change */
	collection_write(call, STORE_LIST, event, drop_body, NULL, 0);
}

/* ---------------------------------------------------------------- one index */

static void
llen_body(struct collection *k, void *state UNUSED)
{
	resp_integer(k->conn, k->s.count);
}

void
resp_exec_llen(const struct resp_call *call)
{
	collection_read(call, STORE_LIST, llen_body, NULL, 0);
}

/* Makes a negative *INDEX count from the head. Returns whether it is in the list. */
static bool
resolve_index(const struct structure *s, int64_t *index)
{
	if (*index < 0)
		*index += s->count;
	return *index >= 0 && *index < s->count;
}

static void
lindex_body(struct collection *k, void *state UNUSED)
{
	int64_t index = 0;

	if (k->s.found && !resp_integer_arg(k->call, 2, &index))
		return;
	if (resolve_index(&k->s, &index))
		resp_bulk(k->conn, structure_key(&k->s, (uint32_t)index));
	else
		resp_null(k->conn);
}

void
resp_exec_lindex(const struct resp_call *call)
{
	collection_read(call, STORE_LIST, lindex_body, NULL, 0);
}

static void
lset_body(struct collection *k, void *state UNUSED)
{
	int64_t index = 0;

	if (k->s.found && !resp_integer_arg(k->call, 2, &index))
		return;
	if (!resolve_index(&k->s, &index)) {
		resp_error(k->conn, k->s.found ? "ERR index out of range" : "ERR no such key");
		return;
	}
	structure_remove(&k->s, (uint32_t)index, 1);
	list_insert(&k->s, (uint32_t)index, k->call->argv[3]);
	resp_ok(k->conn);
}

void
resp_exec_lset(const struct resp_call *call)
{
	collection_write(call, STORE_LIST, NOTIFY_LSET, lset_body, NULL, 0);
}

/* ---------------------------------------------------------------- ranges */

struct range {
	int64_t start, stop; /* the arguments */
	uint32_t rank, count;
};

static bool
range_args(const struct resp_call *call, struct range *r)
{
	return resp_integer_arg(call, 2, &r->start) && resp_integer_arg(call, 3, &r->stop);
}

/* Leaves RANK and COUNT at zero if the range is empty. */
static void
resolve_range(const struct structure *s, struct range *r)
{
	(void)resolve_index(s, &r->start);
	(void)resolve_index(s, &r->stop);
	r->start = r->start > 0 ? r->start : 0;
	r->stop = r->stop < s->count ? r->stop : (int64_t)s->count - 1;
	if (r->start > r->stop)
		return;
	r->rank = (uint32_t)r->start;
	r->count = (uint32_t)(r->stop - r->start + 1);
}

static void
lrange_body(struct collection *k, void *state)
{
	struct range *r = state;

	if (!k->is_resumed) {
		resolve_range(&k->s, r);
		resp_array(k->conn, r->count);
	}
	for (; r->count > 0 && !collection_pause(k); r->count--)
		resp_bulk(k->conn, structure_key(&k->s, r->rank++));
}

void
resp_exec_lrange(const struct resp_call *call)
{
	struct range r = {0};

	if (range_args(call, &r))
		collection_read(call, STORE_LIST, lrange_body, &r, sizeof(r));
}

static void
ltrim_body(struct collection *k, void *state)
{
	struct range *kept = state;

	if (!k->is_resumed) {
		resolve_range(&k->s, kept);
		resp_ok(k->conn);
	}
	while (k->s.count > kept->count && !collection_pause(k)) {
		const bool at_head = kept->rank > 0;
		const uint32_t excess = at_head ? kept->rank : k->s.count - kept->count;
		const uint32_t n = excess < REMOVED_AT_ONCE ? excess : REMOVED_AT_ONCE;

		structure_remove(&k->s, at_head ? 0 : k->s.count - n, n);
		if (at_head)
			kept->rank -= n;
	}
}

void
resp_exec_ltrim(const struct resp_call *call)
{
	struct range r = {0};

	if (range_args(call, &r))
		collection_write(call, STORE_LIST, NOTIFY_LTRIM, ltrim_body, &r, sizeof(r));
}
