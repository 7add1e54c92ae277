/* cluster/agreement/agreement.c: messages and leases: see agreement.h. ballots.c has the next map decided, wishes.c has what the server says. */
#include "cluster/agreement/agreement.h"

#include <string.h>

#include "base/assert.h"
#include "cluster/agreement/ballots.h"
#include "cluster/agreement/lease_news.h"
#include "cluster/agreement/outage.h"
#include "cluster/agreement/stall.h"

/* Leases are asked for so many times while one lasts. */
#define ASKS_A_LEASE 5u

/* The same of an authority: others learn from it alone who is silent. */
#define ASKS_AUTHORITY 8u

/* A node that has released keys and hears of no decision asks for one after so many leases: votes may have to wait for one. */
#define UNDECIDED_LEASES 2u

void
agreement_send(struct agreement *a, uint64_t node, struct vote_message *m)
{
	ASSERT(node != a->options.node);
	if (node == MAP_AUTHORITY) {
		authority_ask(&a->authority, m, a->ticked);
		return;
	}
	m->authority = a->authority.id;
	if (m->type != VOTE_GRANTED) {
		m->node = a->options.node;
		m->incarnation = a->options.incarnation;
	}
	a->options.caller->send(a->options.context, node, m);
}

/* ---------------------------------------------------------------- leases */

/* Returns the index of this node in MAP, if it has keys by that. */
static bool
has_keys(const struct agreement *a, const struct map *map, unsigned *self)
{
	return topology_find_id(map->topology, a->options.node, self) &&
	    topology_node(map->topology, *self)->eligible &&
	    !topology_node(map->topology, *self)->witness;
}

static uint64_t
until(const struct agreement *a, const struct lease *l)
{
	unsigned self;

	if (!has_keys(a, l->map, &self))
		return UINT64_MAX;
	/* An operator's list follows another one: what is under way by that one may be answered. */
	if (l == &a->before && a->lease.map->voter_count == 0 && l->map->voter_count == 0)
		return agreement_goes_by_list(a) ? UINT64_MAX : 0;
	if (l->map->voter_count == 0)
		return l == &a->before || agreement_goes_by_list(a) ? lease_until(l, &a->voter.vote)
								    : 0;
	return lease_is_for(l->map, self, a->options.incarnation) ? lease_until(l, &a->voter.vote)
								  : 0;
}

uint64_t
agreement_until(const struct agreement *a, uint64_t epoch)
{
	if (epoch == map_epoch(a->lease.map))
		return until(a, &a->lease);
	return a->before.map != NULL && epoch == map_epoch(a->before.map) ? until(a, &a->before)
									  : 0;
}

/* A node that starts from an old copy of its directory can go from a map in which it has no keys to
 * one that gives keys to an earlier process. The server must follow that map to ask for them. */
static bool
may_get_lease(const struct agreement *a, const struct map *map, unsigned self)
{
	return !a->options.logs || lease_is_for(map, self, a->options.incarnation);
}

/* Has the server go by the newest map, as soon as it has a lease for that. Until then it answers by the one before, unless
 * that lease is over. */
static void
follow(struct agreement *a, uint64_t now)
{
	const struct map *map = a->lease.map;
	unsigned self;

	ASSERT(map == a->voter.vote.map);
	if (map_epoch(map) <= a->followed)
		return;
	if (map->voter_count > 0 && has_keys(a, map, &self) && until(a, &a->lease) <= now &&
	    a->before.map != NULL && until(a, &a->before) > now && may_get_lease(a, map, self))
		return;
	a->followed = map_epoch(map);
	a->options.caller->follow(a->options.context, map);
}

unsigned
agreement_find_deciders(struct agreement *a, struct map_voter *found)
{
	const struct map *map = a->voter.vote.map;

	if (map_authority(map) == 0) {
		memcpy(found, map->voters, sizeof(map->voters));
		return map->voter_count;
	}
	for (unsigned i = 0; i < topology_count(map->topology); i++) {
		uint64_t node = topology_node(map->topology, i)->id;

		found[i] = (struct map_voter){node,
		    node == a->options.node ? a->voter.vote.id : agreement_peer(a, node)->voter};
	}
	return (unsigned)topology_count(map->topology);
}

