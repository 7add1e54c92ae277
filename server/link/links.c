/* server/link/links.c: all links of a worker: fits them to each new topology, watches over them every 20 ms, and
 * keeps the worker's time. */
#include <netinet/in.h>
#include <netinet/tcp.h>
#include <stdlib.h>
#include <string.h>
#include <sys/socket.h>
#include <xxhash.h>

#include "base/monotonic.h"
#include "server/core/clock.h"
#include "server/core/server.h"
#include "server/core/tls_conn.h"
#include "server/link/impl.h"
#include "server/settings/settings.h"

/* An incoming link on which nothing has come for so many peer timeouts is dead: the other node pings far more often. */
#define SILENCE_MAX 10u

/* A worker asks again for a connection that has not come after so many milliseconds: its last request may be lost. */
#define DIAL_AGAIN 1000u

/* A node that owes an answer is silent when nothing has come from it for so many milliseconds. */
#define SILENCE 100u

/* Where more than so many milliseconds lie between two ticks, answers may have come that the worker has not read yet. */
#define TICK_MAX 40u

/* The worker looks at the clock every 20 ms. Where more than so many milliseconds lie between two looks, the system
 * has not run it, and what is above them does not count. */
#define GAP_MAX 100u

/* A worker that did not run for so many milliseconds was paused. For as long again, it may still be
 * reading what its peers sent before they gave up on it. */
#define PAUSE_MS 1000u

/* ---------------------------------------------------------------- time */

uint64_t
link_time(struct worker *w, uint64_t clock)
{
	struct cluster_worker *cw = w->cluster;

	if (cw->clock != 0 && clock - cw->clock > GAP_MAX)
		cw->stalled += clock - cw->clock - GAP_MAX;
	if (cw->clock != 0 && clock - cw->clock > PAUSE_MS) {
		cw->resumed = clock - cw->stalled;
		/* Peers would take a clock that has missed its ticks for one that is set wrong. */
		store_clock_set(w->store, clock_catch_up(w->server->clock));
	}
	cw->clock = clock;
	return clock - cw->stalled;
}

uint64_t
link_now(struct worker *w)
{
	struct cluster_worker *cw = w->cluster;

	if (cw->now == 0)
		cw->now = link_time(w, monotonic_ms());
	return cw->now;
}

bool
link_worker_was_paused(struct worker *w, uint64_t *ago)
{
	const uint64_t now = link_now(w);

	*ago = now - w->cluster->resumed;
	return w->cluster->resumed != 0 && *ago < PAUSE_MS;
}

/* ---------------------------------------------------------------- links by node */

struct link *
link_to(struct worker *w, unsigned node)
{
	return node < TOPOLOGY_NODES_MAX ? w->cluster->links->nodes[node] : NULL;
}

struct link *
links_find(const struct link_set *set, uint64_t node_id)
{
	struct link *l;

	LIST_FOREACH(l, &set->outgoing, entry)
		if (l->node_id == node_id)
			return l;
	return NULL;
}

/* Closes the connection of L, if it has one, and frees L. */
static void
remove_link(struct link *l)
{
	struct worker *w = l->worker;

	if (l->conn != NULL) {
		struct conn *c = l->conn;

		conn_close(c, CONN_NORMAL);
		w->driver->close(c);
	}
	link_free(l);
}

/* Whether L can be removed: its node has left the topology, and no call is pending. */
static bool
has_left(const struct link *l)
{
	return l->leaving && (!link_up(l) || l->count == 0);
}

/* The node of L is silent and has failed over, so nobody need wait for its answers any longer. A
 * peer that is relayed, or has announced its drain, is up, and its answers may only be slow. */
static void
give_up(struct link *l)
{
	if (l->retired == 0 && !l->relayed && l->drains == 0)
		link_break(l, "the peer is not responding and has failed over");
}

/* Returns W's link to NODE. Makes it where there is none; has it connect anew where the node has moved. NULL where
 * memory is out. */
static struct link *
update_link(struct worker *w, const struct topology_node *node)
{
	uint64_t address = XXH3_64bits_withSeed(node->host.ptr, node->host.len, node->peer_port);
	struct link *l = links_find(w->cluster->links, node->id);

	if (l == NULL) {
		if ((l = link_new(w, node->id, true)) == NULL)
			return NULL;
		link_dial(l);
	} else if (l->address != address) {
		link_break(l, "the peer's address changed");
	} else if (!node->eligible && l->silent) {
		give_up(l);
	}
	if (node->eligible && topology_epoch(w->cluster->topology) > l->drains)
		l->drains = 0;
	if (node->eligible)
		l->failed = 0;
	else if (l->failed == 0)
		l->failed = link_up(l) ? link_now(w) : 1;
	l->address = address;
	l->leaving = false;
	return l;
}

