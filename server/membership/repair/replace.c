/* server/membership/repair/replace.c: see replace.h. */
#include "server/membership/repair/replace.h"

#include <string.h>

#include "base/log.h"
#include "cluster/changes.h"
#include "cluster/moves.h"
#include "server/core/server.h"
#include "server/membership/impl.h"
#include "server/membership/repair/failback.h"
#include "server/replicate/attach.h"
#include "server/replicate/replicate.h"
#include "server/settings/settings.h"

/* So many milliseconds lie between two looks at the nodes, and between two tries to make a list that an old one can read. */
#define LOOK_MS  100u
#define AGAIN_MS 1000u

/* An eligible node keeps an operator's mark for this long (ms) after the last offer. */
#define HOLD_MS 10000u

/* Gives the cluster the present list with NODES. */
static bool
publish(struct membership_thread *t, const struct topology_node *nodes)
{
	const struct topology *top = t->cluster->topology;
	struct topology *next;

	if (topology_with_nodes(&next, top, nodes, topology_epoch(top) + 1) != TOPOLOGY_OK)
		return false;
	thread_publish_own(t, next);
	return true;
}

static void
copy_nodes(struct topology_node nodes[TOPOLOGY_NODES_MAX], const struct topology *top)
{
	memcpy(nodes, topology_nodes(top), topology_count(top) * sizeof(nodes[0]));
}

/* ---------------------------------------------------------------- nodes of version 0.1.0 */

/* Finds a node of the list that can read plain lists only. */
static bool
find_old(const struct membership_thread *t, unsigned *index)
{
	const struct topology *top = t->cluster->topology;

	for (*index = 0; *index < topology_count(top); ++*index)
		if (known_is_older(&t->known, topology_node(top, *index)->id, FRAME_VERSION_0_2))
			return true;
	return false;
}

/* Whether NEXT leaves each item to a node that has it. One that is not there, or owns nothing yet, may have none. */
static bool
keeps_all_items(const struct membership_thread *t, const struct topology *next)
{
	const struct topology *top = t->cluster->topology;
	struct moves_node known[TOPOLOGY_NODES_MAX];
	struct moves moves;

	for (unsigned i = 0; i < topology_count(top); i++) {
		const struct topology_node *node = topology_node(top, i);

		known[i] = (struct moves_node){.has = node->eligible &&
			(node->id == t->cluster->node_id || known_is_there(&t->known, node->id))};
	}
	moves_between(top, next, known, &moves);
	return moves.lost == 0;
}

/* Makes a list that the node OLD can read, unless that costs items. Several nodes may do so at the same time: they make the
 * same one, which is no tie. */
static void
make_plain(struct membership_thread *t, unsigned old)
{
	const struct topology *top = t->cluster->topology;
	struct slice name = topology_node_name(top, old);
	char text[TOPOLOGY_TEXT_MAX];
	size_t len = topology_write_plain(top, topology_epoch(top) + 1, text);
	struct topology *next;

	if (topology_decode(&next, slice_of(text, len)) != TOPOLOGY_OK)
		return;
	if (keeps_all_items(t, next)) {
		log_warn(
		    "peer %.*s runs version 0.1.0, so zones and re-replication have been removed from the topology",
		    (int)name.len, name.ptr);
		thread_publish_own(t, next);
		return;
	}
	if (!t->replace.told)
		log_warn(
		    "peer %.*s runs version 0.1.0 and cannot read the topology, and a compatible topology would lose items. Upgrade the peer, or stop "
		    "and remove it",
		    (int)name.len, name.ptr);
	t->replace.told = true;
	t->replace.next += AGAIN_MS;
	topology_free(&next);
}

/* ---------------------------------------------------------------- this node was replaced */

/* With voters, this node has resynced before its failback. A stand-in may defer the next resync. */
static bool
is_level_with(const struct cluster *cl, uint64_t id, const struct replicate_stats *stats)
{
	return stats->compared >= topology_epoch(cl->topology) ||
	    (votes_rule(cl) && !cl->thread->settle.lost && replicate_is_fit(cl->replicate, id) &&
		replicate_learner_rank(cl->replicate, id) == 0);
}

