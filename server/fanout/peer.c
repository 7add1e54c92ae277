/* server/fanout/peer.c: a worker's queue for one peer.
 *
 * A message waits here while the link is down or busy. It is never sent twice: if the link breaks
 * before the reply, or the message has waited for too long, it counts as lost, and a MISSED frame
 * goes ahead of all later messages.
 *
 * Calls have no deadline. A peer that is only slow makes publishers wait, and the link ends by
 * itself if the peer stops responding.
 */
#include <stddef.h>
#include <stdlib.h>

#include "base/monotonic.h"
#include "server/fanout/impl.h"
#include "server/settings/settings.h"

/* In bytes of push_message_weight. */
#define QUEUE_MAX ((size_t)64 << 20)

/* Nothing is added to a link with so many bytes unsent: forwarded commands need the rest. */
#define LINK_BUSY ((size_t)2 << 20)

/* Nor while so many bytes await their replies, which keeps the calls far below LINK_CALLS_MAX. */
#define UNANSWERED_MAX ((size_t)8 << 20)

/* A message waits for a link for so many peer timeouts. */
#define LINK_AWAITED 2u

/* ---------------------------------------------------------------- peers */

struct peer *
peer_get(struct worker *w, uint64_t node_id)
{
	struct fanout_worker *fw = fanout_of(w);
	struct peer *p;

	LIST_FOREACH(p, &fw->peers, entry)
		if (p->node_id == node_id)
			return p;
	if ((p = malloc(sizeof(*p))) == NULL)
		return NULL;
	*p = (struct peer){.worker = w, .node_id = node_id};
	TAILQ_INIT(&p->queue);
	LIST_INSERT_HEAD(&fw->peers, p, entry);
	return p;
}

void
peers_follow(struct worker *w)
{
	const struct topology *t = w->cluster->topology;
	struct peer **by_index = fanout_of(w)->by_index;

	for (unsigned i = 0; i < topology_count(t); i++) {
		const uint64_t node_id = topology_node(t, i)->id;

		if (i != w->cluster->self &&
		    (by_index[i] == NULL || by_index[i]->node_id != node_id))
			by_index[i] = peer_get(w, node_id);
	}
}

bool
peer_is_listed(struct peer *p)
{
	const struct topology *t = p->worker->cluster->topology;

	return (p->index < topology_count(t) && topology_node(t, p->index)->id == p->node_id) ||
	    topology_find_id(t, p->node_id, &p->index);
}

/* P's link, if it is up and the node knows pub/sub; else NULL. */
static struct link *
peer_link(struct peer *p)
{
	struct link *l = peer_is_listed(p) ? link_to(p->worker, p->index) : NULL;

	return l != NULL && link_up(l) && link_version(l) >= FRAME_VERSION_REDIS ? l : NULL;
}

/* ---------------------------------------------------------------- losses */

void
peer_lose(struct peer *p, uint64_t at, bool event)
{
	uint64_t *lost = event ? &p->lost_event : &p->lost_message;

	if (at > *lost)
		*lost = at;
}

/* P will not get a frame of TYPE that was made AT. */
static void
note_loss(struct peer *p, uint8_t type, uint8_t flags, uint64_t at)
{
	if (type == FRAME_PUBLISH || type == FRAME_MISSED)
		peer_lose(p, at, flags & WIRE_EVENT);
	else if (type == FRAME_SUBSCRIPTIONS && (p->doubted == 0 || at < p->doubted))
		p->doubted = at;
}

/* PARCEL is in no queue and on no link. */
static void
parcel_end(struct parcel *parcel, uint64_t receivers)
{
	parcel->peer->weight -= push_message_weight(parcel->message);
	parcel->peer->pieces -= (parcel->flags & WIRE_MORE) != 0;
	push_message_release(&parcel->message);
	request_detach(parcel, receivers);
	free(parcel);
}

static void
parcel_lose(struct parcel *parcel)
{
	/* Until a first announcement is complete, the peer sends every message. */
	if (!(parcel->type == FRAME_SUBSCRIPTIONS && parcel->is_first))
		note_loss(parcel->peer, parcel->type, parcel->flags, parcel->message->at);
	parcel_end(parcel, 0);
}