/* Marks the links of nodes that have left the topology, and removes those that can go. */
static void
remove_left(struct cluster_worker *cw)
{
	struct link *l, *next;
	unsigned index;

	for (l = LIST_FIRST(&cw->links->outgoing); l != NULL; l = next) {
		next = LIST_NEXT(l, entry);
		l->leaving =
		    !topology_find_id(cw->topology, l->node_id, &index) || index == cw->self;
		if (has_left(l))
			remove_link(l);
	}
}

static struct link_set *
set_new(void)
{
	struct link_set *set = calloc(1, sizeof(*set));

	if (set != NULL)
		TAILQ_INIT(&set->dirty);
	return set;
}

/* With a single primary, the other eligible nodes are only its replicas. */
static void
note_role(struct link *l, const struct topology *t, unsigned node, bool is_first_topology)
{
	const bool is_primary = topology_is_single(t) ? topology_slot_primary(t, 0) == node
						      : topology_node(t, node)->eligible;

	if (is_primary && !l->is_primary && !is_first_topology)
		l->promoted = link_now(l->worker);
	l->is_primary = is_primary;
}

bool
links_update(struct worker *w)
{
	struct cluster_worker *cw = w->cluster;
	unsigned nodes = (unsigned)topology_count(cw->topology);
	const bool is_first_topology = cw->links == NULL;

	ASSERT(worker_is_own(w) && (cw->self < nodes || cw->self == CLUSTER_NOT_LISTED));
	if (cw->links == NULL && (cw->links = set_new()) == NULL)
		return false;
	memset(cw->links->nodes, 0, sizeof(cw->links->nodes));
	remove_left(cw);
	cw->links->incomplete = false;
	for (unsigned i = 0; i < nodes; i++) {
		if (i == cw->self)
			continue;
		cw->links->nodes[i] = update_link(w, topology_node(cw->topology, i));
		cw->links->incomplete |= cw->links->nodes[i] == NULL;
		if (cw->links->nodes[i] != NULL)
			note_role(cw->links->nodes[i], cw->topology, i, is_first_topology);
	}
	return !cw->links->incomplete;
}

void
links_tell_topology(struct worker *w)
{
	struct link *l;

	ASSERT(worker_is_own(w));
	LIST_FOREACH(l, &w->cluster->links->outgoing, entry)
		(void)link_write(l, FRAME_TOPOLOGY, 0, 0, topology_encode(w->cluster->topology));
}

void
links_offer_topology(struct worker *w, uint64_t epoch)
{
	char text[TOPOLOGY_TEXT_MAX];
	size_t len = history_copy(&w->cluster->cluster->history, epoch, text);
	struct link *l;

	ASSERT(worker_is_own(w));
	LIST_FOREACH(l, &w->cluster->links->outgoing, entry)
		if (len > 0 && link_up(l) && link_version(l) >= FRAME_VERSION_0_2)
			(void)link_write(l, FRAME_TOPOLOGY, 0, 0, slice_of(text, len));
}

void
links_tell_epoch(struct worker *w)
{
	struct link *l;

	ASSERT(worker_is_own(w));
	LIST_FOREACH(l, &w->cluster->links->outgoing, entry)
		(void)link_write(l, FRAME_PING, 0, 0, SLICE_LITERAL(""));
}

void
links_free(struct worker *w)
{
	struct link_set *set = w->cluster->links;

	if (set == NULL)
		return;
	while (!LIST_EMPTY(&set->outgoing))
		link_free(LIST_FIRST(&set->outgoing));
	ASSERT(LIST_EMPTY(&set->incoming));
	free(set);
	w->cluster->links = NULL;
}

/* ---------------------------------------------------------------- closing without errors */

/* A retired link waits for its pending calls for such a part of the peer timeout. */
#define RETIRE_PART 2u

static void
end_if_retired(struct link *l, uint64_t now)
{
	if (l->retired != 0 &&
	    (l->count == 0 ||
		now - l->retired > l->worker->server->settings->peer_timeout / RETIRE_PART))
		link_break(l, "the peer is exiting, or a better path to it is available");
}

void
link_retire(struct link *l)
{
	ASSERT(worker_is_own(l->worker) && l->outgoing);
	if (!link_up(l) || l->retired != 0)
		return;
	l->retired = link_now(l->worker);
	l->silent = true;
	end_if_retired(l, l->retired);
}

