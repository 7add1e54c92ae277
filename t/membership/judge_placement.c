/* t/membership/judge_placement.c: see judge_placement.h. */
#include "t/membership/judge_placement.h"

#include <stdio.h>

#include "cluster/pins.h"
#include "t/membership/judge.h"

#define AGAIN_MS 300u
#define MOVES    8u

/* Asks N for a job that ends with its nodes and with OPTIONS. */
static void
ask(const struct whole_node *n, struct topology_options options)
{
	const struct topology *t = n->cluster->topology;
	struct topology *plain, *goal;

	options.epoch++;
	ASSERT(topology_unmarked(&plain, t, options.epoch) == TOPOLOGY_OK);
	ASSERT(topology_of_nodes(&goal, &options, topology_nodes(plain), topology_count(t)) ==
	    TOPOLOGY_OK);
	whole_ask_for_job(n->all, n->index, topology_encode(goal));
	topology_free(&plain);
	topology_free(&goal);
}

static void
ask_for_switch(const struct judge *j, const struct whole_node *n)
{
	struct topology_options options = *topology_options(n->cluster->topology);

	options.kind = j->placement.kind;
	options.grouped = options.kept = j->placement.grouped;
	ask(n, options);
}

/* Moves one key, a queue or a large range, or ends the moves there. */
static void
ask_for_move(const struct judge *j, const struct whole_node *n)
{
	struct random_state *r = &j->all->r;
	struct topology_options options = *topology_options(n->cluster->topology);
	const unsigned node = (unsigned)random_below(r, j->all->options.count + 1);
	const uint32_t point = random_below(r, 4) == 0 ? ring_group_point(WHOLE_GROUPED_DB)
						       : j->points[random_below(r, JUDGE_KEYS)];
	uint32_t spread = random_below(r, 2) == 0 ? 0 : UINT32_MAX >> (1 + random_below(r, 3));
	struct buffer edit = {0}, pins = {0};

	if (ring_kind_base(options.kind) == RING_SLOTS)
		spread |= SLOT_LOW_BITS;
	pin_append(&edit,
	    &(struct pin){point & ~spread, point | spread, PIN_SETTLED,
		node < j->all->options.count ? j->all->nodes[node].id : 0, SLICE_LITERAL("")});
	pins_edit(options.pins, buffer_bytes(&edit), &pins);
	options.pins = buffer_bytes(&pins);
	ask(n, options);
	buffer_fini(&edit);
	buffer_fini(&pins);
}

static void
move_or_cancel(const struct judge *j, const struct whole_node *n)
{
	char body[32];

	if (!job_board_runs(&n->cluster->job)) {
		ask_for_move(j, n);
	} else if (random_below(&j->all->r, 3) == 0) {
		(void)snprintf(body, sizeof(body), "cancel %" PRIu64, n->cluster->job.id);
		whole_ask_for_job(j->all, n->index, slice_of_string(body));
	}
}

void
judge_placement_begin(struct judge *j)
{
	struct whole *a = j->all;
	struct judge_placement *s = &j->placement;

	s->due = NEVER;
	s->moves = a->options.pins ? MOVES : 0;
	if (!a->options.switches)
		return;
	s->kind = (a->options.slots ? RING_SLOTS : RING_NATIVE) | RING_HASH_TAGS;
	s->grouped = 1u << WHOLE_GROUPED_DB | (random_below(&a->r, 4) == 0);
	/* Without saved state, nodes whose files differ could not form a cluster. */
	if (a->options.durable)
		s->edits = (unsigned)random_below(&a->r, 1u << a->options.count);
}

void
judge_placement_schedule(struct judge *j, unsigned milliseconds)
{
	if (j->all->options.switches || j->all->options.pins)
		j->placement.due = j->all->now + milliseconds * MILLISECOND;
}

void
judge_placement_step(struct judge *j)
{
	struct whole *a = j->all;
	struct judge_placement *s = &j->placement;
	const struct whole_node *n;

	if (a->now < s->due)
		return;
	s->due = a->now + AGAIN_MS * MILLISECOND;
	n = &a->nodes[random_below(&a->r, a->options.count)];
	if (n->phase != WHOLE_SERVES)
		return;
	if (topology_is_single(n->cluster->topology)) {
		if (!job_board_runs(&n->cluster->job))
			ask_for_switch(j, n);
		return;
	}
	a->options.sharded_files = s->edits;
	if (s->moves > 0) {
		s->moves--;
		move_or_cancel(j, n);
	}
}

bool
judge_placement_is_pending(const struct judge *j)
{
	struct cluster *cl = j->all->nodes[0].cluster;

	if (j->placement.due == NEVER)
		return false;
	return topology_is_single(cl->topology) || j->placement.moves > 0 ||
	    job_board_runs(&cl->job);
}
