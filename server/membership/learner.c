/* server/membership/learner.c: see learner.h. */
#include "server/membership/learner.h"

#include <string.h>

#include "server/core/commit.h"
#include "server/core/server.h"
#include "server/journal/journal.h"
#include "server/membership/impl.h"
#include "server/replicate/replicate.h"

static struct learning
learning_of(const struct cluster *cl, const struct topology *t)
{
	struct learning l = {{0}};

	for (unsigned i = 0; i < topology_count(t); i++)
		if (topology_node(t, i)->id != cl->node_id)
			l.ranks[i] = replicate_learner_rank(cl->replicate, topology_node(t, i)->id);
	return l;
}

void
learner_follow(struct cluster *cl, const struct topology *from, const struct topology *to)
{
	struct learning l;

	if (from == NULL) {
		memset(l.ranks, RANK_SUCCESSOR, sizeof(l.ranks));
	} else {
		l = learning_of(cl, from);
		learning_follow(&l, from, to, cl->node_id);
	}
	for (unsigned i = 0; i < topology_count(to); i++) {
		const struct topology_node *node = topology_node(to, i);

		if (node->id != cl->node_id)
			replicate_set_learner_rank(
			    cl->replicate, node->id, node->eligible && !node->witness ? l.ranks[i] : 0);
	}
}

struct holder_report
learner_report(const struct cluster *cl)
{
	const struct learning l = learning_of(cl, cl->topology);

	return learning_report(&l, cl->topology);
}

/* With --sync=always, a copy must survive a power cut before the voters rely on it. */
static void
find_copied(struct learner *l, const struct cluster *cl)
{
	const struct learning learning = learning_of(cl, cl->topology);
	bool learns = false;

	*l = (struct learner){.epoch = topology_epoch(cl->topology)};
	for (unsigned i = 0; i < topology_count(cl->topology); i++) {
		struct replicate_stats stats;

		if (learning.ranks[i] == 0)
			continue;
		learns = true;
		replicate_stats(cl->replicate, topology_node(cl->topology, i)->id, &stats);
		if (stats.compared < l->epoch)
			continue;
		map_set_add(&l->copied, i);
		if (commit_is_on(cl->server)) {
			l->position = journal_position(cl->server->journal);
			journal_hurry(cl->server->journal);
		}
	}
	l->complete_in = learns ? 0 : l->epoch;
}

void
learner_tick(struct membership_thread *t)
{
	const struct cluster *cl = t->cluster;
	const struct topology *top = cl->topology;
	struct learner *l = &t->learner;

	ASSERT(membership_thread_is_own(t));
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