/* A topology does not show whether a node has failed or was drained. So a worker that has released
 * all its keys tells those who send it requests, with a PONG that has FRAME_HANDOVER. The voters may
 * count on the release only after a later turn (release_give). */
static void
announce_drain(struct link *l)
{
	const struct cluster_worker *cw = l->worker->cluster;
	const uint64_t epoch = topology_epoch(cw->topology);
	unsigned self;

	if (l->drains == epoch || l->role == HANDSHAKE_OPERATOR || !cluster_has_keys(cw) ||
	    !topology_find_id(cw->next, cw->cluster->node_id, &self) ||
	    topology_node(cw->next, self)->eligible)
		return;
	l->drains = epoch;
	(void)link_write(l, FRAME_PONG, FRAME_HANDOVER, 0, SLICE_LITERAL(""));
}

/* How many milliseconds an exiting node waits for a peer to close its link. */
#define CLOSE_WAIT 500u

/* A peer that does not know FRAME_CLOSING never does. Its link must be idle for this long. */
#define CLOSE_IDLE 50u

bool
links_announce_exit(struct worker *w, bool (*understands)(struct link *l))
{
	const uint64_t now = link_now(w);
	bool open = false;
	struct link *l;

	store_relaxed(&w->cluster->cluster->closing, true);
	LIST_FOREACH(l, &w->cluster->links->incoming, entry) {
		if (!link_up(l) || l->role == HANDSHAKE_OPERATOR)
			continue;
		if (l->retired == 0) {
			(void)link_write(l, FRAME_PONG, FRAME_CLOSING, 0, SLICE_LITERAL(""));
			l->retired = now;
		}
		open |= now - l->retired < CLOSE_WAIT &&
		    (l->role == HANDSHAKE_SIDECAR || understands(l) ||
			now - l->retired < CLOSE_IDLE || now - l->heard < CLOSE_IDLE);
	}
	return open;
}

/* ---------------------------------------------------------------- every 20 ms */

/* Returns after how many silent milliseconds the worker of L pings. An idle worker, which only
 * large clusters have, waits longer, but stays well below SILENCE_MAX. */
static uint64_t
ping_interval(const struct link *l, uint64_t timeout)
{
	return load_relaxed(&l->worker->cluster->idle) ? SILENCE_MAX * timeout / 2 : timeout / 2;
}

/* A restarted peer may have gone back to an earlier epoch, so only this connection counts. */
static bool
has_same_epoch(const struct link *l)
{
	return l->in.number > 0 && l->epoch_heard == topology_epoch(l->worker->cluster->topology);
}

bool
link_confirms_epoch(struct link *l)
{
	const uint64_t now = link_now(l->worker);

	ASSERT(worker_is_own(l->worker) && l->outgoing);
	if (!link_answers(l))
		return false;
	if (now - l->heard >= SILENCE / 2 && l->sounded <= l->heard) {
		l->sounded = now;
		(void)link_write(l, FRAME_PING, 0, 0, SLICE_LITERAL(""));
	}
	return has_same_epoch(l);
}

/* A node that redirects clients asks at each tick whether a peer has caught up. */
static bool
is_ping_due(const struct link *l, uint64_t now, uint64_t timeout)
{
	return now - l->heard > ping_interval(l, timeout) ||
	    (l->worker->server->settings->redis_cluster_port != 0 && !has_same_epoch(l));
}

/* Pings the other node of L where nothing has come for half a peer timeout; ends L where no sign of life follows.
 * Incoming links are not pinged: the other node does that. */
static void
watch(struct link *l, uint64_t now)
{
	const struct server *server = l->worker->server;
	uint64_t timeout = server->settings->peer_timeout;

	/* The first test spares each tick a cache miss for each link. */
	if (server->tls != NULL && tls_conn_is_revoked(l->conn)) {
		link_break(l, "the peer's certificate is revoked");
		return;
	}
	if (unlikely(l->version < FRAME_VERSION_0_5) && l->role == HANDSHAKE_PEER &&
	    l->version < cluster_oldest_version(server)) {
		link_break(l, "the peer's release cannot hold this node's data");
		return;
	}
	if (!l->outgoing) {
		if (now - l->heard > SILENCE_MAX * timeout)
			link_break(l, "idle timeout");
		return;
	}
	if (l->pinged != 0 && l->heard < l->pinged && now - l->pinged > timeout) {
		link_break(l, "the peer is not responding");
	} else if (is_ping_due(l, now, timeout) && (l->pinged == 0 || l->heard >= l->pinged)) {
		l->pinged = now;
		(void)link_write(l, FRAME_PING, 0, 0, SLICE_LITERAL(""));
	}
}

