/* server/forward/command.c: the kind of request that has another node execute one whole command.
 *
 *	COMMAND frame    the client's own bytes
 *	its REPLY        the answer, byte for byte as the client gets it, in as many frames as it needs
 */
#include <assert.h>
#include <stddef.h>
#include <stdlib.h>
#include <string.h>

#include "base/assert.h"
#include "proto/resp/table.h"
#include "server/command/await.h"
#include "server/core/worker.h"
#include "server/forward/impl.h"
#include "server/forward/kinds.h"
#include "server/forward/order.h"
#include "server/forward/origin.h"
#include "server/forward/request.h"

struct command_request {
	struct forward head;
	uint32_t origin_len; /* see origin.h */
	uint32_t size;       /* bytes of the origin and the command */
	uint32_t
	    key_len; /* of its key as the ring knows it, which a base64 key of meta commands is not */
	char bytes[]; /* the origin, the command, the key */
};

static_assert(offsetof(struct command_request, head) == 0, "a request begins with its head");

static const struct command_request *
of(const struct forward *f)
{
	return (const void *)f;
}

/* Sends FRAME, an mg that may have won already, with its token. */
static __attribute__((noinline)) void
repeat_mg(struct forward *f, struct link *l, struct frame frame)
{
	const struct command_request *r = of(f);
	const size_t size = r->size - r->origin_len;
	char *body = malloc(ORIGIN_MAX + size);
	size_t len;

	if (body == NULL) {
		forward_fail_later(f, OUTCOME_PEER_MEMORY);
		return;
	}
	len = origin_add_token(f->conn, memcpy(body, r->bytes, r->origin_len), r->origin_len);
	origin_set_token(body, f->win_token);
	memcpy(body + len, r->bytes + r->origin_len, size);
	frame.body = slice_of(body, len + size);
	frame.flags |= FORWARD_FLAG_ORIGIN;
	if (forward_call(f, l, &frame))
		counter_add(f->conn->worker, forwarded_out, 1);
	free(body);
}

static void
command_send(struct forward *f, struct link *l)
{
	const struct command_request *r = of(f);
	struct frame frame = {
	    .type = FRAME_COMMAND,
	    .credit = forward_first_credit(f, 1),
	    .body = slice_of(r->bytes, r->size),
	};

	if (f->has_token)
		origin_set_token(((struct command_request *)(void *)f)->bytes, order_token(f));
	frame.flags = (uint8_t)(origin_flags(f->conn, l, r->origin_len, &frame.body) |
	    f->right << FORWARD_RIGHT_SHIFT);
	if (unlikely(!origin_is_known(f->conn, l))) {
		forward_fail_later(f, OUTCOME_PEER_TOO_OLD);
	} else if (unlikely(f->win_token != 0) && link_version(l) >= FRAME_VERSION_REDIS) {
		repeat_mg(f, l, frame);
	} else if (likely(forward_call(f, l, &frame))) {
		counter_add(f->conn->worker, forwarded_out, 1);
		if (f->only_wins && link_version(l) >= FRAME_VERSION_REDIS)
			f->win_token = link_call_token(l, f->call.id);
	}
}

static struct slice
command_key(const struct forward *f, unsigned i)
{
	const struct command_request *r = of(f);

	return slice_of(r->bytes + r->size, i == 0 ? r->key_len : 0);
}

static void
command_again(struct forward *f)
{
	const struct command_request *r = of(f);
	const struct slice name = command_key(f, 0);
	struct conn *v = forward_ask_owner(f, name);
	uint64_t hash;

	if (v == NULL)
		return;
	v->dialect = origin_dialect(r->bytes, r->origin_len);
	v->worker->cluster->forward->attempt = (struct attempt){.win_token = f->win_token};
	if (slow_is_since(v->worker, f->begun))
		slow_skip_turn(v);
	conn_input(v, r->bytes + r->origin_len, r->size - r->origin_len);
	if (await_take_served(v, &hash) && !f->conn->inner) {
		const struct store_key key = store_key(v->worker->store, name.ptr, name.len);

		await_served(f->conn, &key);
	}
	forward_answer_here(f, v);
}

static void
command_describe(const struct forward *f, struct slow_entry *e)
{
	const struct command_request *r = of(f);

	slow_describe(f->conn, slice_of(r->bytes + r->origin_len, r->size - r->origin_len), e);
}

static const struct forward_ops command_ops = {
    .send = command_send,
    .reply = forward_reply,
    .again = command_again,
    .key = command_key,
    .describe = command_describe,
    .fail = forward_fail_one,
};

/* Whether a command of C is a write that is pipelined behind a push. */
static bool
follows_push(const struct conn *c, const struct forward_how *how)
{
	const struct forward *before = order_newest(c);

	return before != NULL && (before->pipeline & ORDER_HAS_PUSH) && !how->reads;
}

void
forward_request(struct conn *c, struct slice key, unsigned node, struct slice bytes,
    const struct forward_how *how)
{
	const bool pushes = resp_is_push(how->reply_to.op),
		   has_token = pushes || follows_push(c, how);
	char origin[ORIGIN_MAX];
	size_t origin_len = origin_write(c, origin), size;
	struct command_request *r;
	struct forward *f;

	if (has_token)
		origin_len = origin_add_token(c, origin, origin_len);
	size = origin_len + bytes.len;
	r = forward_open(c, &command_ops, sizeof(*r), size + key.len, forward_weight(c));
	ASSERT(size <= FRAME_BODY_MAX && key.len <= STORE_KEY_MAX);
	if (r == NULL)
		return;
	f = &r->head;
	f->reply_to = how->reply_to;
	f->idempotent = f->reads = how->reads;
	f->only_wins = how->only_wins;
	if (has_token) {
		f->has_token = true;
		f->is_push = pushes;
		f->pipeline |= ORDER_HAS_PUSH;
	}
	r->origin_len = (uint32_t)origin_len;
	r->size = (uint32_t)size;
	r->key_len = (uint32_t)key.len;
	if (unlikely(origin_len > 0))
		memcpy(r->bytes, origin, origin_len);
	memcpy(r->bytes + origin_len, bytes.ptr, bytes.len);
	memcpy(r->bytes + size, key.ptr, key.len);
	/* A pipeline probably continues with a similar command. */
	if (LIST_NEXT(f, entry) != NULL)
		pool_prefetch(&c->worker->pool, sizeof(*r) + size + key.len);
	forward_to(f, node);
	order_ask(f);
}
