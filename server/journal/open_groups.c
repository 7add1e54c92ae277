/* server/journal/open_groups.c: see open_groups.h. Most records belong to one of the newest groups. */
#include "server/journal/open_groups.h"

#include <stdlib.h>
#include <string.h>

struct open_group *
open_groups_find(const struct open_groups *set, uint32_t id)
{
	for (size_t i = set->count; i-- > 0;)
		if (set->all[i].id == id)
			return &set->all[i];
	return NULL;
}

struct open_group *
open_groups_add(struct open_groups *set, uint32_t id, uint64_t first)
{
	struct open_group *group = open_groups_find(set, id);

	if (group != NULL)
		return group;
	if (set->count == set->room) {
		struct open_group *more = reallocarray(set->all, 2 * set->room + 16, sizeof(*more));

		set->incomplete |= more == NULL;
		if (more == NULL)
			return NULL;
		set->all = more;
		set->room = 2 * set->room + 16;
	}
	set->all[set->count] = (struct open_group){.id = id, .first = first};
	return &set->all[set->count++];
}

void
open_groups_remove(struct open_groups *set, struct open_group *group)
{
	memmove(group, group + 1, (--set->count - (size_t)(group - set->all)) * sizeof(*group));
}

void
open_groups_fini(struct open_groups *set)
{
	free(set->all);
	*set = (struct open_groups){0};
}
