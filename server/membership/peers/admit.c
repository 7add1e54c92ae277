/* server/membership/peers/admit.c: what this node says of itself when it shakes hands, which nodes it admits, and what
 * follows: it learns what the other node knows, and gives the connection to a worker as a link. The same on both
 * sides of a connection.
 */
#include <netinet/tcp.h>
#include <stdlib.h>
#include <sys/socket.h>

#include "cluster/compat_state.h"
#include "server/core/server.h"
#include "server/core/worker.h"
#include "server/link/link.h"
#include "server/membership/epochs/release.h"
#include "server/membership/impl.h"
#include "server/membership/restart/recovery.h"
#include "server/membership/sidecar/attached.h"
#include "server/membership/status/discovery.h"
#include "server/pools/pools.h"
#include "server/settings/settings.h"

/* ---------------------------------------------------------------- before the handshake */

struct hello
admit_hello(const struct cluster *cl)
{
	struct hello hello = {
	    .node_id = cl->node_id,
	    .incarnation = cl->incarnation,
	    .epoch = topology_epoch(cl->topology),
	    .digest = topology_digest(cl->topology),
	    .version = store_seqno(cl->server->store),
	    .flushed = store_flushed(cl->server->store),
	    .role = cl->server->settings->sidecar ? HANDSHAKE_SIDECAR : HANDSHAKE_PEER,
	    .started = discovery_started(cl->discovery),
	    .identity = identity_of_node(cl),
	};

	topology_cluster_id(cl->topology, hello.cluster);
	return hello;
}

void
admit_socket(const struct membership_thread *t, int fd)
{
	int one = 1;
	unsigned timeout = t->cluster->server->settings->peer_timeout;

	if (timeout < 1000)
		timeout = 1000;
	(void)setsockopt(fd, IPPROTO_TCP, TCP_NODELAY, &one, sizeof(one));
	(void)setsockopt(fd, SOL_SOCKET, SO_KEEPALIVE, &one, sizeof(one));
	(void)setsockopt(fd, IPPROTO_TCP, TCP_USER_TIMEOUT, &timeout, sizeof(timeout));
}

/* ---------------------------------------------------------------- the decision */

uint32_t
accepted_version(const struct handshake *h, const struct hello *theirs)
{
	if (h->asks)
		return theirs->worker > h->version ? theirs->worker : h->version;
	/* A sidecar that searches for the cluster sends no incarnation. */
	if (!compat_is_signed(theirs->incarnation) && theirs->role != HANDSHAKE_SIDECAR)
		return h->version;
	return h->asker_accepts != 0 ? h->asker_accepts : FRAME_VERSION_REDIS;
}

/* The asker refuses, because only it knows whether it has reached the node that it lists. The
 * answerer learns from that refusal that another cluster counts it as a member. */
static enum refusal
judge_foreign(struct session *s, const struct hello *theirs)
{
	s->is_foreign = true;
	if (s->dial == NULL)
		return REFUSAL_NONE;
	return dial_peer(s->dial) == theirs->node_id ? REFUSAL_IDENTITY : REFUSAL_NODE;
}

/* Admits also a node that this node's topology does not list: it may have been taken out and not know. It gets the
 * topology over the link then, and goes on serving its clients by asking the nodes of that list. */
enum refusal
session_judge(void *context, const struct hello *theirs)
{
	struct session *s = context;
	const struct cluster *cl = s->thread->cluster;

	ASSERT(membership_thread_is_own(s->thread));
	if (theirs->role == HANDSHAKE_OPERATOR)
		return s->dial == NULL ? REFUSAL_NONE : REFUSAL_BYTES;
	if (cluster_uses_high_databases(cl->server) &&
	    accepted_version(&s->handshake, theirs) < FRAME_VERSION_0_5)
		return REFUSAL_PROTOCOL;
	if (topology_needs_0_6(cl->topology) &&
	    accepted_version(&s->handshake, theirs) < FRAME_VERSION_0_6)
		return REFUSAL_PROTOCOL;
	if (theirs->role == HANDSHAKE_SIDECAR && s->dial == NULL)
		return attached_judge(cl, s->fd);
	if (theirs->role != HANDSHAKE_PEER)
		return REFUSAL_BYTES;
	if (s->dial != NULL && thread_is_sidecar(s->thread))
		return s->dial->node_id == theirs->node_id ? REFUSAL_NONE : REFUSAL_NODE;
	if (theirs->node_id == cl->node_id)
		return REFUSAL_SELF;
	if (identity_is_foreign(cl, &theirs->identity))
		return judge_foreign(s, theirs);
	/* An earlier release cannot read this topology, and would go on with its own ring. */
	if (ring_kind_base(topology_kind(cl->topology)) == RING_SLOTS &&
	    accepted_version(&s->handshake, theirs) < FRAME_VERSION_0_4)
		return REFUSAL_RING;
	/* See compat.h. Older releases have a text for this refusal, and none for a new one. */
	if (accepted_version(&s->handshake, theirs) < (pools_need_0_4(cl->server->pools)
							      ? FRAME_VERSION_0_4
							      : cluster_oldest_version(cl->server)))
		return REFUSAL_PROTOCOL;
	if (pools_need_0_5(cl->server->pools) &&
	    accepted_version(&s->handshake, theirs) < FRAME_VERSION_0_5)
		return REFUSAL_PROTOCOL;
	if (theirs->epoch == topology_epoch(cl->topology) &&
	    theirs->digest != topology_digest(cl->topology))
		return REFUSAL_RING;
	/* It would own keys by an older list for ever: see replace.h. */
	if (s->handshake.version < FRAME_VERSION_0_2 && !topology_is_plain(cl->topology))
		return REFUSAL_RING;
	if (s->dial != NULL && dial_peer(s->dial) != theirs->node_id)
		return REFUSAL_NODE;
	return REFUSAL_NONE;
}

