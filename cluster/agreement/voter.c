/* cluster/agreement/voter.c: see voter.h. */
#include "cluster/agreement/voter.h"

#include <string.h>

#include "base/assert.h"
#include "cluster/agreement/lease.h"
#include "cluster/agreement/rules.h"

void
voter_start(struct voter *v, const struct vote *vote, uint64_t lease, uint64_t now)
{
	ASSERT(vote->id != 0 && lease > 0);
	*v = (struct voter){.vote = *vote, .silence = lease_silence(lease)};
	if (RULE(SILENT_START))
		v->quiet_until = now + v->silence;
	if (vote->proposal != NULL)
		map_losers(vote->map, vote->proposal, &v->losers);
}

/* Whether V may take keys from the node INDEX by the map with this digest; 0 = by any. */
static bool
may_take(const struct voter *v, unsigned index, uint64_t digest, uint64_t now)
{
	return map_set_has(&v->gone, index) || (digest != 0 && v->released[index] == digest) ||
	    (now >= v->quiet_until && now >= v->quiet[index]);
}

bool
voter_can_take(const struct voter *v, unsigned index, uint64_t now)
{
	ASSERT(index < topology_count(v->vote.map->topology));
	return may_take(v, index, 0, now);
}

/* Finds the node that QUESTION comes from, if it may answer for keys. */
static bool
find_asker(const struct voter *v, const struct vote_message *question, unsigned *index)
{
	const struct map *map = v->vote.map;

	return topology_find_id(map->topology, question->node, index) &&
	    lease_is_for(map, *index, question->incarnation);
}

/* ---------------------------------------------------------------- answers */

static bool
grant(struct voter *v, const struct vote_message *question, uint64_t now)
{
	const struct vote *vote = &v->vote;
	unsigned index;

	if (!find_asker(v, question, &index) || map_set_has(&v->gone, index) ||
	    (RULE(BARRED) && map_set_has(&v->barred, index)))
		return false;
	if (vote->proposal != NULL && RULE(STOP) && map_set_has(&v->losers, index))
		return false;
	if (vote->proposal != NULL && RULE(STOP_ALL) && !map_same_voters(vote->map, vote->proposal))
		return false;
	v->quiet[index] = now + v->silence;
	return true;
}

static void
promise(const struct voter *v, uint64_t now, struct vote_message *answer)
{
	answer->type = VOTE_PROMISED;
	answer->accepted = v->vote.accepted;
	answer->map = v->vote.proposal;
	for (unsigned i = 0; i < topology_count(v->vote.map->topology); i++)
		if (may_take(v, i, 0, now))
			map_set_add(&answer->silent, i);
}

/* Whether nobody from whom PROPOSAL takes a key may still answer. Who may gets no more leases, or a node that is kept
 * alive by this voter alone, and is of no use, could hold up the vote for ever. */
static bool
is_fenced(struct voter *v, const struct map *proposal, uint64_t now)
{
	struct map_set losers;
	bool fenced = true;

	map_losers(v->vote.map, proposal, &losers);
	for (unsigned i = 0; i < topology_count(v->vote.map->topology); i++)
		if (map_set_has(&losers, i) && !may_take(v, i, proposal->digest, now)) {
			map_set_add(&v->barred, i);
			fenced = false;
		}
	return fenced || !RULE(FENCE);
}

static bool
accept(struct voter *v, const struct vote_message *question, uint64_t now)
{
	const struct vote *vote = &v->vote;

	if (question->map == NULL || map_epoch(question->map) != map_epoch(vote->map) + 1)
		return false;
	if (RULE(PROMISE) && ballot_compare(question->ballot, vote->promised) < 0)
		return false;
	if (!RULE(FENCE_AGAIN) && ballot_compare(question->ballot, vote->accepted) == 0)
		return true;
	return is_fenced(v, question->map, now);
}

/* ---------------------------------------------------------------- questions */

static enum voter_step
refuse(const struct voter *v, struct vote_message *answer)
{
	answer->type = VOTE_REFUSED;
	answer->ballot = v->vote.promised;
	answer->digest = v->vote.proposal != NULL;
	return VOTER_ANSWERS;
}

/* Whether two maps of one epoch are the same. Without voters the list is all that counts. */
static bool
is_same(const struct map *a, const struct map *b)
{
	return a->digest == b->digest ||
	    (a->voter_count == 0 && b->voter_count == 0 &&
		slice_equal(topology_encode(a->topology), topology_encode(b->topology)));
}

static enum voter_step
learn(const struct voter *v, const struct vote_message *question, struct vote *vote,
    struct vote_message *answer)
{
	uint64_t epoch = v->vote.map == NULL ? 0 : map_epoch(v->vote.map);
	int newer = epoch == 0 || question->epoch > epoch ? 1 : question->epoch < epoch ? -1 : 0;

