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
#include "server/membership/repair/inherit.h"
#include "server/membership/restart/recovery.h"
#include "server/replicate/attach.h"
#include "server/replicate/replicate.h"
#include "server/replicate/shortfall.h"
#include "server/replicate/waiver.h"
#include "server/settings/settings.h"

#define RENEW_MS 200u /* between two requests for a new epoch */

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

/* Copies above the memory limit stop the clients' writes, which a cache avoids in a short absence. */
static bool
copies_at_once(const struct cluster *cl)
{
	const struct settings *s = cl->server->settings;

	return shortfall_matters(cl->replicate) && (s->durable || settings_replace_redis(s));
}

static void
begin_deferral(struct cluster *cl, const struct topology *from, const struct topology *to)
{
	if (!votes_rule(cl) || cl->thread->learner.deferred_at != 0 || copies_at_once(cl) ||
	    topology_replaced(to) <= topology_replaced(from) || !may_defer(cl, to) ||
	    replicate_has_room(cl->replicate, share_of(cl, to) / share_of(cl, from)))
		return;
	log_notice(
	    "not enough free memory to re-replicate without evictions; this node copies only "
	    "new writes until the missing node is back or --replace-after is over");
	cl->thread->learner.deferred_at = monotonic_ms();
	replicate_defer_copies(cl->replicate, true);
}

/* Whether the replaced nodes are back, and keep their marks only until another node has caught up.
 * That node may fetch items in vain for as long as the other holders differ. */
static bool
delays_other_node(const struct cluster *cl)
{
	bool any = false;

	for (unsigned i = 0; i < topology_count(cl->topology); i++) {
		const struct topology_node *node = topology_node(cl->topology, i);

		if (node->replaced && !node->eligible)
			return false;
		any |= !node->eligible && !node->witness;
	}
	return any && replicate_peer_catches_up(cl);
}

