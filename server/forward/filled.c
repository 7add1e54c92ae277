/* server/forward/filled.c: see filled.h. */
#include "server/forward/filled.h"

#include <stdlib.h>

#include "cluster/agreement/map.h"
#include "cluster/arcs.h"
#include "server/core/lease.h"
#include "server/core/worker.h"
#include "server/forward/impl.h"
#include "server/link/cluster.h"
#include "server/replicate/attach.h"
#include "server/replicate/replicate.h"

#define BRIEF_LEASES 2u

static enum filled_state
carried(const struct filled *f, const struct topology *t, uint32_t point)
{
	enum filled_state state;

	if (f->states == NULL || f->epoch != topology_epoch(t))
		return FILLED_NOT;
	state = f->states[topology_range_of(t, point)];
	return state == FILLED_BRIEFLY && answer_clock() >= f->until ? FILLED_NOT : state;
}

/* What this node keeps of the range at POINT. FROM is the topology of W's replication. FAILED has
 * the primaries of FROM that have just lost their keys. */
static enum filled_state
state_after(const struct worker *w, const struct topology *from, const struct map_set *failed,
    uint32_t point)
{
	const struct cluster_worker *cw = w->cluster;
	enum filled_state state;
	unsigned primary;

	if (!map_holds(from, point, cw->cluster->node_id, &primary) || primary == MAP_NOBODY)
		return FILLED_NOT;
	if (topology_node(from, primary)->id == cw->cluster->node_id)
		return FILLED_KEPT;
	state = replicate_has_resynced(cw->replicate, primary)
	    ? FILLED_KEPT
	    : carried(&cw->forward->filled, from, point);
	if (state == FILLED_NOT || !map_set_has(failed, primary))
		return state;
	return replicate_is_fresh(w, primary) ? FILLED_BRIEFLY : FILLED_NOT;
}

/* Adds to FAILED the nodes that have keys by FROM and none by TO. Returns whether there are any. */
static bool
find_failed(const struct topology *from, const struct topology *to, struct map_set *failed)
{
	bool any = false;
	unsigned index;

	for (unsigned i = 0; i < topology_count(from); i++) {
		const struct topology_node *node = topology_node(from, i);

		if (!node->eligible ||
		    (topology_find_id(to, node->id, &index) && topology_node(to, index)->eligible))
			continue;
		map_set_add(failed, i);
		any = true;
	}
	return any;
}

void
filled_follow(struct worker *w, const struct topology *from)
{
	const struct topology *to = w->cluster->topology;
	struct filled *f = &w->cluster->forward->filled;
	struct filled next = {.epoch = topology_epoch(to), .until = f->until};
	struct arcs arcs = arcs_of(from, to);
	struct map_set failed = {{0}};

	if (find_failed(from, to, &failed))
		next.until = answer_clock() + BRIEF_LEASES * w->cluster->cluster->lease;
	/* This node may not have held the range in a topology that the worker has skipped. */
	if (topology_epoch(from) + 1 == next.epoch && topology_range_count(to) > 0)
		next.states = calloc(topology_range_count(to), sizeof(*next.states));
	while (next.states != NULL && arcs_next(&arcs)) {
		const enum filled_state state = state_after(w, from, &failed, (uint32_t)arcs.begin);
		uint8_t *worst = &next.states[topology_range_of(to, (uint32_t)arcs.begin)];

		if (state > *worst)
			*worst = (uint8_t)state;
	}
	filled_free(f);
	*f = next;
}

enum filled_state
filled_state(const struct worker *w, uint32_t point)
{
	const struct cluster_worker *cw = w->cluster;
	unsigned primary;

	return map_holds(cw->topology, point, cw->cluster->node_id, &primary)
	    ? carried(&cw->forward->filled, cw->topology, point)
	    : FILLED_NOT;
}

void
filled_free(struct filled *f)
{
	free(f->states);
	f->states = NULL;
}
