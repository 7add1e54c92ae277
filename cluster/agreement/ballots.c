/* cluster/agreement/ballots.c: see ballots.h. */
#include "cluster/agreement/ballots.h"

#include "base/assert.h"
#include "cluster/agreement/next_map.h"
#include "cluster/agreement/outage.h"

/* A ballot without enough promises ends after so many parts of a lease, one without enough votes after so many leases: votes
 * may have to wait until a lease is over. */
#define PROMISES_PART 2u
#define VOTES_LEASES  2u

/* Nodes that live release keys in such a part of a lease. Where one does not, its heirs lack items, and the map is given up. The pause
 * before the next one grows from lease to lease. */
#define RELEASES_PART 2u
#define PLANS_MAX     8u

/* A switch has two rounds of releases, and clients wait meanwhile. In nanoseconds, whatever the lease. */
#define SWITCH_RELEASES UINT64_C(600000000)

/* A voter that cannot reach a live node opens ballots that find nothing to propose, and each of
 * them stops the other voters. After FUTILE_MAX in a row, it pauses for FUTILE_TURNS. */
#define FUTILE_MAX   4u
#define FUTILE_TURNS 8u

/* ---------------------------------------------------------------- who votes */

static bool
is_voter(const struct agreement *a)
{
	const struct map *map = a->voter.vote.map;
	unsigned self;

	if (map_authority(map) != 0)
		return a->authority.id == map_authority(map) &&
		    topology_find_id(map->topology, a->options.node, &self);
	for (unsigned i = 0; i < map->voter_count; i++)
		if (map->voters[i].id == a->voter.vote.id)
			return true;
	return false;
}

static bool
is_gone(struct agreement *a, uint64_t node, uint64_t now)
{
	unsigned index;

	return agreement_peer(a, node)->heard + a->options.lease <= now ||
	    (topology_find_id(a->voter.vote.map->topology, node, &index) &&
		map_set_has(&a->voter.gone, index));
}

/* They are the voters; in a founding, or with an authority, all nodes in the order of the list. */
unsigned
ballots_rank(struct agreement *a, uint64_t now)
{
	const struct map *map = a->voter.vote.map;
	const bool all = a->founds || map_authority(map) != 0;
	unsigned before = 0;

	for (unsigned i = 0; i < (all ? topology_count(map->topology) : map->voter_count); i++) {
		uint64_t node = all ? topology_node(map->topology, i)->id : map->voters[i].node;

		if (node == a->options.node)
			break;
		before += !is_gone(a, node, now) && !agreement_abstains(a, node, now);
	}
	return before;
}

/* Whether no node reaches the authority of the map any more, and all have another one, or none. */
static bool
has_lost_authority(struct agreement *a)
{
	const struct map *map = a->voter.vote.map;
	const uint64_t id = map_authority(map);

	for (unsigned i = 0; i < topology_count(map->topology); i++) {
		uint64_t node = topology_node(map->topology, i)->id;

		if (node != a->options.node && agreement_peer(a, node)->authority == id)
			return false;
	}
	return a->authority.id != id && a->decides != AUTHORITY_UNKNOWN;
}

/* Whether the voters of the map cannot decide: there are none, or too few of them have their files. */
static bool
needs_founding(struct agreement *a)
{
	const struct map *map = a->voter.vote.map;
	unsigned lost = 0;

	if (map_authority(map) != 0)
		return has_lost_authority(a);
	for (unsigned i = 0; i < map->voter_count; i++)
		lost += agreement_voter_is_lost(a, &map->voters[i]);
	return 2 * (map->voter_count - lost) <= map->voter_count;
}

/* ---------------------------------------------------------------- the questions of a ballot */

void
ballots_end(struct agreement *a, uint64_t above)
{
	if (above > a->above)
		a->above = above;
	a->phase = AGREEMENT_RESTS;
	a->proposer = (struct proposer){0};
	a->promised = a->founds = a->unanimous = false;
	a->due = 0;
}

