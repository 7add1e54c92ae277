/* server/forward/readers.c: see readers.h. */
#include "server/forward/readers.h"

#include "base/assert.h"
#include "cluster/agreement/map.h"
#include "cluster/topology.h"
#include "server/core/worker.h"
#include "server/forward/impl.h"
#include "server/forward/order.h"
#include "server/forward/request.h"
#include "server/forward/route.h"
#include "server/forward/unavailable.h"
#include "server/link/cluster.h"
#include "server/link/link.h"
#include "server/replicate/attach.h"
#include "server/replicate/replicate.h"
#include "server/replicate/shortfall.h"
#include "server/settings/settings.h"

/* A replica that keeps up has a write within this many milliseconds. */
#define REPLICATED_MS 40u

static int
with_right(unsigned node, enum reader_right right)
{
	return (int)(node | (unsigned)right << READER_SHIFT);
}

/* Whether this node may answer for keys of its own: others may own them otherwise, and have newer items. */
static bool
may_answer(const struct worker *w)
{
	return likely(w->cluster->standing != CLUSTER_WAITS);
}

/* Whether keepers have a say in who answers. A minority that answers reads by --minority=readonly has no one to ask: then any copy is
 * good enough. */
static bool
is_voted(const struct worker *w)
{
	return (w->cluster->votes && w->cluster->standing != CLUSTER_READS) ||
	    unavailable_is_error(w);
}

/* Whether NODE answers, or has been silent for less than a lease. */
static bool
is_reached(struct worker *w, unsigned node)
{
	const struct link *l = link_to(w, node);

	return l != NULL && link_up(l) &&
	    (link_answers(l) || link_now(w) - link_heard(l) < w->cluster->cluster->lease / 1000000);
}

/* Whether this node reaches no majority of the nodes. */
static bool
lacks_quorum(struct worker *w)
{
	unsigned nodes = (unsigned)topology_count(w->cluster->topology), reached = 1;

	for (unsigned i = 0; i < nodes; i++)
		reached += is_reached(w, i);
	return 2 * reached <= nodes;
}

/* Whether this node has every confirmed write of PRIMARY. Its lease shows that it has not been
 * voted out. */
static bool
is_complete(struct worker *w, unsigned primary)
{
	const struct cluster_worker *cw = w->cluster;
	const struct topology_node *node = topology_node(cw->topology, primary);

	return cw->standing == CLUSTER_ANSWERS && cluster_has_keys(cw) && !node->awaited &&
	    replicate_has_resynced(cw->replicate, primary) &&
	    replicate_learner_rank(cw->cluster->replicate, node->id) == 0;
}

bool
reader_trusts(struct worker *w, unsigned primary)
{
	const struct cluster_worker *cw = w->cluster;

	if (!replicate_is_current(cw->replicate, primary))
		return false;
	/* The primary continues to write, and no longer replicates to this node. */
	if (primary != cw->self && load_relaxed(&cw->cluster->closing))
		return false;
	if (primary != cw->self && unavailable_is_error(w))
		return is_complete(w, primary) && replicate_is_fresh(w, primary);
	/* A firewall or a proxy can make a primary that is writing look stopped. */
	if (primary != cw->self && !cw->votes && w->server->settings->minority == MINORITY_REFUSE)
		return replicate_is_reported_fresh(w, primary);
	if (primary == cw->self || cw->standing == CLUSTER_READS || replicate_is_fresh(w, primary))
		return true;
	if (cw->votes)
		return false;
	return w->server->settings->read_replicas || replicate_has_exited(w, primary) ||
	    lacks_quorum(w);
}

static uint32_t
point_of(const struct worker *w, const struct store_key *key)
{
	return topology_point(w->cluster->topology, slice_of(key->data, key->len));
}

static bool
trusts_key(struct worker *w, unsigned primary, const struct store_key *key)
{
	return reader_trusts(w, primary) &&
	    !(replicate_has_holds(w, primary) && replicate_is_held(w, primary, point_of(w, key)));
}

