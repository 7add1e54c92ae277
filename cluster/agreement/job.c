/* cluster/agreement/job.c: see job.h. */
#include "cluster/agreement/job.h"

#include <string.h>

#include "base/assert.h"
#include "cluster/arcs.h"
#include "cluster/changes.h"
#include "cluster/pins.h"

/* The next list, and why nodes own nothing by it. */
struct draft {
	struct topology_options options;
	struct topology_node nodes[TOPOLOGY_NODES_MAX];
	uint64_t incarnations[TOPOLOGY_NODES_MAX];
	unsigned count;
};

static void
begin_draft(struct draft *d, const struct map *map)
{
	d->options = *topology_options(map->topology);
	d->options.epoch++;
	d->count = (unsigned)topology_count(map->topology);
	memcpy(d->nodes, topology_nodes(map->topology), d->count * sizeof(d->nodes[0]));
	memcpy(d->incarnations, map->incarnations, sizeof(d->incarnations));
}

static void
finish_draft(const struct draft *d, struct topology **next, struct map *form)
{
	memcpy(form->incarnations, d->incarnations, sizeof(form->incarnations));
	(void)topology_of_nodes(next, &d->options, d->nodes, d->count);
}

static void
append(struct draft *d, const struct topology_node *node, uint64_t incarnation)
{
	ASSERT(d->count < TOPOLOGY_NODES_MAX);
	d->nodes[d->count] = *node;
	d->incarnations[d->count++] = incarnation;
}

/* ---------------------------------------------------------------- nodes */

static bool
owns(const struct topology_node *node)
{
	return node->eligible && !node->witness;
}

static bool
has_same_share(const struct topology_node *a, const struct topology_node *b)
{
	return a->weight == b->weight && slice_equal(a->zone, b->zone) &&
	    slice_equal(a->host, b->host) && a->port == b->port && a->peer_port == b->peer_port;
}

/* Whether the node is in GOAL with the share that it has. */
static bool
stays(const struct topology_node *node, const struct topology *goal)
{
	unsigned index;

	return topology_find_id(goal, node->id, &index) &&
	    has_same_share(node, topology_node(goal, index));
}

/* Whether T has the nodes of GOAL, with their shares. */
static bool
has_nodes_of(const struct topology *t, const struct topology *goal)
{
	for (unsigned i = 0; i < topology_count(t); i++)
		if (!stays(topology_node(t, i), goal))
			return false;
	return topology_count(t) == topology_count(goal);
}

static unsigned
count_replaced(const struct draft *d)
{
	unsigned replaced = 0;

	for (unsigned i = 0; i < d->count; i++)
		replaced += d->nodes[i].replaced;
	return replaced;
}

/* Has others keep copies in place of the node I, as far as there are enough. False where there are not, or they do so already. */
static bool
replace(struct draft *d, unsigned i)
{
	unsigned replaced = count_replaced(d), members = 0;

	for (unsigned j = 0; j < d->count; j++)
		members += !d->nodes[j].witness;
	if (d->nodes[i].replaced || replaced >= TOPOLOGY_REPLACED_MAX ||
	    replaced + d->options.replicas + 1 >= members)
		return false;
	d->nodes[i].replaced = true;
	return true;
}

/* Has the node I own nothing, for the reason WHY. */
static void
set_aside(struct draft *d, unsigned i, uint64_t why)
{
	ASSERT(i < d->count && !d->nodes[i].witness);
	d->nodes[i].eligible = false;
	d->incarnations[i] = why;
	(void)replace(d, i);
}

/* ---------------------------------------------------------------- steps */

/* Whether a node is still to own keys. */
static bool
is_awaited(const struct draft *d, const struct topology *goal)
{
	for (unsigned i = 0; i < d->count; i++)
		if (!d->nodes[i].eligible && !d->nodes[i].witness && stays(&d->nodes[i], goal) &&
		    (d->incarnations[i] == MAP_JOINS || d->incarnations[i] == MAP_RETURNS))
			return true;
	return false;
}