/* Those who hear of a ballot begin none. With an authority nobody else is asked, so that they are told: no voter has its number. */
static void
tell_of_ballot(struct agreement *a)
{
	const struct topology *t = a->proposer.map->topology;

	for (unsigned i = 0; i < topology_count(t); i++) {
		struct vote_message m = {.type = VOTE_PREPARE,
		    .epoch = topology_epoch(t),
		    .ballot = a->proposer.ballot,
		    .voter = a->authority.id};

		if (topology_node(t, i)->id != a->options.node)
			agreement_send(a, topology_node(t, i)->id, &m);
	}
}

/* Sends QUESTION to all other voters that this ballot asks. */
static void
ask_others(struct agreement *a, const struct vote_message *question, uint64_t now)
{
	a->sent = now;
	for (unsigned i = 0; i < a->proposer.count; i++) {
		const struct map_voter *v = &a->proposer.asked[i];
		struct vote_message m = *question;

		m.epoch = map_epoch(a->proposer.map);
		m.ballot = a->proposer.ballot;
		m.voter = v->id;
		if (v->node != a->options.node && v->node != 0)
			agreement_send(a, v->node, &m);
	}
	if (map_authority(a->proposer.map) != 0 && question->type == VOTE_PREPARE)
		tell_of_ballot(a);
}

static void
begin_phase(struct agreement *a, enum agreement_phase phase, uint64_t now)
{
	ASSERT(phase > a->phase && a->proposer.ballot.voter == a->voter.vote.id);
	a->phase = phase;
	a->begun = now;
	a->sent = 0;
}

/* All nodes are told, those of the map before, too, which may not be in this one. */
static void
tell_all(struct agreement *a, const struct map *before)
{
	const struct topology *lists[] = {a->voter.vote.map->topology, before->topology};
	struct vote_message m = {
	    .type = VOTE_MAP, .epoch = map_epoch(a->voter.vote.map), .map = a->voter.vote.map};

	for (unsigned l = 0; l < 2; l++)
		for (unsigned i = 0; i < topology_count(lists[l]); i++) {
			uint64_t node = topology_node(lists[l], i)->id;
			unsigned index;

			if (node != a->options.node &&
			    (l == 0 || !topology_find_id(lists[0], node, &index)))
				agreement_send(a, node, &m);
		}
}

/* Counts a vote. If it decides, this node learns the map, and tells all others. */
static void
count_vote(struct agreement *a, const struct vote_message *answer, uint64_t now)
{
	const struct map *before = a->proposer.map, *proposal = a->proposer.proposal;

	if (a->phase != AGREEMENT_ASKS || !proposer_accepted(&a->proposer, &a->voter, answer))
		return;
	if (a->unanimous)
		a->outage.voted = map_epoch(before);
	agreement_learn(a, proposal, now);
	/* BEFORE is still there: the lease names it, or agreement_take frees it later. */
	if (a->voter.vote.map == proposal)
		tell_all(a, before);
}

/* ---------------------------------------------------------------- the phases */

/* Whether the silent node INDEX stays a primary because its failover is delayed. A planned change
 * must not take keys from it: only its release proves that the next primaries have all writes. */
static bool
is_spared(struct agreement *a, unsigned index)
{
	const struct map *map = a->proposer.map, *next = a->proposer.proposal;
	unsigned i;

	return !durable_rules(a) &&
	    topology_find_id(next->topology, topology_node(map->topology, index)->id, &i) &&
	    topology_node(next->topology, i)->eligible &&
	    next->incarnations[i] == map->incarnations[index] && grace_may_return(a, index);
}

/* Takes the nodes from SET that are gone. */
static void
leave_living(struct agreement *a, struct map_set *set)
{
	for (unsigned i = 0; i < topology_count(a->proposer.map->topology); i++)
		if (proposer_can_take(&a->proposer, i) && !is_spared(a, i))
			map_set_remove(set, i);
}

static bool
proposes_switch(const struct agreement *a)
{
	return topology_is_switch(a->proposer.map->topology, a->proposer.proposal->topology);
}

