/* t/agreement/search_complete.c: learners (cluster/agreement/complete.h) in every order of events.
 *
 * Four nodes with journals share a real ring. Nodes stop and start, fail over, are re-replicated,
 * resync and fail back. No timer expires, so the primary of each range must have all of its items.
 */
#include <string.h>

#include "base/assert.h"
#include "cluster/agreement/complete.h"
#include "cluster/agreement/rules.h"
#include "cluster/arcs.h"
#include "cluster/changes.h"
#include "t/agreement/search.h"

#define NODES    4u
#define SETS     (1u << NODES)
#define ARCS_MAX 32u

/* The sets of nodes have a bit for each. */
struct state {
	uint32_t items[NODES]; /* the arcs of which a node has all items; only the judge reads it */
	uint8_t ranks[NODES][NODES];
	uint8_t failed_over, replaced;
	uint8_t maps; /* that may still be decided */
	uint8_t padding[5];
};

static struct layout {
	struct topology *topology;
	uint32_t holds[NODES], owns[NODES]; /* sets of arcs */
} layouts[SETS][SETS];

static const struct layout *
layout_of(const struct state *s)
{
	return &layouts[s->failed_over][s->replaced];
}

static struct learning
learning_of(const struct state *s, unsigned node)
{
	struct learning l = {{0}};

	memcpy(l.ranks, s->ranks[node], NODES);
	return l;
}

/* ---------------------------------------------------------------- events */

/* A node that fails over misses writes, so its items no longer count. */
static void
decide(const struct state *before, unsigned failed_over, unsigned replaced, const char *text,
    unsigned number)
{
	const struct layout *from = layout_of(before), *to = &layouts[failed_over][replaced];
	struct state s = {.failed_over = (uint8_t)failed_over,
	    .replaced = (uint8_t)replaced,
	    .maps = before->maps - 1};

	if (to->topology == NULL)
		return;
	for (unsigned n = 0; n < NODES; n++) {
		struct learning l = learning_of(before, n);

		if (failed_over >> n & 1)
			continue;
		learning_follow(
		    &l, from->topology, to->topology, topology_node(to->topology, n)->id);
		memcpy(s.ranks[n], l.ranks, NODES);
		s.items[n] = before->items[n] & to->holds[n];
	}
	search_next(&s, text, number, 0, 0);
}

/* The nodes DOWN stop together. The voters have the reports of all others, or of none. */
static void
fail_over(const struct state *s, unsigned down, bool reported)
{
	const struct topology *t = layout_of(s)->topology;
	struct holder_report reports[NODES];
	const struct holder_report *heard[NODES];
	bool away[NODES];
	unsigned spare = 0;

	for (unsigned n = 0; n < NODES; n++) {
		const struct learning l = learning_of(s, n);

		reports[n] = learning_report(&l, t);
		heard[n] = reported ? &reports[n] : NULL;
		away[n] = down >> n & 1;
	}
	for (unsigned n = 0; n < NODES; n++)
		if (away[n] && !complete_needs(t, n, away, heard))
			spare |= 1u << n;
	if (spare != 0)
		decide(
		    s, s->failed_over | spare, s->replaced, "the set of nodes # fails over", spare);
}

static void
resync(struct state *s, unsigned node, unsigned primary)
{
	s->items[node] |= layout_of(s)->holds[node] & layout_of(s)->owns[primary];
	s->ranks[node][primary] = 0;
}

/* A node asks for its keys after a resync with every primary. */
static void
fail_back(const struct state *before, unsigned node)
{
	struct state s = *before;

	for (unsigned primary = 0; primary < NODES; primary++)
		resync(&s, node, primary);
	decide(&s, s.failed_over & ~(1u << node), s.replaced, "node # fails back", node);
}

static const uint8_t no_ranks[NODES][NODES];

static bool
mark_keeps_primaries(const struct state *s, unsigned node)
{
	const struct topology *next = layouts[s->failed_over][s->replaced ^ 1u << node].topology;

	return next != NULL && changes_keep_owners(layout_of(s)->topology, next);
}