/* Lists new nodes: so many at a time as can be replaced by others until they have their items. */
static bool
add_nodes(struct draft *d, const struct map *map)
{
	const struct topology *goal = map->job.goal;
	unsigned before = d->count, index;

	for (unsigned i = 0; i < topology_count(goal) && d->count < TOPOLOGY_NODES_MAX &&
	     count_replaced(d) < TOPOLOGY_REPLACED_MAX;
	     i++) {
		if (topology_find_id(map->topology, topology_node(goal, i)->id, &index))
			continue;
		append(d, topology_node(goal, i), MAP_JOINS);
		d->nodes[d->count - 1].replaced = false;
		if (!d->nodes[d->count - 1].witness)
			set_aside(d, d->count - 1, MAP_JOINS);
	}
	return d->count > before;
}

/* Nodes that own nothing go, have their new share, or get their keys back: what GOAL says. */
static bool
move_on(struct draft *d, const struct topology *goal)
{
	const struct draft before = *d;
	bool changed = false;
	unsigned index;

	d->count = 0;
	for (unsigned i = 0; i < before.count; i++) {
		const struct topology_node *node = &before.nodes[i], *wanted;
		uint64_t why = before.incarnations[i];

		if (owns(node) || (stays(node, goal) && why != MAP_ASIDE)) {
			append(d, node, why);
			continue;
		}
		changed = true;
		if (!topology_find_id(goal, node->id, &index))
			continue;
		wanted = topology_node(goal, index);
		append(d, wanted, why == MAP_ASIDE ? MAP_RETURNS : why);
		d->nodes[d->count - 1].eligible = node->eligible;
		d->nodes[d->count - 1].replaced = node->replaced;
		d->nodes[d->count - 1].witness = node->witness;
	}
	return changed;
}

/* Whether D is a list by which each key has an owner that has held it so far. */
static bool
keeps_owners(const struct draft *d, const struct map *map)
{
	struct topology *next;
	bool keeps;

	if (topology_of_nodes(&next, &d->options, d->nodes, d->count) != TOPOLOGY_OK)
		return false;
	keeps = changes_keep_owners(map->topology, next);
	topology_free(&next);
	return keeps;
}

/* So many nodes are tried in vain to find one that can own nothing. */
#define TRIES 4u

/* Whether the node owns keys again, and others still keep copies in its place. */
static bool
is_back(const struct topology_node *node, const struct map *map)
{
	return node->replaced && owns(node) && stays(node, map->job.goal);
}

/* Nodes that own keys again count among their holders: all at once, or those with which each key keeps an owner. */
static bool
count_again(struct draft *d, const struct map *map)
{
	struct draft all = *d;
	bool changed = false;

	ASSERT(map->job.state == MAP_JOB_RUNS);
	for (unsigned i = 0; i < d->count; i++) {
		changed |= is_back(&d->nodes[i], map);
		all.nodes[i].replaced &= !is_back(&d->nodes[i], map);
	}
	if (!changed || keeps_owners(&all, map)) {
		*d = all;
		return changed;
	}
	changed = false;
	for (unsigned i = 0; i < d->count; i++) {
		struct draft one = *d;

		if (!is_back(&d->nodes[i], map))
			continue;
		one.nodes[i].replaced = false;
		if (keeps_owners(&one, map)) {
			*d = one;
			changed = true;
		}
	}
	return changed;
}

/* How many nodes give up their keys together. Without replicas, only their stand-ins limit that. */
static unsigned
at_a_time(const struct draft *d)
{
	return d->options.replicas > 0 ? d->options.replicas : TOPOLOGY_REPLACED_MAX;
}

/* Others get copies in place of the next nodes that are to own nothing, while these still own their
 * keys. By the source rule, the copies on a node without keys would not help in a failure. */
static bool
prepare_stand_ins(struct draft *d, const struct map *map)
{
	unsigned prepared = 0, index;
	bool changed = false;

	for (unsigned i = 0; i < d->count && prepared < at_a_time(d); i++) {
		if (!owns(&d->nodes[i]) || stays(&d->nodes[i], map->job.goal))
			continue;
		/* A node with the mark stands in for nobody, and it may be a primary as a stand-in. */
		if (replace(d, i)) {
			d->nodes[i].replaced = keeps_owners(d, map);
			changed |= d->nodes[i].replaced;
		}
		prepared++;
		/* Nodes that stay take turns: the others need memory for all of their items. */
		if (d->options.replicas == 0 &&
		    topology_find_id(map->job.goal, d->nodes[i].id, &index))
			break;
	}
	return changed;
}

/* Nodes that go, or get another share, own nothing: as many at a time as there are copies beside the owner's. *LEFT: some still own keys.
 * SAFELY: only nodes whose items are re-replicated. */
