/* server/membership/changes/leave.c: see leave.h. */
#include "server/membership/changes/leave.h"

#include <stdlib.h>
#include <sys/eventfd.h>
#include <sys/param.h>

#include "base/atomics.h"
#include "base/log.h"
#include "server/core/server.h"
#include "server/journal/journal.h"
#include "server/membership/changes/halt.h"
#include "server/membership/changes/stop_intent.h"
#include "server/membership/epochs/publish.h"
#include "server/membership/impl.h"
#include "server/membership/membership.h"
#include "server/membership/status/advance.h"
#include "server/region/region.h"
#include "server/replicate/attach.h"
#include "server/replicate/prospect.h"
#include "server/replicate/replicate.h"
#include "server/resp/sentinel/sentinel.h"
#include "server/settings/settings.h"

/* Nobody waits longer for a node that ends. */
#define LEAVE_MS 3000u

/* Before that, it waits for a peer that is loading its keys. The short wait ends before Docker kills
 * a container (10 s), and the long wait before the systemd unit and the Helm chart do (300 s). The
 * long wait, like the unit's, begins again whenever a resync advances. */
#define PEER_WAIT_SHORT_MS 6000u
#define PEER_WAIT_LONG_MS  240000u

/* Sentinel clients that follow no events, such as Redisson, ask for the master every second. A cluster
 * client needs one MOVED. */
#define CLIENTS_MOVE_MS 1200u

int
leave_begin(struct membership_thread *t, unsigned milliseconds, bool has_time)
{
	if (!t->started || halt_is_stopping(t->cluster) ||
	    (!votes_rule(t->cluster) && !replicate_peer_catches_up(t->cluster)))
		return -1;
	t->leave.limit = milliseconds < LEAVE_MS ? milliseconds : LEAVE_MS;
	t->leave.has_time = has_time;
	store_release(&t->leave.begun, monotonic_ms());
	return t->leave.fd;
}

bool
membership_needs_drain(const struct cluster *cluster)
{
	return cluster->replicate != NULL && replicate_uses_logs(cluster->replicate);
}

/* Whether this node has keys, or a worker that has not heard that it has none. */
static bool
has_keys(struct cluster *cl)
{
	const struct topology *top = cl->topology;
	unsigned self;

	return !publish_is_taken(cl) ||
	    (topology_find_id(top, cl->node_id, &self) && topology_node(top, self)->eligible &&
		!topology_node(top, self)->witness);
}

/* Whether others may take the keys: a node that owns some, and enough voters to decide it. When a whole cluster ends, the last nodes
 * find none. */
static bool
has_heirs(const struct cluster *cl)
{
	struct votes_figures votes = votes_figures(cl);
	const struct topology *top = cl->topology;
	unsigned others = 0;

	for (unsigned i = 0; i < topology_count(top); i++) {
		const struct topology_node *node = topology_node(top, i);

		others += node->id != cl->node_id && node->eligible && !node->witness;
	}
	return votes_rule(cl) && others > 0 && 2 * votes.voters_heard > votes.voters;
}

/* Whether the quorum would end with this node, although the other nodes are to go on. A node with
 * files keeps its vote and its keys, and returns with them. */
static bool
must_resign(const struct cluster *cl)
{
	const struct votes_figures votes = votes_figures(cl);
	const struct map_set voters = votes_voters(cl, cl->topology);
	unsigned self, up = 0;

	if (cl->server->journal != NULL || cl->server->settings->memory_file != NULL)
		return false;
	if (!topology_find_id(cl->topology, cl->node_id, &self) || !map_set_has(&voters, self))
		return false;
	if (2 * votes.voters_heard <= votes.voters || !stop_intent_is_solo(cl))
		return false;
	/* A voter that has just exited still counts as heard. */
	for (unsigned i = 0; i < topology_count(cl->topology); i++)
		if (i != self && map_set_has(&voters, i))
			up +=
			    known_is_there(&cl->thread->known, topology_node(cl->topology, i)->id);
	return up > 0 && (up <= votes.voters / 2 || votes.voters_heard == votes.voters / 2 + 1);
}

static uint64_t
long_wait(void)
{
#ifdef LOCK_CHECKS
	if (getenv("RINGCACHED_SHORT_PEER_WAIT") != NULL)
		return PEER_WAIT_LONG_MS / 60; /* for tests */
#endif
	return PEER_WAIT_LONG_MS;
}

/* The wait is short if the peer may be unable to finish, or if a kill would cost the memory file. */
static uint64_t
end_of_peer_wait(const struct membership_thread *t, uint64_t begun)
{
	const struct cluster *cl = t->cluster;
	const struct votes_figures votes = votes_figures(cl);

	if ((cl->server->settings->memory_file != NULL && !t->leave.has_time) ||
	    (votes_rule(cl) && 2 * votes.voters_heard <= votes.voters) ||
	    !thread_reaches_primaries(t) || topology_awaited(cl->topology) > 0)
		return begun + PEER_WAIT_SHORT_MS;
	return MAX(begun, advance_last_resync(cl)) + long_wait();
}

