/* cluster/agreement/proposer.c: see proposer.h. */
#include "cluster/agreement/proposer.h"

#include "base/assert.h"
#include "cluster/agreement/rules.h"

void
proposer_begin(struct proposer *p, const struct voter *own)
{
	const struct map *map = own->vote.map;

	ASSERT(own->vote.promised.voter == own->vote.id);
	*p = (struct proposer){.map = map, .ballot = own->vote.promised};
	p->count = map->voter_count;
	p->need = p->count / 2 + 1;
	for (unsigned i = 0; i < p->count; i++)
		p->asked[i] = map->voters[i];
	/* The own voter fences those who go by the word of this node. */
	if (map_authority(map) != 0) {
		p->asked[p->count++] = (struct map_voter){0, own->vote.id};
		p->need = p->count;
		p->authority = true;
	}
}

void
proposer_begin_unanimous(
    struct proposer *p, const struct voter *own, const struct map_voter *voters, unsigned count)
{
	ASSERT(own->vote.promised.voter == own->vote.id && count <= TOPOLOGY_NODES_MAX);
	*p = (struct proposer){
	    .map = own->vote.map, .ballot = own->vote.promised, .count = count, .need = count};
	for (unsigned i = 0; i < count; i++)
		p->asked[i] = voters[i];
}

/* Notes in SET who gives ANSWER. False where nobody is asked for it, or has given it already. */
static bool
note(const struct proposer *p, const struct vote_message *answer, enum vote_message_type type,
    struct map_set *set)
{
	if (answer->type != type || answer->epoch != map_epoch(p->map) ||
	    ballot_compare(answer->ballot, p->ballot) != 0)
		return false;
	for (unsigned i = 0; i < p->count; i++)
		if (p->asked[i].id == answer->voter && !map_set_has(set, i)) {
			map_set_add(set, i);
			return true;
		}
	return false;
}

static bool
has_enough(const struct proposer *p, const struct map_set *set)
{
	unsigned n = 0;

	for (unsigned i = 0; i < TOPOLOGY_NODES_MAX / 64; i++)
		n += (unsigned)__builtin_popcountll(set->words[i]);
	return n >= p->need;
}

bool
proposer_promised(struct proposer *p, const struct vote_message *answer)
{
	if (note(p, answer, VOTE_PROMISED, &p->promised)) {
		p->free += answer->map == NULL;
		if (ballot_compare(answer->accepted, p->highest) > 0) {
			p->highest = answer->accepted;
			p->voted = answer->map;
		}
		for (unsigned i = 0; i < topology_count(p->map->topology); i++)
			p->silent[i] += map_set_has(&answer->silent, i);
	}
	return has_enough(p, &p->promised);
}

bool
proposer_can_take(const struct proposer *p, unsigned index)
{
	ASSERT(index < topology_count(p->map->topology));
	return p->silent[index] >= p->need;
}

/* If enough voters have not voted, no lower ballot has decided anything, nor will. */
bool
proposer_is_bound(const struct proposer *p)
{
	return p->free < p->need && !p->authority && RULE(BOUND);
}

const struct map *
proposer_propose(struct proposer *p, const struct map *wish)
{
	ASSERT(has_enough(p, &p->promised));
	if (p->proposal == NULL)
		p->proposal = proposer_is_bound(p) ? p->voted : wish;
	return p->proposal;
}

bool
proposer_accepted(struct proposer *p, const struct voter *own, const struct vote_message *answer)
{
	if ((RULE(OWN_COUNT) && own->vote.id != p->ballot.voter) ||
	    (RULE(OLD_COUNT) &&
		(own->vote.map != p->map || ballot_compare(own->vote.promised, p->ballot) > 0)))
		return false;
	(void)note(p, answer, VOTE_ACCEPTED, &p->accepted);
	return p->proposal != NULL && has_enough(p, &p->accepted);
}