static bool
take_keys(struct draft *d, const struct map *map, bool safely, bool *left)
{
	unsigned taken = 0, failed = 0;

	for (unsigned i = 0; i < d->count; i++) {
		struct draft without = *d;

		if (!owns(&d->nodes[i]) || stays(&d->nodes[i], map->job.goal))
			continue;
		*left = true;
		if (taken >= at_a_time(d) || failed == TRIES)
			break;
		/* Without re-replication, two drains would leave some keys one eligible holder. */
		if ((safely || d->options.replicas == 0 || taken > 0) && !d->nodes[i].replaced)
			continue;
		set_aside(&without, i, MAP_ASIDE);
		if (keeps_owners(&without, map)) {
			*d = without;
			taken++;
		} else {
			failed++;
		}
	}
	return taken > 0;
}

/* Others get copies in place of nodes that own nothing for good, by an operator's mark or as they go. They can spare these then. */
static bool
replace_marked(struct draft *d)
{
	bool changed = false;

	for (unsigned i = 0; i < d->count; i++)
		if (!d->nodes[i].eligible && !d->nodes[i].witness &&
		    (d->incarnations[i] == MAP_MARKED || d->incarnations[i] == MAP_ASIDE))
			changed |= replace(d, i);
	return changed;
}

static bool
set_copies(struct draft *d, unsigned replicas)
{
	bool changed = d->options.replicas != replicas;

	d->options.replicas = replicas;
	return changed;
}

static bool
is_holder(const struct topology *single, unsigned index)
{
	unsigned primary;

	return map_holds(single, RING_SINGLE_POINT, topology_node(single, index)->id, &primary);
}

/* The present holders become the stand-ins of all other nodes, which then fail back as after a new
 * weight. They are not MAP_JOINS, because a cancel would remove them. */
static enum job_step
switch_ring(struct draft *d, const struct map *map)
{
	const struct topology_options *goal = topology_options(map->job.goal);

	for (unsigned i = 0; i < d->count; i++)
		if (!d->nodes[i].eligible || d->nodes[i].replaced)
			return JOB_WAITS;
	for (unsigned i = 0; i < d->count; i++) {
		if (d->nodes[i].witness || is_holder(map->topology, i))
			continue;
		d->nodes[i].eligible = false;
		d->nodes[i].replaced = true;
		d->incarnations[i] = MAP_RETURNS;
	}
	d->options.kind = goal->kind;
	d->options.grouped = d->options.kept = goal->grouped;
	return count_replaced(d) <= TOPOLOGY_REPLACED_MAX ? JOB_GOES_ON : JOB_WAITS;
}

static bool
are_unmarked(const struct topology *t, const uint16_t *holders, unsigned n)
{
	for (unsigned i = 0; i < n; i++)
		if (!topology_node(t, holders[i])->eligible ||
		    topology_node(t, holders[i])->replaced)
			return false;
	return true;
}

/* Whether NEXT, which has the nodes of NOW, changes only ranges whose holders are all in their places.
 * A range with a failed holder could otherwise lose its last replica. */
static bool
spares_degraded(const struct topology *now, const struct topology *next)
{
	for (struct arcs arcs = arcs_of(now, next); arcs_next(&arcs);) {
		uint16_t before[TOPOLOGY_HOLDERS_MAX], after[TOPOLOGY_HOLDERS_MAX];
		const unsigned had = topology_copies(now, (uint32_t)arcs.begin, before);
		const unsigned has = topology_copies(next, (uint32_t)arcs.begin, after);

		if (had == has && memcmp(before, after, has * sizeof(after[0])) == 0)
			continue;
		if (!are_unmarked(next, before, had) || !are_unmarked(next, after, has))
			return false;
	}
	return true;
}

/* The step after the nodes are those of the goal. PINS gets the text that D then refers to. */
static enum job_step
place_keys(struct draft *d, const struct map *map, struct buffer *pins)
{
	enum job_step step = JOB_ENDS;
	struct topology *next;

	if (job_will_switch(map))
		return switch_ring(d, map);
	pins_step(d->options.pins, topology_options(map->job.goal)->pins, pins);
	if (pins->failed)
		return JOB_WAITS;
	if (slice_equal(buffer_bytes(pins), d->options.pins))
		return JOB_ENDS;
	d->options.pins = buffer_bytes(pins);
	if (topology_of_nodes(&next, &d->options, d->nodes, d->count) != TOPOLOGY_OK)
		return JOB_WAITS;
	/* NEXT lacks the pin of a node that has become a witness. */
	if (!topology_same_pins(map->topology, next))
		step = spares_degraded(map->topology, next) ? JOB_GOES_ON : JOB_WAITS;
	topology_free(&next);
	return step;
}

