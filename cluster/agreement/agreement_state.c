/* cluster/agreement/agreement_state.c: the state of an agreement: its maps, its records of peers, and this
 * node's vote. See agreement.h and ballots.h.
 *
 * Each map that comes is kept in a->maps until nothing names it any more, so that all others may point to it.
 */
#include <stdlib.h>

#include "base/assert.h"
#include "cluster/agreement/ballots.h"
#include "cluster/agreement/next_voters.h"
#include "cluster/agreement/outage.h"

struct agreement_map {
	struct map *map;
	struct agreement_map *next;
};

/* ---------------------------------------------------------------- maps */

const struct map *
agreement_hold(struct agreement *a, struct map *map)
{
	struct agreement_map *held = malloc(sizeof(*held));

	if (held == NULL) {
		map_free(&map);
		return NULL;
	}
	*held = (struct agreement_map){map, a->maps};
	a->maps = held;
	return map;
}

static bool
is_named(const struct agreement *a, const struct map *map)
{
	const struct map *named[] = {a->voter.vote.map, a->voter.vote.proposal, a->lease.map,
	    a->lease.released, a->before.map, a->before.released, a->proposer.map,
	    a->proposer.proposal, a->proposer.voted, a->founding.map, a->wish, a->release,
	    a->outage.skip};

	for (size_t i = 0; i < sizeof(named) / sizeof(named[0]); i++)
		if (named[i] == map)
			return true;
	return false;
}

void
agreement_sweep(struct agreement *a)
{
	struct agreement_map **at = &a->maps;

	while (*at != NULL) {
		struct agreement_map *held = *at;

		if (is_named(a, held->map)) {
			at = &held->next;
			continue;
		}
		*at = held->next;
		map_free(&held->map);
		free(held);
	}
}

/* ---------------------------------------------------------------- nodes */

struct agreement_peer *
agreement_peer(struct agreement *a, uint64_t node)
{
	struct agreement_peer *oldest = &a->peers[0];

	for (unsigned i = 0; i < TOPOLOGY_NODES_MAX; i++) {
		if (a->peers[i].node == node)
			return &a->peers[i];
		if (oldest->node != 0 &&
		    (a->peers[i].node == 0 || a->peers[i].heard < oldest->heard))
			oldest = &a->peers[i];
	}
	*oldest = (struct agreement_peer){.node = node};
	return oldest;
}

/* ---------------------------------------------------------------- this node's voter */

/* A node that loses its keys so many leases after it got them, or earlier, comes and goes. */
#define SOON_LEASES 5u

static void
note_loss(const struct agreement *a, struct agreement_peer *peer, uint64_t now)
{
	bool soon = peer->back > 0 && now - peer->back < SOON_LEASES * a->options.lease;

	peer->lost = now;
	peer->flaps = soon ? peer->flaps + 1 : 0;
}

/* Notes which nodes have lost their keys when the newest map followed BEFORE. GONE are those whose keepers have said that they have
 * ended. */
static void
note_failovers(
    struct agreement *a, const struct map *before, const struct map_set *gone, uint64_t now)
{
	const struct map *map = a->voter.vote.map;
	unsigned index;

	if (before == NULL || before->voter_count == 0)
		return;
	for (unsigned i = 0; i < topology_count(before->topology); i++) {
		const struct topology_node *node = topology_node(before->topology, i);

		if (!node->eligible || !topology_find_id(map->topology, node->id, &index) ||
		    topology_node(map->topology, index)->eligible || !map_gives_back(map, index))
			continue;
		/* Who is about to end has asked for it, and the map may be here before that word, or after the end. What was before
		 * this process is over. */
		if (agreement_peer(a, node->id)->heard == 0 ||
		    agreement_peer(a, node->id)->leaving == map->incarnations[index] ||
		    (!map_set_has(gone, i) &&
			now - agreement_peer(a, node->id)->heard < a->options.lease / 2))
			continue;
		note_loss(a, agreement_peer(a, node->id), now);
		a->failover = (struct agreement_failover){.count = a->failover.count + 1,
		    .node = node->id,
		    .ended = map_set_has(gone, i),
		    .after = now - agreement_peer(a, node->id)->heard};
	}
}

