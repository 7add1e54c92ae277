/* cluster/agreement/absence.c: see absence.h. */
#include "cluster/agreement/absence.h"

#include "cluster/agreement/ballots.h"

/* ---------------------------------------------------------------- nodes that are gone */

bool
absence_is_silent(struct agreement *a, unsigned index, uint64_t now)
{
	const struct map *map = a->voter.vote.map;
	const struct topology_node *node = topology_node(map->topology, index);

	if (!node->eligible || node->witness || node->id == a->options.node ||
	    (agreement_peer(a, node->id)->expected > now && !map_set_has(&a->voter.gone, index)))
		return false;
	if (a->phase != AGREEMENT_RESTS)
		return proposer_can_take(&a->proposer, index);
	return voter_can_take(&a->voter, index, now) &&
	    (map_authority(map) == 0 || a->unanimous || map_set_has(&a->voter.gone, index) ||
		authority_can_take(&a->authority, index, now));
}

/* ---------------------------------------------------------------- nodes that may be back soon */

/* While the cluster recovers, a node that has restarted is awaited unless it is silent for so many
 * leases. It may be loading its file. In a durable cluster it may be incomplete and never
 * resume, so they count from the last map, in which the others have resumed. */
#define GRACE_LEASES 3u

bool
absence_is_leaving(struct agreement *a, unsigned index)
{
	const struct map *map = a->voter.vote.map;
	const struct agreement_peer *peer =
	    agreement_peer(a, topology_node(map->topology, index)->id);
	const uint64_t process = map->incarnations[index];

	return process != 0 && (peer->leaving == process || peer->left == process);
}

/* A keeper is still heard for a moment after its server has ended. */
static bool
stays(struct agreement *a, unsigned index, uint64_t now)
{
	const struct map *map = a->voter.vote.map;
	const struct agreement_peer *peer =
	    agreement_peer(a, topology_node(map->topology, index)->id);
	const uint64_t process =
	    peer->node == a->options.node ? a->options.incarnation : peer->incarnation;

	return agreement_hears(a, peer->node, now) && process != peer->leaving &&
	    (process != map->incarnations[index] || !map_set_has(&a->voter.gone, index) ||
		peer->grace.fenced);
}

bool
absence_any_stays(struct agreement *a, uint64_t now)
{
	for (unsigned i = 0; i < topology_count(a->voter.vote.map->topology); i++)
		if (stays(a, i, now))
			return true;
	return false;
}

bool
absence_quorum_stays(struct agreement *a, uint64_t now)
{
	const struct map *map = a->voter.vote.map;
	unsigned voters = 0, index;

	if (map_authority(map) != 0)
		return absence_any_stays(a, now);
	for (unsigned i = 0; i < map->voter_count; i++)
		voters += topology_find_id(map->topology, map->voters[i].node, &index)
		    ? stays(a, index, now)
		    : agreement_hears(a, map->voters[i].node, now);
	return 2 * voters > map->voter_count;
}

/* Whether the node INDEX is back from a crash and has not resumed. It may have dropped ranges to
 * reload them from a replica, and a replica that has failed over refills nothing. */
static bool
may_refill(struct agreement *a, const struct draft *d, unsigned index, uint64_t now)
{
	const struct topology_node *node = &d->nodes[index];
	const uint64_t process = node->id == a->options.node
	    ? a->options.incarnation
	    : agreement_peer(a, node->id)->incarnation;

	if (!a->options.logs || a->options.save_wait == 0 || d->durable)
		return false;
	if (!node->eligible || node->witness)
		return false;
	return !lease_is_for(a->voter.vote.map, index, process) && !absence_is_leaving(a, index) &&
	    stays(a, index, now);
}

/* Walks over the ring. */
static bool
share_a_range(const struct topology *t, unsigned one, unsigned other)
{
	for (size_t range = 0; range < topology_range_count(t); range++) {
		uint16_t holders[TOPOLOGY_HOLDERS_MAX];
		const unsigned n = topology_copies(t, topology_range_last(t, range), holders);
		unsigned found = 0;

		for (unsigned i = 0; i < n; i++)
			found += holders[i] == one || holders[i] == other;
		if (found == 2)
			return true;
	}
	return false;
}

