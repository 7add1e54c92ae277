/* cluster/changes.c: see changes.h. */
#include "cluster/changes.h"

#include <string.h>

#include "base/assert.h"
#include "cluster/arcs.h"

#define HOLDERS_MAX TOPOLOGY_HOLDERS_MAX

/* The holders of an arc by one list: their ids, the primary first. */
struct holders {
	unsigned count;
	uint64_t ids[HOLDERS_MAX];
};

static void
find_holders(const struct topology *t, uint32_t point, struct holders *h)
{
	uint16_t nodes[HOLDERS_MAX];

	h->count = topology_holders(t, point, nodes, HOLDERS_MAX);
	for (unsigned i = 0; i < h->count; i++)
		h->ids[i] = topology_node(t, nodes[i])->id;
}

static bool
holds(const struct holders *h, uint64_t id)
{
	for (unsigned i = 0; i < h->count; i++)
		if (h->ids[i] == id)
			return true;
	return false;
}

static bool
is_primary(const struct holders *h, uint64_t id)
{
	return h->count > 0 && h->ids[0] == id;
}

/* Notes what has changed between the node ID and the others that hold an arc with it, by one list or by both. AMONG are
 * its holders by one of them. */
static void
note_shared(const struct topology *to, const struct holders *before, const struct holders *after,
    const struct holders *among, uint64_t id, struct changes *changes)
{
	bool both = holds(before, id) && holds(after, id);

	for (unsigned i = 0; i < among->count; i++) {
		const uint64_t other = among->ids[i];
		const bool stays = both && holds(before, other) && holds(after, other);
		unsigned index;

		if (other == id ||
		    (stays && is_primary(before, id) == is_primary(after, id) &&
			is_primary(before, other) == is_primary(after, other)) ||
		    !topology_find_id(to, other, &index))
			continue;
		changes->shared[index] = true;
		changes->keys[index] |= !stays;
		changes->from_third[index] |= !is_primary(before, id) && !is_primary(before, other);
	}
}

static void
note_arc(const struct topology *to, const struct holders *before, const struct holders *after,
    uint64_t id, struct changes *changes)
{
	bool held = holds(before, id), holds_now = holds(after, id);

	if (before->count == after->count &&
	    memcmp(before->ids, after->ids, before->count * sizeof(before->ids[0])) == 0)
		return;
	/* Without a primary, all nodes keep what they have of the arc. */
	changes->held |= held != holds_now || (before->count == 0) != (after->count == 0);
	changes->own |= changes->held || is_primary(before, id) != is_primary(after, id);
	if (held)
		note_shared(to, before, after, before, id, changes);
	if (holds_now)
		note_shared(to, before, after, after, id, changes);
}

void
changes_between(const struct topology *from, const struct topology *to, uint64_t node_id,
    struct changes *changes)
{
	struct arcs arcs = arcs_of(from, to);

	ASSERT(arcs_are_comparable(from, to));
	*changes = (struct changes){0};
	if (topology_digest(from) == topology_digest(to))
		return;
	while (arcs_next(&arcs)) {
		struct holders before, after;

		find_holders(from, (uint32_t)arcs.begin, &before);
		find_holders(to, (uint32_t)arcs.begin, &after);
		note_arc(to, &before, &after, node_id, changes);
	}
}

/* ---------------------------------------------------------------- who can be spared */

static bool
is_needed_at(const struct topology *t, uint32_t point, unsigned index, const bool *away)
{
	uint16_t nodes[HOLDERS_MAX];
	unsigned n = topology_holders(t, point, nodes, HOLDERS_MAX);
	bool held = false, spared = false;

	for (unsigned i = 0; i < n; i++) {
		held |= nodes[i] == index;
		spared |=
		    nodes[i] != index && topology_node(t, nodes[i])->eligible && !away[nodes[i]];
	}
	return held && !spared;
}

bool
changes_need(const struct topology *t, unsigned index, const bool *away)
{
	struct arcs arcs = arcs_of(t, t);

	while (arcs_next(&arcs))
		if (is_needed_at(t, (uint32_t)arcs.begin, index, away))
			return true;
	return false;
}

/* ---------------------------------------------------------------- over many lists */

bool
changes_keep_owners(const struct topology *from, const struct topology *to)
{
	struct arcs arcs = arcs_of(from, to);

	ASSERT(arcs_are_comparable(from, to));
	while (arcs_next(&arcs)) {
		uint16_t owner, held[TOPOLOGY_HOLDERS_MAX];
		unsigned n = topology_copies(from, (uint32_t)arcs.begin, held), i = 0;

		if (topology_holders(to, (uint32_t)arcs.begin, &owner, 1) == 0)
			return false;
		while (i < n && topology_node(from, held[i])->id != topology_node(to, owner)->id)
			i++;
		if (i == n)
			return false;
	}
	return true;
}

void
unchanged_begin(struct unchanged *since, const struct topology *t)
{
	since->epoch = since->own = since->held = topology_epoch(t);
	for (unsigned i = 0; i < TOPOLOGY_NODES_MAX; i++)
		since->shared[i] = since->epoch;
}

void
unchanged_follow(struct unchanged *since, const struct topology *from, const struct topology *to,
    uint64_t node_id)
{
	struct unchanged before = *since;
	struct changes changes;
	unsigned index;

	if (before.epoch != topology_epoch(from))
		unchanged_begin(&before, from);
	changes_between(from, to, node_id, &changes);
	unchanged_begin(since, to);
	if (topology_regrouped(from, to) != 0)
		return;
	if (!changes.own)
		since->own = before.own;
	if (!changes.held)
		since->held = before.held;
	for (unsigned i = 0; i < topology_count(to); i++)
		if (!changes.shared[i] && topology_find_id(from, topology_node(to, i)->id, &index))
			since->shared[i] = before.shared[index];
}

bool
changes_waits_skip_nobody(const struct topology *t)
{
	unsigned eligible = 0;

	if (topology_options(t)->replicas == 1 && topology_stand_ins(t) == 0)
		return true;
	for (unsigned i = 0; i < topology_count(t); i++)
		eligible += topology_node(t, i)->eligible && !topology_node(t, i)->witness;
	return eligible <= 1;
}

bool
changes_fail_back(const struct topology *from, const struct topology *to)
{
	unsigned index;

	for (unsigned i = 0; i < topology_count(from); i++)
		if (!topology_node(from, i)->eligible &&
		    topology_find_id(to, topology_node(from, i)->id, &index) &&
		    topology_node(to, index)->eligible)
			return true;
	return false;
}
