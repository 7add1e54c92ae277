/* cluster/agreement/stall.c: see stall.h. */
#include "cluster/agreement/stall.h"

#include "cluster/agreement/ballots.h"

/* A report is repeated so many times in a lease, and is valid for two such intervals. */
#define REPORTS 8u

void
stall_report(struct agreement *a, uint64_t now)
{
	struct agreement_peer *self = agreement_peer(a, a->options.node);

	if (now - self->stalled < a->options.lease / REPORTS)
		return;
	self->stalled = now;
	agreement_notify_all(a, VOTE_STALLS);
}

bool
stall_is_general(struct agreement *a, uint64_t now)
{
	const struct topology *t = a->voter.vote.map->topology;
	bool any = false;

	for (unsigned i = 0; i < topology_count(t); i++) {
		const struct topology_node *node = topology_node(t, i);

		if (node->id == a->options.node || node->witness ||
		    (!node->eligible && !agreement_hears(a, node->id, now)))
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