/* More copies are made first, and given up last. */
static enum job_step
find_step(struct draft *d, const struct map *map, struct buffer *pins)
{
	const struct topology *goal = map->job.goal;
	unsigned copies = topology_options(goal)->replicas;
	bool left = false, moved;

	if (is_awaited(d, goal))
		return JOB_WAITS;
	if (!has_nodes_of(map->topology, goal) && replace_marked(d))
		return JOB_GOES_ON;
	if (count_again(d, map) || (copies > d->options.replicas && set_copies(d, copies)) ||
	    add_nodes(d, map))
		return JOB_GOES_ON;
	moved = move_on(d, goal);
	if ((!is_awaited(d, goal) &&
		(prepare_stand_ins(d, map) || take_keys(d, map, true, &left) ||
		    take_keys(d, map, false, &left))) ||
	    moved)
		return JOB_GOES_ON;
	if (left || !has_nodes_of(map->topology, goal))
		return JOB_WAITS;
	return set_copies(d, copies) ? JOB_GOES_ON : place_keys(d, map, pins);
}

enum job_step
job_next(const struct map *map, struct topology **next, struct map *form)
{
	struct buffer pins = {0};
	enum job_step step;
	struct draft d;

	ASSERT(map->job.state == MAP_JOB_RUNS);
	begin_draft(&d, map);
	step = find_step(&d, map, &pins);
	if (step == JOB_GOES_ON && !keeps_owners(&d, map))
		step = JOB_WAITS;
	if (next != NULL && step != JOB_WAITS)
		finish_draft(&d, next, form);
	if (next != NULL && step == JOB_ENDS)
		form->job = (struct map_job){.id = map->job.id, .state = MAP_JOB_DONE};
	buffer_fini(&pins);
	return step;
}

/* ---------------------------------------------------------------- without voters */

/* Why NODE owns nothing, if so. A job leaves a node alone that has the incarnation of a process. */
static uint64_t
reason_of(
    const struct topology_node *node, const struct topology *goal, const struct map_set *moving)
{
	unsigned index;

	if (!topology_find_id(goal, node->id, &index) || !map_set_has(moving, index) ||
	    node->eligible)
		return MAP_PROCESS;
	return stays(node, goal) ? MAP_RETURNS : MAP_ASIDE;
}

/* Gives the nodes that are awaited their keys, as voters do. */
static bool
let_in(struct draft *d)
{
	bool changed = false;

	for (unsigned i = 0; i < d->count; i++) {
		if (d->incarnations[i] != MAP_RETURNS)
			continue;
		d->nodes[i].eligible = changed = true;
		d->incarnations[i] = MAP_PROCESS;
	}
	return changed;
}

/* Both marks tell a node that the job has set aside from one that an operator has drained, even if
 * no node is left to stand in for it. */
static void
mark_moving(struct draft *d)
{
	for (unsigned i = 0; i < d->count && count_replaced(d) < TOPOLOGY_REPLACED_MAX; i++)
		d->nodes[i].replaced |= !d->nodes[i].eligible && !d->nodes[i].witness &&
		    d->incarnations[i] != MAP_PROCESS;
}

enum job_step
job_next_unvoted(struct topology *now, struct topology *goal, const struct map_set *moving,
    struct topology **next)
{
	struct map map = {.topology = now, .job = {.state = MAP_JOB_RUNS, .goal = goal}};
	struct buffer pins = {0};
	enum job_step step;
	struct draft d;

	*next = NULL;
	for (unsigned i = 0; i < topology_count(now); i++)
		map.incarnations[i] = reason_of(topology_node(now, i), goal, moving);
	begin_draft(&d, &map);
	step = let_in(&d) ? JOB_GOES_ON : find_step(&d, &map, &pins);
	if (step == JOB_GOES_ON) {
		mark_moving(&d);
		if (keeps_owners(&d, &map))
			finish_draft(&d, next, &map);
		step = *next != NULL ? JOB_GOES_ON : JOB_WAITS;
	}
	buffer_fini(&pins);
	return step;
}