	answer->voter = v->vote.id;
	/* A node may have been told the list of a map, and not who votes. */
	if (newer == 0)
		newer = (question->map->voter_count > 0) - (v->vote.map->voter_count > 0);
	if (newer == 0 && !is_same(question->map, v->vote.map))
		return refuse(v, answer);
	answer->type = VOTE_NOTED;
	if (newer == 0)
		answer->ballot = v->vote.promised;
	if (newer < 0) {
		answer->type = VOTE_MAP;
		answer->map = v->vote.map;
	}
	if (newer <= 0)
		return VOTER_ANSWERS;
	answer->epoch = question->epoch;
	*vote = (struct vote){.id = v->vote.id, .map = question->map};
	return VOTER_WRITES;
}

/* Answers a question about the epoch behind that of V's map. */
static enum voter_step
judge(struct voter *v, const struct vote_message *question, uint64_t now, struct vote *vote,
    struct vote_message *answer)
{
	unsigned index;

	switch (question->type) {
	case VOTE_LEASE:
		if (!grant(v, question, now))
			return refuse(v, answer);
		answer->type = VOTE_GRANTED;
		answer->node = question->node;
		answer->incarnation = question->incarnation;
		answer->asked = question->asked;
		return VOTER_ANSWERS;
	case VOTE_RELEASE:
	case VOTE_GONE:
		if (!find_asker(v, question, &index))
			return refuse(v, answer);
		if (question->type == VOTE_GONE)
			map_set_add(&v->gone, index);
		else
			v->released[index] = question->digest;
		answer->type = VOTE_NOTED;
		return VOTER_ANSWERS;
	case VOTE_PREPARE:
		if (ballot_compare(question->ballot, v->vote.promised) <= 0)
			return refuse(v, answer);
		promise(v, now, answer);
		vote->promised = answer->ballot = question->ballot;
		return VOTER_WRITES;
	case VOTE_ACCEPT:
		if (!accept(v, question, now))
			return refuse(v, answer);
		answer->type = VOTE_ACCEPTED;
		answer->ballot = vote->promised = vote->accepted = question->ballot;
		vote->proposal = question->map;
		return VOTER_WRITES;
	default:
		return VOTER_IGNORES;
	}
}

enum voter_step
voter_take(struct voter *v, const struct vote_message *question, uint64_t now, struct vote *vote,
    struct vote_message *answer)
{
	uint64_t epoch = v->vote.map == NULL ? 0 : map_epoch(v->vote.map);

	*vote = v->vote;
	*answer = (struct vote_message){.voter = question->voter, .epoch = epoch};
	if (question->type == VOTE_MAP)
		return learn(v, question, vote, answer);
	if (RULE(NAMED) && question->voter != v->vote.id)
		return VOTER_IGNORES;
	if (question->epoch == epoch && epoch > 0)
		return judge(v, question, now, vote, answer);
	answer->type = question->epoch < epoch ? VOTE_MAP : VOTE_BEHIND;
	answer->map = question->epoch < epoch ? v->vote.map : NULL;
	return VOTER_ANSWERS;
}

bool
voter_open(
    struct voter *v, uint64_t above, uint64_t now, struct vote *vote, struct vote_message *answer)
{
	uint64_t number = v->vote.promised.number > above ? v->vote.promised.number : above;

	if (v->vote.map == NULL || number >= BALLOT_NUMBER_MAX)
		return false;
	*vote = v->vote;
	vote->promised = (struct ballot){number + 1, vote->id};
	*answer = (struct vote_message){.voter = vote->id, .epoch = map_epoch(vote->map)};
	promise(v, now, answer);
	answer->ballot = vote->promised;
	return true;
}

/* ---------------------------------------------------------------- what is on the disk */

/* Turns to the map that V has learned behind BEFORE. Leases of the nodes go on; where other voters may have granted some,
 * V waits until all are over. */
static void
take_map(struct voter *v, const struct map *before, uint64_t now)
{
	const struct map *map = v->vote.map;
	bool follows = before != NULL && map_epoch(map) == map_epoch(before) + 1;
	uint64_t quiet[TOPOLOGY_NODES_MAX];
	struct map_set gone = v->gone;
	unsigned index;

	memcpy(quiet, v->quiet, sizeof(quiet));
	v->barred = v->gone = (struct map_set){{0}};
	for (unsigned i = 0; i < topology_count(map->topology); i++) {
		v->quiet[i] = v->released[i] = 0;
		if (before == NULL ||
		    !topology_find_id(
			before->topology, topology_node(map->topology, i)->id, &index))
			continue;
		v->quiet[i] = quiet[index];
		if (map_set_has(&gone, index) &&
		    before->incarnations[index] == map->incarnations[i])
			map_set_add(&v->gone, i);
	}
	if (RULE(SILENT_CHANGE) && (!follows || !map_same_voters(before, map)))
		v->quiet_until = now + v->silence;
}

void
voter_wrote(struct voter *v, const struct vote *vote, uint64_t now)
{
	const struct map *before = v->vote.map, *voted = v->vote.proposal;

	ASSERT(vote->id == v->vote.id && (vote->proposal == NULL || vote->map == before));
	v->vote = *vote;
	if (vote->map != before)
		take_map(v, before, now);
	if (vote->proposal != NULL && vote->proposal != voted)
		map_losers(vote->map, vote->proposal, &v->losers);
}