void
agreement_tell_voters(struct agreement *a, const struct vote_message *what, uint64_t now)
{
	struct map_voter voters[TOPOLOGY_NODES_MAX];
	unsigned count = agreement_find_deciders(a, voters);

	for (unsigned i = 0; i < count; i++) {
		struct vote_message m = *what, answer;

		m.epoch = map_epoch(a->voter.vote.map);
		m.voter = voters[i].id;
		if (voters[i].node != a->options.node)
			agreement_send(a, voters[i].node, &m);
		else if (m.voter == a->voter.vote.id && agreement_ask_own(a, &m, &answer, now) &&
		    answer.type == VOTE_GRANTED) {
			lease_granted(&a->lease, &answer, now);
			lease_take_word(&a->lease, a->options.node, &answer, now);
		}
	}
}

bool
agreement_has_lost(const struct agreement *a, const struct map *map)
{
	unsigned self;

	if (map->voter_count == 0 || !topology_find_id(map->topology, a->options.node, &self) ||
	    lease_is_for(map, self, a->options.incarnation))
		return false;
	return topology_node(map->topology, self)->eligible || map_gives_back(map, self);
}

/* Returns by which authority the next map is to be decided: the one that all nodes reach, or none as soon as one node has been given none. */
static uint64_t
find_authority(struct agreement *a, uint64_t now)
{
	const struct topology *t = a->voter.vote.map->topology;
	uint64_t found = a->authority.id;

	for (unsigned i = 0; found != AUTHORITY_NONE && i < topology_count(t); i++) {
		const struct agreement_peer *peer = agreement_peer(a, topology_node(t, i)->id);
		const bool hears = agreement_hears(a, peer->node, now);

		if (peer->node == a->options.node)
			continue;
		if (hears && peer->authority == AUTHORITY_NONE)
			return AUTHORITY_NONE;
		if (!hears || peer->authority != found)
			found = AUTHORITY_UNKNOWN;
	}
	return found;
}

static void
send_to_all(struct agreement *a, struct vote_message *m)
{
	const struct topology *t = a->voter.vote.map->topology;

	for (unsigned i = 0; i < topology_count(t); i++)
		if (topology_node(t, i)->id != a->options.node)
			agreement_send(a, topology_node(t, i)->id, m);
}

static void
ask_for_lease(struct agreement *a, uint64_t now)
{
	const struct map *map = a->voter.vote.map;
	struct vote_message lease = {.type = VOTE_LEASE,
	    .asked = now,
	    .digest = until(a, &a->lease) <= now ? lease_news_gap(a, now) + 1 : 0};

	a->asked = now;
	a->decides = find_authority(a, now);
	grace_report(a, &lease, now);
	agreement_tell_voters(a, &lease, now);
	if (map_authority(map) != 0)
		agreement_send(a, MAP_AUTHORITY, &lease);
	if (a->options.witness)
		agreement_tell_voters(a, &(struct vote_message){.type = VOTE_WITNESS}, now);
	/* A voter may have started while this node saves its items, and any node may become a voter. */
	if (agreement_peer(a, a->options.node)->leaving == a->options.incarnation)
		send_to_all(
		    a, &(struct vote_message){.type = VOTE_LEAVING, .epoch = map_epoch(map)});
	if (map->job.state == MAP_JOB_RUNS &&
	    agreement_peer(a, a->options.node)->whole == map_epoch(map))
		agreement_tell_voters(a, &(struct vote_message){.type = VOTE_WHOLE}, now);
	if (a->ready == map_epoch(map) && agreement_has_lost(a, map)) {
		struct agreement_peer *own = agreement_peer(a, a->options.node);

		own->ready = own->incarnation = a->options.incarnation;
		agreement_tell_voters(a, &(struct vote_message){.type = VOTE_READY}, now);
	}
}