/* Whether this node has compared what it holds with all others, by the present list. Those that are replaced may be away. */
static bool
has_caught_up(const struct membership_thread *t, unsigned self)
{
	const struct topology *top = t->cluster->topology;

	for (unsigned i = 0; i < topology_count(top); i++) {
		const struct topology_node *node = topology_node(top, i);
		struct replicate_stats stats;

		if (i == self || (topology_is_durable(top) && (!node->eligible || node->witness)))
			continue;
		replicate_stats(t->cluster->replicate, node->id, &stats);
		if (stats.links == 0 ? !node->replaced
				     : !is_level_with(t->cluster, node->id, &stats))
			return false;
	}
	return true;
}

void
replace_heed(struct membership_thread *t, const struct topology *top)
{
	unsigned self;

	ASSERT(membership_thread_is_own(t));
	if (topology_epoch(top) >= topology_epoch(t->cluster->topology) &&
	    topology_find_id(top, t->cluster->node_id, &self))
		t->replace.held = topology_node(top, self)->replaced ? monotonic_ms() : 0;
}

/* Whether the mark of this node, SELF, is part of an operator's change. */
static bool
is_held(const struct membership_thread *t, unsigned self)
{
	return t->replace.held != 0 && !votes_may_rule(t->cluster) &&
	    (!topology_node(t->cluster->topology, self)->eligible ||
		monotonic_ms() - t->replace.held < HOLD_MS);
}

/* This node counts among the holders of its keys again. It may come to hold more then, in place of others: no list may have it own what it does
 * not have yet. A job does this for all nodes at once. */
static void
count_again(struct membership_thread *t, unsigned self)
{
	const struct topology *top = t->cluster->topology;
	struct topology_node nodes[TOPOLOGY_NODES_MAX];
	struct topology *next;

	/* A primary that is still loading may lack items that only the stand-ins have. */
	if (t->settle.state != SETTLE_DONE || job_board_runs(&t->cluster->job) ||
	    topology_node(top, self)->awaited || is_held(t, self) || !has_caught_up(t, self) ||
	    replicate_peer_catches_up(t->cluster))
		return;
	copy_nodes(nodes, top);
	nodes[self].replaced = false;
	if (topology_with_nodes(&next, top, nodes, topology_epoch(top) + 1) != TOPOLOGY_OK)
		return;
	if (!changes_keep_owners(top, next)) {
		topology_free(&next);
		return;
	}
	if (t->replace.logged != topology_epoch(top))
		log_info("this node has caught up; other nodes drop their temporary replicas");
	t->replace.logged = topology_epoch(top);
	t->replace.held = 0;
	thread_publish_own(t, next);
}

/* ---------------------------------------------------------------- others are to be replaced */

/* Whether it is up to this node to mark others: it sees most nodes of the list, and none before itself. */
static bool
is_first_of_most(const struct membership_thread *t, unsigned self)
{
	const struct topology *top = t->cluster->topology;
	unsigned seen = 1;

	for (unsigned i = 0; i < topology_count(top); i++) {
		if (i == self || !known_is_there(&t->known, topology_node(top, i)->id))
			continue;
		if (i < self)
			return false;
		seen++;
	}
	return 2 * seen > topology_count(top);
}

static void
log_replaced(const struct membership_thread *t, unsigned index)
{
	const struct topology *top = t->cluster->topology;
	struct slice name = topology_node_name(top, index);

	log_warn("peer %.*s has been down for %llu s; re-replicating its items to other nodes",
	    (int)name.len, name.ptr,
	    (unsigned long long)known_away(&t->known, topology_node(top, index)->id) / 1000);
}

static void
log_wanted(const struct membership_thread *t, unsigned index)
{
	struct slice name = topology_node_name(t->cluster->topology, index);

	log_warn("re-replicating the keys of node %.*s early because %s", (int)name.len, name.ptr,
	    topology_is_durable(t->cluster->topology) ? "the cluster is durable"
						      : "writes are waiting for replicas");
}

/* If writes wait for a node without keys, it is replaced when the topology is this old (ms). */
#define WANTED_MS 200u

/* Whether NODE is to be replaced now. WANTED: writes on this node lack a replica. FIRST: this node
 * is the one that applies --replace-after. */
static bool
is_due(const struct membership_thread *t, const struct topology_node *node, bool wanted, bool first)
{
	const uint64_t after = UINT64_C(1000) * t->cluster->server->settings->replace_after;

	if (wanted && !node->eligible && monotonic_ms() - t->replace.epoch_at >= WANTED_MS)
		return true;
	return first && known_is_overdue(&t->known, node->id, after);
}