/* Notices that the other node of L is silent. It is pinged after half the time, because a healthy
 * node can owe an answer for long, for example to a `wait`. After a long pause between two ticks
 * the worker first reads what has come. */
static void
listen_to(struct link *l, uint64_t now)
{
	uint64_t owed = link_calls_wait(l, now), quiet = now - l->heard;
	uint64_t before = l->silence;

	if (l->sounded > l->heard && now - l->sounded > owed)
		owed = now - l->sounded;
	l->silence = owed < quiet ? owed : quiet;
	if (likely(l->silence < SILENCE / 2) || l->silent)
		return;
	if (!l->probed)
		(void)link_write(l, FRAME_PING, 0, 0, SLICE_LITERAL(""));
	l->probed = true;
	if (l->silence < SILENCE || (before < SILENCE && l->silence - before > TICK_MAX))
		return;
	l->silent = true;
	link_calls_silent(l);
	/* A crashed node fails over before it is silent, and its sockets stay open until the kernel has
	 * freed its memory. That takes seconds for a large node. Only voters are that fast. */
	if (l->failed != 0 && l->heard <= l->failed + TICK_MAX && l->worker->cluster->votes)
		give_up(l);
}

/* Whether the peer's kernel acknowledges what L sends, or has no room for it. */
static bool
reaches_kernel(const struct link *l)
{
	struct tcp_info info;
	socklen_t size = sizeof(info);

	return !l->relayed && getsockopt(l->conn->fd, IPPROTO_TCP, TCP_INFO, &info, &size) == 0 &&
	    info.tcpi_retransmits == 0 && info.tcpi_probes <= 1;
}

uint64_t
link_busy_at(const struct link *l)
{
	const struct keeper_page *page = l->worker->cluster->cluster->keeper.page;
	const uint64_t now = link_now(l->worker);
	const uint64_t quiet = now - l->heard, timeout = l->worker->server->settings->peer_timeout;
	uint64_t running, ago;

	if (page == NULL || !link_up(l) || quiet > SILENCE_MAX * timeout)
		return 0;
	running = keeper_time_of(page->running, l->node_id);
	ago = (answer_clock() - running) / 1000000;
	if (running == 0 || ago >= quiet || !reaches_kernel(l))
		return 0;
	return now - ago;
}

/* The timeouts of L count from the peer's last sign of progress. */
static void
excuse_busy_peer(struct link *l)
{
	const uint64_t busy_at = link_busy_at(l);

	if (busy_at == 0)
		return;
	link_calls_renew(l, busy_at);
	if (l->pinged > l->heard && l->pinged < busy_at)
		l->pinged = busy_at;
}

/* L is down. The cluster's thread is connecting already, unless the request for that was lost. */
static void
dial_again(struct link *l, uint64_t now)
{
	if (now - l->dialed < DIAL_AGAIN)
		return;
	l->dialed = now;
	link_dial(l);
}

/* Whether L is relayed although the direct path works again, or is an unresponsive direct link to a
 * peer that other workers already reach through a relay. A write sent on the latter would fail. */
static bool
takes_wrong_path(const struct link *l)
{
	if (likely(!l->relayed && l->heard >= l->pinged))
		return false;
	return l->relayed != cluster_relays_to(l->worker->cluster->cluster, l->node_id);
}

static void
tick_outgoing(struct link *l, uint64_t now)
{
	if (unlikely(has_left(l))) {
		remove_link(l);
	} else if (l->conn == NULL) {
		dial_again(l, now);
	} else {
		if (unlikely(l->silent || l->pinged > l->heard))
			excuse_busy_peer(l);
		link_calls_expire(l, now);
		if (takes_wrong_path(l))
			link_retire(l);
		end_if_retired(l, now);
		listen_to(l, now);
		watch(l, now);
	}
}

void
links_tick(struct worker *w)
{
	struct link_set *set = w->cluster->links;
	uint64_t now = link_now(w);
	struct link *l, *next;

	ASSERT(worker_is_own(w));
	if (unlikely(set->incomplete))
		(void)links_update(w);
	for (l = LIST_FIRST(&set->outgoing); l != NULL; l = next) {
		next = LIST_NEXT(l, entry);
		tick_outgoing(l, now);
	}
	LIST_FOREACH(l, &set->incoming, entry) {
		if (unlikely(w->cluster->next != NULL))
			announce_drain(l);
		if (l->conn != NULL)
			watch(l, now);
	}
}