bool
absence_is_needed(struct agreement *a, const struct draft *d, unsigned index, uint64_t now)
{
	const struct topology *t = a->voter.vote.map->topology;
	static const struct holder_report complete;
	const bool has_grace = grace_may_return(a, index);
	const struct holder_report *reports[TOPOLOGY_NODES_MAX];
	bool away[TOPOLOGY_NODES_MAX];

	if (a->options.save_wait > 0 && !absence_quorum_stays(a, now))
		return true;
	for (unsigned i = 0; i < topology_count(t); i++) {
		const bool silent = absence_is_silent(a, i, now);
		const bool fails_over = silent && d->together;

		if (!fails_over && may_refill(a, d, i, now) && share_a_range(t, i, index))
			return true;
		away[i] = !d->nodes[i].eligible || silent ||
		    (a->options.save_wait > 0 && absence_is_leaving(a, i));
		reports[i] =
		    has_grace || fails_over ? &complete : grace_report_of(a, i, away[i], now);
	}
	return complete_needs(t, index, away, reports);
}

/* Nanoseconds for a node that is back to hear the logs of its peers, and to reload from its replicas
 * what its own log lacks. They count from its last advance. */
#define REFILL_WAIT (UINT64_C(600) * 1000000000)

/* Whether the silent node INDEX may return with a log that no live node can replace. */
static bool
is_log_awaited(struct agreement *a, const struct draft *d, unsigned index, uint64_t now)
{
	const struct agreement_peer *peer = agreement_peer(a, d->nodes[index].id);
	const bool is_back = peer->incarnation != a->voter.vote.map->incarnations[index] &&
	    !peer->grace.fenced && agreement_hears(a, peer->node, now);
	const uint64_t wait =
	    a->options.save_wait + (is_back && a->options.save_wait > 0 ? REFILL_WAIT : 0);
	uint64_t since = a->voter.vote.map->incarnations[index] == peer->incarnation
	    ? peer->heard
	    : peer->started;

	since = since > a->regained ? since : a->regained;
	since = since > peer->advanced ? since : peer->advanced;
	return a->options.logs && now < since + wait && absence_is_silent(a, index, now) &&
	    absence_is_needed(a, d, index, now);
}

/* Links return one by one after a loss of quorum. The replicas of the last node to reconnect cannot
 * vouch for their copies, so a failover at once would drop its items. */
static bool
may_reconnect(const struct agreement *a, unsigned index, uint64_t now)
{
	return !map_set_has(&a->voter.gone, index) &&
	    (a->alone > 0 || (a->regained > a->quorate && now < a->regained + a->options.lease));
}

/* Whether --recover-wait, which begins again with each advance of a load, is still running. */
static bool
is_advancing(struct agreement *a, const struct draft *d, unsigned index, uint64_t now)
{
	const uint64_t advanced = agreement_peer(a, d->nodes[index].id)->advanced;

	return !d->durable && advanced != 0 && now < advanced + a->options.save_wait &&
	    absence_is_needed(a, d, index, now);
}

bool
absence_is_awaited(struct agreement *a, const struct draft *d, unsigned index, uint64_t now)
{
	const struct agreement_peer *peer = agreement_peer(a, d->nodes[index].id);
	const uint64_t wait = a->options.save_wait;
	const uint64_t back = peer->started > peer->steady ? peer->started : peer->steady;
	const uint64_t last_sign = peer->incarnation == peer->leaving ? peer->heard : back;

	if (may_reconnect(a, index, now) || durable_spares(a, index, now) ||
	    (d->durable ? !absence_quorum_stays(a, now) : is_log_awaited(a, d, index, now)))
		return true;
	if (wait > 0 && !d->durable && absence_is_leaving(a, index) &&
	    (now < last_sign + wait || now < a->regained + wait) &&
	    absence_is_needed(a, d, index, now))
		return true;
	if (absence_is_leaving(a, index) && is_advancing(a, d, index, now))
		return true;
	if (a->options.recover_wait == 0 ||
	    (a->quorate != 0 && now >= a->quorate + a->options.recover_wait &&
		!is_advancing(a, d, index, now)))
		return false;
	return peer->heard == 0 ||
	    (!peer->resumed && peer->incarnation != a->voter.vote.map->incarnations[index] &&
		now < (d->durable ? a->since : peer->heard) + GRACE_LEASES * a->options.lease);
}
