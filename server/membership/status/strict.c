/* server/membership/status/strict.c: see strict.h. */
#include "server/membership/status/strict.h"

#include <stdio.h>
#include <stdlib.h>

#include "base/atomics.h"
#include "base/log.h"
#include "server/core/server.h"
#include "server/core/worker.h"
#include "server/membership/impl.h"
#include "server/membership/status/peer_view.h"
#include "server/membership/status/unsafe.h"
#include "server/settings/profile.h"
#include "server/settings/settings.h"

#define PEER_WAIT_MS 15000u /* for a peer to start, or to become ready */
#define FIRST_LOG_MS 5000u
#define LOG_AGAIN_MS 60000u

/* Times are monotonic_ms. */
struct strict {
	struct peer_viewer viewer;
	bool is_held_back; /* atomic */
	bool is_last_resort;
	uint64_t unserved_since; /* since when a majority has had no ready node; 0 = it has one */
	uint64_t logged_at;
};

bool
strict_init(struct membership_thread *t)
{
	if (!profile_is_strict() || thread_is_sidecar(t))
		return true;
	if ((t->strict = calloc(1, sizeof(*t->strict))) == NULL)
		return false;
	peer_viewer_init(&t->strict->viewer);
	t->strict->is_held_back = true;
	return true;
}

void
strict_fini(struct membership_thread *t)
{
	if (t->strict != NULL)
		peer_viewer_fini(&t->strict->viewer);
	free(t->strict);
	t->strict = NULL;
}

bool
strict_holds_back(const struct membership_thread *t)
{
	return t->strict != NULL && load_relaxed(&t->strict->is_held_back);
}

static uint64_t
uptime_ms(const struct membership_thread *t)
{
	return monotonic_ms() - t->known.begun;
}

/* ---------------------------------------------------------------- peers */

/* A peer that has an address and admits no link may run the real cluster, with other settings. */
static bool
may_be_second_cluster(const struct membership_thread *t, const struct peer_view *peers)
{
	const struct topology *top = t->cluster->topology;

	if (topology_epoch(top) > 1 || peers->has_serving)
		return false;
	for (unsigned i = 0; i < topology_count(top); i++) {
		const uint64_t id = topology_node(top, i)->id;

		if (known_is_unreachable(&t->known, id) || known_mismatch(&t->known, id) != NULL)
			return true;
	}
	return false;
}

static bool
is_in_majority(const struct membership_thread *t, const struct peer_view *peers)
{
	const struct cluster *cl = t->cluster;

	return peers->epoch != 0 && peers->answers + 1 > topology_count(cl->topology) / 2 &&
	    !cluster_lacks_quorum(cl) && !may_be_second_cluster(t, peers);
}

static bool
lacks_peers(
    const struct membership_thread *t, const struct peer_view *peers, struct health_report *r)
{
	const struct cluster *cl = t->cluster;
	const bool waits_for_all = uptime_ms(t) < PEER_WAIT_MS || !is_in_majority(t, peers);
	unsigned self;

	if (!topology_find_id(cl->topology, cl->node_id, &self))
		return health_found(r, HEALTH_STARTING, "it has yet to join the cluster");
	if (peers->epoch != topology_epoch(cl->topology) || dial_lacks_link(t))
		return health_found(r, HEALTH_STARTING, "the node is connecting to its peers");
	if (!waits_for_all)
		return false;
	if (!peers->has_all_primaries)
		return health_found(r, HEALTH_STARTING,
		    "it reaches %u of its %zu peers. If the others run, check DNS and the network, and "
		    "roll back any change of --profile or the ports. Otherwise start them",
		    peers->answers, topology_count(cl->topology) - 1);
	if (r->state == HEALTH_WAITING || votes_await_bootstrap(cl))
		return health_found(r, HEALTH_STARTING, "the cluster has yet to vote");
	return false;
}

/* ---------------------------------------------------------------- items */

bool
strict_refuses_keys(const struct membership_thread *t)
{
	struct peer_view peers;

	ASSERT(membership_thread_is_own(t));
	if (!strict_holds_back(t))
		return false;
	peers = peer_viewer_read(&t->strict->viewer);
	if (!unsafe_is_overfull(t->cluster->server, &peers))
		return false;
	if (!peers.has_all_primaries)
		return uptime_ms(t) < PEER_WAIT_MS;
	return unsafe_has_less_memory(t->cluster->server, &peers);
}

/* No resync can end with a primary that is down. */
static bool
has_items(const struct membership_thread *t, const struct peer_view *peers)
{
	const struct settle *s = &t->settle;

	if (!s->was_whole || s->state != SETTLE_DONE || settle_is_behind(t) ||
	    load_relaxed(&t->cluster->withheld))
		return false;
	return !peers->has_all_primaries || settle_has_caught_up(t);
}

