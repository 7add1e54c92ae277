/* server/forward/relay.c: the kind of request that stores a long value: its bytes pass to the owner of the key as they
 * arrive.
 *
 *	STREAM_BEGIN  [number 8][origin][the command's head]
 *	STREAM_DATA   [number 8][some of the value and what ends it]      as many as there are
 *	STREAM_END    [number 8]                                          its REPLY is what the command answers
 *
 * The number names the stream among those of its link. The owner executes all of its bytes as if the client were
 * connected there, so it answers also a value that is refused, or that does not end as it should, as one node alone
 * does.
 *
 * The owner stores nothing before STREAM_END. If the link breaks before that frame has left, or the key has got another
 * owner, nothing was executed, and the value is sent once more. For that this node keeps a copy of its bytes, unless
 * the value is longer than FORWARD_WHOLE_MAX or all copies together exceed KEPT_MAX. A value without a copy fails.
 *
 * A relay has two lives. While the client sends the value its connection is in the state CONN_RELAY and owns the relay.
 * The connection is not read while the relay is blocked: because its link is not up, as long as other writes wait for that
 * (hold.c), or has much to send, or because an earlier request for its key must end first (order.h).
 * When the value is through, the relay becomes a request in the connection's list, and the
 * connection takes further commands.
 */
#include <assert.h>
#include <endian.h>
#include <stddef.h>
#include <string.h>

#include "base/assert.h"
#include "server/core/protocol.h"
#include "server/forward/impl.h"
#include "server/forward/kinds.h"
#include "server/forward/order.h"
#include "server/forward/origin.h"
#include "server/forward/request.h"
#include "server/forward/route.h"
#include "server/settings/settings.h"

/* A link with more unsent bytes than this blocks its relays until half of them have left. */
#define UNSENT_MAX ((size_t)1 << 20)

#define NUMBER_SIZE sizeof(uint64_t)
#define DATA_MAX    ((size_t)32 << 10)

/* Bytes of copies, of all workers together. */
#define KEPT_MAX ((size_t)32 << 20)

struct forward_relay {
	struct forward head;
	TAILQ_ENTRY(forward_relay) blocked; /* while IS_BLOCKED: in the worker's list */
	bool is_blocked;
	uint64_t left; /* bytes of the value and its end that the client has yet to send */

	/* The stream: its number, the id of the node that owns the key (indexes change), and the generation of the
	 * link. It begins with STREAM_BEGIN, before LINK_TIMEOUT (ms, as link_now) or never. IS_OVER: nothing more
	 * can be sent on it. */
	uint64_t number;
	uint64_t node_id;
	uint32_t generation;
	uint64_t link_timeout;
	bool begun;
	bool is_over;

	/* While HEAD.RESENDABLE: the bytes that have come behind the command; NULL while there are none. */
	char *copy;
	size_t copy_len, copy_capacity;

	uint32_t origin_len, command_len, key_len;
	char command[]; /* COMMAND_LEN bytes of origin and command without its value; the key */
};

static_assert(offsetof(struct forward_relay, head) == 0, "a request begins with its head");

static struct forward_relay *
of(struct forward *f)
{
	return (void *)f;
}

/* The command without its value. */
static struct slice
head_of(const struct forward_relay *r)
{
	return slice_of(r->command + r->origin_len, r->command_len - r->origin_len);
}

static struct slice
key_of(const struct forward_relay *r)
{
	return slice_of(r->command + r->command_len, r->key_len);
}

/* The id of NODE; 0 where there is no such node. */
static uint64_t
node_id_of(const struct worker *w, unsigned node)
{
	const struct topology *t = w->cluster->topology;

	return node < topology_count(t) ? topology_node(t, node)->id : 0;
}

/* The link to R's node; NULL where it is down, or has been down since the stream began. */
static struct link *
link_of(const struct forward_relay *r)
{
	struct worker *w = r->head.conn->worker;
	struct link *l;
	unsigned node;

	if (!topology_find_id(w->cluster->topology, r->node_id, &node))
		return NULL;
	l = link_to(w, node);
	return l != NULL && link_up(l) && (!r->begun || link_generation(l) == r->generation) ? l
											     : NULL;
}

/* ---------------------------------------------------------------- frames */

/* Sends one frame of the stream to L, which may be NULL. False where the link takes none. */
static bool
send_part(const struct forward_relay *r, struct link *l, enum frame_type type, uint8_t flags,
    struct slice bytes)
{
	uint64_t number = htole64(r->number);
	char *p = l != NULL ? link_frame(l, NUMBER_SIZE + bytes.len) : NULL;

