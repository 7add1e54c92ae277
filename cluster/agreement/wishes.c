/* cluster/agreement/wishes.c: what the server tells the agreement, and asks of it: see agreement.h. */
#include "cluster/agreement/ballots.h"

/* With fewer nodes there is no majority without one of them; and nobody to take over. */
#define NODES_MIN           3u
#define NODES_MIN_AUTHORITY 2u

bool
agreement_suits(const struct topology *t, bool authority)
{
	return topology_count(t) >= (authority ? NODES_MIN_AUTHORITY : NODES_MIN) &&
	    topology_options(t)->replicas > 0;
}

void
agreement_list(struct agreement *a, const struct topology *t, bool possible, uint64_t now)
{
	struct map *map;

	/* Who answers by the list goes on with that until the first vote. */
	a->serves |= a->told && !a->possible && a->voter.vote.map->voter_count == 0;
	a->possible = possible;
	a->told = true;
	if (a->voter.vote.map->voter_count > 0 ||
	    topology_epoch(t) <= map_epoch(a->voter.vote.map) ||
	    map_new(&map, t, &(struct map){.history = 0}) != TOPOLOGY_OK ||
	    agreement_hold(a, map) == NULL)
		return;
	a->followed = topology_epoch(t);
	agreement_learn(a, map, now);
	agreement_sweep(a);
}

/* Asks all voters for the list T as the next map, and for JOB, if there is one. With RETURNS, nodes get their keys back that an operator has
 * taken from them. */
static void
wish(struct agreement *a, const struct topology *t, struct map_job job, bool returns, uint64_t now)
{
	const struct map *present = a->voter.vote.map;
	struct vote_message m = {.type = VOTE_WISH, .epoch = map_epoch(present)};
	struct map_voter deciders[TOPOLOGY_NODES_MAX];
	unsigned count = agreement_find_deciders(a, deciders);
	struct map form = {.history = present->history, .job = job}, *map;

	for (unsigned i = 0; returns && i < topology_count(t); i++)
		form.incarnations[i] = MAP_RETURNS;
	if (topology_epoch(t) != map_epoch(present) + 1 || map_new(&map, t, &form) != TOPOLOGY_OK ||
	    (m.map = agreement_hold(a, map)) == NULL)
		return;
	a->wish = m.map;
	for (unsigned i = 0; i < count; i++)
		if (deciders[i].node != a->options.node)
			agreement_send(a, deciders[i].node, &m);
	ballots_go_on(a, now);
}

void
agreement_wish(struct agreement *a, const struct topology *t, uint64_t now)
{
	wish(a, t, (struct map_job){0}, false, now);
}

/* The list stays as it is. */
static void
wish_for_job(struct agreement *a, struct map_job job, bool returns, uint64_t now)
{
	const struct map *present = a->voter.vote.map;
	struct topology *again;

	if (topology_renew(&again, present->topology, map_epoch(present) + 1) != TOPOLOGY_OK)
		return;
	wish(a, again, job, returns, now);
	topology_free(&again);
}

void
agreement_begin_job(struct agreement *a, const struct topology *goal, bool returns, uint64_t now)
{
	uint64_t id = topology_epoch(goal);

	if (id == map_epoch(a->voter.vote.map) + 1)
		wish_for_job(a,
		    (struct map_job){.id = id,
			.state = MAP_JOB_RUNS,
			.goal = (struct topology *)(uintptr_t)goal},
		    returns, now);
}

void
agreement_cancel_job(struct agreement *a, uint64_t id, uint64_t now)
{
	const struct map_job *job = &a->voter.vote.map->job;

	if (job->state == MAP_JOB_RUNS && job->id == id)
		wish_for_job(a, (struct map_job){.id = id, .state = MAP_JOB_CANCELLED}, false, now);
}

void
agreement_ready(struct agreement *a, uint64_t epoch)
{
	a->ready = epoch;
}

void
agreement_whole(struct agreement *a, uint64_t epoch, uint64_t now)
{
	struct agreement_peer *own = agreement_peer(a, a->options.node);

	if (own->whole == epoch || epoch != map_epoch(a->voter.vote.map))
		return;
	own->whole = epoch;
	if (a->voter.vote.map->job.state == MAP_JOB_RUNS)
		agreement_tell_voters(a, &(struct vote_message){.type = VOTE_WHOLE}, now);
	ballots_go_on(a, now);
}

void
agreement_leave(struct agreement *a, uint64_t now)
{
	agreement_peer(a, a->options.node)->leaving = a->options.incarnation;
	agreement_tell_voters(a, &(struct vote_message){.type = VOTE_LEAVING}, now);
	ballots_go_on(a, now);
}

void
agreement_wait_again(struct agreement *a, uint64_t now)
{
	a->regained = now;
	if (a->quorate != 0)
		a->quorate = now;
}

void
agreement_peer_advances(struct agreement *a, uint64_t node, uint64_t now)
{
	agreement_peer(a, node)->advanced = now;
}

void
agreement_released(struct agreement *a, uint64_t digest, uint64_t now)
{
	if (a->release == NULL)
		return;
	if (a->released == 0)
		a->released_at = now;
	/* It is for a map that is given up already: only another epoch brings these keys back, which is asked for after a while. */
	if (a->release->digest != digest && a->released == 0)
		a->released = digest;
	if (a->release->digest != digest || !lease_release(&a->lease, a->release))
		return;
	a->released = digest;
	agreement_tell_voters(
	    a, &(struct vote_message){.type = VOTE_RELEASE, .digest = digest}, now);
	ballots_go_on(a, now);
}

void
agreement_gone(struct agreement *a, uint64_t incarnation, uint64_t now)
{
	struct vote_message gone = {.type = VOTE_GONE};

	a->fenced = incarnation != 0;
	grace_report(a, &gone, now);
	agreement_tell_voters(a, &gone, now);
	a->ready = 0;
	authority_renew(&a->authority, incarnation);
	if (incarnation == 0)
		return;
	a->options.incarnation = incarnation;
	/* The server hears that it has lost its keys. */
	a->followed = map_epoch(a->voter.vote.map) - 1;
	a->before = (struct lease){0};
	a->lease = (struct lease){0};
	lease_begin(&a->lease, a->voter.vote.map, a->options.lease);
}