static void
dequeue(struct parcel *parcel)
{
	TAILQ_REMOVE(&parcel->peer->queue, parcel, entry);
	parcel->peer->queued -= push_message_weight(parcel->message);
}

void
peer_free(struct peer *p)
{
	struct fanout_worker *fw = fanout_of(p->worker);
	struct parcel *parcel, *next;

	for (parcel = TAILQ_FIRST(&p->queue); parcel != NULL; parcel = next) {
		next = TAILQ_NEXT(parcel, entry);
		parcel_end(parcel, 0);
	}
	ASSERT(p->weight == 0);
	registry_cursor_close(&p->cursor);
	memset(fw->by_index, 0, sizeof(fw->by_index));
	LIST_REMOVE(p, entry);
	free(p);
}

/* ---------------------------------------------------------------- sending */

static struct parcel *
parcel_of(struct pending_call *call)
{
	return (void *)((char *)call - offsetof(struct parcel, call));
}

static void
on_reply(struct pending_call *call, uint8_t flags, struct slice body, bool last)
{
	struct peer *p = parcel_of(call)->peer;
	uint64_t receivers;

	(void)flags;
	if (!last)
		return;
	parcel_end(parcel_of(call), slice_take_u64(&body, &receivers) ? receivers : 0);
	if (!TAILQ_EMPTY(&p->queue) || p->cursor.is_open)
		peer_serve(p);
	requests_end_answered(p->worker);
}

static void
on_failure(struct pending_call *call, enum link_failure why)
{
	struct worker *w = parcel_of(call)->peer->worker;

	(void)why;
	parcel_lose(parcel_of(call));
	requests_end_answered(w);
}

static const struct pending_call_kind call_kind = {.reply = on_reply, .fail = on_failure};

/* Writes the numbers with which the frame of PARCEL begins. */
static char *
write_head(char *p, const struct parcel *parcel)
{
	const struct worker *w = parcel->peer->worker;
	const struct push_message *m = parcel->message;

	if (parcel->type == FRAME_SUBSCRIPTIONS)
		return wire_put(wire_put(p, w->id), w->server->worker_count);
	if (parcel->type == FRAME_NOTIFY_SETTING)
		return p;
	p = wire_put(p, monotonic_ns() - m->at);
	return parcel->type == FRAME_MISSED ? p
					    : wire_put(wire_put(p, m->channel.len), m->payload.len);
}

/* False if L takes no more frames. */
static bool
write_frames(struct link *l, const struct parcel *parcel, uint64_t id)
{
	const struct push_message *m = parcel->message;
	struct slice rest = slice_of(m->bytes, m->channel.len + m->payload.len);
	bool first = true;

	while (first || rest.len > 0) {
		const size_t n = rest.len < WIRE_PIECE_MAX ? rest.len : WIRE_PIECE_MAX;
		char *p = link_frame(l, WIRE_HEAD_MAX + n);

		if (p == NULL)
			return false;
		if (first)
			p = write_head(p, parcel);
		link_frame_end(l, parcel->type, parcel->flags, id, mempcpy(p, rest.ptr, n));
		slice_advance(&rest, n);
		first = false;
	}
	return true;
}

/* Sends the first parcel of P's queue. False if L has no room for it. */
static bool
send_next(struct peer *p, struct link *l)
{
	struct parcel *parcel = TAILQ_FIRST(&p->queue);
	uint64_t id;

	if (parcel == NULL || link_unsent(l) > LINK_BUSY || p->weight - p->queued > UNANSWERED_MAX)
		return false;
	parcel->call = (struct pending_call){.kind = &call_kind, .deadline = UINT64_MAX};
	if ((id = link_expect(l, &parcel->call)) == 0)
		return false;
	dequeue(parcel);
	if (!write_frames(l, parcel, id))
		link_break(l, "no buffer space to send a message");
	return true;
}

/* ---------------------------------------------------------------- the queue */

