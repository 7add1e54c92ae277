/* cluster/agreement/lease.c: see lease.h. */
#include "cluster/agreement/lease.h"

#include "base/assert.h"
#include "cluster/agreement/rules.h"

void
lease_begin(struct lease *l, const struct map *map, uint64_t length)
{
	ASSERT(length > 0 && (l->map == NULL || map_epoch(map) > map_epoch(l->map)));
	*l = (struct lease){.map = map, .length = length};
}

void
lease_granted(struct lease *l, const struct vote_message *answer, uint64_t now)
{
	uint64_t asked = RULE(ASKED) ? answer->asked : now;

	if (answer->type != VOTE_GRANTED || answer->epoch != map_epoch(l->map) || asked > now)
		return;
	for (unsigned i = 0; i < l->map->voter_count; i++)
		if (l->map->voters[i].id == answer->voter && l->granted[i] < asked)
			l->granted[i] = asked;
}

void
lease_take_word(struct lease *l, uint64_t from, const struct vote_message *answer, uint64_t now)
{
	unsigned index;

	if (answer->type == VOTE_GRANTED && answer->epoch == map_epoch(l->map) &&
	    answer->asked <= now && topology_find_id(l->map->topology, from, &index) &&
	    l->words[index] < answer->asked)
		l->words[index] = answer->asked;
}

uint64_t
lease_word(const struct lease *l)
{
	uint64_t oldest = UINT64_MAX;

	for (unsigned i = 0; i < topology_count(l->map->topology); i++)
		oldest = l->words[i] < oldest ? l->words[i] : oldest;
	return oldest;
}

uint64_t
lease_until(const struct lease *l, const struct vote *own)
{
	unsigned voters = l->map->voter_count;
	uint64_t newest = 0;

	if (voters == 0 && ((own->map == l->map && own->proposal == NULL) || !RULE(LEAVE_LIST)))
		return UINT64_MAX;
	if (voters == 0)
		return l->voted == 0 ? 0 : l->voted + lease_use(l->length);
	/* The newest time that a majority has reached. */
	for (unsigned i = 0; i < voters; i++) {
		unsigned as_new = 0;

		for (unsigned j = 0; j < voters; j++)
			as_new += l->granted[j] >= l->granted[i];
		if (2 * as_new > voters && l->granted[i] > newest)
			newest = l->granted[i];
	}
	if (map_authority(l->map) != 0 && lease_word(l) > newest)
		newest = lease_word(l);
	return newest == 0 ? 0 : newest + lease_use(l->length);
}

bool
lease_release(struct lease *l, const struct map *proposal)
{
	ASSERT(map_epoch(proposal) == map_epoch(l->map) + 1);
	if (l->released != NULL && l->released->digest != proposal->digest)
		return false;
	l->released = proposal;
	return true;
}

bool
lease_keeps(const struct lease *l, uint32_t point)
{
	return l->released == NULL || !map_moves(l->map, l->released, point);
}

bool
lease_is_for(const struct map *map, unsigned index, uint64_t incarnation)
{
	if (!topology_node(map->topology, index)->eligible || incarnation == 0)
		return false;
	return map->incarnations[index] == incarnation || !RULE(INCARNATION);
}
