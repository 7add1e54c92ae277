/* t/agreement/search_durable.c: complete_allows (cluster/agreement/complete.h) in every order of events.
 *
 * Four nodes share a real ring. The voters have no policy: they try every change of one node's marks,
 * and decide it if the rule allows that. One disk is lost while each range has two complete holders.
 * Or else one replica refuses a write, which is confirmed without it.
 * A primary that is up must have all items, and so must some eligible holder of each range.
 */
#include <string.h>

#include "base/assert.h"
#include "cluster/agreement/complete.h"
#include "cluster/agreement/rules.h"
#include "cluster/arcs.h"
#include "t/agreement/search.h"

#define NODES    4u
#define ARCS_MAX 32u

/* A refusal comes while so many maps are left, which keeps the search small. */
#define REFUSAL_MAPS 5u

enum mark { PLAIN, REPLACED, AWAITED, FAILED_OVER, FAILED_OVER_AND_REPLACED, MARKS };

#define LAYOUTS (MARKS * MARKS * MARKS * MARKS)

struct state {
	uint32_t items[NODES]; /* the arcs of which a node has all items; only the judge reads it */
	uint8_t ranks[NODES][NODES];
	uint8_t marks[NODES];
	uint8_t empty;       /* a bit for the node that has lost its disk, until it fails over */
	uint8_t disks, maps; /* that may still be lost, and decided */
	bool job;
	uint8_t learns_regular[NODES], padding[4];
};

static struct layout {
	struct topology *topology;
	uint32_t holds[NODES], owns[NODES]; /* sets of arcs */
} layouts[LAYOUTS];

static uint32_t all_arcs;

static const struct layout *
layout_of(const struct state *s)
{
	unsigned index = 0;

	for (unsigned n = NODES; n-- > 0;)
		index = index * MARKS + s->marks[n];
	return &layouts[index];
}

/* ---------------------------------------------------------------- events */

static void
resync(struct state *s, unsigned node, unsigned primary)
{
	s->items[node] |=
	    layout_of(s)->holds[node] & layout_of(s)->owns[primary] & s->items[primary];
	s->ranks[node][primary] = 0;
	s->learns_regular[node] &= memcmp(s->ranks[node], (uint8_t[NODES]){0}, NODES) != 0;
}

/* A node that has failed over claims to have resynced, which may have been a moment ago. */
static bool
is_allowed(const struct state *before, const struct state *after)
{
	static struct complete_view view;
	static struct holder_report reports[NODES];

	view.up.words[0] = (uint8_t)~before->empty;
	view.job_ran = before->job;
	view.job_runs = after->job;
	for (unsigned n = 0; n < NODES; n++) {
		reports[n].lacks.words[0] = 0;
		reports[n].rank = before->learns_regular[n];
		for (unsigned primary = 0; primary < NODES; primary++)
			if (before->ranks[n][primary] != 0)
				map_set_add(&reports[n].lacks, primary);
		view.reports[n] = &reports[n];
	}
	return complete_allows(layout_of(before)->topology, layout_of(after)->topology, &view);
}

static void
decide(const struct state *before, unsigned node, enum mark mark, bool job)
{
	const struct layout *from = layout_of(before), *to;
	struct state s = *before;

	for (unsigned primary = 0; primary < NODES && s.marks[node] >= FAILED_OVER; primary++)
		resync(&s, node, primary);
	s.marks[node] = (uint8_t)mark;
	s.job = job;
	s.maps--;
	if (!is_allowed(before, &s))
		return;
	to = layout_of(&s);
	for (unsigned n = 0; n < NODES; n++) {
		struct learning l = {{0}};

		if (s.marks[n] < FAILED_OVER) {
			memcpy(l.ranks, s.ranks[n], NODES);
			s.learns_regular[n] |= s.job &&
			    learning_turns_regular(&l, from->topology, to->topology,
				topology_node(to->topology, n)->id);
			learning_follow(
			    &l, from->topology, to->topology, topology_node(to->topology, n)->id);
			s.items[n] &= to->holds[n];
		} else {
			s.items[n] = s.learns_regular[n] = 0;
			s.empty &= (uint8_t) ~(1u << n);
		}
		memcpy(s.ranks[n], l.ranks, NODES);
	}
	search_next(&s, "node # gets the mark #, with # jobs", node, mark, job);
}

static void
lose_disk(const struct state *before, unsigned node)
{
	struct state s = *before;

	s.disks--;
	s.empty = (uint8_t)(1u << node);
	s.items[node] = 0;
	search_next(&s, "node # loses its disk", node, 0, 0);
}