	if (p == NULL)
		return false;
	memcpy(p, &number, sizeof(number));
	memcpy(p + NUMBER_SIZE, bytes.ptr, bytes.len);
	link_frame_end(l, type, flags, 0, p + NUMBER_SIZE + bytes.len);
	return true;
}

/* Begins the stream on L. */
static bool
send_begin(struct forward_relay *r, struct link *l)
{
	struct slice body = {r->command, r->command_len};
	const uint8_t flags = origin_flags(r->head.conn, l, r->origin_len, &body);

	r->begun = true;
	r->generation = link_generation(l);
	return origin_is_known(r->head.conn, l) && send_part(r, l, FRAME_STREAM_BEGIN, flags, body);
}

/* Has the other node free what it has of the stream. */
static void
send_abort(const struct forward_relay *r, struct link *l)
{
	(void)send_part(r, l, FRAME_STREAM_END, FORWARD_FLAG_ABORT, SLICE_LITERAL(""));
}

/* ---------------------------------------------------------------- blocked relays */

static void
unblock(struct forward_relay *r)
{
	struct conn *c = r->head.conn;

	if (!r->is_blocked)
		return;
	TAILQ_REMOVE(&c->worker->cluster->forward->blocked, r, blocked);
	r->is_blocked = false;
	outq_slot_weigh(&c->out, r->head.slot, FORWARD_WEIGHT);
}

static void
block(struct forward_relay *r)
{
	struct conn *c = r->head.conn;

	ASSERT(c->state == CONN_RELAY && c->relay == r);
	if (r->is_blocked)
		return;
	TAILQ_INSERT_TAIL(&c->worker->cluster->forward->blocked, r, blocked);
	r->is_blocked = true;
	outq_slot_weigh(&c->out, r->head.slot, FORWARD_BLOCKS);
}

/* The node that owns R's key, or ROUTE_LOCAL. */
static int
owner_of(const struct forward_relay *r)
{
	struct worker *w = r->head.conn->worker;
	struct slice key = key_of(r);
	struct store_key k = store_key(w->store, key.ptr, key.len);

	return route(w, &k, false);
}

/* Whether NODE, which owns R's key, is another one than that to which the value goes: later commands for the key go
 * there already. */
static bool
has_moved(const struct forward_relay *r, int node)
{
	return node == ROUTE_LOCAL ||
	    node_id_of(r->head.conn->worker, (unsigned)node) != r->node_id;
}

/* Begins the stream if the link to the owner of the key is up. The stream is over if that was not so in time, or if
 * this node is the owner by now: then the copy is executed here. */
static void
begin(struct forward_relay *r)
{
	struct worker *w = r->head.conn->worker;
	struct link *l = link_of(r);
	int node = l == NULL ? owner_of(r) : 0;

	ASSERT(!r->begun);
	if (!order_admits(&r->head))
		return;
	if (l == NULL && node != ROUTE_LOCAL && has_moved(r, node)) {
		r->node_id = node_id_of(w, (unsigned)node);
		forward_to(&r->head, (unsigned)node);
		l = link_of(r);
	}
	if (l != NULL)
		r->is_over = !send_begin(r, l);
	else
		r->is_over = node == ROUTE_LOCAL ||
		    link_now(w) >= forward_node_awaited(w, (unsigned)node, r->link_timeout);
}

/* Begins the stream of R, which is blocked, if it has not begun. Returns whether R can take bytes again: its link
 * takes them, or they will not be sent at all. */
static bool
make_ready(struct forward_relay *r)
{
	const struct link *l;

	if (!r->begun)
		begin(r);
	if (!r->begun)
		return r->is_over;
	l = link_of(r);
	return l == NULL || link_unsent(l) <= UNSENT_MAX / 2;
}

void
relay_unblock_ready(struct worker *w)
{
	struct forward_relay *r, *next;

	ASSERT(worker_is_own(w));
	for (r = TAILQ_FIRST(&w->cluster->forward->blocked); r != NULL; r = next) {
		next = TAILQ_NEXT(r, blocked);
		if (!make_ready(r))
			continue;
		unblock(r);
		worker_queue_turn(w, r->head.conn);
	}
}

/* ---------------------------------------------------------------- the copy */

/* Frees the copy: R cannot be sent again. */
static void
copy_release(struct forward_relay *r)
{
	struct worker *w = r->head.conn->worker;

	w->cluster->forward->kept -= r->copy_capacity;
	pool_release(&w->pool, r->copy, r->copy_capacity);
	r->copy = NULL;
	r->copy_len = r->copy_capacity = 0;
	r->head.resendable = false;
}

