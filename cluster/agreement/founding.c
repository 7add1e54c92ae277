/* cluster/agreement/founding.c: see founding.h. */
#include "cluster/agreement/founding.h"

#include "base/assert.h"
#include "cluster/agreement/rules.h"

void
founding_begin(struct founding *f, const struct map *map)
{
	*f = (struct founding){.map = map};
}

void
founding_heard(struct founding *f, unsigned index, const struct vote_message *answer)
{
	struct map_voter *voter = &f->voters[index];

	ASSERT(index < topology_count(f->map->topology));
	if (answer->type != VOTE_NOTED || answer->epoch != map_epoch(f->map) || voter->id != 0)
		return;
	*voter = (struct map_voter){topology_node(f->map->topology, index)->id, answer->voter};
	f->free += answer->ballot.number == 0;
}

/* Whether the node INDEX must agree: all must. */
static bool
is_asked(const struct founding *f, unsigned index)
{
	const struct map *map = f->map;
	bool voted = map->voter_count == 0;

	for (unsigned i = 0; i < map->voter_count; i++)
		voted |= map->voters[i].node == topology_node(map->topology, index)->id;
	return RULE(ALL_NODES) || voted;
}

enum founding_state
founding_state(const struct founding *f)
{
	const struct map *map = f->map;
	unsigned left = 0;

	for (unsigned i = 0; i < map->voter_count; i++)
		for (unsigned j = 0; j < topology_count(map->topology); j++)
			left += f->voters[j].id == map->voters[i].id;
	if (2 * left > map->voter_count)
		return FOUNDING_NEEDLESS;
	for (unsigned i = 0; i < topology_count(map->topology); i++)
		if (is_asked(f, i) && f->voters[i].id == 0)
			return FOUNDING_WAITS;
	return FOUNDING_READY;
}

bool
founding_serves(const struct founding *f)
{
	return f->map->voter_count == 0 &&
	    (!RULE(ASK_FIRST) || 2 * f->free > topology_count(f->map->topology));
}

void
proposer_found(struct proposer *p, const struct voter *own, const struct founding *f)
{
	const struct map *map = f->map;

	ASSERT(own->vote.map == map && own->vote.promised.voter == own->vote.id);
	*p = (struct proposer){.map = map, .ballot = own->vote.promised};
	for (unsigned i = 0; i < topology_count(map->topology); i++)
		if (is_asked(f, i))
			p->asked[p->count++] = f->voters[i];
	p->need = p->count;
}
