/* server/membership/restart/lone.c: see lone.h. */
#include "server/membership/restart/lone.h"

#include "server/core/server.h"
#include "server/membership/impl.h"
#include "server/replicate/replicate.h"

/* Twice the longest pause between a peer's attempts to connect (dial.c). */
#define LISTEN_MS 2000u

/* Epochs that a durable cluster needs to add a node, vote, give it keys and take them away again. */
#define FAILOVER_STEPS 4u

/* A node that joins has no keys at first, and two such nodes may use an epoch each. Nodes that are
 * started with a longer --peers have keys at once, so only their past can tell. */
enum lone_verdict
lone_judge_topology(const struct membership_thread *t, const struct topology *top)
{
	const struct cluster *cl = t->cluster;
	const uint64_t steps = topology_epoch(top) - topology_epoch(cl->topology);
	bool others_have_keys = false;

	ASSERT(topology_count(cl->topology) == 1 &&
	    topology_epoch(top) > topology_epoch(cl->topology));
	for (unsigned i = 0; i < topology_count(top); i++)
		others_have_keys |=
		    topology_node(top, i)->id != cl->node_id && topology_node(top, i)->eligible;
	if (topology_is_durable(cl->topology))
		return others_have_keys || steps >= FAILOVER_STEPS ? LONE_OUTDATED : LONE_CURRENT;
	if (votes_rule(cl) || steps > (others_have_keys ? 1u : 2u))
		return LONE_OUTDATED;
	return others_have_keys && t->votes.operators != topology_epoch(top) ? LONE_UNKNOWN
									     : LONE_CURRENT;
}

enum lone_verdict
lone_judge_peers(const struct cluster *cl, uint64_t waited)
{
	bool has_met = false;

	for (unsigned i = 0; i < topology_count(cl->topology); i++) {
		const uint64_t id = topology_node(cl->topology, i)->id;
		uint64_t version;
		const enum replicate_past past = id == cl->node_id
		    ? REPLICATE_NOT_MET
		    : replicate_past(cl->replicate, id, &version);

		if (past >= REPLICATE_LOADED)
			return LONE_OUTDATED;
		has_met |= past != REPLICATE_NOT_MET;
	}
	return has_met || (topology_count(cl->topology) == 1 && waited >= LISTEN_MS) ? LONE_CURRENT
										     : LONE_UNKNOWN;
}

void
lone_adopt_flush(struct cluster *cl)
{
	struct store *st = cl->server->store;
	const uint32_t due = store_flush_due(st), now = store_clock(st);

	if (due != 0)
		(void)flush_plan_learn(&cl->flush, store_seqno(st), monotonic_ms(),
		    due > now ? (due - now) * UINT64_C(1000) : 1);
}
