/* server/resp/tracking/peers.c: keeps a follower at every peer for each of a worker's trackers.
 *
 * Whenever a link begins or ceases to answer, or the topology changes, an invalidation may have been
 * missed, so all trackers get the null invalidation. A link counts as silent only while it owes a
 * reply, so it is probed.
 */
#include <stdlib.h>

#include "server/resp/tracking/impl.h"

#define PROBE_MS 100u

struct tracking_peer {
	uint64_t epoch;
	uint32_t generation; /* of the link that has carried all trackers; 0 = it does not answer */
	uint64_t probed;
	struct pending_call probe;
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

/* The link itself notices whether a probe is answered. */
static void
on_reply(struct pending_call *call UNUSED, uint8_t flags UNUSED, struct slice body UNUSED,
    bool last UNUSED)
{
}

static void
on_failure(struct pending_call *call UNUSED, enum link_failure why UNUSED)
{
}

static bool
probe_send(struct pending_call *probe, struct link *l)
{
	static const struct pending_call_kind kind = {.reply = on_reply, .fail = on_failure};
	uint64_t id;

	*probe = (struct pending_call){.kind = &kind};
	if ((id = link_expect(l, probe)) != 0)
		tracking_send(l, TRACK_PROBE, id, 0, SLICE_LITERAL(""));
	return id != 0;
}

bool
roll_call_begin(struct call_round *r, struct conn *c, uint64_t id)
{
	r->conn = c;
	r->answer_limit = CALL_ROUND_SHORT;
	if (c->worker->cluster != NULL && !call_round_init(r, c->worker))
		return false;
	for (unsigned i = 0; i < r->count; i++) {
		struct link *l = open_link(c->worker, i);
		const uint64_t call =
		    generation_of(l) != 0 ? call_round_expect(&r->answers[i], l) : 0;

		if (call != 0)
			tracking_send(l, TRACK_PROBE, call, id, SLICE_LITERAL(""));
	}
	return true;
}

unsigned
roll_call_result(const struct call_round *r, struct recipient *to)
{
	unsigned finds = 0;

	ASSERT(r->open == 0);
	for (unsigned i = 0; i < r->count; i++) {
		struct slice body = buffer_bytes(&r->answers[i].body);
		uint64_t worker;

		if (slice_take_u64(&body, &worker)) {
			to->node_id = r->answers[i].node_id;
			to->worker = (uint32_t)worker;
			finds++;
		}
	}
	return finds;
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
		link_cancel(&p->probe);
	if (p->generation == 0)
		return has_changed;
	if (has_changed)
		announce_all(tw, l);
	if (p->probe.link == NULL && now - p->probed >= PROBE_MS && probe_send(&p->probe, l))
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
		link_cancel(&tw->peers[i].probe);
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
