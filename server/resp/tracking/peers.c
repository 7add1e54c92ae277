/* server/resp/tracking/peers.c: keeps a follower at every peer for each of a worker's trackers.
 *
 * Whenever a link begins or ceases to answer, or the topology changes, an invalidation may have been
 * missed, so all trackers get the null invalidation. A link counts as silent only while it owes a
 * reply, so it is probed.
 */
#include <stdlib.h>

#include "server/resp/tracking/impl.h"

#define PROBE_MS 100u

struct probe {
	struct pending_call call; /* the first member */
	struct roll_call *roll;   /* may be NULL */
	uint64_t node_id;
};

struct tracking_peer {
	uint64_t epoch;
	uint32_t generation; /* of the link that has carried all trackers; 0 = it does not answer */
	uint64_t probed;
	struct probe probe;
};

struct roll_call {
	struct conn *conn;
	struct recipient found;
	unsigned finds, missing, count;
	struct probe probes[];
};

static unsigned
node_count(const struct worker *w)
{
	return w->cluster != NULL ? (unsigned)topology_count(w->cluster->topology) : 0;
}

static struct link *
open_link(struct worker *w, unsigned node)
{
	struct link *l = node < node_count(w) ? link_to(w, node) : NULL;

	return l != NULL && link_up(l) && link_version(l) >= FRAME_VERSION_REDIS ? l : NULL;
}

static uint32_t
generation_of(const struct link *l)
{
	return l != NULL && link_answers(l) ? link_generation(l) : 0;
}

struct link *
tracking_peer_link(struct tracking_worker *tw, unsigned node)
{
	struct link *l = open_link(tw->worker, node);

	if (generation_of(l) == 0 || tw->peers[node].generation != generation_of(l))
		return NULL;
	return tw->peers[node].epoch == topology_epoch(tw->worker->cluster->topology) ? l : NULL;
}

/* ---------------------------------------------------------------- probes */

static void
probe_end(struct pending_call *call)
{
	struct roll_call *r = ((struct probe *)call)->roll;

	link_cancel(call);
	if (r != NULL && --r->missing == 0)
		conn_wake(r->conn);
}

static void
on_reply(struct pending_call *call, uint8_t flags UNUSED, struct slice body, bool last)
{
	const struct probe *p = (struct probe *)call;
	uint64_t worker;

	if (!last)
		return;
	if (p->roll != NULL && slice_take_u64(&body, &worker)) {
		p->roll->found.node_id = p->node_id;
		p->roll->found.worker = (uint32_t)worker;
		p->roll->finds++;
	}
	probe_end(call);
}

static void
on_failure(struct pending_call *call, enum link_failure why UNUSED)
{
	probe_end(call);
}

static bool
probe_send(struct probe *p, struct link *l, struct roll_call *roll)
{
	static const struct pending_call_kind kind = {.reply = on_reply, .fail = on_failure};
	uint64_t id;

	*p = (struct probe){.call.kind = &kind, .roll = roll, .node_id = link_node_id(l)};
	if ((id = link_expect(l, &p->call)) != 0)
		tracking_send(
		    l, TRACK_PROBE, id, roll != NULL ? roll->found.id : 0, SLICE_LITERAL(""));
	return id != 0;
}

struct roll_call *
roll_call_new(struct conn *c, uint64_t id)
{
	const unsigned nodes = node_count(c->worker);
	struct roll_call *r = calloc(1, sizeof(*r) + nodes * sizeof(struct probe));

	if (r == NULL)
		return NULL;
	*r = (struct roll_call){.conn = c, .found.id = id, .count = nodes};
	for (unsigned i = 0; i < nodes; i++) {
		struct link *l = open_link(c->worker, i);

		r->missing += generation_of(l) != 0 && probe_send(&r->probes[i], l, r);
	}
	return r;
}

bool
roll_call_is_over(const struct roll_call *r)
{
	return r->missing == 0;
}

unsigned
roll_call_result(const struct roll_call *r, struct recipient *to)
{
	if (r->finds > 0)
		*to = r->found;
	return r->finds;
}

void
roll_call_free(struct roll_call **roll)
{
	for (unsigned i = 0; *roll != NULL && i < (*roll)->count; i++)
		link_cancel(&(*roll)->probes[i].call);
	free(*roll);
	*roll = NULL;
}

/* ---------------------------------------------------------------- peers */

/* With BCAST, a client may read through other connections, so it also gets a null invalidation when
 * the prefixes are in place. */
static void
announce_all(const struct tracking_worker *tw, struct link *l)
{
	const struct tracker *t;

	LIST_FOREACH(t, &tw->trackers, entry)
		if (t->token != 0)
			tracking_send_begin(l, t->prefixes.len > 0 ? TRACK_RESUME : TRACK_BEGIN, t);
}

/* Returns whether anything has changed. */
static bool
follow(struct tracking_worker *tw, unsigned node)
{
	const uint64_t epoch = topology_epoch(tw->worker->cluster->topology),
		       now = link_now(tw->worker);
	struct link *l = open_link(tw->worker, node);
	struct tracking_peer *p = &tw->peers[node];
	const bool has_changed = p->epoch != epoch || p->generation != generation_of(l);

	p->epoch = epoch;
	p->generation = generation_of(l);
	if (has_changed)
		link_cancel(&p->probe.call);
	if (p->generation == 0)
		return has_changed;
	if (has_changed)
		announce_all(tw, l);
	if (p->probe.call.link == NULL && now - p->probed >= PROBE_MS &&
	    probe_send(&p->probe, l, NULL))
		p->probed = now;
	return has_changed;
}

bool
tracking_peers_follow(struct tracking_worker *tw)
{
	bool has_changed = false;
	struct tracker *t;

	if (tw->worker->cluster == NULL)
		return true;
	if (tw->peers == NULL &&
	    (tw->peers = calloc(TOPOLOGY_NODES_MAX, sizeof(*tw->peers))) == NULL)
		return false;
	for (unsigned i = 0; i < node_count(tw->worker); i++)
		has_changed |= follow(tw, i);
	if (has_changed)
		LIST_FOREACH(t, &tw->trackers, entry)
			if (t->token != 0)
				tracker_invalidate(t, ALL_KEYS);
	return true;
}

void
tracking_peers_free(struct tracking_worker *tw)
{
	for (unsigned i = 0; tw->peers != NULL && i < TOPOLOGY_NODES_MAX; i++)
		link_cancel(&tw->peers[i].probe.call);
	free(tw->peers);
	tw->peers = NULL;
}

void
tracking_announce(struct conn *c)
{
	const struct tracker *t = c->session->tracker;
	struct link *l;

	for (unsigned i = 0; i < node_count(t->conn->worker); i++)
		if ((l = open_link(t->conn->worker, i)) != NULL)
			tracking_send_begin(l, TRACK_BEGIN, t);
}

void
tracking_peers_end(struct tracker *t)
{
	struct link *l;

	for (unsigned i = 0; i < node_count(t->conn->worker); i++)
		if ((l = open_link(t->conn->worker, i)) != NULL)
			tracking_send(l, TRACK_END, t->token, 0, SLICE_LITERAL(""));
}
