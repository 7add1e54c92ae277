/* server/replicate/attach.c: see attach.h. Only this file and wait.c know the server's workers and
 * links; the rest of replication sees them through replicate.h. */
#include "server/replicate/attach.h"

#include <sys/param.h>
#include <sys/random.h>
#include <time.h>

#include "base/assert.h"
#include "base/log.h"
#include "base/monotonic.h"
#include "cluster/agreement/complete.h"
#include "cluster/agreement/stale.h"
#include "cluster/arcs.h"
#include "server/core/clock.h"
#include "server/core/durable.h"
#include "server/core/worker.h"
#include "server/link/cluster.h"
#include "server/link/link.h"
#include "server/replicate/level.h"
#include "server/replicate/position_table.h"
#include "server/replicate/replicate.h"
#include "server/replicate/reserve.h"
#include "server/replicate/state.h"
#include "server/replicate/stream.h"
#include "server/replicate/trace.h"
#include "server/replicate/wait.h"
#include "server/settings/peak_memory.h"
#include "server/settings/settings.h"
#include "slab/headroom/memory_ceiling.h"

/* A frame of edits with this size is usually a slice of a copy or of a large group. */
#define LONG_FRAME ((size_t)16 << 10)

/* ---------------------------------------------------------------- what replicate.h wants */

static char *
transport_frame(void *link, size_t body_max)
{
	return link_frame(link, body_max);
}

static void
transport_frame_end(void *link, enum frame_type type, uint8_t flags, uint64_t id, const char *end)
{
	const struct replica_session *session = *link_session(link);

	link_frame_end(link, type, flags, id, end);
	if (type == FRAME_REPLICATE && session != NULL)
		link_replication_sent(link, session->stream.framed + session->sender.messages);
}

static size_t
transport_unsent(const void *link)
{
	return link_unsent(link);
}

/* Asked of clients here, or by other nodes for theirs. */
static uint64_t
transport_requests(void)
{
	if (worker_running == NULL) /* a test plays the worker */
		return 0;
	return counters_requests(&worker_running->counters);
}

static void
transport_wake(void *context, unsigned id)
{
	worker_wake(((const struct cluster *)context)->server->workers[id]);
}

static void
transport_pause(uint32_t us)
{
	if (worker_running != NULL)
		(void)nanosleep(&(struct timespec){.tv_nsec = us * 1000L}, NULL);
}

static void
transport_fail(void *link)
{
	link_break(link, "out of memory for replication");
}

static uint64_t
unix_us(void)
{
	return clock_read_ns(CLOCK_REALTIME) / 1000;
}

static const struct replicate_transport transport = {transport_frame, transport_frame_end,
    transport_unsent, monotonic_us, unix_us, transport_requests, transport_wake, transport_pause,
    transport_fail};

static uint64_t
disk_position(void *link)
{
	return commit_position(link_worker(link));
}

static bool
disk_is_synced(void *link, uint64_t position)
{
	return commit_is_synced(link_worker(link), position);
}

static const struct replicate_disk disk = {disk_position, disk_is_synced};

static bool
serves(void *link)
{
	const struct cluster_worker *cw = link_worker(link)->cluster;

	return load_acquire(&cw->cluster->settled) && cw->standing == CLUSTER_ANSWERS;
}

static unsigned
holders(const void *topology, uint32_t point, uint16_t *to, unsigned want)
{
	(void)want; /* a range whose holders are all ineligible has more than usual */
	return topology_holders(topology, point, to, TOPOLOGY_HOLDERS_MAX);
}

static bool
drained(const void *topology, unsigned node)
{
	return !topology_node(topology, node)->eligible;
}

static bool
stale(const void *ownership, uint32_t point, uint64_t seqno)
{
	return stale_ownership_covers(ownership, point, seqno);
}

/* ---------------------------------------------------------------- the process */

bool
replicate_start(struct cluster *cl)
{
	const struct server *server = cl->server;
	struct replicate_options options = {.store = server->store,
	    .transport = &transport,
	    .context = cl,
	    .flash = server->flash,
	    .disk = commit_is_on(server) ? &disk : NULL,
	    .backlog = server->settings->replication_backlog,
	    .refill_rate = server->settings->refill_rate,
	    .workers = server->settings->threads,
	    .wall_clock = load_relaxed(&server->clock->wall_zero),
	    .resync_interval = server->settings->resync_interval * UINT64_C(1000000),
	    .loaded_version = cl->loaded_version,
	    .min_replicas = server->settings->min_replicas,
	    .required_replicas =
		MAX(server->settings->min_replicas, server->settings->sync_replicas),
	    .holds_writes = server->settings->sync == JOURNAL_SYNC_ALWAYS ||
		server->settings->sync_replicas > 0,
	    .durable = server->settings->durable};

	ASSERT(getrandom(&options.seed, sizeof(options.seed), 0) == (ssize_t)sizeof(options.seed));
	cl->replicate = replicate_new(&options);
	if (cl->replicate == NULL)
		return false;
	cl->replicate->serves = serves;
	/* A cache can be full for good, and its default ceiling may leave no room above -m. If a
	 * shortfall kept such a node from failing back, no rolling restart would end. */
	cl->replicate->may_stay_full = peak_memory_is_plain_cache(server->settings);
	return true;
}

