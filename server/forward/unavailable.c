/* server/forward/unavailable.c: see unavailable.h. */
#include "server/forward/unavailable.h"

#include "cluster/node_names.h"
#include "server/core/durable.h"
#include "server/core/worker.h"
#include "server/forward/impl.h"
#include "server/forward/request.h"
#include "server/link/cluster.h"
#include "server/settings/settings.h"

bool
unavailable_is_error(const struct worker *w)
{
	return w->cluster != NULL &&
	    (DURABLE_OPTION(NO_MISS, w->server->settings) ||
		DURABLE_TOPOLOGY(NO_MISS, w->cluster->topology));
}

/* Finds the node that has not taken the request. An error without a name is about this node. */
static bool
find_primary(const struct worker *w, struct outcome error, unsigned *primary)
{
	if (!unavailable_is_error(w) ||
	    (error.kind != OUTCOME_PEER_DOWN && error.kind != OUTCOME_PEER_CHANGING &&
		error.kind != OUTCOME_PEER_UNSETTLED))
		return false;
	if (error.peer.len > 0)
		return topology_find(w->cluster->topology, error.peer, primary);
	*primary = w->cluster->self;
	return w->cluster->standing != CLUSTER_ANSWERS && *primary != CLUSTER_NOT_LISTED;
}

static bool
is_missing(struct worker *w, unsigned node)
{
	const struct link *l = link_to(w, node);

	if (topology_node(w->cluster->topology, node)->awaited)
		return true;
	if (node == w->cluster->self)
		return load_relaxed(&w->cluster->cluster->incomplete);
	return l == NULL || !link_answers(l);
}

/* Returns whether any node is missing. A PRIMARY that is up may wait for the vote of any node. */
static bool
find_missing(struct worker *w, unsigned primary, bool missing[TOPOLOGY_NODES_MAX])
{
	const struct topology *t = w->cluster->topology;
	const bool needs_votes = !is_missing(w, primary);
	bool any = false;

	for (unsigned i = 0; i < topology_count(t); i++) {
		const struct topology_node *node = topology_node(t, i);

		missing[i] =
		    is_missing(w, i) && (needs_votes || (node->eligible && !node->witness));
		any |= missing[i];
	}
	return any;
}

bool
unavailable_lasts(struct worker *w, struct outcome error)
{
	const struct cluster_worker *cw = w->cluster;
	bool missing[TOPOLOGY_NODES_MAX];
	unsigned primary;

	if (!find_primary(w, error, &primary))
		return false;
	return topology_node(cw->topology, primary)->awaited ||
	    (cw->standing != CLUSTER_ANSWERS && link_now(w) - cw->lapsed >= forward_patience(w) &&
		find_missing(w, primary, missing));
}

struct outcome
unavailable_explain(struct worker *w, struct outcome error)
{
	bool missing[TOPOLOGY_NODES_MAX];
	unsigned primary;

	if (!find_primary(w, error, &primary))
		return error;
	if (!find_missing(w, primary, missing))
		missing[primary] = true;
	return (struct outcome){.kind = OUTCOME_NO_NODE,
	    .peer = slice_of_string(
		node_names(w->cluster->forward->awaited, w->cluster->topology, missing)),
	    .client = error.client};
}