/* Finds the nodes that live and lose keys by the proposal, and the owners of keys of which one of these has the first copy: they
 * would go on acknowledging writes that only this one has. */
static void
find_losers(struct agreement *a)
{
	const struct map *map = a->proposer.map, *next = a->proposer.proposal;
	struct map_set losers;

	/* No write and no transaction may span a switch, so it leaves out no node, alive or not. */
	if (proposes_switch(a)) {
		for (unsigned i = 0; i < topology_count(map->topology); i++)
			map_set_add(&a->releases, i);
		return;
	}
	map_losers(map, next, &losers);
	leave_living(a, &losers);
	a->releases = losers;
	map_owners(map, next, &losers, &a->releases);
	leave_living(a, &a->releases);
	durable_add_releases(a, next->topology, &a->releases);
}

static void
choose_map(struct agreement *a, uint64_t now)
{
	if (proposer_propose(&a->proposer, next_map(a, now)) == NULL) {
		if (++a->futile >= FUTILE_MAX)
			a->pause = now + FUTILE_TURNS * BALLOTS_TURN(a);
		ballots_end(a, 0);
		return;
	}
	a->releases = (struct map_set){{0}};
	if (!a->founds)
		find_losers(a);
	begin_phase(a, AGREEMENT_PLANS, now);
}

static bool
has_released(const struct agreement *a, unsigned index)
{
	return a->voter.released[index] == a->proposer.proposal->digest;
}

/* Before a switch, the other nodes finish their transactions, and need the primary for that. */
static bool
releases_later(const struct agreement *a, unsigned index)
{
	const struct map *map = a->proposer.map;

	if (!proposes_switch(a) || index != map_roles(map, RING_SINGLE_POINT).owner)
		return false;
	for (unsigned i = 0; i < topology_count(map->topology); i++)
		if (i != index && !has_released(a, i))
			return true;
	return false;
}

static uint64_t
time_for_releases(const struct agreement *a)
{
	return proposes_switch(a) ? SWITCH_RELEASES : a->options.lease / RELEASES_PART;
}

/* Asks the nodes that lose keys to release them. Returns whether all have. */
static bool
ask_for_releases(struct agreement *a, uint64_t now)
{
	const struct map *map = a->proposer.map, *next = a->proposer.proposal;
	struct vote_message m = {.type = VOTE_PLAN, .epoch = map_epoch(map), .map = next};
	bool all = true, again = now - a->sent >= BALLOTS_AGAIN(a);

	for (unsigned i = 0; i < topology_count(map->topology); i++) {
		uint64_t node = topology_node(map->topology, i)->id;

		if (!map_set_has(&a->releases, i) || has_released(a, i))
			continue;
		all = false;
		if (releases_later(a, i))
			continue;
		if (again && node != a->options.node)
			agreement_send(a, node, &m);
		else if (again && a->released == 0) {
			a->release = next;
			a->options.caller->release(a->options.context, next);
		}
	}
	/* Hearing of this ballot keeps the other voters from beginning one, which would stop it. */
	if (again && !all)
		ask_others(a, &(struct vote_message){.type = VOTE_PREPARE}, now);
	return all;
}

/* Not all nodes have released their keys in time. Those that have get them back by a map that changes nothing.
 * A map that may be decided already cannot be given up, because every ballot would propose it
 * again. The voters then wait for the leases to expire, as in a failover. */
static void
give_up(struct agreement *a, uint64_t now)
{
	bool any = false;

	ASSERT(a->phase == AGREEMENT_PLANS);
	if (proposer_is_bound(&a->proposer)) {
		begin_phase(a, AGREEMENT_ASKS, now);
		return;
	}
	for (unsigned i = 0; i < topology_count(a->proposer.map->topology); i++)
		any |= has_released(a, i);
	a->plans += a->plans < PLANS_MAX;
	a->plan_pause = now + a->plans * a->options.lease;
	a->renews = any;
	if (a->proposer.voted == NULL ||
	    a->proposer.voted->digest != a->proposer.proposal->digest) {
		ballots_end(a, 0);
		return;
	}
	/* Late promises have shown that the map was not decided. The next ballot would be bound to it
	 * again, so this one, which has not asked for votes yet, proposes another. */
	a->proposer.proposal = NULL;
	a->phase = AGREEMENT_PREPARES;
	choose_map(a, now);
}

