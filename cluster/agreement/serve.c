/* cluster/agreement/serve.c: see serve.h. */
#include "cluster/agreement/serve.h"

#include "base/assert.h"
#include "cluster/agreement/map.h"
#include "cluster/agreement/rules.h"
#include "cluster/changes.h"

/* The roles of a key by node id, which is stable across topologies; 0 = nobody. */
struct role_ids {
	uint64_t owner, copy;
};

static struct role_ids
ids_at(const struct topology *t, uint32_t point)
{
	struct map_roles roles = map_roles_of(t, point);

	return (struct role_ids){
	    .owner = roles.owner == MAP_NOBODY ? 0 : topology_node(t, roles.owner)->id,
	    .copy = roles.copy == MAP_NOBODY ? 0 : topology_node(t, roles.copy)->id,
	};
}

/* In a durable cluster, every holder that fails back needs all confirmed writes. */
static bool
awaits_failback(const struct serve_view *view)
{
	return view->next != NULL && topology_is_durable(view->topology) &&
	    changes_fail_back(view->topology, view->next);
}

/* The roles after the release. A switch moves every key, because POINT is not its next point. */
static struct role_ids
next_ids_at(const struct serve_view *view, uint32_t point)
{
	if (topology_is_switch(view->topology, view->next))
		return (struct role_ids){0};
	return ids_at(view->next, point);
}

enum serve_role
serve_role(const struct serve_view *view, uint32_t point, bool marked)
{
	const struct role_ids now = ids_at(view->topology, point);
	const struct role_ids next = view->next != NULL ? next_ids_at(view, point) : now;
	const uint64_t self = view->node;

	ASSERT(view->topology != NULL && (view->next != NULL || !view->given));
	if (now.owner == self) {
		/* Writes also stop for a new first replica, which needs every waited write. */
		if (next.owner == self)
			return (next.copy == now.copy && !awaits_failback(view)) || !view->votes
			    ? SERVE_ALL
			    : SERVE_READS;
		return view->given ? SERVE_NOTHING : SERVE_READS;
	}
	if (now.copy != self || (!marked && RULE(MARK)))
		return SERVE_NOTHING;
	return !view->given || next.owner == self || next.copy == self ? SERVE_READS
								       : SERVE_NOTHING;
}

unsigned
serve_copies(const struct serve_copy *copies, unsigned n)
{
	unsigned first = 0, last = 0;

	for (unsigned i = 0; i < n; i++) {
		if (copies[i].last)
			last += copies[i].has;
		else if (copies[i].has)
			first++;
		else if (RULE(SUCCESSOR))
			return first;
	}
	return first + last;
}

bool
serve_waits(const struct topology *from, const struct topology *to, uint32_t point)
{
	return !RULE(OLD_WAITS) || ids_at(from, point).owner == ids_at(to, point).owner;
}
