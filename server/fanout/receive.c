/* server/fanout/receive.c: the frames that arrive from a peer's worker, on an incoming link. What
 * that worker has announced is in the registry for as long as the link lasts. */
#include <stddef.h>
#include <stdlib.h>

#include "base/monotonic.h"
#include "server/fanout/impl.h"
#include "server/push/shared.h"

/* Nodes check the limits independently, so the cluster can exceed them for a moment. At so many
 * times a limit, a peer's subscriptions are left out, and the peer gets every message. */
#define LIMIT_FACTOR 2u

struct announcer {
	struct link *link;
	struct registry_owner *owner;
	uint64_t incarnation;
	struct wire_sender sender;
	bool is_listed;              /* OWNER has all of its subscriptions */
	bool has_gaps;               /* it never will */
	LIST_ENTRY(announcer) entry; /* in cluster.fanout, if it IS_LISTED */

	struct push_message *arriving; /* a message of several frames */
	size_t arrived;                /* bytes of it */

	struct buffer replies; /* that wait for a congestion to end: pairs of id and receivers */
	struct push_waiter waiter;
};

static struct registry *
registry_of(const struct announcer *a)
{
	return push_registry(link_worker(a->link)->server->push);
}

/* ---------------------------------------------------------------- what is known */

static void
set_listed(struct announcer *a, bool listed)
{
	struct fanout_node *node = fanout_node_of(link_worker(a->link));

	if (a->is_listed == listed)
		return;
	lock_take(&node->lock);
	a->is_listed = listed;
	if (listed)
		LIST_INSERT_HEAD(&node->announcers, a, entry);
	else
		LIST_REMOVE(a, entry);
	(void)__atomic_add_fetch(&node->version, 1, __ATOMIC_RELEASE);
	lock_release(&node->lock);
}

bool
receive_knows(struct fanout_node *node, uint64_t node_id, uint64_t incarnation)
{
	bool seen[WIRE_WORKERS_MAX] = {false};
	uint32_t count = 0, workers = 1;
	const struct announcer *a;

	lock_take(&node->lock);
	LIST_FOREACH(a, &node->announcers, entry) {
		if (a->owner->node_id != node_id || a->incarnation != incarnation)
			continue;
		count += !seen[a->sender.worker];
		seen[a->sender.worker] = true;
		workers = a->sender.workers;
	}
	lock_release(&node->lock);
	return count == workers;
}

/* ---------------------------------------------------------------- replies */

static void
reply(struct link *l, uint64_t id, uint64_t receivers)
{
	char body[WIRE_NUMBER];

	(void)wire_put(body, receivers);
	if (!link_write(l, FRAME_REPLY, FRAME_LAST, id, slice_of(body, sizeof(body))))
		link_break(l, "no buffer space to confirm a message");
}

static void
send_replies(struct push_waiter *waiter)
{
	struct announcer *a = (void *)((char *)waiter - offsetof(struct announcer, waiter));
	struct slice replies = buffer_bytes(&a->replies);
	uint64_t id, receivers;

	if (a->replies.failed)
		link_break(a->link, "out of memory to confirm a message");
	while (slice_take_u64(&replies, &id) && slice_take_u64(&replies, &receivers))
		reply(a->link, id, receivers);
	buffer_fini(&a->replies);
}

/* A late reply slows the publisher down while this node's workers are behind. */
static void
reply_when_caught_up(struct announcer *a, uint64_t id, uint64_t receivers)
{
	struct worker *w = link_worker(a->link);

	if (!a->waiter.waits && !push_is_congested(w)) {
		reply(a->link, id, receivers);
		return;
	}
	buffer_append_u64(&a->replies, id);
	buffer_append_u64(&a->replies, receivers);
	if (!a->waiter.waits)
		push_wait(w, &a->waiter);
}

/* ---------------------------------------------------------------- life */

static struct announcer *
announcer_new(struct link *l)
{
	struct registry_owner *owner = malloc(sizeof(*owner));
	struct announcer *a = owner != NULL ? malloc(sizeof(*a)) : NULL;

	if (a == NULL) {
		free(owner);
		return NULL;
	}
	*owner = (struct registry_owner){.node_id = link_node_id(l)};
	*a = (struct announcer){.link = l,
	    .owner = owner,
	    .incarnation = link_incarnation(l),
	    .waiter.resume = send_replies};
	store_relaxed(&fanout_node_of(link_worker(l))->is_used, true);
	return a;
}

/* Returns NULL if L must not carry pub/sub, or memory is out. */
static struct announcer *
announcer_of(struct link *l)
{
	struct announcer **place = link_announcer(l);

	if (*place == NULL && !link_outgoing(l) && link_role(l) == HANDSHAKE_PEER)
		*place = announcer_new(l);
	return *place;
}

void
fanout_link_closed(struct link *l)
{
	struct announcer *a = *link_announcer(l);

	if (a == NULL)
		return;
	*link_announcer(l) = NULL;
	set_listed(a, false);
	push_retire_owner(link_worker(l), a->owner);
	push_cancel_wait(&a->waiter);
	push_message_release(&a->arriving);
	buffer_fini(&a->replies);
	free(a);
}

