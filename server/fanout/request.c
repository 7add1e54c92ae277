/* server/fanout/request.c: a client's command whose reply waits for peers.
 *
 * It is a kind of forwarded request (server/forward/request.h), so its reply keeps its place in a
 * pipeline. If the client disconnects, its parcels are still sent.
 */
#include <assert.h>
#include <stddef.h>

#include "base/monotonic.h"
#include "server/fanout/impl.h"
#include "server/forward/request.h"

struct fanout_request {
	struct forward head;
	LIST_HEAD(, parcel) parcels;
	bool is_complete; /* no more parcels will be attached */
	bool is_answered; /* it is in the worker's list ANSWERED */
	LIST_ENTRY(fanout_request) entry;

	/* Of a publish. */
	struct push_message *message; /* until it is published */
	fanout_reply_writer *write;
	uint64_t receivers;
};

static_assert(offsetof(struct fanout_request, head) == 0, "a request begins with its head");

static void
request_end(struct fanout_request *r)
{
	struct forward *f = &r->head;
	char reply[FANOUT_REPLY_MAX];

	/* If memory is out, the output is broken, which closes the connection. */
	if (r->write != NULL)
		(void)forward_fill(
		    f, slice_of(reply, (size_t)(r->write(reply, r->receivers) - reply)));
	outq_slot_close(&f->conn->out, &f->conn->worker->source, f->slot);
	forward_end(f);
}

void
request_attach(struct fanout_request *request, struct parcel *parcel)
{
	parcel->request = request;
	LIST_INSERT_HEAD(&request->parcels, parcel, of_request);
}

void
request_detach(struct parcel *parcel, uint64_t receivers)
{
	struct fanout_request *r = parcel->request;

	if (r == NULL)
		return;
	parcel->request = NULL;
	LIST_REMOVE(parcel, of_request);
	r->receivers += receivers;
	r->is_answered = r->is_complete && LIST_EMPTY(&r->parcels);
	if (r->is_answered)
		LIST_INSERT_HEAD(&fanout_of(r->head.conn->worker)->answered, r, entry);
}

void
requests_end_answered(struct worker *w)
{
	while (!LIST_EMPTY(&fanout_of(w)->answered))
		request_end(LIST_FIRST(&fanout_of(w)->answered));
}

void
request_release(struct fanout_request *request, uint64_t receivers)
{
	request->receivers += receivers;
	request->is_complete = true;
	if (LIST_EMPTY(&request->parcels))
		request_end(request);
}

static void
request_free(struct forward *f)
{
	struct fanout_request *r = (void *)f;
	struct parcel *parcel;

	LIST_FOREACH(parcel, &r->parcels, of_request)
		parcel->request = NULL;
	if (r->is_answered)
		LIST_REMOVE(r, entry);
	push_message_release(&r->message);
}

static size_t
slot_weight(const struct push_message *m)
{
	return FORWARD_WEIGHT + m->channel.len + m->payload.len;
}

static void
publish(struct fanout_request *r)
{
	struct push_message *m = r->message;

	r->message = NULL;
	request_release(r, publish_everywhere(r->head.conn->worker, m, r));
	push_message_release(&m);
}

/* The earlier requests of the connection have ended. */
static void
publish_after_writes(struct forward *f)
{
	struct fanout_request *r = (void *)f;
	struct worker *w = f->conn->worker;

	f->begins_alone = f->follows_write = false;
	outq_slot_weigh(&f->conn->out, f->slot, slot_weight(r->message));
	r->message->at = monotonic_ns();
	publish(r);
	push_deliver_soon(w);
}

static const struct forward_ops request_ops = {
    .again = publish_after_writes,
    .fail = forward_fail_one,
    .free = request_free,
};

static struct fanout_request *
request_new(struct conn *c, uint16_t op, size_t weight)
{
	struct fanout_request *r = forward_open(c, &request_ops, sizeof(*r), 0, weight);

	if (r == NULL)
		return NULL;
	r->head.reads = true;
	r->head.reply_to.op = op;
	r->head.node = CLUSTER_NOT_LISTED;
	return r;
}

struct fanout_request *
fanout_begin(struct conn *c, uint16_t op)
{
	fanout_of(c->worker)->began = monotonic_ns();
	return request_new(c, op, FORWARD_WEIGHT);
}

void
fanout_publish(struct conn *c, uint16_t op, struct push_message *m, fanout_reply_writer *write)
{
	struct fanout_request *r = request_new(c, op, slot_weight(m));

	if (r == NULL)
		return;
	r->message = push_message_hold(m);
	r->write = write;
	if (!r->head.follows_write) {
		publish(r);
		return;
	}
	r->head.begins_alone = true;
	outq_slot_weigh(&c->out, r->head.slot, FORWARD_BLOCKS);
}
