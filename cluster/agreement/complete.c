/* cluster/agreement/complete.c: see complete.h. */
#include "cluster/agreement/complete.h"

#include "base/assert.h"
#include "cluster/agreement/rules.h"
#include "cluster/arcs.h"
#include "cluster/changes.h"
#include "cluster/holders.h"

/* Leaves IS_REGULAR false. */
static struct holder_place
place_of(const struct topology *t, uint32_t point, uint64_t id)
{
	uint16_t holders[TOPOLOGY_HOLDERS_MAX];
	const unsigned n = topology_holders(t, point, holders, TOPOLOGY_HOLDERS_MAX);

	for (unsigned i = 0, rank = 0; i < n; i++) {
		if (topology_node(t, holders[i])->id == id)
			return (struct holder_place){
			    .holds = true, .primary = holders[0], .rank = rank};
		rank += topology_node(t, holders[i])->eligible;
	}
	return (struct holder_place){0};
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
		const struct holder_place after = place_of(to, (uint32_t)arcs.begin, id);
		struct holder_place before;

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

/* ---------------------------------------------------------------- durable clusters */

/* A node's part in one range. */
enum role { NO_HOLDER, INELIGIBLE, STAND_IN, REGULAR };

struct range {
	unsigned count, eligible;
	unsigned primary; /* a position in NODES, if any node is eligible */
	uint16_t nodes[TOPOLOGY_HOLDERS_MAX];
	uint64_t ids[TOPOLOGY_HOLDERS_MAX + 1];
	enum role roles[TOPOLOGY_HOLDERS_MAX + 1];
};

static struct range
range_at(const struct topology *t, uint32_t point)
{
	const unsigned regular = topology_regular_copies(t, point);
	struct range r = {0};

	r.count = topology_copies(t, point, r.nodes);
	for (unsigned i = 0; i < r.count; i++) {
		const struct topology_node *node = topology_node(t, r.nodes[i]);

		r.ids[i] = node->id;
		r.roles[i] = !node->eligible ? INELIGIBLE : i < regular ? REGULAR : STAND_IN;
		if (node->eligible && r.eligible++ == 0)
			r.primary = i;
	}
	return r;
}

/* Returns COUNT, whose role is NO_HOLDER, if R does not have the node ID. */
static unsigned
position_in(const struct range *r, uint64_t id)
{
	unsigned i = 0;

	while (i < r->count && r->ids[i] != id)
		i++;
	return i;
}

struct holder_place
holder_place_of(const struct topology *t, uint32_t point, uint64_t id)
{
	const struct range r = range_at(t, point);
	struct holder_place place = place_of(t, point, id);

	place.is_regular = r.roles[position_in(&r, id)] == REGULAR;
	return place;
}

bool
learning_turns_regular(
    const struct learning *l, const struct topology *from, const struct topology *to, uint64_t id)
{
	struct arcs arcs = arcs_of(from, to);

	while (arcs_next(&arcs)) {
		const struct range before = range_at(from, (uint32_t)arcs.begin);
		const struct range after = range_at(to, (uint32_t)arcs.begin);
		const enum role was = before.roles[position_in(&before, id)];

		if (after.roles[position_in(&after, id)] == REGULAR && was != REGULAR &&
		    (was == NO_HOLDER || l->ranks[before.nodes[before.primary]] != 0))
			return true;
	}
	return false;
}

/* Whether the holder at position I has copied R, whatever else it learns of the same primary. */
static bool
has_copied(const struct range *r, unsigned i, const struct complete_view *v)
{
	if (i == r->primary || r->roles[i] != REGULAR)
		return i == r->primary;
	return !v->job_ran ||
	    (v->reports[r->nodes[i]] != NULL && v->reports[r->nodes[i]]->rank == 0);
}

static bool
is_known_complete(const struct range *r, unsigned i, const struct complete_view *v)
{
	const struct holder_report *report;

	if (r->roles[i] == NO_HOLDER || (RULE(DURABLE_UP) && !map_set_has(&v->up, r->nodes[i])))
		return false;
	if (i == r->primary || !RULE(DURABLE_REPORT) ||
	    (!RULE(DURABLE_REFUSED) && has_copied(r, i, v)))
		return true;
	if ((report = v->reports[r->nodes[i]]) == NULL)
		return false;
	if (r->roles[i] == REGULAR && report->rank == 0)
		return true;
	return !map_set_has(&report->lacks, r->nodes[r->primary]);
}

static bool
range_allows(const struct range *before, const struct range *after, const struct topology *to,
    const struct complete_view *v)
{
	unsigned kept = 0, complete = 0;

	for (unsigned i = 0; i < after->count; i++) {
		const unsigned old = position_in(before, after->ids[i]);
		const bool stays_learner = after->roles[i] == STAND_IN ||
		    (v->job_runs && !topology_node(to, after->nodes[i])->awaited);

		if (after->roles[i] == INELIGIBLE)
			continue;
		kept += before->roles[old] >= STAND_IN;
		if (is_known_complete(before, old, v))
			complete++;
		else if (before->roles[old] == INELIGIBLE ||
		    (RULE(DURABLE_PRIMARY) && i == after->primary && old != before->primary) ||
		    (RULE(DURABLE_REGULAR) && !stays_learner && !has_copied(before, old, v) &&
			(before->roles[old] != REGULAR || !v->job_runs)))
			return false;
	}
	return complete > 0 || kept == before->eligible || !RULE(DURABLE_LAST);
}

static bool
all_primaries_are_up(const struct topology *t, const struct complete_view *v)
{
	for (unsigned i = 0; i < topology_count(t); i++)
		if (topology_node(t, i)->eligible && !topology_node(t, i)->witness &&
		    !map_set_has(&v->up, i))
			return false;
	return true;
}

bool
complete_allows(
    const struct topology *from, const struct topology *to, const struct complete_view *view)
{
	struct arcs arcs = arcs_of(from, to);

	if (RULE(DURABLE_FAILBACK) && changes_fail_back(from, to) &&
	    !all_primaries_are_up(from, view))
		return false;
	while (arcs_next(&arcs)) {
		const struct range before = range_at(from, (uint32_t)arcs.begin);
		const struct range after = range_at(to, (uint32_t)arcs.begin);

		if (after.eligible == 0 || !range_allows(&before, &after, to, view))
			return false;
	}
	return true;
}
