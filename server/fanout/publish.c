/* server/fanout/publish.c: chooses the peers that get a message.
 *
 * The registry only saves traffic. A peer whose subscriptions are not all known gets every message.
 */
#include "server/fanout/impl.h"

static void
want(void *w, uint64_t node_id)
{
	struct peer *p = peer_get(w, node_id);

	if (p != NULL)
		p->is_wanted = true;
}

/* Brings the peers of W up to date, and returns the version of what is known about them. */
static uint64_t
prepare(struct worker *w)
{
	struct fanout_worker *fw = fanout_of(w);
	struct fanout_node *node = fanout_node_of(w);
	const uint64_t version = load_acquire(&node->version) + 1;
	struct peer *p;

	peers_follow(w);
	if (fw->known_version == version)
		return version;
	LIST_FOREACH(p, &fw->peers, entry)
		p->is_known = p->generation != 0 && receive_knows(node, p->node_id, p->incarnation);
	fw->known_version = version;
	return version;
}

/* If VERSION is no longer the present one, subscriptions may have left the registry while it was
 * searched. The lock of their stripe orders this load behind the change of the version. */
static void
queue_for_peers(
    struct worker *w, struct push_message *m, uint64_t version, struct fanout_request *request)
{
	const bool is_sure = load_acquire(&fanout_node_of(w)->version) + 1 == version;
	const uint8_t flags =
	    (uint8_t)((m->kind == PUSH_SHARD ? WIRE_SHARD : 0) | (m->is_event ? WIRE_EVENT : 0));
	struct peer *p;

	LIST_FOREACH(p, &fanout_of(w)->peers, entry) {
		if (p->is_wanted || (!(is_sure && p->is_known) && peer_is_listed(p))) {
			peer_queue(p, FRAME_PUBLISH, flags, m, request);
			peer_serve(p);
		}
		p->is_wanted = false;
	}
}

static void
mark_used(const struct worker *w)
{
	bool *is_used = &fanout_node_of(w)->is_used;

	if (!load_relaxed(is_used))
		store_relaxed(is_used, true);
}

uint64_t
publish_everywhere(struct worker *w, struct push_message *m, struct fanout_request *request)
{
	const uint64_t version = prepare(w);
	const uint64_t receivers = push_publish(w, m, &(struct push_peers){want, w});

	mark_used(w);
	queue_for_peers(w, m, version, request);
	return receivers;
}

static void
relay_send(struct worker *w, struct push_message *m)
{
	const uint64_t version = prepare(w);

	push_find_peers(w, m, &(struct push_peers){want, w});
	mark_used(w);
	queue_for_peers(w, m, version, NULL);
}

static void
relay_lost(struct worker *w, uint64_t at)
{
	struct peer *p;

	mark_used(w);
	peers_follow(w);
	LIST_FOREACH(p, &fanout_of(w)->peers, entry)
		peer_lose(p, at, true);
}

/* A node that has left the topology may still deliver its last events. */
static bool
relay_reports(const struct worker *w)
{
	const struct cluster_worker *cw = w->cluster;

	return cw->self == CLUSTER_NOT_LISTED ||
	    topology_reporter(cw->topology, cw->self) == cw->self;
}

const struct push_relay publish_relay = {relay_send, relay_lost, relay_reports};
