/* cluster/agreement/forced_map.c: see forced_map.h. */
#include "cluster/agreement/forced_map.h"

#include "cluster/agreement/ballots.h"

/* Time for a connection to a voter that is up. */
#define RECONNECT_LEASES 4u

static bool
may_follow(const struct agreement *a, const struct map *request)
{
	const struct topology *t = a->voter.vote.map->topology, *next = request->topology;

	return a->halts && a->phase == AGREEMENT_RESTS && a->authority.id != AUTHORITY_UNKNOWN &&
	    request->voter_count > 0 && topology_is_durable(next) &&
	    topology_epoch(next) >= topology_epoch(t) + FORCED_EPOCHS &&
	    topology_may_follow(t, next) &&
	    slice_equal(topology_options(t)->cluster, topology_options(next)->cluster);
}

/* A drained node stays drained. Any other node gets its keys back after a resync. */
static uint64_t
last_incarnation(const struct map *map, uint64_t node)
{
	unsigned index;

	return map->voter_count > 0 && topology_find_id(map->topology, node, &index)
	    ? map->incarnations[index]
	    : MAP_PROCESS;
}

/* NULL if memory is out. */
static const struct map *
make(struct agreement *a, const struct map *request)
{
	const struct map *present = a->voter.vote.map;
	struct map form = *request, *map;

	form.history = present->history != 0 ? present->history : durable_history(a);
	form.job = present->job;
	form.job.only_pins = false; /* no voter has checked the holders of this map */
	if (a->authority.id != AUTHORITY_NONE &&
	    (map_authority(present) != 0 || present->voter_count == 0)) {
		form.voter_count = 1;
		form.voters[0] = (struct map_voter){MAP_AUTHORITY, a->authority.id};
	}
	for (unsigned i = 0; i < topology_count(form.topology); i++)
		if (form.incarnations[i] == 0)
			form.incarnations[i] =
			    last_incarnation(present, topology_node(form.topology, i)->id);
	return map_new(&map, form.topology, &form) == TOPOLOGY_OK ? agreement_hold(a, map) : NULL;
}

void
forced_map_decide(struct agreement *a, struct slice request, uint64_t now)
{
	struct vote_message m = {.type = VOTE_MAP};
	struct map *decoded;

	if (map_decode(&decoded, request) == TOPOLOGY_OK && may_follow(a, decoded))
		m.map = make(a, decoded);
	map_free(&decoded);
	if (m.map == NULL)
		return;
	m.epoch = map_epoch(m.map);
	agreement_learn(a, m.map, now);
	/* etcd gets it like a map that was decided during an outage. */
	if (map_authority(m.map) != 0)
		a->outage.voted = m.epoch - 1;
	for (unsigned i = 0; i < topology_count(m.map->topology); i++)
		if (topology_node(m.map->topology, i)->id != a->options.node)
			agreement_send(a, topology_node(m.map->topology, i)->id, &m);
}

static bool
all_have_granted(const struct lease *l, uint64_t since)
{
	for (unsigned i = 0; i < l->map->voter_count; i++)
		if (l->granted[i] < since)
			return false;
	return true;
}

uint64_t
forced_map_doubted_epoch(struct forced_watch *w, const struct agreement *a, uint64_t now)
{
	const struct map *map = a->lease.map;
	const uint64_t epoch = map_epoch(map), until = agreement_until(a, epoch);
	const bool after_gap = w->leased_until != 0 && now > w->leased_until + a->options.lease;

	if (!durable_rules(a) || map_authority(map) != 0 || until == UINT64_MAX) {
		/* The server still follows an earlier map for a moment. */
		*w = (struct forced_watch){.void_epoch = after_gap ? epoch - 1 : w->void_epoch};
		return w->void_epoch;
	}
	if (after_gap && !all_have_granted(&a->lease, w->leased_until)) {
		if (until <= now && now >= w->doubts_until)
			w->doubts_until = 0;
		else if (w->doubts_until == 0)
			w->doubts_until = now + RECONNECT_LEASES * a->options.lease;
		if (w->doubts_until == 0 || now < w->doubts_until)
			return epoch;
	}
	if (until > now)
		*w = (struct forced_watch){.leased_until = until};
	return 0;
}