static bool
is_failback_near(const struct membership_thread *t)
{
	const struct topology *top = t->cluster->topology;

	for (unsigned i = 0; i < topology_count(top); i++) {
		const struct topology_node *node = topology_node(top, i);

		if (!node->eligible && !node->witness &&
		    (node->id == t->cluster->node_id || known_is_there(&t->known, node->id)))
			return true;
	}
	return false;
}

/* Whether marking the node INDEX of NODES has to wait. A range without an eligible holder has
 * a temporary primary. If the mark chooses another, the range's items are lost, although holders
 * that are back have confirmed them. */
static bool
mark_loses_items(const struct membership_thread *t, struct topology_node *nodes, unsigned index)
{
	const struct topology *top = t->cluster->topology;
	struct topology *next;
	bool loses;

	if (!is_failback_near(t))
		return false;
	nodes[index].replaced = true;
	loses = topology_with_nodes(&next, top, nodes, topology_epoch(top) + 1) != TOPOLOGY_OK ||
	    !changes_keep_owners(top, next);
	nodes[index].replaced = false;
	topology_free(&next);
	return loses;
}

/* Marks all nodes that are due, as long as there are others to take their place. */
static void
replace_lost(struct membership_thread *t, bool wanted, bool first)
{
	const struct topology *top = t->cluster->topology;
	unsigned replaced = topology_replaced(top), before = replaced;
	unsigned most = (unsigned)topology_count(top) - replaced;
	const bool is_news = t->replace.logged != topology_epoch(top);
	struct topology_node nodes[TOPOLOGY_NODES_MAX];

	copy_nodes(nodes, top);
	for (unsigned i = 0; i < topology_count(top); i++) {
		if (nodes[i].replaced || nodes[i].witness ||
		    most <= topology_options(top)->replicas + 1 ||
		    replaced == TOPOLOGY_REPLACED_MAX || !is_due(t, &nodes[i], wanted, first))
			continue;
		if (!is_due(t, &nodes[i], false, first) && mark_loses_items(t, nodes, i))
			continue;
		if (is_news && wanted && !nodes[i].eligible)
			log_wanted(t, i);
		else if (is_news)
			log_replaced(t, i);
		t->replace.logged = topology_epoch(top);
		if (known_away(&t->known, nodes[i].id) > 0)
			known_replaced(&t->known, nodes[i].id);
		nodes[i].replaced = true;
		replaced++;
		most--;
	}
	if (replaced > before)
		(void)publish(t, nodes);
}

void
replace_tick(struct membership_thread *t)
{
	const struct topology *top = t->cluster->topology;
	uint64_t now = monotonic_ms();
	unsigned self, old;
	bool wanted;

	ASSERT(membership_thread_is_own(t));
	if (now < t->replace.next || !topology_find_id(top, t->cluster->node_id, &self))
		return;
	t->replace.next = now + LOOK_MS;
	wanted = __atomic_exchange_n(&t->cluster->replica_wanted, false, __ATOMIC_RELAXED);
	if (wanted)
		failback_note_wanted_replica(t);
	/* A primary that is down cannot fill a new replica, and the voters would take the empty
	 * replica as a reason not to wait for that primary's memory file. */
	wanted = (wanted ||
		     (topology_is_durable(top) && !job_board_runs(&t->cluster->job) &&
			 !is_failback_near(t))) &&
	    votes_rule(t->cluster) &&
	    (topology_is_durable(top) || !job_board_runs(&t->cluster->job)) &&
	    thread_reaches_primaries(t);
	if (t->replace.epoch != topology_epoch(top))
		t->replace.epoch_at = now;
	t->replace.epoch = topology_epoch(top);
	if (find_old(t, &old)) {
		if (!topology_is_plain(top))
			make_plain(t, old);
		return;
	}
	t->replace.told = false;
	/* Where keepers vote, a node owns its keys first: one that does not may be about to leave the list. */
	if (topology_node(top, self)->replaced &&
	    (topology_node(top, self)->eligible || !votes_may_rule(t->cluster)))
		count_again(t, self);
	else if (t->cluster->server->settings->replace_after > 0 &&
	    topology_options(top)->replicas > 0)
		replace_lost(t, wanted, is_first_of_most(t, self));
}
