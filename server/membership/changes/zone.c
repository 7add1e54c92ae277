/* server/membership/changes/zone.c: see zone.h. */
#include "server/membership/changes/zone.h"

#include <stdlib.h>
#include <string.h>

#include "base/log.h"
#include "server/core/server.h"
#include "server/membership/impl.h"
#include "server/settings/settings.h"

/* Milliseconds between two requests. Nodes take turns, because each epoch can grant only one. */
#define AGAIN_MS 300u
#define TURN_MS  40u
#define TURNS    7u

/* Returns the topology that the cluster is heading for, or NULL if memory is out. */
static struct topology *
present_goal(struct cluster *cl)
{
	enum map_job_state state;
	struct topology *goal = NULL;
	char *text;

	if (job_board_read(&cl->job, &state, &text) == 0 || state != MAP_JOB_RUNS)
		(void)topology_unmarked(&goal, cl->topology, topology_epoch(cl->topology));
	else if (text != NULL)
		(void)topology_decode(&goal, slice_of_string(text));
	free(text);
	return goal;
}

/* The voters ignore the request if the epoch has changed meanwhile. */
static void
ask_for_zone(
    struct membership_thread *t, const struct topology *goal, unsigned self, const char *zone)
{
	struct topology_node nodes[TOPOLOGY_NODES_MAX];
	struct topology *next;

	if (!t->zone.logged)
		log_info("asking the cluster to move this node to zone %s (--zone)", zone);
	t->zone.logged = true;
	memcpy(nodes, topology_nodes(goal), topology_count(goal) * sizeof(nodes[0]));
	nodes[self].zone = slice_of_string(zone);
	if (topology_with_nodes(&next, goal, nodes, topology_epoch(t->cluster->topology) + 1) !=
	    TOPOLOGY_OK)
		return;
	votes_ask_for_job(t, topology_encode(next));
	topology_free(&next);
}

void
zone_tick(struct membership_thread *t)
{
	struct cluster *cl = t->cluster;
	const char *zone = cl->server->settings->zone;
	const uint64_t now = monotonic_ms();
	struct zone_request *r = &t->zone;
	struct topology *goal;
	unsigned self;

	if (zone == NULL || zone[0] == '\0' || r->accepted || now < r->next || !votes_rule(cl) ||
	    t->settle.state != SETTLE_DONE || t->known.epoch > topology_epoch(cl->topology))
		return;
	r->next = now + AGAIN_MS + TURN_MS * (cl->node_id % TURNS);
	goal = present_goal(cl);
	if (goal != NULL && topology_find_id(goal, cl->node_id, &self)) {
		r->accepted = slice_equal(topology_node(goal, self)->zone, slice_of_string(zone));
		/* A request would replace the goal of a running job. */
		if (!r->accepted && !job_board_runs(&cl->job))
			ask_for_zone(t, goal, self, zone);
	}
	topology_free(&goal);
}
