/* t/agreement/maps.h: maps for tests: Criterion with what it wants, and a short way to write a map. */
#ifndef T_AGREEMENT_MAPS_H
#define T_AGREEMENT_MAPS_H

#include <criterion/criterion.h>
#include <criterion/parameterized.h>
#include <stdint.h>
#include <string.h>

#include "cluster/agreement/map.h"

/* The maps of this test, which is a process of its own. */
static struct map *maps_made[64];
static unsigned maps_count;

/* Has MAP freed at the end of the test. */
static inline void
maps_keep(const struct map *map)
{
	cr_assert_lt(maps_count, sizeof(maps_made) / sizeof(maps_made[0]));
	maps_made[maps_count++] = (struct map *)(uintptr_t)map;
}

/* Each suite ends with this. */
static inline void
maps_free(void)
{
	while (maps_count > 0)
		map_free(&maps_made[--maps_count]);
}

/* Returns the map of EPOCH with a LIST of nodes. Its first VOTERS nodes have voters, whose ids are 1, 2, …; all are in
 * their first incarnation. */
static inline struct map *
map_of_list(const char *list, uint64_t epoch, unsigned voters)
{
	const struct topology_options options = {
	    .cluster = SLICE_LITERAL("test"), .epoch = epoch, .points = 20, .replicas = 2};
	struct map form = {.history = 7, .voter_count = voters}, *map;
	struct topology *t;

	cr_assert_eq(topology_parse(&t, &options, slice_of_string(list)), TOPOLOGY_OK);
	for (unsigned i = 0; i < topology_count(t); i++)
		form.incarnations[i] = 1;
	for (unsigned i = 0; i < voters; i++)
		form.voters[i] = (struct map_voter){topology_node(t, i)->id, i + 1};
	cr_assert_eq(map_new(&map, t, &form), TOPOLOGY_OK);
	topology_free(&t);
	maps_keep(map);
	return map;
}

static inline uint64_t
node_id(const struct map *map, unsigned index)
{
	return topology_node(map->topology, index)->id;
}

#endif