/* Asks for votes, this node's voter last: its vote may decide, and then the ballot is over. An authority decides at once, so that it is asked
 * when this voter has agreed. */
static void
ask_for_votes(struct agreement *a, uint64_t now)
{
	const struct vote_message others = {.type = VOTE_ACCEPT, .map = a->proposer.proposal};
	struct vote_message m = others, answer;
	const bool first = !a->founds && !a->unanimous && map_authority(a->proposer.map) != 0;

	a->sent = now;
	if (grace_delays_vote(a, a->proposer.proposal, now))
		return;
	if (!first)
		ask_others(a, &others, now);
	m.epoch = map_epoch(a->proposer.map);
	m.ballot = a->proposer.ballot;
	if (!agreement_ask_own(a, &m, &answer, now))
		return;
	count_vote(a, &answer, now);
	if (first && answer.type == VOTE_ACCEPTED)
		ask_others(a, &others, now);
}

static void
go_on(struct agreement *a, uint64_t now)
{
	const uint64_t lease = a->options.lease;

	if (a->voter.vote.map != a->proposer.map ||
	    ballot_compare(a->voter.vote.promised, a->proposer.ballot) > 0)
		ballots_end(a, 0);
	if (a->phase == AGREEMENT_PREPARES && a->promised)
		choose_map(a, now);
	if (a->phase == AGREEMENT_PLANS && ask_for_releases(a, now))
		begin_phase(a, AGREEMENT_ASKS, now);
	else if (a->phase == AGREEMENT_PLANS && now - a->begun > time_for_releases(a))
		give_up(a, now);
	if (a->phase == AGREEMENT_PREPARES && now - a->sent >= BALLOTS_AGAIN(a))
		ask_others(a, &(struct vote_message){.type = VOTE_PREPARE}, now);
	if (a->phase == AGREEMENT_ASKS && now - a->sent >= BALLOTS_AGAIN(a))
		ask_for_votes(a, now);
	if ((a->phase == AGREEMENT_PREPARES && now - a->begun > lease / PROMISES_PART) ||
	    (a->phase == AGREEMENT_ASKS && now - a->begun > lease * VOTES_LEASES))
		ballots_end(a, 0);
}

/* ---------------------------------------------------------------- opening one */

static void
begin_unanimous(struct agreement *a)
{
	struct map_voter all[TOPOLOGY_NODES_MAX];
	unsigned count = agreement_find_deciders(a, all);

	proposer_begin_unanimous(&a->proposer, &a->voter, all, count);
}

static void
open_ballot(struct agreement *a, uint64_t now)
{
	struct vote_message answer;
	struct vote vote;

	a->pause = now + BALLOTS_TURN(a) * (2 + ballots_rank(a, now));
	if (!voter_open(&a->voter, a->above, now, &vote, &answer) ||
	    !agreement_write(a, &vote, now))
		return;
	if (a->founds)
		proposer_found(&a->proposer, &a->voter, &a->founding);
	else if (a->unanimous)
		begin_unanimous(a);
	else
		proposer_begin(&a->proposer, &a->voter);
	a->promised = proposer_promised(&a->proposer, &answer);
	begin_phase(a, AGREEMENT_PREPARES, now);
	go_on(a, now);
}

/* Whether all nodes can promise at once. Each voter takes keys from nobody for a lease after it has started, which it had when
 * it was heard of. */
static bool
can_found(struct agreement *a, uint64_t now)
{
	struct vote_message question = {
	    .type = VOTE_MAP, .epoch = map_epoch(a->voter.vote.map), .map = a->voter.vote.map};
	struct vote_message answer;
	unsigned self;

	if (a->decides == AUTHORITY_UNKNOWN ||
	    !agreement_suits(question.map->topology, a->decides != AUTHORITY_NONE))
		return false;
	if (!topology_find_id(question.map->topology, a->options.node, &self) ||
	    !agreement_ask_own(a, &question, &answer, now))
		return false;
	founding_heard(&a->founding, self, &answer);
	return founding_state(&a->founding) == FOUNDING_READY &&
	    now > a->met + lease_silence(lease_silence(a->options.lease));
}

