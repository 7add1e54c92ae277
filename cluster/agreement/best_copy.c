/* cluster/agreement/best_copy.c: see best_copy.h. It changes one mark at a time while that helps. */
#include "cluster/agreement/best_copy.h"

#include <string.h>

#include "cluster/arcs.h"
#include "cluster/holders.h"

/* In the order of preference. */
enum mark { MARK_NONE, MARK_AWAITED, MARK_FAILED_OVER, MARKS };

struct score {
	uint64_t shares[COPY_GRADES];
	double age; /* of the old copies, weighted by their shares */
};

enum copy_grade
best_copy_grade(const struct survivors *s, unsigned index, uint32_t point)
{
	const struct topology *t = s->topology;
	const struct survivor *node = &s->nodes[index];
	uint16_t holders[TOPOLOGY_HOLDERS_MAX];
	const unsigned n = topology_copies(t, point, holders);
	unsigned at = 0, rank = 0, lowest;
	bool is_regular;

	for (; at < n && holders[at] != index; at++)
		rank += topology_node(t, holders[at])->eligible;
	if (at == n || !node->is_up)
		return COPY_NONE;
	if (node->is_incomplete)
		return node->has_items ? COPY_DAMAGED : COPY_NONE;
	is_regular = at < topology_regular_copies(t, point);
	if (!topology_node(t, index)->eligible)
		return !node->has_items ? COPY_NONE : is_regular ? COPY_OLD : COPY_UNFINISHED;
	lowest = node->learning.ranks[map_roles_of(t, point).owner];
	if (lowest == 0 || rank < lowest)
		return COPY_COMPLETE;
	if (!is_regular || s->job_runs)
		return COPY_UNFINISHED;
	return node->has_refused ? COPY_DAMAGED : COPY_COMPLETE;
}

/* The voters take a regular eligible holder for complete, and may promote it at any time. A job's
 * learners report themselves. */
static bool
has_false_replica(const struct survivors *s, const struct topology *next, uint32_t point)
{
	const unsigned regular = topology_regular_copies(next, point);
	uint16_t holders[TOPOLOGY_HOLDERS_MAX];

	(void)topology_copies(next, point, holders);
	for (unsigned i = 0; i < regular && !s->job_runs; i++)
		if (topology_node(next, holders[i])->eligible &&
		    best_copy_grade(s, holders[i], point) != COPY_COMPLETE)
			return true;
	return false;
}

/* Fills the shares of C. A topology that endangers a complete copy gets the lowest score. */
static struct score
rate(struct best_copies *c, const struct survivors *s)
{
	struct arcs arcs = arcs_of(s->topology, c->next);
	struct score score = {0};

	while (arcs_next(&arcs)) {
		const uint32_t point = (uint32_t)arcs.begin;
		const uint64_t share = arcs.end - arcs.begin;
		enum copy_grade grade;
		uint16_t primary;

		if (topology_holders(c->next, point, &primary, 1) == 0)
			return (struct score){0};
		grade = best_copy_grade(s, primary, point);
		if (grade == COPY_COMPLETE && has_false_replica(s, c->next, point))
			return (struct score){0};
		c->shares[primary][grade] += share;
		score.shares[grade] += share;
		if (grade == COPY_OLD)
			score.age += (double)share * (double)s->nodes[primary].age;
	}
	return score;
}

static bool
is_better(const struct score *a, const struct score *b)
{
	for (unsigned grade = COPY_GRADES; grade-- > 0;)
		if (a->shares[grade] != b->shares[grade])
			return a->shares[grade] > b->shares[grade];
	return a->age < b->age;
}

struct search {
	const struct survivors *survivors;
	uint64_t epoch;
	struct topology_node nodes[TOPOLOGY_NODES_MAX];
	struct best_copies *best;
	struct score score; /* of BEST */
};

/* Returns whether the nodes of S have become its best topology. */
static bool
try_nodes(struct search *s)
{
	struct best_copies c = {0};
	struct score score;

	if (topology_with_nodes(&c.next, s->survivors->topology, s->nodes, s->epoch) != TOPOLOGY_OK)
		return false;
	score = rate(&c, s->survivors);
	if (!is_better(&score, &s->score)) {
		topology_free(&c.next);
		return false;
	}
	topology_free(&s->best->next);
	*s->best = c;
	s->score = score;
	return true;
}

static bool
try_mark(struct search *s, unsigned index, enum mark mark)
{
	struct topology_node *node = &s->nodes[index];
	const struct topology_node before = *node;

	node->eligible = mark != MARK_FAILED_OVER;
	node->awaited = mark == MARK_AWAITED;
	node->replaced |= node->awaited;
	if ((node->eligible != before.eligible || node->awaited != before.awaited) && try_nodes(s))
		return true;
	*node = before;
	return false;
}

bool
best_copies_choose(struct best_copies *best, const struct survivors *s, uint64_t epoch)
{
	const size_t count = topology_count(s->topology);
	struct search search = {.survivors = s, .epoch = epoch, .best = best};
	bool improves = true;

	best->next = NULL;
	memcpy(search.nodes, topology_nodes(s->topology), count * sizeof(search.nodes[0]));
	for (unsigned i = 0; i < count; i++)
		if (!search.nodes[i].witness && (!s->nodes[i].is_up || s->nodes[i].is_incomplete))
			search.nodes[i].eligible = search.nodes[i].awaited = false;
	(void)try_nodes(&search);
	while (improves && search.score.shares[COPY_COMPLETE] < RING_SPACE) {
		improves = false;
		for (unsigned i = 0; i < count; i++)
			for (enum mark mark = 0;
			     mark < MARKS && s->nodes[i].is_up && !search.nodes[i].witness; mark++)
				improves |= try_mark(&search, i, mark);
	}
	return best->next != NULL;
}