bool
agreement_goes_by_list(const struct agreement *a)
{
	return a->voter.vote.map->voter_count == 0 && (!a->possible || a->serves) &&
	    (!durable_rules(a) || topology_count(a->voter.vote.map->topology) == 1);
}

bool
agreement_hears(struct agreement *a, uint64_t node, uint64_t now)
{
	if (node == MAP_AUTHORITY)
		return authority_answers(&a->authority, now);
	return node == a->options.node || agreement_peer(a, node)->heard + a->options.lease > now;
}

void
agreement_set_abstains(struct agreement *a, bool abstains, uint64_t now)
{
	a->abstains = abstains;
	if (abstains)
		agreement_peer(a, a->options.node)->abstained = now;
}

bool
agreement_voter_is_lost(struct agreement *a, const struct map_voter *voter)
{
	uint64_t id;

	if (voter->node == MAP_AUTHORITY)
		return false;
	id = voter->node == a->options.node ? a->voter.vote.id
					    : agreement_peer(a, voter->node)->voter;
	return id != 0 && id != voter->id;
}

bool
agreement_abstains(struct agreement *a, uint64_t node, uint64_t now)
{
	uint64_t since;

	if (node == a->options.node || node == MAP_AUTHORITY)
		return node == a->options.node && a->abstains;
	since = agreement_peer(a, node)->abstained;
	return since != 0 && now < since + a->options.lease;
}

void
agreement_notify_all(struct agreement *a, uint64_t notice, uint64_t duration)
{
	struct vote_message m = {
	    .type = VOTE_NOTED, .voter = a->voter.vote.id, .digest = notice, .asked = duration};

	send_to_all(a, &m);
}

/* Whether this node hears enough others to go by what the cluster has decided. */
static bool
hears_most(struct agreement *a, uint64_t now)
{
	const struct map *map = a->voter.vote.map;
	unsigned heard = 0;

	if (map->voter_count == 0)
		return agreement_goes_by_list(a);
	for (unsigned i = 0; i < map->voter_count; i++)
		heard += agreement_hears(a, map->voters[i].node, now);
	if (2 * heard > map->voter_count || map_authority(map) == 0)
		return 2 * heard > map->voter_count;
	for (unsigned i = 0; i < topology_count(map->topology); i++)
		if (!agreement_hears(a, topology_node(map->topology, i)->id, now))
			return false;
	return true;
}

/* Time in which this node did not run does not count: it has heard nobody then. */
static void
count_silence(struct agreement *a, uint64_t now)
{
	uint64_t passed = now - a->ticked, most = a->options.lease / ASKS_A_LEASE;

	a->ticked = now;
	if (a->alone > 0)
		a->regained = now;
	if (hears_most(a, now))
		a->alone = 0;
	else
		a->alone += passed < most ? passed : most;
	if (a->alone == 0 && passed > 0 && a->quorate == 0)
		a->quorate = now;
}

/* A keeper grants leases for a moment after its server has ended. */
static void
count_ended_voters(struct agreement *a, uint64_t now)
{
	const struct map *map = a->lease.map;
	unsigned left = 0;

	if (until(a, &a->lease) <= now)
		return;
	for (unsigned i = 0; i < map->voter_count; i++) {
		uint64_t node = map->voters[i].node;
		uint64_t ended = node == MAP_AUTHORITY ? 0 : agreement_peer(a, node)->ended;

		left += ended == 0 || a->lease.granted[i] > ended + a->options.lease / 4;
	}
	a->outlived = map->voter_count > 0 && 2 * left <= map->voter_count;
}

bool
agreement_is_minority(const struct agreement *a)
{
	return a->alone > a->options.lease / 2;
}

/* ---------------------------------------------------------------- messages */

/* Whether this node may give its word that another one goes on (lease.h). What an earlier process of this node has asked the authority may still
 * be done, until that has written something of this one. And who has no lease although the authority answers is not kept alive by that. */
