/* server/membership/repair/learner.c: see learner.h. */
#include "server/membership/repair/learner.h"

#include <string.h>

#include "base/atomics.h"
#include "base/log.h"
#include "cluster/arcs.h"
#include "server/core/commit.h"
#include "server/core/server.h"
#include "server/journal/journal.h"
#include "server/membership/epochs/publish.h"
#include "server/membership/impl.h"
#include "server/membership/restart/recovery.h"
#include "server/replicate/replicate.h"
#include "server/replicate/shortfall.h"
#include "server/settings/settings.h"

/* ---------------------------------------------------------------- deferring a copy */

/* Returns the part of the ring that this node holds by T. */
static double
share_of(const struct cluster *cl, const struct topology *t)
{
	struct arcs arcs = arcs_of(t, t);
	uint64_t points = 1;
	unsigned primary;

	while (arcs_next(&arcs))
		if (map_holds(t, (uint32_t)arcs.begin, cl->node_id, &primary))
			points += arcs.end - arcs.begin;
	return (double)points / (double)RING_SPACE;
}

static uint64_t
replace_after_ms(const struct cluster *cl)
{
	return cl->server->settings->replace_after * UINT64_C(1000);
}

/* Whether this node is a working stand-in by T, for nodes that may still be back soon, and no
 * job or handover waits for its copy. */
static bool
may_defer(struct cluster *cl, const struct topology *t)
{
	for (unsigned i = 0; i < topology_count(t); i++) {
		const struct topology_node *node = topology_node(t, i);

		if (node->replaced &&
		    (node->id == cl->node_id ||
			known_away(&cl->thread->known, node->id) >= replace_after_ms(cl)))
			return false;
	}
	return topology_replaced(t) > 0 && !job_board_runs(&cl->job) && !cl->thread->settle.lost &&
	    !load_relaxed(&cl->keeper.page->handover);
}

static void
begin_deferral(struct cluster *cl, const struct topology *from, const struct topology *to)
{
	if (!votes_rule(cl) || cl->thread->learner.deferred_at != 0 ||
	    topology_replaced(to) <= topology_replaced(from) || !may_defer(cl, to) ||
	    replicate_has_room(cl->replicate, share_of(cl, to) / share_of(cl, from)))
		return;
	log_notice(
	    "not enough free memory to re-replicate without evictions; this node copies only "
	    "new writes until the missing node is back or --replace-after is over");
	cl->thread->learner.deferred_at = monotonic_ms();
	replicate_defer_copies(cl->replicate, true);
}

static void
end_deferral(struct learner *l, struct cluster *cl)
{
	if (l->deferred_at == 0 || !publish_is_taken(cl) ||
	    (may_defer(cl, cl->topology) && monotonic_ms() - l->deferred_at < replace_after_ms(cl)))
		return;
	l->deferred_at = 0;
	replicate_defer_copies(cl->replicate, false);
}

/* ---------------------------------------------------------------- ranks */

static struct learning
learning_of(const struct cluster *cl, const struct topology *t)
{
	struct learning l = {{0}};

	for (unsigned i = 0; i < topology_count(t); i++)
		if (topology_node(t, i)->id != cl->node_id)
			l.ranks[i] = replicate_learner_rank(cl->replicate, topology_node(t, i)->id);
	return l;
}

/* In a durable cluster, a node that is voted out has to copy and sync its ranges again. */
static bool
is_voted_out(const struct cluster *cl, const struct topology *from, const struct topology *to)
{
	unsigned before, after;

	return topology_is_durable(to) && topology_find_id(from, cl->node_id, &before) &&
	    topology_find_id(to, cl->node_id, &after) && topology_node(from, before)->eligible &&
	    !topology_node(to, after)->eligible;
}

void
learner_follow(struct cluster *cl, const struct topology *from, const struct topology *to)
{
	struct learning l;
	bool keeps_regular = false;

	if (from == NULL || is_voted_out(cl, from, to)) {
		memset(l.ranks, RANK_SUCCESSOR, sizeof(l.ranks));
	} else {
		l = learning_of(cl, from);
		keeps_regular =
		    topology_is_durable(to) && !learning_turns_regular(&l, from, to, cl->node_id);
		learning_follow(&l, from, to, cl->node_id);
		begin_deferral(cl, from, to);
	}
	if (cl->thread != NULL) {
		cl->thread->learner.complete_in = cl->thread->learner.position = 0;
		cl->thread->learner.has_regular &= keeps_regular;
	}
	for (unsigned i = 0; i < topology_count(to); i++) {
		const struct topology_node *node = topology_node(to, i);

		if (node->id != cl->node_id)
			replicate_set_learner_rank(cl->replicate, node->id,
			    node->eligible && !node->witness ? l.ranks[i] : 0);
	}
}

struct holder_report
learner_report(const struct cluster *cl)
{
	const struct learning l = learning_of(cl, cl->topology);

	return learning_report(&l, cl->topology);
}

/* Whether the files of the primary ID are worth waiting for, because this node had no room for
 * some of its items. For a node that wants its own keys back, room.h decides. */
static bool
has_refused(const struct cluster *cl, uint64_t id)
{
	return (cl->server->journal != NULL || cl->server->settings->memory_file != NULL) &&
	    (!cl->thread->settle.lost || topology_is_durable(cl->topology)) &&
	    shortfall_of(cl->replicate, id, false) != SHORTFALL_NONE;
}

/* With --sync=always, a copy must survive a power cut before the voters rely on it. */
static void
find_copied(struct learner *l, const struct cluster *cl)
{
	const struct learning learning = learning_of(cl, cl->topology);
	const bool durable = cl->server->settings->durable;
	bool learns = false;

	l->copied = (struct map_set){{0}};
	l->epoch = topology_epoch(cl->topology);
	l->position = 0;
	for (unsigned i = 0; i < topology_count(cl->topology); i++) {
		struct replicate_stats stats;

		if (learning.ranks[i] == 0)
			continue;
		learns = true;
		replicate_stats(cl->replicate, topology_node(cl->topology, i)->id, &stats);
		if (stats.compared < l->epoch ||
		    (durable && (cl->stale != NULL || recovery_is_pending(cl))) ||
		    has_refused(cl, topology_node(cl->topology, i)->id))
			continue;
		map_set_add(&l->copied, i);
		if (durable || commit_is_on(cl->server)) {
			l->position = journal_position(cl->server->journal);
			journal_hurry(cl->server->journal);
		}
	}
	l->complete_in = learns ? 0 : l->epoch;
	l->has_regular |= !learns;
}

void
learner_tick(struct membership_thread *t)
{
	const struct cluster *cl = t->cluster;
	const struct topology *top = cl->topology;
	struct learner *l = &t->learner;

	ASSERT(membership_thread_is_own(t));
	end_deferral(l, t->cluster);
	if (l->complete_in == topology_epoch(top))
		return;
	if (l->epoch != topology_epoch(top) || l->position == 0)
		find_copied(l, cl);
	if (l->position != 0 && journal_synced(cl->server->journal) < l->position)
		return;
	for (unsigned i = 0; i < topology_count(top); i++)
		if (map_set_has(&l->copied, i))
			replicate_set_learner_rank(cl->replicate, topology_node(top, i)->id, 0);
	l->position = 0;
}
