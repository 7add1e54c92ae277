/* cluster/agreement/stall.c: see stall.h. */
#include "cluster/agreement/stall.h"

#include "cluster/agreement/ballots.h"

/* Reports per lease. Each is valid for two such intervals. */
#define REPORTS 8u

void
stall_report(struct agreement *a, uint64_t still, uint64_t now)
{
	struct agreement_peer *self = agreement_peer(a, a->options.node);

	if (now - self->stalled < a->options.lease / REPORTS)
		return;
	self->stalled = now;
	agreement_notify_all(a, VOTE_STALLS, still);
}

void
stall_note(struct agreement_peer *peer, uint64_t still, uint64_t now)
{
	peer->stalled = now;
	peer->worked = still < now ? now - still : now;
}

/* If the reports ended well before the last lease, the server has resumed. */
uint64_t
stall_last_used_lease(struct agreement *a, uint64_t node)
{
	const struct agreement_peer *peer = agreement_peer(a, node);
	const bool unused = peer->worked != 0 && peer->worked < peer->leased &&
	    peer->leased <= peer->stalled + a->options.lease / 2;

	return unused ? peer->worked : peer->leased;
}

/* A keeper reports a pause after a quarter of a lease. */
uint64_t
stall_last_running(const struct agreement *a, const struct agreement_peer *peer)
{
	const uint64_t delay = a->options.lease / 4;

	if (peer->heard <= peer->stalled + delay || peer->heard <= peer->ended + delay)
		return 0;
	return peer->heard - delay;
}

bool
stall_is_general(struct agreement *a, uint64_t now)
{
	const struct topology *t = a->voter.vote.map->topology;
	bool any = false;

	for (unsigned i = 0; i < topology_count(t); i++) {
		const struct topology_node *node = topology_node(t, i);

		if (node->id == a->options.node || node->witness ||
		    (!node->eligible &&
			(!map_gives_back(a->voter.vote.map, i) ||
			    !agreement_hears(a, node->id, now))))
			continue;
		if (now - agreement_peer(a, node->id)->stalled > 2 * a->options.lease / REPORTS)
			return false;
		any = true;
	}
	return any;
}

void
stall_resume(struct agreement *a, uint64_t pause, uint64_t now)
{
	const struct topology *t = a->voter.vote.map->topology;
	const uint64_t grace = a->options.lease / 2;

	for (unsigned i = 0; pause > grace && i < topology_count(t); i++) {
		struct agreement_peer *peer = agreement_peer(a, topology_node(t, i)->id);

		if (peer->expected < now + grace)
			peer->expected = now + grace;
	}
}

/* A keeper that resumes can read a question before its first tick. */
void
stall_spare_unheard(struct agreement *a, struct map_set *silent, uint64_t now)
{
	const struct topology *t = a->voter.vote.map->topology;

	stall_resume(a, now - a->ticked, now);
	for (unsigned i = 0; i < topology_count(t); i++)
		if (agreement_peer(a, topology_node(t, i)->id)->expected > now &&
		    !map_set_has(&a->voter.gone, i))
			map_set_remove(silent, i);
}
