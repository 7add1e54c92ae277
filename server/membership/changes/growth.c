/* server/membership/changes/growth.c: see growth.h. */
#include "server/membership/changes/growth.h"

#include "base/atomics.h"
#include "base/log.h"
#include "cluster/agreement/agreement.h"
#include "server/core/server.h"
#include "server/membership/impl.h"
#include "server/membership/restart/recovery.h"
#include "server/settings/settings.h"

/* A waiting node repeats its offer every second. */
#define OFFER_MS 1500u

static bool
is_only_member(const struct cluster *cl)
{
	return topology_count(cl->topology) == 1 &&
	    topology_node(cl->topology, 0)->id == cl->node_id;
}

void
growth_tick(struct membership_thread *t)
{
	struct cluster *cl = t->cluster;
	struct topology_options options = *topology_options(cl->topology);
	struct topology *next;

	if (options.durable == cl->server->settings->durable || !is_only_member(cl) ||
	    votes_may_rule(cl) || t->known.epoch > options.epoch || !recovery_begin_lone(cl))
		return;
	options.durable = !options.durable;
	options.epoch++;
	if (topology_of_nodes(&next, &options, topology_nodes(cl->topology), 1) == TOPOLOGY_OK)
		thread_publish_own(t, next);
}

/* Whether TOP leaves all keys on this node, which it lists first. */
static bool
keeps_keys(const struct cluster *cl, const struct topology *top)
{
	for (unsigned i = 0; i < topology_count(top); i++)
		if (topology_node(top, i)->eligible != (i == 0))
			return false;
	return topology_node(top, 0)->id == cl->node_id && topology_is_durable(top) &&
	    (topology_count(top) == 1 || topology_options(top)->replicas > 0);
}

/* Keeps TOP, which adds one node. Returns a topology of three if another node is waiting. */
static struct topology *
pair_up(struct membership_thread *t, struct topology *top)
{
	struct growth *g = &t->join.growth;
	const struct slice name = topology_node_name(top, 1);
	const uint64_t now = monotonic_ms();
	struct topology *three = NULL;

	ASSERT(topology_count(top) == 2);
	if (g->waiting == NULL || now - g->offered_at > OFFER_MS) {
		log_notice(
		    "node %.*s is not added yet: a durable cluster of two nodes cannot vote. "
		    "Start a second and a third node, or a --witness, with --join",
		    (int)name.len, name.ptr);
	} else if (topology_node(g->waiting, 1)->id != topology_node(top, 1)->id) {
		const struct topology_node nodes[] = {
		    *topology_node(top, 0), *topology_node(g->waiting, 1), *topology_node(top, 1)};

		(void)topology_of_nodes(&three, topology_options(top), nodes, 3);
	}
	topology_free(&g->waiting);
	*g = (struct growth){top, now};
	return three;
}

struct topology *
growth_take_offer(struct membership_thread *t, struct topology *top)
{
	const struct cluster *cl = t->cluster;
	const struct settings *s = cl->server->settings;

	if (!topology_is_durable(cl->topology) && !(s->durable && is_only_member(cl)))
		return top;
	if (!is_only_member(cl) || load_relaxed(&cl->withheld) ||
	    topology_epoch(top) <= topology_epoch(cl->topology)) {
		topology_free(&top);
	} else if (!keeps_keys(cl, top)) {
		log_warn(
		    "rejected a topology that could lose items; to grow a durable cluster of one "
		    "node, start the other nodes with --durable and --join");
		topology_free(&top);
	} else if (topology_count(top) > 1 && !agreement_suits(top, s->authority != NULL)) {
		return pair_up(t, top);
	}
	return top;
}
