/* server/resp/sidecar/delegate.c: a sidecar's request to its home. See sidecar.h.
 *
 * It is a kind of forwarded request, so its reply keeps its place in a pipeline. It is never sent
 * twice, and has no deadline once it is sent: the link ends if the node stops responding.
 */
#include <stddef.h>

#include "base/buffer.h"
#include "server/command/flush.h"
#include "server/core/protocol.h"
#include "server/forward/request.h"
#include "server/link/cluster.h"
#include "server/resp/sidecar/sidecar.h"
#include "server/settings/settings.h"

/* A request waits while its link has so many bytes unsent. */
#define LINK_BUSY (LINK_UNSENT_MAX / 4)

struct delegate {
	struct forward head; /* the first member */
	struct pending_call call;
	enum sidecar_message message;
	struct buffer body;
};

/* Sidecars have random ids, so they spread over the nodes. */
struct link *
delegate_home(struct worker *w)
{
	const struct topology *t = w->cluster->topology;
	const unsigned count = (unsigned)topology_count(t);

	for (unsigned i = 0; i < count; i++) {
		const unsigned node = (unsigned)(w->cluster->cluster->node_id % count + i) % count;
		struct link *l = link_to(w, node);

		if (l != NULL && link_answers(l) && topology_node(t, node)->eligible &&
		    !topology_node(t, node)->witness)
			return l;
	}
	return NULL;
}

/* ---------------------------------------------------------------- replies */

static struct delegate *
of_call(struct pending_call *call)
{
	return (void *)((char *)call - offsetof(struct delegate, call));
}

/* Translates REPLY, a status or an error in RESP, into the client's protocol. */
static bool
fill_outcome(struct forward *f, struct slice reply)
{
	struct outcome outcome = {.kind = OUTCOME_OK};
	char text[OUTCOME_REPLY_MAX];
	const char *end;

	if (!slice_has_prefix(reply, "+")) {
		outcome.kind =
		    slice_has_prefix(reply, "-NOPERM") ? OUTCOME_NOT_PERMITTED : OUTCOME_REFUSED;
		(void)slice_take_prefix(&reply, "-ERR ");
		reply.len = reply.len < OUTCOME_TEXT_MAX / 2 ? reply.len : OUTCOME_TEXT_MAX / 2;
		outcome.why = slice_take_until(&reply, '\r');
	}
	end = protocol_of(f->conn)->write_outcome(text, &f->reply_to, &outcome);
	return end == text || forward_fill(f, slice_of(text, (size_t)(end - text)));
}

static void
disconnect(struct forward *f)
{
	f->conn->out.broken = true;
	forward_break(f->conn);
}

static void
on_reply(struct pending_call *call, uint8_t flags UNUSED, struct slice body, bool last)
{
	struct delegate *d = of_call(call);
	bool good = body.len == 0;

	if (!good && d->message != SIDECAR_SUBSCRIBE)
		good = (d->message == SIDECAR_FLUSH ? fill_outcome : forward_fill)(&d->head, body);
	if (!good)
		disconnect(&d->head);
	else if (last)
		forward_answered(&d->head);
}

static void
on_failure(struct pending_call *call, enum link_failure why UNUSED)
{
	struct delegate *d = of_call(call);

	if (d->message == SIDECAR_SUBSCRIBE)
		disconnect(&d->head);
	else
		forward_fail(&d->head, OUTCOME_PEER_SILENT);
}

/* ---------------------------------------------------------------- sending */

/* A flush and a change of users take the home several steps, so other requests could pass them. */
static bool
runs_alone(const struct delegate *d)
{
	if (d->message == SIDECAR_RUN)
		return resp_row(d->head.reply_to.op)->group != RESP_GROUP_PUBSUB;
	return d->message == SIDECAR_FLUSH;
}