static void
end_deferral(struct learner *l, struct cluster *cl)
{
	if (l->deferred_at == 0 || !publish_is_taken(cl) ||
	    (may_defer(cl, cl->topology) && !delays_other_node(cl) &&
		monotonic_ms() - l->deferred_at < replace_after_ms(cl)))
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

static bool
lacks_write_of(const struct cluster *cl, const struct topology_node *node)
{
	if (node->id == cl->node_id || !node->eligible || node->witness ||
	    !shortfall_matters(cl->replicate))
		return false;
	return shortfall_is_binding(cl->replicate, node->id) ||
	    shortfall_has_long_copy(cl->replicate, node->id);
}

/* Makes this node a learner of each primary in T whose write it has refused. Returns whether that is
 * news. */
static bool
note_refusals(const struct cluster *cl, const struct topology *t)
{
	struct learner *l = &cl->thread->learner;
	bool is_news = false;

	for (unsigned i = 0; i < topology_count(t); i++) {
		const uint64_t id = topology_node(t, i)->id;
		uint8_t rank;

		if (!lacks_write_of(cl, topology_node(t, i)))
			continue;
		rank = replicate_learner_rank(cl->replicate, id);
		is_news |= rank != RANK_SUCCESSOR || !replicate_has_refused(cl->replicate);
		if (rank == 0 && !replicate_has_refused(cl->replicate))
			l->refused_at = monotonic_ms();
		replicate_set_learner_rank(cl->replicate, id, RANK_SUCCESSOR);
		replicate_set_refused(cl->replicate, true);
		map_set_remove(&l->copied, i);
		l->complete_in = 0;
	}
	return is_news;
}

static void
begin_epoch(struct learner *l, const struct cluster *cl, const struct topology *t)
{
	(void)note_refusals(cl, t);
	l->complete_in = l->position = 0;
	l->learns_throughout = learning_of(cl, t);
	l->refused_throughout = replicate_has_refused(cl->replicate);
	for (unsigned i = 0; i < topology_count(t); i++)
		if (topology_node(t, i)->id != cl->node_id && l->learns_throughout.ranks[i] == 0)
			waiver_forget(cl->replicate, topology_node(t, i)->id);
}

void
learner_follow(struct cluster *cl, const struct topology *from, const struct topology *to)
{
	struct learning l;
	bool keeps_regular = false;

	if (from == NULL || is_voted_out(cl, from, to)) {
		memset(l.ranks, RANK_SUCCESSOR, sizeof(l.ranks));
	} else {
		if (cl->thread != NULL)
			(void)note_refusals(cl, from);
		l = learning_of(cl, from);
		keeps_regular =
		    topology_is_durable(to) && !learning_turns_regular(&l, from, to, cl->node_id);
		learning_follow(&l, from, to, cl->node_id);
		begin_deferral(cl, from, to);
	}
	for (unsigned i = 0; i < topology_count(to); i++) {
		const struct topology_node *node = topology_node(to, i);

		if (node->id != cl->node_id)
			replicate_set_learner_rank(cl->replicate, node->id,
			    node->eligible && !node->witness ? l.ranks[i] : 0);
	}
	if (cl->thread != NULL) {
		begin_epoch(&cl->thread->learner, cl, to);
		cl->thread->learner.has_regular &= keeps_regular;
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
	    !cl->thread->settle.lost && shortfall_of(cl->replicate, id, false) != SHORTFALL_NONE;
}

static void
ask_for_new_epoch(struct learner *l, const struct cluster *cl)
{
	struct topology *next;

	if (monotonic_ms() < l->renewed_at + RENEW_MS)
		return;
	l->renewed_at = monotonic_ms();
	if (topology_renew(&next, cl->topology, topology_epoch(cl->topology) + 1) == TOPOLOGY_OK)
		thread_publish_own(cl->thread, next);
}

/* Lets the primary INDEX confirm writes without this node, as far as no voter can take the node for
 * complete. A process without keys cannot know what the process before it has reported. */
static void
waive(struct learner *l, const struct cluster *cl, unsigned index)
{
	const struct topology_node *primary = topology_node(cl->topology, index);
	const struct waiver_terms terms = {.epoch = topology_epoch(cl->topology),
	    .rank = l->learns_throughout.ranks[index],
	    .covers_regular = l->refused_throughout};

	if (!topology_is_durable(cl->topology) || !votes_rule(cl) || !cl->thread->votes.followed ||
	    cl->thread->settle.lost || !recovery_has_synced_topology(cl))
		return;
	if (terms.rank != 0)
		waiver_give(cl->replicate, primary->id, terms);
	if ((terms.rank != RANK_SUCCESSOR || !terms.covers_regular) && lacks_write_of(cl, primary))
		ask_for_new_epoch(l, cl);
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
	l->withdraws_waiver = false;
	for (unsigned i = 0; i < topology_count(cl->topology); i++) {
		struct replicate_stats stats;

		if (learning.ranks[i] == 0)
			continue;
		learns = true;
		replicate_stats(cl->replicate, topology_node(cl->topology, i)->id, &stats);
		if (stats.compared < l->epoch ||
		    (durable && (cl->stale != NULL || recovery_is_pending(cl))) ||
		    lacks_write_of(cl, topology_node(cl->topology, i)) ||
		    has_refused(cl, topology_node(cl->topology, i)->id)) {
			waive(l, cl, i);
			continue;
		}
		if (!waiver_withdraw(cl->replicate, topology_node(cl->topology, i)->id)) {
			l->withdraws_waiver = true;
			continue;
		}
		map_set_add(&l->copied, i);
		if (durable || commit_is_on(cl->server)) {
			l->position = journal_position(cl->server->journal);
			journal_hurry(cl->server->journal);
		}
	}
	l->complete_in = learns ? 0 : l->epoch;
	if (learns)
		return;
	l->has_regular = true;
	l->refused_throughout = false;
	l->refused_at = 0;
	replicate_set_refused(cl->replicate, false);
}

static void
end_learning(struct learner *l, const struct cluster *cl)
{
	ASSERT(l->epoch == topology_epoch(cl->topology));
	for (unsigned i = 0; i < topology_count(cl->topology); i++) {
		if (!map_set_has(&l->copied, i))
			continue;
		replicate_set_learner_rank(cl->replicate, topology_node(cl->topology, i)->id, 0);
		l->learns_throughout.ranks[i] = 0;
	}
}

void
learner_tick(struct membership_thread *t)
{
	const struct cluster *cl = t->cluster;
	const struct topology *top = cl->topology;
	struct learner *l = &t->learner;

	ASSERT(membership_thread_is_own(t));
	end_deferral(l, t->cluster);
	if (note_refusals(cl, top) && cl->keeper.page != NULL)
		inherit_tell_keeper(cl);
	if (l->complete_in == topology_epoch(top))
		return;
	if (l->epoch == topology_epoch(top) && l->position != 0) {
		if (journal_synced(cl->server->journal) < l->position)
			return;
		end_learning(l, cl);
	}
	find_copied(l, cl);
	if (l->position == 0)
		end_learning(l, cl);
}

bool
learner_is_finishing(const struct membership_thread *t)
{
	if (t->learner.position == 0 && !t->learner.withdraws_waiver)
		return false;
	return t->cluster->server->journal == NULL ||
	    journal_write_state(t->cluster->server->journal) == JOURNAL_OK;
}
