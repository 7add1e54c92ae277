/* t/membership/judge_switch.c: see judge_switch.h. */
#include "t/membership/judge_switch.h"

#include "t/membership/judge.h"

#define AGAIN_MS 300u

static struct topology *
goal_of(const struct judge *j, const struct topology *t)
{
	struct topology_options options = *topology_options(t);
	struct topology *plain, *goal;

	options.epoch++;
	options.kind = j->sharding.kind;
	options.grouped = j->sharding.grouped;
	ASSERT(topology_unmarked(&plain, t, options.epoch) == TOPOLOGY_OK);
	ASSERT(topology_of_nodes(&goal, &options, topology_nodes(plain), topology_count(t)) ==
	    TOPOLOGY_OK);
	topology_free(&plain);
	return goal;
}

void
judge_switch_begin(struct judge *j)
{
	struct whole *a = j->all;
	struct judge_switch *s = &j->sharding;

	s->due = NEVER;
	if (!a->options.switches)
		return;
	s->kind = (a->options.slots ? RING_SLOTS : RING_NATIVE) | RING_HASH_TAGS;
	s->grouped = 1u << WHOLE_GROUPED_DB | (random_below(&a->r, 4) == 0);
	/* Without saved state, nodes whose files differ could not form a cluster. */
	if (a->options.durable)
		s->edits = (unsigned)random_below(&a->r, 1u << a->options.count);
}

void
judge_switch_schedule(struct judge *j, unsigned milliseconds)
{
	if (j->all->options.switches)
		j->sharding.due = j->all->now + milliseconds * MILLISECOND;
}

void
judge_switch_step(struct judge *j)
{
	struct whole *a = j->all;
	struct judge_switch *s = &j->sharding;
	const struct whole_node *n;
	struct topology *goal;

	if (a->now < s->due)
		return;
	s->due = a->now + AGAIN_MS * MILLISECOND;
	n = &a->nodes[random_below(&a->r, a->options.count)];
	if (n->phase != WHOLE_SERVES)
		return;
	if (!topology_is_single(n->cluster->topology)) {
		a->options.sharded_files = s->edits;
	} else if (!job_board_runs(&n->cluster->job)) {
		goal = goal_of(j, n->cluster->topology);
		whole_ask_for_job(a, n->index, topology_encode(goal));
		topology_free(&goal);
	}
}

bool
judge_switch_is_pending(const struct judge *j)
{
	struct cluster *cl = j->all->nodes[0].cluster;

	return j->sharding.due != NEVER &&
	    (topology_is_single(cl->topology) || job_board_runs(&cl->job));
}