/* Makes room in the copy for N bytes more. It grows with bytes that have come, not with what the command announces. */
static bool
copy_reserve(struct forward_relay *r, size_t n)
{
	struct worker *w = r->head.conn->worker;
	size_t want = r->copy_len + n, capacity = r->copy_capacity;
	char *copy;

	if (want <= capacity)
		return true;
	want = want > 2 * capacity ? want : 2 * capacity;
	if (w->cluster->forward->kept - capacity + want > KEPT_MAX / w->server->worker_count)
		return false;
	copy = r->copy == NULL ? pool_take(&w->pool, want, &capacity)
			       : pool_grow(&w->pool, r->copy, r->copy_len, want, &capacity);
	if (copy == NULL)
		return false;
	w->cluster->forward->kept += capacity - r->copy_capacity;
	r->copy = copy;
	r->copy_capacity = capacity;
	return true;
}

static void
copy_add(struct forward_relay *r, struct slice bytes)
{
	if (!r->head.resendable)
		return;
	if (!copy_reserve(r, bytes.len)) {
		copy_release(r);
		return;
	}
	memcpy(r->copy + r->copy_len, bytes.ptr, bytes.len);
	r->copy_len += bytes.len;
}

/* ---------------------------------------------------------------- the request, once the value is through */

/* Sends the whole value to L but for its end, as another stream. */
static bool
send_copy(struct forward_relay *r, struct link *l)
{
	bool sent;

	ASSERT(r->head.resendable && r->left == 0);
	r->number = ++r->head.conn->worker->cluster->forward->streams;
	sent = send_begin(r, l);
	for (size_t at = 0, n; sent && at < r->copy_len; at += n) {
		n = r->copy_len - at < DATA_MAX ? r->copy_len - at : DATA_MAX;
		sent = send_part(r, l, FRAME_STREAM_DATA, 0, slice_of(r->copy + at, n));
	}
	if (!sent)
		send_abort(r, l);
	return sent;
}

/* Sends the copy to L, unless all but the end of the stream has gone through L already. False where L takes none. */
static bool
ensure_sent(struct forward_relay *r, struct link *l)
{
	bool there =
	    !r->is_over && link_generation(l) == r->generation && link_node_id(l) == r->node_id;

	r->is_over = true; /* STREAM_END follows */
	if (there)
		return true;
	if (!r->head.resendable || link_unsent(l) > LINK_UNSENT_MAX / 2 || !send_copy(r, l))
		return false;
	r->node_id = link_node_id(l);
	return true;
}

static void
relay_send(struct forward *f, struct link *l)
{
	struct forward_relay *r = of(f);
	bool sent = ensure_sent(r, l);
	uint64_t number = htole64(r->number);
	const struct frame frame = {
	    .type = FRAME_STREAM_END,
	    .body = slice_of((const char *)&number, sizeof(number)),
	};

	if (!origin_is_known(f->conn, l))
		forward_fail_later(f, OUTCOME_PEER_TOO_OLD);
	else if (!sent && f->resendable)
		forward_retry_later(f, OUTCOME_PEER_BUSY);
	else if (!sent)
		forward_fail_later(f, OUTCOME_PEER_CUT);
	else if (forward_call(f, l, &frame))
		counter_add(f->conn->worker, forwarded_out, 1);
}

static void
relay_again(struct forward *f)
{
	const struct forward_relay *r = of(f);
	struct conn *v = forward_ask_owner(f, key_of(r));

	if (v == NULL)
		return;
	v->dialect = origin_dialect(r->command, r->origin_len);
	conn_input(v, head_of(r).ptr, head_of(r).len);
	conn_input(v, r->copy, r->copy_len);
	forward_answer_here(f, v);
}

static struct slice
relay_key(const struct forward *f, unsigned i)
{
	return i == 0 ? key_of((const void *)f) : SLICE_LITERAL("");
}

static void
relay_describe(const struct forward *f, struct slow_entry *e)
{
	slow_describe(f->conn, head_of((const void *)f), e);
}

static void
relay_free(struct forward *f)
{
	unblock(of(f));
	copy_release(of(f));
}

static const struct forward_ops relay_ops = {
    .send = relay_send,
    .reply = forward_reply,
    .again = relay_again,
    .key = relay_key,
    .describe = relay_describe,
    .fail = forward_fail_one,
    .free = relay_free,
};

