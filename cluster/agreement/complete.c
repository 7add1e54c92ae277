/* cluster/agreement/complete.c: see complete.h. */
#include "cluster/agreement/complete.h"

#include "base/assert.h"
#include "cluster/agreement/rules.h"
#include "cluster/arcs.h"

/* A node's place among the holders of one range. */
struct place {
	bool holds;
	unsigned primary, rank;
};

static struct place
place_of(const struct topology *t, uint32_t point, uint64_t id)
{
	uint16_t holders[TOPOLOGY_HOLDERS_MAX];
	const unsigned n = topology_holders(t, point, holders, TOPOLOGY_HOLDERS_MAX);

	for (unsigned i = 0, rank = 0; i < n; i++) {
		if (topology_node(t, holders[i])->id == id)
			return (struct place){true, holders[0], rank};
		rank += topology_node(t, holders[i])->eligible;
	}
	return (struct place){0};
}

/* Whether a node that learns from the rank LOWEST on, or not at all, learns at RANK. */
static bool
learns_at(unsigned lowest, unsigned rank)
{
	return lowest != 0 && rank >= lowest;
}

void
learning_follow(
    struct learning *l, const struct topology *from, const struct topology *to, uint64_t id)
{
	struct arcs arcs = arcs_of(from, to);
	struct learning next = {{0}};

	while (arcs_next(&arcs)) {
		const struct place after = place_of(to, (uint32_t)arcs.begin, id);
		struct place before;

		if (after.rank == 0 || learns_at(next.ranks[after.primary], after.rank))
			continue;
		before = place_of(from, (uint32_t)arcs.begin, id);
		if (!before.holds ||
		    (RULE(LEARNER_STAYS) && learns_at(l->ranks[before.primary], before.rank)))
			next.ranks[after.primary] = (uint8_t)after.rank;
	}
	*l = next;
}

struct holder_report
learning_report(const struct learning *l, const struct topology *t)
{
	struct holder_report report = {0};

	for (unsigned i = 0; i < topology_count(t); i++) {
		if (l->ranks[i] == RANK_SUCCESSOR)
			map_set_add(&report.lacks, i);
		else if (l->ranks[i] != 0 && !learns_at(report.rank, l->ranks[i]))
			report.rank = l->ranks[i];
	}
	return report;
}

static bool
is_complete(const struct holder_report *report, unsigned primary, unsigned rank)
{
	if (rank == 0)
		return true;
	if (report == NULL)
		return !RULE(LEARNER_SILENT);
	return !(RULE(LEARNER) && map_set_has(&report->lacks, primary)) &&
	    !(RULE(LEARNER_RANK) && learns_at(report->rank, rank));
}

/* A holder that is away becomes the primary too if the voters wait for it. */
static bool
has_heir(const struct topology *t, const uint16_t *holders, unsigned n, unsigned index,
    const bool *away, const struct holder_report *const *reports)
{
	for (unsigned i = 0, rank = 0; i < n; i++) {
		const unsigned node = holders[i];

		if (!topology_node(t, node)->eligible)
			continue;
		if (node != index && (!away[node] || RULE(LEARNER_AWAY)) &&
		    !is_complete(reports[node], holders[0], rank))
			return false;
		if (node != index && !away[node])
			return true;
		rank++;
	}
	return false;
}

bool
complete_needs(const struct topology *t, unsigned index, const bool *away,
    const struct holder_report *const *reports)
{
	struct arcs arcs = arcs_of(t, t);

	ASSERT(index < topology_count(t));
	while (arcs_next(&arcs)) {
		uint16_t holders[TOPOLOGY_HOLDERS_MAX];
		const unsigned n =
		    topology_holders(t, (uint32_t)arcs.begin, holders, TOPOLOGY_HOLDERS_MAX);

		for (unsigned i = 0; i < n; i++)
			if (holders[i] == index && !has_heir(t, holders, n, index, away, reports))
				return true;
	}
	return false;
}