/* False if nothing was sent. */
static bool
send_on(struct delegate *d, struct link *l)
{
	static const struct pending_call_kind kind = {.reply = on_reply, .fail = on_failure};
	struct slice rest = buffer_bytes(&d->body);
	bool sent = true;
	unsigned node;
	uint64_t id;

	link_act_for(l, d->head.conn);
	d->call = (struct pending_call){.kind = &kind, .deadline = UINT64_MAX};
	if ((id = link_expect(l, &d->call)) == 0)
		return false;
	if (topology_find_id(link_worker(l)->cluster->topology, link_node_id(l), &node))
		d->head.name = forward_name_of(link_worker(l), node);
	for (; sent && rest.len > FRAME_BODY_MAX; slice_advance(&rest, FRAME_BODY_MAX))
		sent = link_write(
		    l, FRAME_SIDECAR, SIDECAR_PIECE, 0, slice_of(rest.ptr, FRAME_BODY_MAX));
	if (!sent || !link_write(l, FRAME_SIDECAR, (uint8_t)d->message, id, rest))
		link_break(l, "no buffer space to send a request");
	if (!runs_alone(d))
		outq_slot_weigh(&d->head.conn->out, d->head.slot, FORWARD_WEIGHT + d->body.len);
	buffer_fini(&d->body);
	return true;
}

static void
send_home(struct forward *f)
{
	struct worker *w = f->conn->worker;
	struct link *l = delegate_home(w);

	ASSERT(f->state == FORWARD_IDLE);
	f->begins_alone = f->follows_write = false;
	if (f->deadline == 0)
		f->deadline = link_now(w) + forward_patience(w);
	if (l == NULL || link_unsent(l) > LINK_BUSY || !send_on((struct delegate *)f, l))
		forward_retry_later(f, OUTCOME_NO_HOME);
}

static void
delegate_free(struct forward *f)
{
	link_cancel(&((struct delegate *)f)->call);
	buffer_fini(&((struct delegate *)f)->body);
}

static const struct forward_ops delegate_ops = {
    .again = send_home,
    .fail = forward_fail_one,
    .free = delegate_free,
};

/* Takes BODY. If memory is out, returns NULL, and C is disconnected. */
static struct delegate *
delegate_new(struct conn *c, struct reply_to to, enum sidecar_message message, struct buffer *body)
{
	struct delegate *d =
	    body->failed ? NULL : forward_open(c, &delegate_ops, sizeof(*d), 0, FORWARD_BLOCKS);

	if (d == NULL) {
		c->out.broken = true;
		buffer_fini(body);
		return NULL;
	}
	d->message = message;
	d->body = *body;
	d->head.reply_to = to;
	d->head.reads = !runs_alone(d);
	d->head.node = CLUSTER_NOT_LISTED;
	return d;
}

/* Whether D could overtake a write of its client, or a request that went to a previous home. */
static bool
could_overtake(const struct delegate *d)
{
	const struct forward *f = LIST_NEXT(&d->head, entry);

	if (f != NULL && (d->head.follows_write || runs_alone(d)))
		return true;
	while (f != NULL && f->ops != &delegate_ops)
		f = LIST_NEXT(f, entry);
	return f != NULL &&
	    ((const struct delegate *)f)->call.link != delegate_home(f->conn->worker);
}

static void
submit(struct delegate *d)
{
	if (d != NULL && !(d->head.begins_alone = could_overtake(d)))
		send_home(&d->head);
}

bool
delegate_call(const struct resp_call *call)
{
	struct buffer body = {0};

	if (!call->conn->worker->server->settings->sidecar)
		return false;
	if (call->cmd->resp.bytes.len >= SIDECAR_REQUEST_MAX) {
		resp_error(call->conn, "ERR the command is too large");
		return true;
	}
	buffer_append_u64(&body, call->conn->dialect);
	buffer_append(&body, call->cmd->resp.bytes);
	submit(delegate_new(call->conn, command_reply_to(call->cmd), SIDECAR_RUN, &body));
	return true;
}

void
delegate_flush(struct conn *c, struct reply_to to, const struct flush_request *request)
{
	struct buffer body = {0};

	buffer_append_u64(&body, request->by_mark);
	buffer_append_u64(&body, request->database);
	buffer_append_u64(&body, request->delay > 0 ? (uint64_t)request->delay : 0);
	buffer_append_u64(&body, request->slices);
	if (request->prefix.len > 0)
		buffer_append(&body, request->prefix);
	submit(delegate_new(c, to, SIDECAR_FLUSH, &body));
}

void
delegate_subscriptions(struct conn *c, uint16_t op, struct link *l, struct buffer *body)
{
	struct delegate *d = delegate_new(c, (struct reply_to){.op = op}, SIDECAR_SUBSCRIBE, body);

	if (d != NULL && !send_on(d, l))
		c->out.broken = true;
}