static bool
gives_word(const struct agreement *a, uint64_t from, const struct vote_message *m, uint64_t now)
{
	const struct map *map = a->voter.vote.map;
	unsigned index;

	if (map_authority(map) == 0)
		return true;
	return outage_is_past_predecessor(a) &&
	    (m->digest == 0 || !topology_find_id(map->topology, from, &index) ||
		!authority_can_take(&a->authority, index, now));
}

static void
answer_question(struct agreement *a, uint64_t from, const struct vote_message *m, uint64_t now)
{
	struct vote_message answer;
	struct vote vote;
	enum voter_step step;

	/* Another voter's ballot is under way: one of this node's would stop it. */
	if (m->type == VOTE_PREPARE || m->type == VOTE_ACCEPT)
		a->pause = now + 3 * BALLOTS_TURN(a);
	if (m->type == VOTE_LEASE && !gives_word(a, from, m, now))
		return;
	if (m->type == VOTE_ACCEPT && grace_delays_vote(a, m->map, now))
		return;
	step = voter_take(&a->voter, m, now, &vote, &answer);
	/* Requests are a little more than a round apart, so a window of one round could miss a node. */
	if (step == VOTER_ANSWERS && answer.type == VOTE_GRANTED)
		lease_news_tell(a, m, &answer, a->options.lease / ASKS_A_LEASE * 3 / 2, now);
	if (step == VOTER_WRITES && answer.type == VOTE_PROMISED)
		stall_spare_unheard(a, &answer.silent, now);
	if (step == VOTER_ANSWERS || (step == VOTER_WRITES && agreement_write(a, &vote, now)))
		agreement_send(a, from, &answer);
}

/* Another node is about to take keys from this one, with its consent. */
static void
take_plan(struct agreement *a, const struct vote_message *m, uint64_t now)
{
	if (m->epoch != map_epoch(a->lease.map))
		return;
	if (a->released != 0 && a->released == m->map->digest)
		agreement_released(a, a->released, now);
	if (a->released != 0)
		return;
	a->release = m->map;
	a->options.caller->release(a->options.context, m->map);
}

static void
take_grant(struct agreement *a, uint64_t from, const struct vote_message *m, uint64_t now)
{
	if (m->node != a->options.node || m->incarnation != a->options.incarnation)
		return;
	if (m->asked <= now)
		lease_news_take(a, m);
	lease_granted(&a->lease, m, now);
	lease_take_word(&a->lease, from, m, now);
	if (a->before.map == NULL)
		return;
	lease_granted(&a->before, m, now);
	lease_take_word(&a->before, from, m, now);
}

static void
take_answer(struct agreement *a, uint64_t from, const struct vote_message *m, uint64_t now)
{
	struct vote_message map = {.type = VOTE_MAP, .map = a->voter.vote.map};

	if (m->epoch == map_epoch(map.map) &&
	    (m->type == VOTE_GRANTED || (m->type == VOTE_REFUSED && m->digest == 0)))
		agreement_peer(a, from)->agrees = now;
	switch (m->type) {
	case VOTE_GRANTED:
		take_grant(a, from, m, now);
		break;
	case VOTE_BEHIND:
		map.epoch = map_epoch(map.map);
		agreement_send(a, from, &map);
		/* Then the question again: this node may wait for its first lease by that map. */
		a->asked = 0;
		break;
	default:
		ballots_take(a, from, m, now);
	}
}

/* PEER has been heard, or this node has run. Whoever lives asks for something several times in half a lease. */
static void
note_life(const struct agreement *a, struct agreement_peer *peer, uint64_t now)
{
	if (now - peer->heard > a->options.lease / 2)
		peer->steady = now;
	peer->heard = now;
}