static void
refuse_write(const struct state *before, unsigned node, unsigned primary)
{
	struct state s = *before;

	s.disks--;
	s.maps = REFUSAL_MAPS - 2;
	s.items[node] &= ~layout_of(&s)->owns[primary];
	s.ranks[node][primary] = RANK_SUCCESSOR;
	s.learns_regular[node] = true;
	search_next(&s, "node # refuses a write of node #", node, primary, 0);
}

static const char *
model(const void *state)
{
	const struct state *s = state;
	uint32_t once = 0, twice = 0;

	for (unsigned n = 0; n < NODES; n++) {
		if (!(s->empty >> n & 1) && (layout_of(s)->owns[n] & ~s->items[n]))
			return "a primary lacks items";
		twice |= once & s->items[n];
		once |= s->items[n];
	}
	if (once != all_arcs)
		return "no eligible holder has the items";
	if (s->maps == 0)
		return NULL;
	decide(s, 0, s->marks[0], !s->job);
	for (unsigned n = 0; n < NODES; n++) {
		if (s->disks > 0 && twice == all_arcs && s->marks[n] < FAILED_OVER)
			lose_disk(s, n);
		for (enum mark mark = PLAIN; mark < MARKS; mark++)
			if (mark != s->marks[n])
				decide(s, n, mark, s->job);
		for (unsigned primary = 0; primary < NODES; primary++) {
			struct state next = *s;

			if (s->disks > 0 && s->maps >= REFUSAL_MAPS && n != primary &&
			    (s->items[n] & layout_of(s)->owns[primary]))
				refuse_write(s, n, primary);
			if (s->ranks[n][primary] == 0 || (s->empty & (1u << n | 1u << primary)))
				continue;
			resync(&next, n, primary);
			search_next(&next, "node # resyncs with node #", n, primary, 0);
		}
	}
	return NULL;
}

/* ---------------------------------------------------------------- the rings */

static void
layout_init(struct layout *l, const struct topology *first, unsigned marks)
{
	struct arcs arcs = arcs_of(first, first);
	struct topology_node nodes[NODES];

	*l = (struct layout){0};
	for (unsigned n = 0; n < NODES; n++, marks /= MARKS) {
		nodes[n] = *topology_node(first, n);
		nodes[n].eligible = marks % MARKS < FAILED_OVER;
		nodes[n].replaced = marks % MARKS != PLAIN && marks % MARKS != FAILED_OVER;
		nodes[n].awaited = marks % MARKS == AWAITED;
	}
	ASSERT(topology_with_nodes(&l->topology, first, nodes, 2) == TOPOLOGY_OK);
	for (unsigned arc = 0; arcs_next(&arcs); arc++) {
		uint16_t holders[TOPOLOGY_HOLDERS_MAX];
		unsigned n = topology_holders(l->topology, (uint32_t)arcs.begin, holders, NODES);

		ASSERT(arc < ARCS_MAX);
		all_arcs |= 1u << arc;
		if (n > 0)
			l->owns[holders[0]] |= 1u << arc;
		while (n > 0)
			l->holds[holders[--n]] |= 1u << arc;
	}
}

static void
try_case(const char *name, const char *text, unsigned states, const int *needed)
{
	struct state first = {.disks = 1, .maps = 6};
	struct topology *t;

	ASSERT(topology_decode(&t, slice_of_string(text)) == TOPOLOGY_OK);
	for (unsigned i = 0; i < LAYOUTS; i++)
		layout_init(&layouts[i], t, i);
	memcpy(first.items, layouts[0].holds, sizeof(first.items));
	search_try(&(struct search_case){name, model, &first, sizeof(first), states, 0, needed});
	for (unsigned i = 0; i < LAYOUTS; i++)
		topology_free(&layouts[i].topology);
	topology_free(&t);
}

#define TOPOLOGY(replicas)                                                                         \
	"ringcache-topology 1 1 c durable/native 4 " replicas " a=h:1,b=h:2,c=h:3,d=h:4"

void
search_durable(void)
{
	try_case("durable, one replica", TOPOLOGY("1"), 20000,
	    (const int[]){RULE_DURABLE_UP, RULE_DURABLE_REPORT, RULE_DURABLE_PRIMARY,
		RULE_DURABLE_REGULAR, RULE_DURABLE_LAST, RULE_DURABLE_FAILBACK,
		RULE_DURABLE_REFUSED, -1});
	try_case("durable, two replicas", TOPOLOGY("2"), 5000, (const int[]){-1});
}
