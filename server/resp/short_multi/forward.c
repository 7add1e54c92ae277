/* server/resp/short_multi/forward.c: the kind of request (server/forward/request.h) that has another node
 * execute a short transaction.
 *
 *	COMMAND frame, with FORWARD_FLAG_TRANSACTION   the client's commands between MULTI and EXEC
 *	its REPLY                                      the reply to EXEC, or one byte: a verdict
 *
 * The keys are one group, so the first stands for all. The request counts as a write even if it only
 * reads, so that no replica answers it.
 */
#include <assert.h>
#include <stddef.h>

#include "server/command/await.h"
#include "server/command/gate.h"
#include "server/command/room.h"
#include "server/core/protocol.h"
#include "server/forward/loading.h"
#include "server/forward/order.h"
#include "server/forward/origin.h"
#include "server/forward/request.h"
#include "server/resp/item.h"
#include "server/resp/plan/plan.h"
#include "server/resp/short_multi/impl.h"
#include "server/txn/txn.h"
#include "slab/quota.h"

struct request {
	struct forward head;
	uint32_t origin_len;
	uint32_t size; /* of the origin and the commands */
	uint16_t count;
	uint16_t key_ends[SHORT_FORWARDED_MAX]; /* behind SIZE */
	bool has_verdict, has_run;              /* see txn_forwarded_failure */
	char bytes[];                           /* the origin, the commands, their keys */
};

static_assert(offsetof(struct request, head) == 0, "a request begins with its head");

static struct slice
commands_of(const struct request *r)
{
	return slice_of(r->bytes + r->origin_len, r->size - r->origin_len);
}

static struct slice
request_key(const struct forward *f, unsigned i)
{
	const struct request *r = (const void *)f;
	const size_t begin = i > 0 ? r->key_ends[i - 1] : 0;

	return slice_of(r->bytes + r->size + begin, i < r->count ? r->key_ends[i] - begin : 0);
}

static void
request_describe(const struct forward *f UNUSED, struct slow_entry *e)
{
	e->op = OP_RESP_EXEC;
}

/* ---------------------------------------------------------------- asking */

static void
request_send(struct forward *f, struct link *l)
{
	struct request *r = (void *)f;
	struct frame frame = {.type = FRAME_COMMAND,
	    .credit = forward_first_credit(f, 1),
	    .body = slice_of(r->bytes, r->size)};

	if (unlikely(link_version(l) < FRAME_VERSION_0_4)) {
		forward_fail_later(f, OUTCOME_PEER_TOO_OLD);
		return;
	}
	if (f->has_token)
		origin_set_token(r->bytes, order_token(f));
	frame.flags =
	    origin_flags(f->conn, l, r->origin_len, &frame.body) | FORWARD_FLAG_TRANSACTION;
	(void)forward_call(f, l, &frame);
}

static void
request_reply(struct forward *f, struct slice body, bool last)
{
	struct request *r = (void *)f;
	struct worker *w = f->conn->worker;

	if (unlikely(last && f->received == 0 && body.len == 1)) {
		r->has_verdict = true;
		forward_fail(f, txn_forwarded_failure((uint8_t)body.ptr[0], &r->has_run));
		return;
	}
	counter_add(w, txn_commits, last);
	counter_add(w, planned_away, last ? r->count : 0);
	forward_reply(f, body, last);
}

/* If T has reserved a key for blocked clients, C's reply waits for those of all keys that it writes. */
static void
hold_reply(struct conn *c, const struct conn *v, const struct short_txn *t)
{
	uint64_t hash;

	if (!await_take_served(v, &hash))
		return;
	for (unsigned i = 0; i < t->count; i++)
		if (short_writes_key(t, i))
			await_served(c, &t->keys[i]);
}

static void
count_refusal(struct worker *w, const struct short_txn *t)
{
	counter_add(w, store_no_memory, 1);
	for (unsigned i = 0; i < t->count; i++)
		if (short_writes_key(t, i) &&
		    room_for_key(w, &t->keys[i], false) != POOL_ROOM_FREE) {
			quota_count_refusal(w->store, &t->keys[i]);
			return;
		}
}

/* V is this node's inner connection. Like a command that comes back here, T runs without slices. */
static void
run_here(struct forward *f, struct conn *v, const struct short_txn *t)
{
	struct worker *w = v->worker;

	if (t->need.access != RESERVE_ACCESS_ALL && !short_has_room(w, t)) {
		count_refusal(w, t);
		forward_fail_later(f, OUTCOME_NO_MEMORY);
	} else if (t->writes && (w->gates_writes || w->server->settings->min_replicas > 0)) {
		forward_retry_later(f, OUTCOME_TOO_FEW_REPLICAS);
	} else if (!short_lock_and_execute(v, t, true)) {
		forward_retry_later(f, OUTCOME_KEY_LOCKED);
		loading_begin(f, t->keys, t->count, true);
	} else {
		counter_add(w, planned_here, t->count);
		counter_add(w, txn_commits, 1);
		hold_reply(f->conn, v, t);
		forward_answer_here(f, v);
	}
}

