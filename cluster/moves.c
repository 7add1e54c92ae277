/* cluster/moves.c: see moves.h. */
#include "cluster/moves.h"

#include "base/assert.h"
#include "cluster/arcs.h"

/* The holders of a point by one list. */
struct holders {
	unsigned count;
	uint16_t nodes[TOPOLOGY_HOLDERS_MAX];
};

static void
find_holders(const struct topology *t, uint32_t point, struct holders *h)
{
	h->count = topology_copies(t, point, h->nodes);
}

/* Whether the node with this id is among the holders H of T. */
static bool
holds(const struct topology *t, const struct holders *h, uint64_t id)
{
	for (unsigned i = 0; i < h->count; i++)
		if (topology_node(t, h->nodes[i])->id == id)
			return true;
	return false;
}

/* Adds the SHARE of the ring that has the holders BEFORE by the list FROM, and AFTER by TO. */
static void
add_arc(const struct topology *from, const struct holders *before, const struct topology *to,
    const struct holders *after, const struct moves_node *known, uint64_t share,
    struct moves *moves)
{
	bool there = false, stays = false;
	unsigned same = 0;

	for (unsigned i = 0; i < before->count; i++) {
		const struct moves_node *node = &known[before->nodes[i]];
		bool goes_on =
		    !node->renewed && holds(to, after, topology_node(from, before->nodes[i])->id);

		same += goes_on;
		there |= node->has;
		stays |= node->has && goes_on;
	}
	moves->moved += same < after->count ? share : 0;
	moves->lost += there && !stays ? share : 0;
}

void
moves_between(const struct topology *from, const struct topology *to,
    const struct moves_node *known, struct moves *moves)
{
	struct arcs arcs = arcs_of(from, to);

	ASSERT(arcs_are_comparable(from, to));
	*moves = (struct moves){0};
	while (arcs_next(&arcs)) {
		struct holders before, after;

		find_holders(from, (uint32_t)arcs.begin, &before);
		find_holders(to, (uint32_t)arcs.begin, &after);
		add_arc(from, &before, to, &after, known, arcs.end - arcs.begin, moves);
	}
}

/* ---------------------------------------------------------------- sums over one ring */

/* What is asked of each arc: about a node, or about which NODES are so. */
struct question {
	unsigned index;
	const bool *nodes;
};

typedef bool arc_test(const struct topology *t, uint32_t point, const struct question *q);

/* Returns how much of RING_SPACE the arcs of T are for which TEST says yes. */
static uint64_t
sum_arcs(const struct topology *t, arc_test *test, const struct question *q)
{
	struct arcs arcs = arcs_of(t, t);
	uint64_t sum = 0;

	while (arcs_next(&arcs))
		if (test(t, (uint32_t)arcs.begin, q))
			sum += arcs.end - arcs.begin;
	return sum;
}

static bool
is_held(const struct topology *t, uint32_t point, const struct question *q)
{
	struct holders h;

	find_holders(t, point, &h);
	return holds(t, &h, topology_node(t, q->index)->id);
}

/* Whether the node owns POINT, and none of the other holders is among NODES. */
static bool
is_irreplaceable(const struct topology *t, uint32_t point, const struct question *q)
{
	uint16_t holders[TOPOLOGY_HOLDERS_MAX];
	unsigned n = topology_holders(t, point, holders, TOPOLOGY_HOLDERS_MAX);

	if (n == 0 || holders[0] != q->index)
		return false;
	for (unsigned i = 1; i < n; i++)
		if (q->nodes[holders[i]])
			return false;
	return true;
}

/* Whether fewer holders of POINT are among NODES than there are to be. */
static bool
is_short(const struct topology *t, uint32_t point, const struct question *q)
{
	unsigned want = topology_options(t)->replicas + 1, found = 0;
	struct holders h;

	find_holders(t, point, &h);
	for (unsigned i = 0; i < h.count; i++)
		found += q->nodes[h.nodes[i]];
	return found < want && found < topology_count(t);
}

uint64_t
moves_held(const struct topology *t, unsigned index)
{
	ASSERT(index < topology_count(t));
	return sum_arcs(t, is_held, &(struct question){.index = index});
}

uint64_t
moves_irreplaceable(const struct topology *t, unsigned index, const bool *can)
{
	ASSERT(index < topology_count(t));
	return sum_arcs(t, is_irreplaceable, &(struct question){.index = index, .nodes = can});
}

uint64_t
moves_short(const struct topology *t, const bool *lives)
{
	return sum_arcs(t, is_short, &(struct question){.nodes = lives});
}
