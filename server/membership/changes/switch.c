/* server/membership/changes/switch.c: see switch.h. */
#include "server/membership/changes/switch.h"

#include <stdlib.h>

#include "server/membership/impl.h"

static bool
all_are_upgraded(const struct membership_thread *t)
{
	const struct topology *top = t->cluster->topology;

	for (unsigned i = 0; i < topology_count(top); i++) {
		const uint64_t id = topology_node(top, i)->id;

		if (id != t->cluster->node_id && !known_accepts(&t->known, id, FRAME_VERSION_0_6))
			return false;
	}
	return load_relaxed(&t->cluster->sidecars.links_before_0_6) == 0;
}

bool
switch_allows(const struct membership_thread *t, const struct topology *goal)
{
	ASSERT(membership_thread_is_own(t));
	if (topology_is_switch(t->cluster->topology, goal))
		return all_are_upgraded(t);
	return topology_same_kind(t->cluster->topology, goal);
}

bool
switch_stops_job(const struct membership_thread *t)
{
	struct topology *goal = NULL;
	enum map_job_state state;
	bool stops = true;
	char *text;

	if (!topology_is_single(t->cluster->topology))
		return false;
	(void)job_board_read(&t->cluster->job, &state, &text);
	if (text != NULL && topology_decode(&goal, slice_of_string(text)) == TOPOLOGY_OK)
		stops = !switch_allows(t, goal);
	topology_free(&goal);
	free(text);
	return stops;
}