/* Whether this node has a reason for a ballot that is no founding, and may open one. */
static bool
wants_ballot(struct agreement *a, uint64_t now)
{
	if (a->unanimous) {
		/* A restarted node grants no leases until it has taken part in a decision. */
		a->renews |= !outage_is_past_predecessor(a);
		return next_map_is_due(a, now);
	}
	return is_voter(a) && !outage_is_bound(a) && next_map_is_due(a, now) &&
	    (map_authority(a->voter.vote.map) == 0 || outage_may_propose(a, now));
}

void
ballots_go_on(struct agreement *a, uint64_t now)
{
	if (a->phase != AGREEMENT_RESTS) {
		go_on(a, now);
		return;
	}
	a->founds = a->possible && needs_founding(a);
	a->unanimous = !a->founds && outage_needs_ballot(a, now);
	if (a->halts || (a->founds ? !can_found(a, now) : !wants_ballot(a, now))) {
		a->due = a->futile = 0;
		return;
	}
	/* Another voter may be about to decide what this one has voted for. */
	if (a->due == 0)
		a->due = now +
		    BALLOTS_TURN(a) *
			(ballots_rank(a, now) + (a->voter.vote.proposal != NULL ? 2 : 0));
	if (now < a->due || now < a->pause)
		return;
	open_ballot(a, now);
}

/* ---------------------------------------------------------------- answers */

void
ballots_meet(struct agreement *a, uint64_t now)
{
	const struct map *map = a->voter.vote.map;
	struct vote_message m = {.type = VOTE_MAP, .epoch = map_epoch(map), .map = map};
	/* All nodes send a whole map to all others. In a large cluster each peer gets every third,
	 * which is still more than one in a lease. */
	const unsigned turns = topology_count(map->topology) > TOPOLOGY_NODES_SMALL ? 3 : 1;

	(void)now;
	if (!a->possible || !needs_founding(a))
		return;
	a->meetings++;
	for (unsigned i = 0; i < topology_count(map->topology); i++) {
		struct vote_message witness = {.type = VOTE_WITNESS, .epoch = m.epoch};
		uint64_t node = topology_node(map->topology, i)->id;

		if (node == a->options.node || (a->meetings + i) % turns != 0)
			continue;
		if (a->options.witness)
			agreement_send(a, node, &witness);
		agreement_send(a, node, &m);
	}
}

/* A node has answered which map it knows. */
static void
take_note(struct agreement *a, uint64_t from, const struct vote_message *m, uint64_t now)
{
	unsigned index;

	if (m->epoch != map_epoch(a->founding.map) ||
	    !topology_find_id(a->founding.map->topology, from, &index))
		return;
	if (a->founding.voters[index].id != m->voter) {
		if (a->founding.voters[index].id != 0)
			founding_begin(&a->founding, a->founding.map);
		a->met = now;
	}
	founding_heard(&a->founding, index, m);
	/* The missing node may have the only disk that is left. */
	a->serves |= founding_serves(&a->founding) && a->options.durable != DURABLE_ON;
}

void
ballots_take(struct agreement *a, uint64_t from, const struct vote_message *m, uint64_t now)
{
	if (m->type == VOTE_NOTED) {
		take_note(a, from, m, now);
		return;
	}
	if (a->phase == AGREEMENT_RESTS || m->epoch != map_epoch(a->proposer.map))
		return;
	if (m->type == VOTE_PROMISED)
		a->promised |= proposer_promised(&a->proposer, m);
	else if (m->type == VOTE_ACCEPTED)
		count_vote(a, m, now);
	else if (m->type == VOTE_REFUSED && ballot_compare(m->ballot, a->proposer.ballot) > 0)
		ballots_end(a, m->ballot.number);
}