/* The client has sent all of the value: what is left to do is to wait for the answer. */
static void
finish(struct forward_relay *r)
{
	struct forward *f = &r->head;
	const struct forward_name *name = f->name;
	unsigned node = UINT16_MAX;
	bool moved = has_moved(r, owner_of(r));

	(void)topology_find_id(f->conn->worker->cluster->topology, r->node_id, &node);
	f->begun = f->conn->worker->tally.begun; /* until here it has waited for the client */
	forward_enlist(f);
	forward_to(f, node);
	if (f->name == NULL)
		f->name = name;
	/* The former owner must not execute what it has of the value. */
	if (moved && !r->is_over) {
		send_abort(r, link_of(r));
		r->is_over = true;
	}
	if (!moved && link_of(r) != NULL && !origin_is_known(f->conn, link_of(r)))
		forward_fail_later(f, OUTCOME_PEER_TOO_OLD);
	else if (r->is_over && !f->resendable && moved)
		forward_fail_later(f, OUTCOME_PEER_CHANGING);
	else if (r->is_over && !f->resendable)
		forward_fail_later(f, r->begun ? OUTCOME_PEER_CUT : OUTCOME_PEER_DOWN);
	else if (moved)
		relay_again(f);
	else
		forward_ask(f);
}

/* ---------------------------------------------------------------- the client's connection */

/* A relay for CMD of C, to NODE, which there may not be; NULL where memory is out. COMMAND is CMD without its value. */
static struct forward_relay *
relay_new(struct conn *c, const struct command *cmd, struct slice command, unsigned node)
{
	struct worker *w = c->worker;
	char origin[ORIGIN_MAX];
	const size_t origin_len = origin_write(c, origin), len = origin_len + command.len;
	struct forward_relay *r = forward_alloc(c, &relay_ops, sizeof(*r), len + cmd->key.len);
	struct forward *f;

	if (r == NULL)
		return NULL;
	f = &r->head;
	forward_to(f, node);
	f->resendable = cmd->size <= FORWARD_WHOLE_MAX;
	f->reply_to = command_reply_to(cmd);
	r->number = ++w->cluster->forward->streams;
	r->left = cmd->size + protocol_of(c)->trailer.len;
	r->node_id = node_id_of(w, node);
	r->link_timeout = link_now(w) + w->server->settings->peer_timeout;
	r->origin_len = (uint32_t)origin_len;
	r->command_len = (uint32_t)len;
	r->key_len = (uint32_t)cmd->key.len;
	memcpy(r->command, origin, origin_len);
	memcpy(r->command + origin_len, command.ptr, command.len);
	memcpy(r->command + len, cmd->key.ptr, cmd->key.len);
	f->slot = outq_slot(&c->out, &w->source, FORWARD_WEIGHT);
	if (f->slot == NULL) {
		forward_release(f);
		return NULL;
	}
	/* The client may wait for the answers before this one, and send the rest of the value then. */
	outq_slot_flush_now(f->slot);
	return r;
}

void
relay_begin(struct conn *c, const struct command *cmd, unsigned node, struct slice command)
{
	ASSERT(c->state == CONN_COMMANDS);
	if ((c->relay = relay_new(c, cmd, command, node)) == NULL) {
		conn_close(c, CONN_ERROR);
		return;
	}
	conn_set_state(c, CONN_RELAY);
	begin(c->relay);
}

void
forward_relay_release(struct conn *c)
{
	struct forward_relay *r = c->relay;

	ASSERT(c->state == CONN_RELAY && worker_is_own(c->worker));
	if (r->begun && !r->is_over)
		send_abort(r, link_of(r));
	r->head.begun = c->worker->tally.begun; /* as in finish */
	forward_release(&r->head);
	c->relay = NULL;
}

/* Passes on what there is of the value, until R is blocked. */
static void
pass(struct forward_relay *r, struct slice *input)
{
	struct link *l = link_of(r);
	size_t n = input->len < r->left ? input->len : (size_t)r->left;

	if (!r->begun && !r->is_over) {
		block(r);
		return;
	}
	r->is_over |= l == NULL;
	while (n > 0) {
		struct slice part = {input->ptr, n < DATA_MAX ? n : DATA_MAX};

		if (!r->is_over && link_unsent(l) > UNSENT_MAX) {
			block(r);
			return;
		}
		copy_add(r, part);
		r->is_over = r->is_over || !send_part(r, l, FRAME_STREAM_DATA, 0, part);
		slice_advance(input, part.len);
		r->left -= part.len;
		n -= part.len;
	}
}

bool
forward_relay_input(struct conn *c, struct slice *input)
{
	struct forward_relay *r = c->relay;

	ASSERT(c->state == CONN_RELAY && r->head.conn == c);
	if (input->len > 0)
		pass(r, input);
	if (r->left > 0)
		return input->len > 0;
	unblock(r);
	conn_set_state(c, CONN_COMMANDS);
	c->relay = NULL;
	finish(r);
	return true;
}
