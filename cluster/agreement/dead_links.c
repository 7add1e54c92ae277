/* cluster/agreement/dead_links.c: see dead_links.h. */
#include "cluster/agreement/dead_links.h"

#include "cluster/agreement/ballots.h"

/* A link must be dead for this many leases before a drain, and work for this many before a
 * failback. */
#define DRAIN_LEASES 2u
#define HOLD_LEASES  4u

/* A drain must leave a primary and a replica. */
#define REMAINING_MIN 2u

static bool
is_current(const struct agreement *a, const struct dead_links *links, uint64_t now)
{
	return links->reported != 0 && links->epoch == map_epoch(a->voter.vote.map) &&
	    now < links->reported + a->options.lease;
}

void
dead_links_report(
    struct agreement *a, uint64_t node, uint64_t epoch, const struct map_set *peers, uint64_t now)
{
	const struct topology *t = a->voter.vote.map->topology;
	struct map_set members = {{0}};
	struct dead_links *links;
	bool any = false;
	unsigned index;

	/* A witness has no items, so a relay is enough for its links. */
	if (epoch != topology_epoch(t) || !topology_find_id(t, node, &index) ||
	    topology_node(t, index)->witness)
		return;
	for (unsigned i = 0; i < topology_count(t); i++) {
		if (!map_set_has(peers, i) || i == index || topology_node(t, i)->witness)
			continue;
		map_set_add(&members, i);
		agreement_peer(a, topology_node(t, i)->id)->dead_links.involved = now;
		any = true;
	}
	if (!any)
		return;
	links = &agreement_peer(a, node)->dead_links;
	*links = (struct dead_links){.peers = members,
	    .epoch = epoch,
	    .since = is_current(a, links, now) ? links->since : now,
	    .reported = now,
	    .involved = now};
}

struct map_set
dead_links_own(struct agreement *a, uint64_t now)
{
	const struct dead_links *links = &agreement_peer(a, a->options.node)->dead_links;

	return is_current(a, links, now) ? links->peers : (struct map_set){{0}};
}

/* Whether the cluster can do without the node EXCEPT: all other NODES have their keys, and none is
 * stopping. */
static bool
can_spare(struct agreement *a, const struct topology_node *nodes, uint64_t except)
{
	const struct map *map = a->voter.vote.map;
	unsigned remaining = 0;

	for (unsigned i = 0; i < topology_count(map->topology); i++) {
		const uint64_t leaving = agreement_peer(a, nodes[i].id)->leaving;

		if (nodes[i].witness || nodes[i].id == except)
			continue;
		if (!nodes[i].eligible || !topology_node(map->topology, i)->eligible ||
		    nodes[i].replaced || (leaving != 0 && leaving == map->incarnations[i]))
			return false;
		remaining++;
	}
	return remaining >= REMAINING_MIN && map->job.state != MAP_JOB_RUNS;
}

/* How many dead links NODE has been reporting for long enough. */
static unsigned
lasting_links(struct agreement *a, uint64_t node, uint64_t now)
{
	const struct dead_links *links = &agreement_peer(a, node)->dead_links;
	unsigned count = 0;

	if (!is_current(a, links, now) ||
	    links->reported < links->since + DRAIN_LEASES * a->options.lease)
		return 0;
	for (unsigned i = 0; i < TOPOLOGY_NODES_MAX / 64; i++)
		count += (unsigned)__builtin_popcountll(links->peers.words[i]);
	return count;
}

/* Chooses the node with the most dead links, and the last one among equals. */
bool
dead_links_drain(struct agreement *a, struct topology_node *nodes, uint64_t now)
{
	unsigned worst = 0, most = 0;

	for (unsigned i = 0; i < topology_count(a->voter.vote.map->topology); i++) {
		unsigned count = nodes[i].eligible ? lasting_links(a, nodes[i].id, now) : 0;

		if (count > 0 && count >= most) {
			most = count;
			worst = i;
		}
	}
	if (most == 0 || !can_spare(a, nodes, nodes[worst].id))
		return false;
	nodes[worst].eligible = false;
	return true;
}

bool
dead_links_hold(struct agreement *a, uint64_t node, uint64_t now)
{
	uint64_t involved = agreement_peer(a, node)->dead_links.involved;

	return involved != 0 && now < involved + HOLD_LEASES * a->options.lease &&
	    can_spare(a, topology_nodes(a->voter.vote.map->topology), node);
}