/* Whether an item of KEY that this node has is recent enough to be served. */
static bool
is_recent(struct worker *w, const struct store_key *key)
{
	uint16_t holders[TOPOLOGY_HOLDERS_MAX];

	return replicate_holders(w->cluster->replicate, key, holders) == 0 ||
	    trusts_key(w, holders[0], key);
}

/* Whether this node is a holder of KEY that has the items of its range. */
static bool
has_range(struct worker *w, const struct store_key *key)
{
	return replicate_has_copy(w->cluster->replicate, key) ||
	    filled_state(w, point_of(w, key)) == FILLED_KEPT;
}

bool
reader_has_copy(struct worker *w, const struct store_key *key)
{
	return has_range(w, key) && is_recent(w, key);
}

/* No other node can answer for KEY, so this one does. If its item may be stale, the read must miss.
 * The item itself stays, since a failover may need it. With voters, reads_as_replica has just
 * accepted this read, and a second look at the clock could only turn the hit into a miss. */
static void
hide_if_stale(struct worker *w, struct store_key *key)
{
	if (is_voted(w) || is_recent(w, key))
		return;
	counter_add(w, stale_replica_misses, 1);
	store_key_hide(key);
}

/* Whether this node has copied the range of POINT from PRIMARY. A resync ends even if there was no
 * room, and reads would then miss items that the primary returns with. */
static bool
has_copied(struct worker *w, uint32_t point, unsigned primary)
{
	const struct cluster_worker *cw = w->cluster;
	const uint64_t id = topology_node(cw->topology, primary)->id;

	return (replicate_has_resynced(cw->replicate, primary) ||
		   filled_state(w, point) != FILLED_NOT) &&
	    shortfall_of(cw->cluster->replicate, id, false) == SHORTFALL_NONE;
}

/* Whether this node, as the first replica, may answer reads at POINT, which has these ROLES. */
static bool
reads_as_replica(struct worker *w, uint32_t point, struct map_roles roles)
{
	const struct cluster_worker *cw = w->cluster;

	return roles.copy != MAP_NOBODY && roles.copy == cw->self && may_answer(w) &&
	    reader_trusts(w, roles.owner) && !replicate_is_held(w, roles.owner, point) &&
	    cluster_role(cw, point, has_copied(w, point, roles.owner)) != SERVE_NOTHING;
}

/* Whether OWNER may still be writing, two leases after this node last heard it. Only the link from
 * here may be dead, and then the replica stays fresh but is always a moment behind. */
static bool
is_long_unheard(struct worker *w, int owner)
{
	const struct link *l = link_to(w, (unsigned)owner);

	return l != NULL &&
	    link_now(w) - link_heard(l) >= 2 * w->cluster->cluster->lease / 1000000 &&
	    !replicate_has_exited(w, (unsigned)owner);
}

/* Who answers for OWNER with automatic failover: the first replica of KEY, if it is available.
 * Other replicas may lack waited writes. */
static int
successor(struct worker *w, const struct store_key *key, int owner)
{
	const uint32_t point = point_of(w, key);
	const struct map_roles roles = map_roles_of(w->cluster->topology, point);

	if (reads_as_replica(w, point, roles))
		return ROUTE_LOCAL;
	if (!link_node_answers(w, roles.copy) || is_long_unheard(w, owner) ||
	    topology_node(w->cluster->topology, roles.owner)->awaited)
		return owner;
	return with_right(roles.copy, READER_COPIES);
}

/* Whether OWNER has answered on a retired link so recently that its replicas may lack that write. If
 * a relay ends, OWNER is up, and its links to its replicas may be reconnecting too. */
static bool
is_just_retired(struct worker *w, int owner)
{
	const struct link *l = link_to(w, (unsigned)owner);

	return l != NULL && link_was_retired(l) &&
	    (link_leaves_relay(l) || link_now(w) - link_heard(l) < REPLICATED_MS);
}

