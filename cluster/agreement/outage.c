/* cluster/agreement/outage.c: see outage.h. */
#include "cluster/agreement/outage.h"

#include "cluster/agreement/ballots.h"

/* More epochs than the nodes are expected to decide in one outage. A restart takes up to three. */
#define SKIPPED_EPOCHS 32u

void
outage_note_vote(struct agreement *a)
{
	const struct vote *vote = &a->voter.vote;

	if (map_authority(vote->map) != 0 && vote->proposal != NULL &&
	    vote->accepted.voter != vote->id)
		a->outage.voted = map_epoch(vote->map);
}

void
outage_note_map(struct agreement *a, const struct map *before)
{
	const struct map *map = a->voter.vote.map;
	unsigned self;

	a->outage.skip = NULL;
	/* The map is from this node's file, or follows another that voters have decided, or was
	 * decided with this process. */
	a->outage.informed |= (before == NULL ? map : before)->voter_count > 0 ||
	    (topology_find_id(map->topology, a->options.node, &self) &&
		map->incarnations[self] == a->options.incarnation);
}

bool
outage_is_bound(const struct agreement *a)
{
	return a->outage.voted == map_epoch(a->voter.vote.map);
}

bool
outage_is_past_predecessor(const struct agreement *a)
{
	return a->outage.informed &&
	    (a->authority.begun || (a->outage.voted != 0 && !outage_is_bound(a)));
}

bool
outage_has_news(struct agreement *a)
{
	const struct map *map = a->voter.vote.map;

	if (a->authority.digest == map->digest)
		a->outage.stored = map_epoch(map);
	return a->outage.voted != 0 && a->outage.voted + 1 == map_epoch(map) &&
	    a->outage.stored != map_epoch(map);
}

/* Whether the node INDEX runs as another process than the one that MAP gives keys to. */
static bool
awaits_keys(struct agreement *a, const struct map *map, unsigned index)
{
	const struct topology_node *node = topology_node(map->topology, index);
	const uint64_t incarnation = node->id == a->options.node
	    ? a->options.incarnation
	    : agreement_peer(a, node->id)->incarnation;

	return (node->eligible || map_gives_back(map, index)) &&
	    !lease_is_for(map, index, incarnation);
}

bool
outage_needs_ballot(struct agreement *a, uint64_t now)
{
	const struct map *map = a->voter.vote.map;
	bool needed = a->voter.vote.proposal != NULL || !outage_is_past_predecessor(a);
	unsigned self;

	if (map_authority(map) == 0 || authority_answers(&a->authority, now) ||
	    now < a->outage.started + a->options.lease || a->authority.replaced ||
	    a->authority.stopped || !topology_find_id(map->topology, a->options.node, &self))
		return false;
	for (unsigned i = 0; i < topology_count(map->topology); i++) {
		const uint64_t node = topology_node(map->topology, i)->id;

		if (i != self &&
		    (!agreement_hears(a, node, now) || agreement_peer(a, node)->voter == 0))
			return false;
		needed |= awaits_keys(a, map, i);
	}
	return needed;
}

/* Whether all peers have the same map, or one has that has run since this map was decided. */
static bool
is_confirmed(struct agreement *a)
{
	const struct map *map = a->voter.vote.map;
	bool all = true;

	for (unsigned i = 0; i < topology_count(map->topology); i++) {
		const struct agreement_peer *peer =
		    agreement_peer(a, topology_node(map->topology, i)->id);

		if (peer->node == a->options.node)
			continue;
		if (peer->confirmed == map_epoch(map) && peer->incarnation == map->incarnations[i])
			return true;
		all &= peer->confirmed == map_epoch(map);
	}
	return all;
}

void
outage_ask_peers(struct agreement *a)
{
	const struct map *map = a->voter.vote.map;
	struct vote_message m = {.type = VOTE_MAP, .epoch = map_epoch(map), .map = map};

	if (a->outage.informed || map_authority(map) == 0)
		return;
	a->outage.informed = is_confirmed(a);
	for (unsigned i = 0; i < topology_count(map->topology) && !a->outage.informed; i++) {
		const uint64_t node = topology_node(map->topology, i)->id;

		if (node != a->options.node && agreement_peer(a, node)->confirmed != m.epoch)
			agreement_send(a, node, &m);
	}
}

static const struct map *
make_skip(struct agreement *a)
{
	const struct map *map = a->voter.vote.map;
	struct topology *later;
	struct map *skip;
	enum topology_status status =
	    topology_renew(&later, map->topology, map_epoch(map) + SKIPPED_EPOCHS);

	if (status == TOPOLOGY_OK)
		status = map_new(&skip, later, map);
	topology_free(&later);
	return status == TOPOLOGY_OK ? agreement_hold(a, skip) : NULL;
}

bool
outage_may_propose(struct agreement *a, uint64_t now)
{
	if (a->outage.informed ||
	    map_epoch(a->voter.vote.map) > TOPOLOGY_EPOCH_MAX - SKIPPED_EPOCHS)
		return true;
	/* Leases that the earlier process has granted for a newer map must be over. */
	if (now < a->outage.started + lease_silence(a->options.lease))
		return false;
	if (a->outage.skip == NULL)
		a->outage.skip = make_skip(a);
	a->authority.skip = a->outage.skip;
	return false;
}