/* Notes what M says of its sender. */
static void
note_sender(struct agreement *a, uint64_t from, const struct vote_message *m, uint64_t now)
{
	struct agreement_peer *peer = agreement_peer(a, from);
	struct vote_message map = {.type = VOTE_MAP, .map = a->voter.vote.map};
	unsigned index;

	note_life(a, peer, now);
	peer->authority = m->authority;
	if (m->type >= VOTE_GRANTED && m->type <= VOTE_BEHIND)
		peer->voter = m->voter;
	if (m->type == VOTE_GRANTED)
		return;
	if (m->incarnation != peer->incarnation) {
		peer->voter = m->type >= VOTE_GRANTED && m->type <= VOTE_BEHIND ? m->voter : 0;
		peer->started = now;
		peer->durable = DURABLE_UNSET;
	}
	peer->incarnation = m->incarnation;
	if (a->options.recover_wait != 0 && !peer->resumed && m->type == VOTE_LEASE &&
	    topology_find_id(map.map->topology, from, &index))
		peer->resumed =
		    map.map->voter_count > 0 && lease_is_for(map.map, index, m->incarnation);
	grace_note(a, from, m, now);
	peer->witness |= m->type == VOTE_WITNESS;
	if (m->type == VOTE_READY && m->epoch == map_epoch(a->voter.vote.map))
		peer->ready = m->incarnation;
	if (m->type == VOTE_NOTED && m->epoch == 0 && m->digest == VOTE_ABSTAINS)
		peer->abstained = now;
	if (m->type == VOTE_NOTED && m->epoch == 0 && m->digest == VOTE_STALLS)
		stall_note(peer, m->asked, now);
	if (m->type == VOTE_NOTED && m->epoch == 0 && m->digest == VOTE_DURABLE)
		peer->durable = m->asked == DURABLE_ON ? DURABLE_ON : DURABLE_OFF;
	if (m->type == VOTE_NOTED && m->epoch == 0 && m->digest == VOTE_UNFIT)
		durable_note_unfit(a, m->asked, peer->node, now);
	if (m->type == VOTE_NOTED && m->epoch == map_epoch(map.map))
		peer->confirmed = m->epoch;
	if (m->type == VOTE_GONE)
		peer->ended = now;
	if (m->type == VOTE_LEAVING) {
		if (topology_find_id(map.map->topology, from, &index) &&
		    lease_is_for(map.map, index, peer->leaving))
			peer->left = peer->leaving;
		peer->leaving = m->incarnation;
	}
	if (m->type == VOTE_WHOLE)
		peer->whole = m->epoch;
	/* Its voter answers by its id. */
	if (peer->voter == 0 && m->type == VOTE_LEASE) {
		map.epoch = map_epoch(map.map);
		agreement_send(a, from, &map);
	}
}

/* Others than the first nodes that live look less often at what the authority has of a cluster with more nodes than this. */
#define MANY_NODES 32u
#define LOOK_FIRST 3u

/* Whether no node of the newest map knows, or has asked for, another one. */
static bool
all_agree(struct agreement *a, uint64_t now)
{
	const struct topology *t = a->voter.vote.map->topology;

	for (unsigned i = 0; i < topology_count(t); i++) {
		uint64_t node = topology_node(t, i)->id;

		if (node != a->options.node &&
		    agreement_peer(a, node)->agrees + a->options.lease <= now)
			return false;
	}
	return a->voter.vote.proposal == NULL;
}

static void
ask_authority(struct agreement *a, uint64_t now)
{
	const struct registry_request *request;
	const bool news = outage_has_news(a);
	bool often;

	if (outage_is_bound(a) || !authority_is_due(&a->authority, a->voter.vote.map, now))
		return;
	often = topology_count(a->voter.vote.map->topology) <= MANY_NODES ||
	    ballots_rank(a, now) < LOOK_FIRST || a->looks++ % 8 == 0;
	request = authority_next(&a->authority, &a->voter,
	    news || (a->outage.informed && all_agree(a, now)), often, now);
	if (request != NULL)
		a->options.caller->ask(a->options.context, request);
}