/* Only a job (job.h) re-replicates an eligible node, and only when all copies have ended. */
static bool
may_replace(const struct state *s, unsigned node)
{
	return (s->failed_over >> node & 1) ||
	    (memcmp(s->ranks, no_ranks, sizeof(no_ranks)) == 0 && mark_keeps_primaries(s, node));
}

/* As in server/membership/repair/replace.c. */
static bool
may_count_again(const struct state *s, unsigned node)
{
	return memcmp(s->ranks[node], no_ranks, NODES) == 0 && mark_keeps_primaries(s, node);
}

static const char *
model(const void *state)
{
	const struct state *s = state;

	for (unsigned n = 0; n < NODES; n++)
		if (layout_of(s)->owns[n] & ~s->items[n])
			return "a primary lacks items";
	if (s->maps == 0)
		return NULL;
	for (unsigned down = 1; down < SETS; down++)
		for (unsigned reported = 0; reported < 2 && !(down & s->failed_over); reported++)
			fail_over(s, down, reported);
	for (unsigned n = 0; n < NODES; n++) {
		if (s->failed_over >> n & 1)
			fail_back(s, n);
		else if ((s->replaced >> n & 1) && may_count_again(s, n))
			decide(
			    s, s->failed_over, s->replaced & ~(1u << n), "node # counts again", n);
		if (!(s->replaced >> n & 1) && may_replace(s, n))
			decide(
			    s, s->failed_over, s->replaced | 1u << n, "node # is re-replicated", n);
		for (unsigned primary = 0; primary < NODES; primary++) {
			struct state next = *s;

			if (s->ranks[n][primary] != 0)
				resync(&next, n, primary);
			search_next(&next, "node # resyncs with node #", n, primary, 0);
		}
	}
	return NULL;
}

/* ---------------------------------------------------------------- the rings */

static void
layout_init(struct layout *l, const struct topology *first, unsigned failed_over, unsigned replaced)
{
	struct arcs arcs = arcs_of(first, first);
	struct topology_node nodes[NODES];

	*l = (struct layout){0};
	if ((unsigned)__builtin_popcount(replaced) + topology_options(first)->replicas >= NODES)
		return;
	for (unsigned n = 0; n < NODES; n++) {
		nodes[n] = *topology_node(first, n);
		nodes[n].eligible = !(failed_over >> n & 1);
		nodes[n].replaced = replaced >> n & 1;
	}
	ASSERT(topology_with_nodes(&l->topology, first, nodes, 2) == TOPOLOGY_OK);
	for (unsigned arc = 0; arcs_next(&arcs); arc++) {
		uint16_t holders[TOPOLOGY_HOLDERS_MAX];
		unsigned n = topology_holders(l->topology, (uint32_t)arcs.begin, holders, NODES);

		ASSERT(arc < ARCS_MAX);
		if (n > 0)
			l->owns[holders[0]] |= 1u << arc;
		while (n > 0)
			l->holds[holders[--n]] |= 1u << arc;
	}
}

static void
try_case(const char *name, const char *text, const int *needed)
{
	struct state first = {.maps = 7};
	struct topology *t;

	ASSERT(topology_decode(&t, slice_of_string(text)) == TOPOLOGY_OK);
	for (unsigned i = 0; i < SETS * SETS; i++)
		layout_init(&layouts[i / SETS][i % SETS], t, i / SETS, i % SETS);
	memcpy(first.items, layouts[0][0].holds, sizeof(first.items));
	search_try(&(struct search_case){name, model, &first, sizeof(first), 60000, 0, needed});
	for (unsigned i = 0; i < SETS * SETS; i++)
		topology_free(&layouts[i / SETS][i % SETS].topology);
	topology_free(&t);
}

#define TOPOLOGY(replicas) "ringcache-topology 1 1 c native 4 " replicas " a=h:1,b=h:2,c=h:3,d=h:4"

void
search_complete(void)
{
	try_case("learners, one replica", TOPOLOGY("1"),
	    (const int[]){RULE_LEARNER, RULE_LEARNER_RANK, RULE_LEARNER_AWAY, RULE_LEARNER_STAYS,
		RULE_LEARNER_SILENT, -1});
	try_case("learners, two replicas", TOPOLOGY("2"), (const int[]){-1});
}