/* ---------------------------------------------------------------- frames */

static bool
has_room(const struct registry *r)
{
	const struct registry_totals totals = registry_totals(r);

	return totals.subscriptions < (uint64_t)LIMIT_FACTOR * REGISTRY_SUBSCRIPTIONS_MAX &&
	    totals.name_bytes < LIMIT_FACTOR * REGISTRY_NAME_BYTES_MAX &&
	    totals.topics[PUSH_PATTERN] < (uint64_t)LIMIT_FACTOR * REGISTRY_PATTERNS_MAX;
}

static void
learn_topic(struct announcer *a, const struct wire_topic *t)
{
	struct registry *r = registry_of(a);
	struct holder *h = registry_find(r, a->owner, t->kind, t->name);

	if (h != NULL) {
		registry_change(r, h, t->count);
	} else if (t->count > 0 &&
	    (!has_room(r) || registry_add(r, a->owner, t->kind, t->name, t->count) == NULL)) {
		a->has_gaps = true;
		set_listed(a, false);
	}
}

bool
fanout_on_subscriptions(struct link *l, const struct frame *frame)
{
	struct announcer *a = announcer_of(l);
	struct slice body = frame->body;
	struct wire_sender sender;
	struct wire_topic topic;

	if (a == NULL || !wire_take_sender(&body, &sender))
		return false;
	while (body.len > 0) {
		if (!wire_take_topic(&body, &topic))
			return false;
		learn_topic(a, &topic);
	}
	if ((frame->flags & WIRE_COMPLETE) && !a->is_listed && !a->has_gaps) {
		a->sender = sender;
		set_listed(a, true);
	}
	reply(l, frame->id, 0);
	return true;
}

/* The time of this node at which something of this AGE happened. The frame was under way for a
 * while, so the result is a little late, and never early. */
static uint64_t
time_of(uint64_t age)
{
	const uint64_t now = monotonic_ns();

	return age < now ? now - age : 1;
}

/* Whether FLAGS, from L, are those of an event that another node reports to its cluster clients. */
static bool
is_foreign(struct link *l, uint8_t flags)
{
	const struct cluster_worker *cw = link_worker(l)->cluster;
	unsigned node;

	return (flags & WIRE_EVENT) &&
	    (!topology_find_id(cw->topology, link_node_id(l), &node) ||
		topology_reporter(cw->topology, node) != cw->self);
}

/* Takes the numbers of a message's first frame off BODY. */
static bool
begin_message(struct announcer *a, uint8_t flags, struct slice *body)
{
	struct wire_message head;

	if (!wire_take_message(body, &head))
		return false;
	a->arrived = 0;
	a->arriving = push_message_alloc(
	    flags & WIRE_SHARD ? PUSH_SHARD : PUSH_CHANNEL, head.channel, head.payload);
	if (a->arriving == NULL)
		return false;
	a->arriving->is_event = flags & WIRE_EVENT;
	a->arriving->is_foreign = is_foreign(a->link, flags);
	a->arriving->at = time_of(head.age);
	return true;
}

bool
fanout_on_publish(struct link *l, const struct frame *frame)
{
	struct announcer *a = announcer_of(l);
	struct slice body = frame->body;
	uint64_t receivers;
	size_t missing;

	if (a == NULL || (a->arriving == NULL && !begin_message(a, frame->flags, &body)))
		return false;
	missing = a->arriving->channel.len + a->arriving->payload.len - a->arrived;
	if (body.len > missing)
		return false;
	bytes_copy(a->arriving->bytes + a->arrived, body.ptr, body.len);
	a->arrived += body.len;
	if (body.len < missing)
		return true;
	receivers = push_publish(link_worker(l), a->arriving, NULL);
	push_message_release(&a->arriving);
	push_deliver(link_worker(l));
	reply_when_caught_up(a, frame->id, receivers);
	return true;
}

bool
fanout_on_missed(struct link *l, const struct frame *frame)
{
	struct slice body = frame->body;
	uint64_t age;

	if (announcer_of(l) == NULL || !slice_take_u64(&body, &age))
		return false;
	if (is_foreign(l, frame->flags))
		push_report_foreign_loss(link_worker(l), time_of(age));
	else
		push_report_loss(link_worker(l), time_of(age), frame->flags & WIRE_EVENT);
	reply(l, frame->id, 0);
	return true;
}

bool
fanout_on_setting(struct link *l, const struct frame *frame)
{
	struct slice body = frame->body;
	struct shared_setting setting;

	if (announcer_of(l) == NULL)
		return false;
	for (enum shared_name name = 0; name < SHARED_NAMES; name++) {
		if (name == SHARED_TUNABLE && body.len == 0)
			break; /* a node of 0.3.0 */
		if (!slice_take_u64(&body, &setting.value) ||
		    !slice_take_u64(&body, &setting.stamp) ||
		    !slice_take_u64(&body, &setting.node_id))
			return false;
		shared_setting_learn(link_worker(l)->server, name, &setting);
	}
	reply(l, frame->id, 0);
	return true;
}