/* Something has happened. */
static void
end_turn(struct agreement *a, uint64_t now)
{
	ask_authority(a, now);
	lease_news_track(a, now);
	follow(a, now);
	agreement_sweep(a);
}

void
agreement_take(struct agreement *a, uint64_t from, const struct vote_message *m, uint64_t now)
{
	if (m->map != NULL && agreement_hold(a, (struct map *)(uintptr_t)m->map) == NULL)
		return;
	if (from != a->options.node) {
		note_sender(a, from, m, now);
		if (m->type <= VOTE_MAP)
			answer_question(a, from, m, now);
		else if (m->type == VOTE_PLAN)
			take_plan(a, m, now);
		else if (m->type == VOTE_WISH && m->epoch == map_epoch(a->voter.vote.map))
			a->wish = m->map;
		else if (m->type >= VOTE_GRANTED && m->type <= VOTE_BEHIND)
			take_answer(a, from, m, now);
	}
	if (a->phase != AGREEMENT_RESTS || m->type == VOTE_GONE || m->type == VOTE_WISH ||
	    m->type == VOTE_LEAVING || m->type == VOTE_WHOLE)
		ballots_go_on(a, now);
	end_turn(a, now);
}

/* The lease counts only if this node's voter grants it too. A unanimous ballot (outage.h) does not
 * ask the authority, so this voter is its fence. */
static void
take_authority_grant(struct agreement *a, const struct vote_message *m, uint64_t now)
{
	struct vote_message question = {.type = VOTE_LEASE, .epoch = m->epoch}, answer;

	if (agreement_ask_own(a, &question, &answer, now) && answer.type == VOTE_GRANTED)
		take_grant(a, MAP_AUTHORITY, m, now);
}

void
agreement_answered(struct agreement *a, const struct registry_answer *answer, uint64_t now)
{
	struct vote_message messages[AUTHORITY_ANSWERS];
	unsigned count = authority_take(&a->authority, &a->voter, answer, now, messages);

	lease_news_take_renewals(a);
	for (unsigned i = 0; i < count; i++) {
		const struct vote_message *m = &messages[i];

		if (m->type == VOTE_MAP &&
		    agreement_hold(a, (struct map *)(uintptr_t)m->map) != NULL &&
		    !outage_is_bound(a))
			agreement_learn(a, m->map, now);
		else if (m->type == VOTE_GRANTED)
			take_authority_grant(a, m, now);
		else if (m->type != VOTE_MAP)
			ballots_take(a, MAP_AUTHORITY, m, now);
	}
	ballots_go_on(a, now);
	end_turn(a, now);
}

/* ---------------------------------------------------------------- time */

/* What was released for a map that does not come is lost until another one does: asks for the present list again. */
static void
ask_for_decision(struct agreement *a, uint64_t now)
{
	const struct map *map = a->voter.vote.map;
	struct topology *again;

	if (a->released == 0 || now - a->released_at < a->options.lease * UNDECIDED_LEASES)
		return;
	a->released_at = now;
	if (topology_renew(&again, map->topology, map_epoch(map) + 1) != TOPOLOGY_OK)
		return;
	agreement_wish(a, again, now);
	topology_free(&again);
}

void
agreement_tick(struct agreement *a, uint64_t now)
{
	ASSERT(now >= a->ticked);
	stall_resume(a, now - a->ticked, now);
	count_silence(a, now);
	count_ended_voters(a, now);
	note_life(a, agreement_peer(a, a->options.node), now);
	if (a->asked == 0 ||
	    now - a->asked >= a->options.lease /
		    (map_authority(a->voter.vote.map) != 0 ? ASKS_AUTHORITY : ASKS_A_LEASE)) {
		ask_for_lease(a, now);
		durable_announce(a);
		ballots_meet(a, now);
		outage_ask_peers(a);
		if (a->abstains)
			agreement_notify_all(a, VOTE_ABSTAINS, 0);
	}
	ask_for_decision(a, now);
	ballots_go_on(a, now);
	end_turn(a, now);
}