void
replicate_stop(struct cluster *cl)
{
	if (cl->replicate != NULL)
		position_table_free(cl->replicate);
	replicate_free(&cl->replicate);
}

/* ---------------------------------------------------------------- workers */

/* False also while it is not known yet who decides. */
static bool
serves_without_voters(const struct worker *w)
{
	const struct keeper_page *page = w->cluster->cluster->keeper.page;
	const uint32_t rule = page != NULL ? load_relaxed(&page->rule) : KEEPER_NONE;

	return rule == KEEPER_NONE || rule == KEEPER_LISTS;
}

static bool
can_replace_another(const struct topology *t)
{
	return topology_replaced(t) < TOPOLOGY_REPLACED_MAX &&
	    topology_replaced(t) + topology_options(t)->replicas + 1 < topology_members(t);
}

static void
add_follower(struct replicate_placement *p, unsigned node, uint32_t point)
{
	const struct holder_place place = holder_place_of(p->topology, point, p->ids[node]);

	if (!p->is_follower[node] || place.rank < p->lowest_rank[node])
		p->lowest_rank[node] = (uint8_t)place.rank;
	p->is_regular[node] |= place.is_regular;
	p->is_follower[node] = true;
}

static void
find_followers(struct replicate_placement *p, const struct topology *t)
{
	struct arcs arcs = arcs_of(t, t);
	unsigned primaries = 0;

	for (unsigned i = 0; i < p->count; i++)
		primaries += !drained(t, i) && !topology_node(t, i)->witness;
	while (arcs_next(&arcs)) {
		uint16_t nodes[TOPOLOGY_HOLDERS_MAX];
		const unsigned n = holders(t, (uint32_t)arcs.begin, nodes, TOPOLOGY_HOLDERS_MAX);
		bool has_any = false;

		if (n == 0 || nodes[0] != p->self)
			continue;
		for (unsigned i = 1; i < n; i++) {
			if (drained(t, nodes[i]))
				continue;
			add_follower(p, nodes[i], (uint32_t)arcs.begin);
			has_any = true;
		}
		p->lacks_follower |= !has_any && p->copies > 0;
	}
	p->may_be_alone = DURABLE_TOPOLOGY(MAY_BE_ALONE, t) && p->lacks_follower &&
	    (primaries == 1 || topology_awaited(t) > 0 || !can_replace_another(t));
}

void
replicate_on_topology(struct worker *w)
{
	const struct cluster_worker *cw = w->cluster;
	const struct topology *t = cw->topology;
	const struct unchanged *unchanged = &cw->cluster->unchanged;
	uint64_t ids[TOPOLOGY_NODES_MAX];
	bool last[TOPOLOGY_NODES_MAX], some_last = false;
	struct replicate_placement placement = {.topology = t,
	    .context = t,
	    .holders = holders,
	    .is_drained = drained,
	    .epoch = w->server->settings->sidecar ? 1 : topology_epoch(t), /* it must not go back */
	    .kind = topology_kind(t),
	    .count = (unsigned)topology_count(t),
	    .self = cw->self,
	    .copies = topology_options(t)->replicas < topology_members(t)
		? topology_options(t)->replicas
		: topology_members(t) - 1,
	    .replaced = topology_stand_ins(t),
	    .for_pins = topology_stand_ins(t) - topology_replaced(t),
	    .durable = topology_is_durable(t),
	    .ids = ids,
	    .shared_since = unchanged->epoch == topology_epoch(t) ? unchanged->shared : NULL,
	    .own_since = unchanged->own,
	    .held_since = unchanged->held,
	    .stale = cw->stale,
	    .is_stale = stale};

	ASSERT(worker_is_own(w) && placement.count <= TOPOLOGY_NODES_MAX);
	for (unsigned i = 0; i < placement.count; i++) {
		const struct topology_node *node = topology_node(t, i);

		ids[i] = node->id;
		/* Voters promote an eligible node in its place on the ring, replaced or not. */
		last[i] = !node->eligible || (node->replaced && serves_without_voters(w));
		some_last |= last[i];
	}
	placement.last = some_last ? last : NULL;
	/* With a Redis profile, a refused pop waits for the followers (prospect.h). */
	if (DURABLE_OPTION(FOLLOWERS, w->server->settings) || DURABLE_TOPOLOGY(FOLLOWERS, t) ||
	    settings_replace_redis(w->server->settings))
		find_followers(&placement, t);
	replicate_set_placement(cw->replicate, &placement);
}