/* Returns a parcel that counts as queued, or NULL if memory is out. */
static struct parcel *
parcel_new(struct peer *p, enum frame_type type, uint8_t flags, struct push_message *m)
{
	struct parcel *parcel = m != NULL ? malloc(sizeof(*parcel)) : NULL;

	if (parcel == NULL)
		return NULL;
	*parcel = (struct parcel){.peer = p,
	    .since = link_now(p->worker),
	    .type = (uint8_t)type,
	    .flags = flags,
	    .is_first = !p->announced,
	    .message = push_message_hold(m)};
	p->weight += push_message_weight(m);
	p->queued += push_message_weight(m);
	p->pieces += (flags & WIRE_MORE) != 0;
	return parcel;
}

/* Puts a MISSED frame at the head of the queue, if *LOST calls for one. False if memory is out. */
static bool
queue_missed(struct peer *p, uint64_t *lost, uint8_t flags)
{
	struct push_message *m;
	struct parcel *parcel;

	if (*lost == 0)
		return true;
	m = push_message_alloc(PUSH_CHANNEL, 0, 0);
	if ((parcel = parcel_new(p, FRAME_MISSED, flags, m)) != NULL) {
		m->at = *lost;
		*lost = 0;
		TAILQ_INSERT_HEAD(&p->queue, parcel, entry);
	}
	push_message_release(&m);
	return parcel != NULL;
}

void
peer_queue(struct peer *p, enum frame_type type, uint8_t flags, struct push_message *m,
    struct fanout_request *request)
{
	const bool fits = type != FRAME_PUBLISH || p->weight < QUEUE_MAX;
	struct parcel *parcel = fits ? parcel_new(p, type, flags, m) : NULL;
	struct link *l = peer_link(p);

	if (parcel != NULL) {
		TAILQ_INSERT_TAIL(&p->queue, parcel, entry);
		if (request != NULL && l != NULL)
			request_attach(request, parcel);
		return;
	}
	note_loss(p, (uint8_t)type, flags, m != NULL ? m->at : 1);
	if (type != FRAME_PUBLISH && l != NULL)
		link_break(l, "out of memory to announce subscriptions");
}

/* The connection that P's queue was for has ended. Only messages are of use on the next one, and
 * nobody waits for that. */
static void
end_connection(struct peer *p)
{
	struct parcel *parcel, *next;

	p->generation = 0;
	p->is_known = false;
	registry_cursor_close(&p->cursor);
	for (parcel = TAILQ_FIRST(&p->queue); parcel != NULL; parcel = next) {
		next = TAILQ_NEXT(parcel, entry);
		if (parcel->type == FRAME_PUBLISH) {
			request_detach(parcel, 0);
		} else {
			dequeue(parcel);
			parcel_lose(parcel);
		}
	}
}

/* A process that has restarted has missed no subscription: it knows that it knows none. */
static void
begin_connection(struct peer *p, const struct link *l)
{
	if (p->doubted != 0 && p->incarnation == link_incarnation(l))
		push_close_newer(p->worker, p->doubted);
	p->generation = link_generation(l);
	p->incarnation = link_incarnation(l);
	p->announced = false;
	p->doubted = p->setting_changes = 0;
	fanout_of(p->worker)->known_version = 0;
}

static void
expire_parcels(struct peer *p)
{
	const uint64_t patience =
	    (uint64_t)LINK_AWAITED * p->worker->server->settings->peer_timeout;
	struct parcel *parcel, *next;

	for (parcel = TAILQ_FIRST(&p->queue);
	     parcel != NULL && link_now(p->worker) - parcel->since > patience; parcel = next) {
		next = TAILQ_NEXT(parcel, entry);
		dequeue(parcel);
		parcel_lose(parcel);
	}
}

void
peer_serve(struct peer *p)
{
	struct link *l = peer_link(p);

	if (p->generation != 0 && (l == NULL || link_generation(l) != p->generation))
		end_connection(p);
	if (l == NULL) {
		expire_parcels(p);
		return;
	}
	if (p->generation == 0)
		begin_connection(p, l);
	announce_to(p);
	if (queue_missed(p, &p->lost_event, WIRE_EVENT) && queue_missed(p, &p->lost_message, 0))
		while (send_next(p, l))
			;
}