/* ---------------------------------------------------------------- cancelling */

/* Makes D the list that MAP ends with where it is: new nodes that own nothing go, if LEAVE. What a node has got only now stays with those that had it
 * before, until it has all: it may come to hold more. */
static void
stop_here(struct draft *d, const struct map *map, bool leave)
{
	struct draft all;

	begin_draft(&all, map);
	*d = all;
	d->count = 0;
	for (unsigned i = 0; i < all.count; i++) {
		struct topology_node *node = &all.nodes[i];
		uint64_t why = all.incarnations[i];

		if (leave && !node->eligible && !node->witness && why == MAP_JOINS)
			continue;
		/* A node that was to go and still has its keys keeps them: its heirs may lack room. */
		if (!node->witness && (node->eligible ? is_back(node, map) : why == MAP_ASIDE))
			why = MAP_RETURNS;
		node->eligible &= why != MAP_RETURNS;
		append(d, node, why);
	}
}

void
job_cancel(const struct map *map, struct topology **next, struct map *form)
{
	struct buffer pins = {0};
	struct draft d;

	ASSERT(map->job.state == MAP_JOB_RUNS);
	stop_here(&d, map, true);
	pins_cancel(d.options.pins, &pins);
	d.options.pins = buffer_bytes(&pins);
	/* Where some key would have no owner with its item, the new nodes go on to join, and pins keep
	 * their extra holders. */
	if (pins.failed || !keeps_owners(&d, map))
		stop_here(&d, map, false);
	finish_draft(&d, next, form);
	buffer_fini(&pins);
	form->job = (struct map_job){.id = map->job.id, .state = MAP_JOB_CANCELLED};
}

/* ---------------------------------------------------------------- goals */

bool
job_will_switch(const struct map *map)
{
	return map->job.state == MAP_JOB_RUNS && topology_is_switch(map->topology, map->job.goal);
}

bool
job_is_reached(const struct topology *t, const struct topology *goal)
{
	return has_nodes_of(t, goal) && !topology_is_switch(t, goal) &&
	    topology_options(t)->replicas == topology_options(goal)->replicas;
}

bool
job_burdens(const struct topology *t, const struct topology *goal, uint64_t node)
{
	unsigned index;

	for (unsigned i = 0; i < topology_count(goal); i++)
		if (!topology_find_id(t, topology_node(goal, i)->id, &index))
			return false;
	if (!topology_find_id(t, node, &index) || !owns(topology_node(t, index)))
		return false;
	if (has_nodes_of(t, goal))
		return !topology_same_pins(t, goal);
	for (unsigned i = 0; i < topology_count(t); i++)
		if (i != index && owns(topology_node(t, i)) && !stays(topology_node(t, i), goal))
			return true;
	return false;
}

/* What a node of the goal becomes by the list TO, which follows NOW. NULL: it goes. */
static const struct topology_node *
follow_node(const struct topology_node *node, const struct topology *now, const struct topology *to)
{
	unsigned before, after;
	bool was = topology_find_id(now, node->id, &before);

	if (!topology_find_id(to, node->id, &after))
		return was ? NULL : node;
	return was && has_same_share(topology_node(now, before), topology_node(to, after))
	    ? node
	    : topology_node(to, after);
}

struct topology *
job_merge(const struct topology *goal, const struct topology *now, const struct topology *to)
{
	struct topology *merged;
	struct draft d = {.options = *topology_options(goal)};
	unsigned index;

	for (unsigned i = 0; i < topology_count(goal); i++) {
		const struct topology_node *node = follow_node(topology_node(goal, i), now, to);

		if (node != NULL)
			append(&d, node, 0);
	}
	for (unsigned i = 0; i < topology_count(to) && d.count < TOPOLOGY_NODES_MAX; i++)
		if (!topology_find_id(goal, topology_node(to, i)->id, &index) &&
		    !topology_find_id(now, topology_node(to, i)->id, &index))
			append(&d, topology_node(to, i), 0);
	for (unsigned i = 0; i < d.count; i++) {
		d.nodes[i].eligible = true;
		d.nodes[i].replaced = false;
	}
	if (topology_options(now)->replicas != topology_options(to)->replicas)
		d.options.replicas = topology_options(to)->replicas;
	d.options.epoch = topology_epoch(to);
	(void)topology_of_nodes(&merged, &d.options, d.nodes, d.count);
	return merged;
}