/* The voter has learned of a map. */
static void
take_map(struct agreement *a, const struct map *before, uint64_t now)
{
	const struct map *map = a->voter.vote.map;
	unsigned old;

	ASSERT(map != before && (before == NULL || map_epoch(map) >= map_epoch(before)));
	if (a->lease.map != NULL && map_epoch(a->lease.map) == map_epoch(map)) {
		/* It was only the list of this map: the server hears the rest. */
		a->lease = (struct lease){0};
		a->followed = map_epoch(map) - 1;
	} else if (a->lease.map != NULL && a->followed == map_epoch(a->lease.map)) {
		a->before = a->lease;
		/* A list that it did not go by gives no lease for a while, either. */
		if (a->possible && !a->serves)
			a->before.voted = 0;
	} else if (a->lease.map != NULL && a->followed < map_epoch(a->lease.map)) {
		a->options.caller->skip(a->options.context, a->lease.map);
	}
	lease_begin(&a->lease, map, a->options.lease);
	authority_turn(&a->authority, before, map);
	next_voters_note_map(a, before, now);
	outage_note_map(a, before);
	for (unsigned i = 0; i < topology_count(map->topology); i++) {
		const struct topology_node *node = topology_node(map->topology, i);
		struct agreement_peer *peer = agreement_peer(a, node->id);

		peer->ready = peer->agrees = 0;
		if (before != NULL && topology_find_id(before->topology, node->id, &old) &&
		    topology_node(before->topology, old)->eligible &&
		    before->incarnations[old] == map->incarnations[i])
			continue;
		peer->expected = now + lease_silence(a->options.lease);
		if (node->eligible && before != NULL)
			peer->back = now;
	}
	if (!a->renews)
		a->plans = 0;
	a->renews = false;
	a->futile = 0;
	a->since = now;
	a->asked = a->retry_at = 0;
	a->wish = a->release = NULL;
	a->released = a->first_ready = 0;
	/* The last map that was voted on names no voters: all go by that. */
	a->serves =
	    map->voter_count == 0 && (a->serves || (before != NULL && before->voter_count > 0));
	founding_begin(&a->founding, map);
	ballots_end(a, 0);
}

bool
agreement_write(struct agreement *a, const struct vote *vote, uint64_t now)
{
	const struct map *before = a->voter.vote.map;
	struct map_set gone = a->voter.gone;

	if (vote->proposal != NULL && a->voter.vote.proposal == NULL)
		a->lease.voted = now;
	/* A decided map need not be on the disk: a voter that forgets it is one that never learned
	 * it, because nothing is promised for the next epoch without a successful write. */
	if (!a->options.caller->save(a->options.context, vote) && vote->map == before)
		return false;
	voter_wrote(&a->voter, vote, now);
	outage_note_vote(a);
	if (vote->map == before)
		return true;
	note_failovers(a, before, &gone, now);
	take_map(a, before, now);
	return true;
}

bool
agreement_ask_own(
    struct agreement *a, struct vote_message *question, struct vote_message *answer, uint64_t now)
{
	struct vote vote;
	enum voter_step step;

	question->voter = a->voter.vote.id;
	question->node = a->options.node;
	question->incarnation = a->options.incarnation;
	step = voter_take(&a->voter, question, now, &vote, answer);
	return step == VOTER_ANSWERS || (step == VOTER_WRITES && agreement_write(a, &vote, now));
}

void
agreement_learn(struct agreement *a, const struct map *map, uint64_t now)
{
	struct vote_message question = {.type = VOTE_MAP, .epoch = map_epoch(map), .map = map};
	struct vote_message answer;

	(void)agreement_ask_own(a, &question, &answer, now);
}

/* ---------------------------------------------------------------- life */

bool
agreement_init(struct agreement *a, const struct agreement_options *options,
    const struct vote *vote, const struct topology *list, uint64_t now)
{
	struct vote first = *vote;
	struct map *map = NULL;

	*a = (struct agreement){.options = *options, .ticked = now, .random = options->random};
	if ((vote->map != NULL && agreement_hold(a, (struct map *)(uintptr_t)vote->map) == NULL) ||
	    (vote->proposal != NULL &&
		agreement_hold(a, (struct map *)(uintptr_t)vote->proposal) == NULL))
		return false;
	if (vote->map == NULL) {
		if (map_new(&map, list, &(struct map){.history = 0}) != TOPOLOGY_OK ||
		    (first.map = agreement_hold(a, map)) == NULL)
			return false;
	}
	voter_start(&a->voter, &first, options->lease, now);
	authority_begin(
	    &a->authority, options->node, options->incarnation, options->lease, options->authority);
	a->decides = a->authority.id;
	take_map(a, NULL, now);
	a->outage.started = now;
	outage_note_vote(a);
	agreement_peer(a, options->node)->witness = options->witness;
	a->followed = vote->map == NULL ? topology_epoch(list) : 0;
	return true;
}

void
agreement_fini(struct agreement *a)
{
	while (a->maps != NULL) {
		struct agreement_map *held = a->maps;

		a->maps = held->next;
		map_free(&held->map);
		free(held);
	}
}
