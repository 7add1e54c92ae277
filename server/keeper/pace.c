/* server/keeper/pace.c: how often the keeper ticks.
 *
 * Voters always tick every 10 ms, because they detect failures. In a large cluster most keepers are
 * no voters, and between two maps they only renew their lease. Those keepers tick every 40 ms,
 * which divides the 160 ms between two renewals. Any message that makes work restores the 10 ms.
 */
#include "server/core/lease.h"
#include "server/keeper/impl.h"

static const struct timeval TICK = {0, 10000}, SLOW_TICK = {0, 40000};

static bool
only_renews_lease(const struct keeper_process *k, uint64_t now)
{
	const struct agreement *a = &k->agreement;
	const struct map *map = a->voter.vote.map;

	if (topology_count(map->topology) <= TOPOLOGY_NODES_SMALL || map->voter_count == 0 ||
	    map_authority(map) != 0)
		return false;
	for (unsigned i = 0; i < map->voter_count; i++)
		if (map->voters[i].node == k->options->node)
			return false;
	return k->ended == 0 && !k->stopping && k->follow == NULL && a->release == NULL &&
	    a->asked != 0 && now - a->since > k->options->lease &&
	    agreement_until(a, map_epoch(map)) > now;
}

bool
keeper_pace(struct keeper_process *k)
{
	const struct timeval *tick = only_renews_lease(k, answer_clock()) ? &SLOW_TICK : &TICK;

	if (k->tick == NULL || tick == k->interval)
		return true;
	if (event_add(k->tick, tick) != 0)
		return false;
	k->interval = tick;
	return true;
}