static void
request_again(struct forward *f)
{
	const struct request *r = (const void *)f;
	struct conn *v = forward_ask_owner(f, request_key(f, 0));
	struct short_batch *b;
	struct short_txn t;

	if (v == NULL)
		return;
	v->dialect = origin_dialect(r->bytes, r->origin_len);
	b = resp_session_of(v) != NULL ? short_batch_new(v->worker) : NULL;
	if (b != NULL && short_batch_take_forwarded(b, v, commands_of(r), &t))
		run_here(f, v, &t);
	else
		forward_fail_later(f, OUTCOME_NO_MEMORY);
	conn_inner_reset(v);
	short_batch_free(v->worker, &b);
}

/* ---------------------------------------------------------------- failures */

/* Whether R, which has failed, may have written. The flags of a refusal do not say. */
static bool
is_interrupted(const struct request *r)
{
	const enum outcome_kind why = (enum outcome_kind)r->head.error;

	if (r->head.idempotent || why == OUTCOME_NOT_REPLICATED || why == OUTCOME_NOT_SYNCED)
		return false;
	return r->has_verdict ? r->has_run
			      : why == OUTCOME_PEER_SILENT || why == OUTCOME_PEER_REFUSED;
}

/* The errors are those of resp_plan_reply_failure. */
static void
request_fail(struct forward *f, struct slice error)
{
	const struct request *r = (const void *)f;
	const struct outcome why = forward_outcome(f, (enum outcome_kind)f->error);
	struct worker *w = f->conn->worker;
	struct conn *v;

	counter_add(w, txn_failures, 1);
	counter_add(w, planned_away, r->count);
	if (!is_interrupted(r) && (why.kind != OUTCOME_NO_MEMORY || f->idempotent)) {
		forward_fail_one(f, error);
		return;
	}
	if ((v = forward_inner(w, PROTOCOL_RESP)) != NULL && is_interrupted(r))
		resp_reply_interrupted(v, &why);
	else if (v != NULL)
		(void)item_reply_refusal(v, STORE_NO_MEMORY);
	if (v == NULL || !forward_fill_from(f, v))
		f->conn->out.broken = true;
	outq_slot_close(&f->conn->out, &w->source, f->slot);
}

/* ---------------------------------------------------------------- the request */

static void
copy_keys(struct request *r, const struct short_txn *t)
{
	size_t end = 0;

	r->count = (uint16_t)t->count;
	for (unsigned i = 0; i < t->count; i++) {
		memcpy(r->bytes + r->size + end, t->keys[i].data, t->keys[i].len);
		end += t->keys[i].len;
		r->key_ends[i] = (uint16_t)end;
		r->head.key_bits |= UINT64_C(1) << t->keys[i].hash % 64;
	}
}

void
short_forward(struct conn *c, const struct short_txn *t, unsigned node)
{
	static const struct forward_ops ops = {.send = request_send,
	    .reply = request_reply,
	    .again = request_again,
	    .key = request_key,
	    .describe = request_describe,
	    .fail = request_fail};
	const struct forward *before = order_newest(c);
	const bool has_token = t->pushes || (before != NULL && (before->pipeline & ORDER_HAS_PUSH));
	char origin[ORIGIN_MAX];
	size_t origin_len = origin_write(c, origin), more = t->bytes.len;
	struct request *r;

	ASSERT(t->count <= SHORT_FORWARDED_MAX);
	if (has_token)
		origin_len = origin_add_token(c, origin, origin_len);
	for (unsigned i = 0; i < t->count; i++)
		more += t->keys[i].len;
	if ((r = forward_open(c, &ops, sizeof(*r), origin_len + more, forward_weight(c))) == NULL)
		return;
	r->head.reply_to.op = t->writes ? OP_RESP_SET : OP_RESP_GET; /* for the codes of errors */
	r->head.idempotent = r->head.several_keys = !t->writes;      /* no write passes a retry */
	if (has_token) {
		r->head.has_token = true;
		r->head.is_push = t->pushes;
		r->head.pipeline |= ORDER_HAS_PUSH;
	}
	r->origin_len = (uint32_t)origin_len;
	r->size = (uint32_t)(origin_len + t->bytes.len);
	memcpy(mempcpy(r->bytes, origin, origin_len), t->bytes.ptr, t->bytes.len);
	copy_keys(r, t);
	forward_to(&r->head, node);
	order_ask(&r->head);
}