/* ---------------------------------------------------------------- after the handshake */

static void
learn_flush(struct cluster *cl, uint64_t flushed)
{
	struct grant_barrier barrier;

	if (flushed <= store_flushed(cl->server->store) || flushed > STORE_SEQNO_MAX)
		return;
	barrier = release_copies(cl);
	store_flush_seqno(cl->server->store, flushed, STORE_FROM_PEER);
	grant_barrier_end(cl, &barrier);
}

/* The other node has proved that it is one of the cluster: this one takes over what it knows of versions, flushes and
 * epochs. */
static void
learn(struct membership_thread *t, const struct session *s)
{
	const struct hello *theirs = &s->handshake.theirs;
	struct store *store = t->cluster->server->store;

	if (theirs->role != HANDSHAKE_PEER)
		return;
	identity_on_peer(t, &theirs->identity);
	store_seqno_raise(
	    store, theirs->version < STORE_SEQNO_MAX ? theirs->version : STORE_SEQNO_MAX);
	learn_flush(t->cluster, theirs->flushed);
	if (theirs->epoch == 1)
		recovery_on_new_peer(t);
	discovery_learn(t, s);
	join_on_node(t, theirs);
	known_epoch(&t->known, theirs->epoch);
	if (known_is_failing(&t->known, theirs->node_id))
		dial_node_at_once(t, theirs->node_id);
	known_outcome(&t->known, theirs->node_id, s, REFUSAL_NONE);
	known_told(&t->known, theirs->node_id, theirs->epoch);
	compat_review(t);
	thread_note_met(t);
}

/* Returns the number of the worker that serves the link which S becomes. One worker of another node always gets the
 * same worker here, so that this one sees when a new link replaces an old one. */
static uint32_t
worker_for(struct membership_thread *t, const struct session *s)
{
	const struct hello *theirs = &s->handshake.theirs;
	uint32_t workers = t->cluster->server->worker_count;

	if (s->dial != NULL)
		return s->dial->worker;
	if (theirs->role == HANDSHAKE_OPERATOR)
		return t->next_worker++ % workers;
	return (uint32_t)((theirs->node_id + theirs->worker) % workers);
}

/* Whether the other end is the keeper of its node. */
static bool
is_for_keeper(const struct session *s)
{
	return s->handshake.theirs.role == HANDSHAKE_PEER &&
	    (s->dial != NULL ? s->dial->worker : s->handshake.theirs.worker) == KEEPER_WORKER;
}

static bool
hand_over(struct membership_thread *t, struct session *s)
{
	const struct handshake *h = &s->handshake;
	struct server *server = t->cluster->server;
	struct link_start *start = malloc(sizeof(*start));
	uint32_t worker = worker_for(t, s);

	ASSERT(worker < server->worker_count);
	if (start == NULL)
		return false;
	*start = (struct link_start){
	    .fd = s->fd,
	    .outgoing = s->dial != NULL,
	    .relayed = s->dial != NULL && s->dial->via != 0,
	    .node_id = h->theirs.node_id,
	    .incarnation = h->theirs.incarnation,
	    .role = h->theirs.role,
	    .worker = h->theirs.worker,
	    .key_out = h->key_out,
	    .key_in = h->key_in,
	    .version = accepted_version(h, &h->theirs),
	    .ssl = s->ssl,
	};
	/* The worker may close the socket before worker_hand_over_link returns: this thread's events on it end first. */
	session_stop(s);
	if (worker_hand_over_link(server->workers[worker], s->fd, start)) {
		s->ssl = NULL;
		return true;
	}
	free(start);
	return false;
}

bool
admit(struct membership_thread *t, struct session *s)
{
	ASSERT(membership_thread_is_own(t) && s->handshake.state == HANDSHAKE_DONE);
	/* This node may have become bound during the handshake. */
	if (s->is_foreign || identity_is_foreign(t->cluster, &s->handshake.theirs.identity))
		return false;
	if (tunnel_is_requested(s))
		return tunnel_open(t, s);
	locator_on_session(t, s);
	if (thread_is_sidecar(t))
		known_outcome(&t->known, s->handshake.theirs.node_id, s, REFUSAL_NONE);
	else
		learn(t, s);
	if (!is_for_keeper(s))
		return hand_over(t, s);
	session_stop(s);
	s->passed = keeper_certs_hand_over(t, s);
	return s->passed;
}