static bool
is_stalled(struct worker *w, int node)
{
	const struct link *l = link_to(w, (unsigned)node);

	return l != NULL && link_up(l) && !link_answers(l);
}

bool
reader_is_handing_over(struct worker *w)
{
	const struct cluster_worker *cw = w->cluster;

	return cw->given && cw->standing == CLUSTER_ANSWERS &&
	    link_now(w) - cw->forward->released_at < cw->cluster->lease / 1000000;
}

/* Whether a read waits for OWNER although a replica could answer. A Redis application expects to
 * read its writes on all its connections, and a replica may lack the last ones. If no failover will
 * end the wait, it lasts until OWNER has exited or has been silent for --peer-timeout. */
static bool
needs_primary(struct worker *w, int owner, bool late)
{
	const struct settings *s = w->server->settings;
	const struct link *l = link_to(w, (unsigned)owner);

	if (!settings_replace_redis(s) || s->read_replicas)
		return false;
	if (is_voted(w))
		return true;
	if (late || l == NULL || link_answers(l) || replicate_has_exited(w, (unsigned)owner))
		return false;
	return link_now(w) - link_heard(l) < s->peer_timeout;
}

/* The next holder of KEY in place of OWNER, which is away or refuses. REFUSALS of them have refused already. OWNER where there
 * is none. */
static int
next_holder(struct worker *w, const struct store_key *key, int owner, unsigned refusals, bool late)
{
	uint16_t holders[TOPOLOGY_HOLDERS_MAX];
	unsigned n = replicate_holders(w->cluster->replicate, key, holders);
	int last_resort = owner;

	if (is_just_retired(w, owner) || needs_primary(w, owner, late))
		return owner;
	if ((unsigned)owner >= TOPOLOGY_NODES_MAX && reader_is_handing_over(w))
		return owner;
	if (is_voted(w))
		return successor(w, key, owner);
	for (unsigned i = 0; i < n; i++) {
		bool here = holders[i] == w->cluster->self;

		if (here && !may_answer(w))
			continue;
		if (here && reader_has_copy(w, key))
			return ROUTE_LOCAL;
		if (!here &&
		    (holders[i] == owner || !link_node_answers(w, holders[i]) ||
			link_version(link_to(w, holders[i])) < FRAME_VERSION_0_2))
			continue;
		if (!here && refusals-- == 0)
			return with_right(holders[i], READER_COPIES);
		if (last_resort == owner)
			last_resort = here ? ROUTE_LOCAL : with_right(holders[i], READER_ALL);
	}
	/* The last resort is likely to miss, and most stalls end before the read's deadline. */
	if (!late && is_stalled(w, owner))
		return owner;
	return last_resort;
}

/* Whether OWNER has not answered a write yet that is in the list of its connection from F on. */
static bool
awaits_write(const struct forward *f, int owner)
{
	for (; f != NULL; f = LIST_NEXT(f, entry))
		if (!f->reads && f->node == owner)
			return true;
	return false;
}

/* Whether there has been no link to NODE for so long that nobody waits for it. */
static bool
is_lost(struct worker *w, int node)
{
	const struct link *l = link_to(w, (unsigned)node);

	return may_answer(w) && !is_voted(w) && (l == NULL || !link_up(l)) &&
	    forward_node_timed_out(w, (unsigned)node);
}

/* Without voters, a node that has only just become a holder of KEY is tried too, as a last resort.
 * It leaves the read to a primary that is up. */
static bool
awaits_copy(struct worker *w, const struct store_key *key, unsigned primary)
{
	return !w->cluster->votes && link_node_answers(w, primary) && !has_range(w, key);
}

/* Whether this node, the last that could answer for KEY, leaves the read to the primary after all:
 * its own item may be stale or missing, and the primary is up or may be reached in a moment. */