/* Nobody gives such a node its keys back, so the next node would stop without a successor. */
static bool
is_drained_without_voters(const struct cluster *cl, struct health_report *r)
{
	struct slice name;
	unsigned self;

	if (votes_may_rule(cl) || !topology_find_id(cl->topology, cl->node_id, &self) ||
	    topology_node(cl->topology, self)->eligible)
		return false;
	name = topology_node_name(cl->topology, self);
	return health_found(r, HEALTH_STARTING,
	    "it is drained, and automatic failover is off. Run: ringctl failover --back %.*s",
	    (int)name.len, name.ptr);
}

/* ---------------------------------------------------------------- the verdict */

/* Peers hold this node's items too until it has its keys back, so its settings are judged last. */
static bool
find_obstacle(
    const struct membership_thread *t, const struct peer_view *peers, struct health_report *r)
{
	const struct cluster *cl = t->cluster;
	const char *shortfall = room_shortfall(cl, cl->topology);

	if (!health_is_ready(r->state) || lacks_peers(t, peers, r))
		return true;
	if (shortfall != NULL)
		return health_found(
		    r, HEALTH_INCOMPLETE, "it cannot store all of its items: %s", shortfall);
	if (strict_refuses_keys(t) && unsafe_find(cl->server, cl->topology, peers, r))
		return true;
	if (!has_items(t, peers))
		return health_found(r, HEALTH_STARTING,
		    "it does not have its items yet; ringctl status shows the progress");
	if (is_drained_without_voters(cl, r))
		return true;
	if (!unsafe_find(cl->server, cl->topology, peers, r))
		return false;
	return !t->settle.lost || health_found(r, HEALTH_STARTING, "it is waiting to fail back");
}

/* health.c logs the other states. */
static void
log_long_start(const struct membership_thread *t, const struct health_report *r)
{
	struct strict *s = t->strict;

	if (r->state != HEALTH_STARTING || uptime_ms(t) < FIRST_LOG_MS ||
	    (s->logged_at != 0 && monotonic_ms() - s->logged_at < LOG_AGAIN_MS))
		return;
	s->logged_at = monotonic_ms();
	log_notice("this node is not ready yet: %s", r->reason);
}

/* Whether most requests succeed at a node with the diagnosis STATE. */
static bool
can_serve(const struct membership_thread *t, enum health_state state)
{
	if (load_relaxed(&t->cluster->withheld))
		return false;
	return health_is_ready(state) || state == HEALTH_LINK_DOWN || state == HEALTH_INCOMPLETE ||
	    state == HEALTH_STATE_DIR;
}

/* A brief fault of its peers must not make a node ready that is held back. */
static bool
is_last_resort(const struct membership_thread *t, const struct peer_view *peers, bool is_candidate)
{
	struct strict *s = t->strict;
	const bool has_better_peer = s->is_held_back ? peers->has_serving : peers->has_healthy;

	if (!is_candidate || has_better_peer || !is_in_majority(t, peers)) {
		s->unserved_since = 0;
		return false;
	}
	if (s->unserved_since == 0)
		s->unserved_since = monotonic_ms();
	return !s->is_held_back || monotonic_ms() - s->unserved_since >= PEER_WAIT_MS;
}

void
strict_review(struct membership_thread *t, struct health_report *r)
{
	const enum health_state diagnosed = r->state;
	struct strict *s = t->strict;
	struct peer_view peers;
	bool has_fault, was_last_resort;

	ASSERT(membership_thread_is_own(t));
	if (s == NULL)
		return;
	peers = peer_viewer_read(&s->viewer);
	if (s->is_held_back) {
		store_relaxed(&s->is_held_back, find_obstacle(t, &peers, r));
		log_long_start(t, r);
	}
	has_fault = !health_is_ready(r->state);
	ASSERT(has_fault || !s->is_held_back);
	store_relaxed(&s->viewer.is_wanted, has_fault);

	was_last_resort = s->is_last_resort;
	s->is_last_resort = is_last_resort(t, &peers, has_fault && can_serve(t, diagnosed));
	if (s->is_last_resort && !was_last_resort)
		log_warn("no node is healthy, so this node reports that it is ready; its fault: %s",
		    r->reason);
	health_tolerate(t->cluster->server, s->is_last_resort ? r->state : HEALTH_OK);
}

/* ---------------------------------------------------------------- workers */

static struct strict *
strict_of(const struct worker *w)
{
	const struct membership_thread *t = w->server->cluster->thread;

	return t != NULL ? t->strict : NULL;
}

void
strict_worker_tick(struct worker *w)
{
	if (w->id == 0 && strict_of(w) != NULL)
		peer_viewer_tick(&strict_of(w)->viewer, w);
}

void
strict_worker_fini(struct worker *w)
{
	if (w->id == 0 && strict_of(w) != NULL)
		peer_viewer_stop(&strict_of(w)->viewer);
}

size_t
strict_write_figures(const struct worker *w, char *text, size_t size)
{
	const struct strict *s = strict_of(w);
	size_t len;

	if (s == NULL)
		return 0;
	len = (size_t)snprintf(text, size, "held_back %d\n", load_relaxed(&s->is_held_back));
	ASSERT(len < size);
	return len + unsafe_write_figures(w->server, w->cluster->topology, text + len, size - len);
}
