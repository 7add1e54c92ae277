/* server/membership/status/coverage.c: see coverage.h. */
#include "server/membership/status/coverage.h"

#include <stdio.h>

#include "base/atomics.h"
#include "cluster/node_names.h"
#include "server/core/server.h"
#include "server/membership/impl.h"
#include "server/replicate/replicate.h"
#include "server/settings/settings.h"
#include "server/stats/stats.h"

#define PERIOD_MS 1000u

/* The estimate tests this many evenly spaced points of the ring: 32 per node in the largest cluster. */
#define POINTS 8192u

/* All arrays are by index in TOP. */
struct view {
	const struct topology *top;
	unsigned self, wanted; /* holders per range */
	bool down[TOPOLOGY_NODES_MAX];
	uint8_t ranks[TOPOLOGY_NODES_MAX]; /* see struct learning */
};

static uint8_t
learner_rank(const struct cluster *cl, const struct topology_node *primary)
{
	return primary->id == cl->node_id || cl->replicate == NULL
	    ? 0
	    : replicate_learner_rank(cl->replicate, primary->id);
}

/* Returns whether anything is missing. */
static bool
look(const struct membership_thread *t, struct view *v)
{
	const struct cluster *cl = t->cluster;
	const unsigned members = topology_members(v->top);
	const unsigned replicas = topology_options(v->top)->replicas;
	bool any = false;

	v->wanted = members > replicas ? replicas + 1 : members;
	if (!topology_find_id(v->top, cl->node_id, &v->self))
		v->self = CLUSTER_NOT_LISTED;
	for (unsigned i = 0; i < topology_count(v->top); i++) {
		const struct topology_node *node = topology_node(v->top, i);

		v->down[i] = i == v->self
		    ? cl->server->settings->durable && load_relaxed(&cl->withheld)
		    : known_is_failing(&t->known, node->id);
		v->ranks[i] = learner_rank(cl, node);
		any |= !node->witness && (!node->eligible || v->down[i] || v->ranks[i] != 0);
	}
	return any;
}

static unsigned
count_complete(const struct view *v, const uint16_t *holders, unsigned n)
{
	unsigned complete = 0;

	for (unsigned i = 0, rank = 0; i < n; i++) {
		const unsigned lowest = holders[i] == v->self ? v->ranks[holders[0]] : 0;

		if (!topology_node(v->top, holders[i])->eligible)
			continue;
		complete += !v->down[holders[i]] && (lowest == 0 || rank < lowest);
		rank++;
	}
	return complete;
}

void
coverage_tick(struct membership_thread *t)
{
	struct cluster *cl = t->cluster;
	const uint64_t now = monotonic_ms();
	uint32_t unserved = 0, underreplicated = 0, points;
	struct view v;

	if (now < t->coverage_due)
		return;
	t->coverage_due = now + PERIOD_MS;
	v = (struct view){.top = cl->topology};
	points = look(t, &v) ? POINTS : 0;
	for (uint32_t i = 0; i < points; i++) {
		uint16_t holders[TOPOLOGY_HOLDERS_MAX];
		const unsigned n = topology_holders(
		    v.top, i * (UINT32_MAX / POINTS), holders, TOPOLOGY_HOLDERS_MAX);

		unserved += n == 0 || v.down[holders[0]];
		underreplicated += count_complete(&v, holders, n) < v.wanted;
	}
	if (cl->server->settings->durable && votes_may_rule(cl) &&
	    load_relaxed(&cl->keeper.page->minority))
		unserved = POINTS;
	store_relaxed(&cl->unserved_points, unserved);
	store_relaxed(&t->underreplicated_points, underreplicated);
}

bool
coverage_is_learner(const struct cluster_worker *cw)
{
	for (unsigned i = 0; i < topology_count(cw->topology); i++)
		if (learner_rank(cw->cluster, topology_node(cw->topology, i)) != 0)
			return true;
	return false;
}

bool
coverage_lacks_writes(const struct cluster_worker *cw)
{
	return cw->cluster->replicate != NULL && replicate_has_refused(cw->cluster->replicate);
}

static struct slice
ratio(char text[NODE_NAMES_MAX], uint32_t points)
{
	(void)snprintf(text, NODE_NAMES_MAX, "%.4f", (double)points / POINTS);
	return slice_of_string(text);
}

void
coverage_tell(struct stats_sink *sink, const struct cluster_worker *cw)
{
	const struct cluster *cl = cw->cluster;
	const struct stats_label *label = NULL;
	bool awaited[TOPOLOGY_NODES_MAX] = {false};
	char text[NODE_NAMES_MAX];

	for (unsigned i = 0; i < topology_count(cw->topology); i++)
		awaited[i] = topology_node(cw->topology, i)->awaited;
	STAT_TEXT(unserved_ratio, GAUGE, "ratio", ratio(text, load_relaxed(&cl->unserved_points)),
	    "share of the keys that have no primary that this node can reach");
	STAT_TEXT(underreplicated_ratio, GAUGE, "ratio",
	    ratio(text, cl->thread != NULL ? load_relaxed(&cl->thread->underreplicated_points) : 0),
	    "share of the keys that have too few complete holders, as far as this node knows");
	STAT(durable_in_effect, GAUGE, "number", topology_is_durable(cw->topology),
	    "1 once all members run with --durable, otherwise 0");
	STAT(awaited_nodes, GAUGE, "nodes", topology_awaited(cw->topology),
	    "nodes that have failed with the only complete copy of some keys");
	STAT_TEXT(awaited_names, TEXT, "", slice_of_string(node_names(text, cw->topology, awaited)),
	    "names of the awaited nodes, separated by commas");
}