/* Whether the request for the handover has to wait for another region. The wait is short if a kill would cost the
 * memory file. */
static bool
awaits_followers(const struct membership_thread *t, uint64_t begun)
{
	struct cluster *cl = t->cluster;

	if (cl->server->settings->memory_file != NULL &&
	    monotonic_ms() - begun >= PEER_WAIT_SHORT_MS)
		region_stop_delaying(cl->server->region);
	return t->leave.until == 0 && has_keys(cl) && has_heirs(cl) &&
	    region_delays_request(cl->server->region, false);
}

/* Whether this node must stay because a peer is loading its keys. Until that peer has them, this
 * node may hold the only copy of some, and its vote may be needed for a quorum. */
static bool
is_needed(struct membership_thread *t, uint64_t begun)
{
	struct leave *l = &t->leave;

	if (!has_keys(t->cluster) || t->settle.lost || !replicate_peer_catches_up(t->cluster))
		return false;
	if (monotonic_ms() >= end_of_peer_wait(t, begun)) {
		log_warn(
		    "shutting down before a restarted peer has loaded its keys, so items may be %s. Run ringctl wait between restarts",
		    topology_is_durable(t->cluster->topology) ? "unavailable" : "lost");
		return false;
	}
	if (!l->delayed)
		log_info("delaying the shutdown until a restarted peer has loaded its keys");
	l->delayed = true;
	return true;
}

/* Whether the handover may only be waiting for a replica to copy this node's items. */
static bool
awaits_copy(const struct membership_thread *t, uint64_t begun)
{
	const struct cluster *cl = t->cluster;
	const struct topology *top = cl->topology;

	if (!votes_rule(cl) || !load_relaxed(&cl->keeper.page->handover) || t->settle.lost ||
	    monotonic_ms() >= end_of_peer_wait(t, begun))
		return false;
	for (unsigned i = 0; i < topology_count(top); i++) {
		const struct topology_node *node = topology_node(top, i);

		if (node->id != cl->node_id && node->eligible && !node->witness &&
		    replicate_lacks(cl->replicate, node->id, topology_epoch(top), true) ==
			REPLICATE_LACKS)
			return true;
	}
	return false;
}

/* Such a node gets no keys, so no peer should delay its stop for it. */
static bool
awaits_disk(const struct server *server)
{
	return server->settings->durable && journal_state(server->journal) >= JOURNAL_FULL;
}

/* Whether Redis Cluster or Sentinel clients are told to use this node. */
static bool
is_named_to_clients(struct cluster *cl)
{
	const struct settings *s = cl->server->settings;

	return (s->redis_cluster_port != 0 && has_keys(cl)) ||
	    sentinel_is_master(s, cl->topology, cl->node_id);
}

/* Whether such clients may still be moving away. This node redirects or forwards meanwhile. */
static bool
awaits_clients(struct membership_thread *t)
{
	struct leave *l = &t->leave;

	if (!l->had_clients)
		return false;
	if (l->clients_until == 0)
		l->clients_until = monotonic_ms() + CLIENTS_MOVE_MS;
	return monotonic_ms() < l->clients_until && workers_connections(t->cluster->server) > 0;
}

void
leave_tick(struct membership_thread *t)
{
	struct leave *l = &t->leave;
	uint64_t begun = load_acquire(&l->begun);
	const bool awaits_regions = begun != 0 && region_handover_waits(t->cluster->server->region);
	bool owns_keys, resigns;

	ASSERT(membership_thread_is_own(t));
	store_relaxed(&t->cluster->catching_up,
	    begun == 0 && !t->room.is_awaited && !awaits_disk(t->cluster->server) &&
		(t->settle.state != SETTLE_DONE || t->settle.lost));
	if (begun == 0 || l->done || (l->until == 0 && is_needed(t, begun)) ||
	    awaits_followers(t, begun))
		return;
	l->had_clients |= is_named_to_clients(t->cluster);
	owns_keys = has_keys(t->cluster); /* once, because the workers change the answer */
	if (!owns_keys && awaits_clients(t))
		return;
	l->delayed |= awaits_regions;
	if (l->until == 0 || awaits_copy(t, begun) || blocker_delays(t) || awaits_regions)
		l->until = monotonic_ms() + l->limit;
	if (!l->delayed && !blocker_delays(t) && l->until > begun + 2 * (uint64_t)l->limit) {
		log_info("delaying the shutdown until the replicas have copied this node's items");
		l->delayed = true;
	}
	resigns = must_resign(t->cluster);
	/* Without heirs the voters must know too, so that they wait for the memory file. */
	if ((owns_keys || resigns) && votes_rule(t->cluster)) {
		votes_leave(t, resigns);
		prospect_set_ending(
		    t->cluster->replicate, !load_relaxed(&t->cluster->keeper.page->handover));
	}
	if ((owns_keys || resigns) && has_heirs(t->cluster) && monotonic_ms() < l->until)
		return;
	if (owns_keys)
		log_info(
		    "shutting down without a handover: no other node took over this node's keys");
	else
		log_info("handed this node's keys over to other nodes; shutting down");
	l->done = true;
	(void)eventfd_write(l->fd, 1);
}