static bool
awaits_primary(struct worker *w, const struct store_key *key)
{
	uint16_t holders[TOPOLOGY_HOLDERS_MAX];
	const struct link *l;

	if (replicate_holders(w->cluster->replicate, key, holders) == 0 ||
	    (trusts_key(w, holders[0], key) && !awaits_copy(w, key, holders[0])))
		return false;
	l = link_to(w, holders[0]);
	if (l != NULL && link_up(l))
		return link_answers(l) || link_retires(l);
	return !forward_node_timed_out(w, holders[0]);
}

/* Returns READER, or OWNER if this node is the READER and must not answer yet. */
static int
confirm(struct worker *w, struct store_key *key, int owner, int reader)
{
	if (reader == owner || (reader == ROUTE_LOCAL && awaits_primary(w, key)))
		return owner;
	counter_add(w, fallback_reads, 1);
	if (reader == ROUTE_LOCAL) {
		w->only_forwards = false;
		hide_if_stale(w, key);
	}
	return reader;
}

int
reader_of(struct conn *c, struct store_key *key, int owner)
{
	int reader;

	ASSERT(worker_is_own(c->worker) && !c->inner && owner != ROUTE_LOCAL);
	if (likely(link_node_answers(c->worker, (unsigned)owner)) ||
	    awaits_write(order_newest(c), owner) || route_is_paused(c->worker, key))
		return owner;
	reader = next_holder(c->worker, key, owner, 0, false);
	if (reader == owner && is_lost(c->worker, owner))
		reader = ROUTE_LOCAL;
	return confirm(c->worker, key, owner, reader);
}

void
readers_of(struct conn *c, struct store_key *keys, unsigned n, int *nodes)
{
	uint64_t answering =
	    1; /* a bit for this node and each of the first 63, once it is checked */

	for (unsigned i = 0; i < n; i++) {
		const unsigned place = (unsigned)(nodes[i] - ROUTE_LOCAL);
		const uint64_t bit = place < 64 ? UINT64_C(1) << place : 0;

		if (answering & bit)
			continue;
		if (likely(link_node_answers(c->worker, (unsigned)nodes[i])))
			answering |= bit;
		else
			nodes[i] = reader_of(c, &keys[i], nodes[i]);
	}
}

int
reader_again(struct forward *f, struct store_key *key)
{
	struct worker *w = f->conn->worker;
	const bool any = !f->reads_primary && !conn_is_tracked(f->conn);
	int owner = route(w, key, any), reader;

	ASSERT(f->reads && f->state == FORWARD_IDLE);
	if (owner != f->node)
		f->declined = false;
	if (owner == ROUTE_LOCAL || f->reads_primary ||
	    (link_node_answers(w, (unsigned)owner) && !f->declined) || route_is_paused(w, key))
		return owner;
	f->declined = false;
	if (awaits_write(LIST_NEXT(f, entry), owner)) {
		/* It has not waited for the owner so far, but for its turn. */
		f->deadline = 0;
		f->late = false;
		return owner;
	}
	reader = next_holder(w, key, owner, f->refusals, f->late);
	if (reader == owner && ((f->late && may_answer(w) && !is_voted(w)) || is_lost(w, owner)))
		reader = ROUTE_LOCAL;
	return confirm(w, key, owner, reader);
}

bool
reader_may_answer(struct worker *w, struct store_key *key, enum reader_right right)
{
	ASSERT(worker_is_own(w));
	if (right == READER_CHOSEN) {
		hide_if_stale(w, key);
		return true;
	}
	if (right == READER_OWNS || !may_answer(w) || route_is_paused(w, key))
		return false;
	if (is_voted(w)) {
		const uint32_t point = point_of(w, key);

		return reads_as_replica(w, point, map_roles_of(w->cluster->topology, point));
	}
	if (right == READER_COPIES)
		return reader_has_copy(w, key);
	if (awaits_primary(w, key))
		return false;
	hide_if_stale(w, key);
	return true;
}