static void
on_acked(void *context)
{
	struct worker *w = context;

	w->cluster->acked = true;
	wait_check_all(w);
}

bool
replicate_worker_start(struct worker *w)
{
	w->cluster->replicate = replicate_worker_new(w->cluster->cluster->replicate, w->id);
	if (w->cluster->replicate == NULL)
		return false;
	replicate_notify_acked(w->cluster->replicate, on_acked, w);
	replicate_on_topology(w);
	return true;
}

void
replicate_worker_stop(struct worker *w)
{
	if (w->cluster->replicate != NULL)
		level_stop(w->cluster->replicate);
	replicate_worker_free(&w->cluster->replicate);
}

void
replicate_on_turn_begin(struct worker *w)
{
	ASSERT(worker_is_own(w));
	replicate_worker_enter(w->cluster->replicate);
}

/* Not the writes that --minority=serve accepts: they lose against those of the majority. */
static void
note_if_alone(struct worker *w)
{
	if (unlikely(load_relaxed(&w->cluster->cluster->alone)) && serves_without_voters(w))
		replicate_note_alone(w->cluster->replicate);
}

void
replicate_on_release(struct worker *w)
{
	note_if_alone(w);
	replicate_publish_lag(w->cluster->replicate);
}

bool
replicate_on_turn_end(struct worker *w)
{
	bool more;

	ASSERT(worker_is_own(w));
	if (unlikely(load_relaxed(&w->stopping) || w->cluster->next != NULL))
		replicate_hurry(w->cluster->replicate);
	note_if_alone(w);
	more = replicate_turn_end(w->cluster->replicate);
	if (unlikely(w->server->journal != NULL))
		level_turn_end(w->cluster->replicate, w->server->journal);
	return more;
}

static void
warn_of_small_peer(const struct cluster_worker *cw)
{
	struct slice name;
	uint64_t id;
	unsigned i;

	if (!replicate_take_small_peer(cw->replicate, &id) ||
	    !topology_find_id(cw->topology, id, &i))
		return;
	name = topology_node_name(cw->topology, i);
	log_warn(
	    "node %.*s has too little memory: it evicts replicas of this node's items, which a "
	    "failover would lose; raise its -m, or give it fewer keys with `ringctl nodes weight`",
	    (int)name.len, name.ptr);
}

void
replicate_on_tick(struct worker *w)
{
	(void)replicate_tick(w->cluster->replicate);
	w->checks_room = reserve_is_scarce(w->cluster->replicate);
	wait_check_all(w);
	replicate_ask_status(w);
	warn_of_small_peer(w->cluster);
}

/* ---------------------------------------------------------------- links */

void
replicate_on_link_up(struct link *l)
{
	struct worker *w = link_worker(l);
	struct replica_session **session = link_session(l);
	uint64_t node_id = link_node_id(l);
	unsigned node;

	ASSERT(*session == NULL && worker_is_own(w));
	if (link_role(l) != HANDSHAKE_PEER)
		return;
	if (topology_find_id(w->cluster->topology, node_id, &node))
		trace_name_peer(w->cluster->cluster->replicate, node_id,
		    topology_node(w->cluster->topology, node)->name);
	else
		node = CLUSTER_NOT_LISTED;
	*session = replica_session_up(
	    w->cluster->replicate, l, node, node_id, link_incarnation(l), link_outgoing(l));
	if (*session == NULL)
		transport_fail(l);
	else if (link_version(l) < FRAME_VERSION_0_2)
		replica_session_compares_always(*session);
	if (*session != NULL) {
		(*session)->is_before_0_4 = link_version(l) < FRAME_VERSION_0_4;
		(*session)->is_before_0_5 = link_version(l) < FRAME_VERSION_0_5;
		(*session)->is_before_0_6 = link_version(l) < FRAME_VERSION_0_6;
		credit_offer(*session);
	}
	position_table_on_link_up(l);
	replicate_ask_status(w);
}

void
replicate_on_link_down(struct link *l)
{
	struct replica_session **session = link_session(l);

	ASSERT(worker_is_own(link_worker(l)));
	wait_link_down(l);
	replicate_status_link_down(l);
	if (*session == NULL)
		return;
	replica_session_down(*session);
	*session = NULL;
}

bool
replicate_on_frame(struct link *l, const struct frame *frame)
{
	struct replica_session *session = *link_session(l);

	if (frame->body.len >= LONG_FRAME && (frame->flags & DATA_EDITS))
		link_worker(l)->yield.is_due = true;
	if (session == NULL || !replica_session_receive(session, frame))
		return false;
	/* The stream's ACKED also passes entries that were not for this peer. */
	if (frame->type == FRAME_ACK)
		link_replication_acked(l,
		    MIN(session->stream.acked, session->stream.framed) + session->sender.received);
	return true;
}
