/* server/membership/upgrade/goals.c: see goals.h. */
#include "server/membership/upgrade/goals.h"

#include <stdlib.h>

#include "server/membership/epochs/release.h"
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
goal_is_possible(const struct membership_thread *t, const struct topology *goal)
{
	const struct topology *now = t->cluster->topology;

	ASSERT(membership_thread_is_own(t));
	if (!topology_may_follow(now, goal))
		return false;
	/* No older node was admitted since, and a member that is down must not stop its own removal. */
	if (topology_needs_0_6(now))
		return true;
	return (topology_same_kind(now, goal) && !topology_needs_0_6(goal)) || all_are_upgraded(t);
}

/* The other nodes hold their transactions in vain if the primary then cannot release. */
static bool
is_ready_to_switch(const struct membership_thread *t)
{
	return all_are_upgraded(t) && !release_lags(t->cluster, t->cluster->topology);
}

bool
goal_stops_job(const struct membership_thread *t)
{
	const struct topology *now = t->cluster->topology;
	struct topology *goal = NULL;
	enum map_job_state state;
	bool stops;
	char *text;

	if (topology_needs_0_6(now) || (!topology_is_single(now) && all_are_upgraded(t)))
		return false;
	(void)job_board_read(&t->cluster->job, &state, &text);
	if (text == NULL)
		return false;
	if (topology_decode(&goal, slice_of_string(text)) != TOPOLOGY_OK)
		stops = true;
	else if (topology_is_switch(now, goal))
		stops = !is_ready_to_switch(t);
	else
		stops = topology_needs_0_6(goal); /* an older node has come since the request */
	topology_free(&goal);
	free(text);
	return stops;
}
