/* server/membership/repair/inherit.c: see inherit.h. */
#include "server/membership/repair/inherit.h"

#include "base/log.h"
#include "cluster/agreement/grace.h"
#include "cluster/arcs.h"
#include "cluster/changes.h"
#include "server/link/cluster.h"
#include "server/membership/impl.h"
#include "server/replicate/attach.h"
#include "server/replicate/handover.h"
#include "server/replicate/replicate.h"

/* What one topology change means for this node. */
struct heritage {
	struct cluster *cl;
	const struct topology *from, *to;
	enum source_trust trust[TOPOLOGY_NODES_MAX]; /* by index in FROM */
	enum source_trust moved[TOPOLOGY_NODES_MAX]; /* by index in TO */
	bool keeps[TOPOLOGY_NODES_MAX]; /* by index in FROM: the items of the node's ranges */
	struct map_set *dropped;
	bool refills;
	struct map_set succeeded; /* by index in FROM: failed nodes whose items this node keeps */
	bool takes_others;        /* it also becomes the primary of other ranges */
};

static bool
is_eligible(const struct topology *t, uint64_t id)
{
	unsigned index;

	return topology_find_id(t, id, &index) && topology_node(t, index)->eligible &&
	    !topology_node(t, index)->awaited;
}

/* A process that has just started goes from its command line's topology to the voters'. It has
 * next to no items yet, so what it takes over must still be filled by the replicas. */
static bool
is_first_from_voters(const struct cluster *cl)
{
	return votes_rule(cl) && !cl->thread->votes.followed;
}

/* Voters promote only a node that has them all. Without voters, waits skip a node that is drained
 * or re-replicated, as this one may have been in an epoch that it has missed. */
static bool
has_confirmed_writes(const struct heritage *h)
{
	unsigned self;

	if (votes_rule(h->cl))
		return topology_is_durable(h->to) || !is_first_from_voters(h->cl);
	return topology_epoch(h->from) + 1 == topology_epoch(h->to) &&
	    topology_find_id(h->from, h->cl->node_id, &self) &&
	    topology_node(h->from, self)->eligible && !topology_node(h->from, self)->replaced;
}

static void
pass_range(struct heritage *h, uint32_t point)
{
	const uint64_t self = h->cl->node_id;
	unsigned before, after;
	const bool held = map_holds(h->from, point, self, &before);
	uint64_t previous;

	if (!map_holds(h->to, point, self, &after) || before == MAP_NOBODY || after == MAP_NOBODY)
		return;
	previous = topology_node(h->from, before)->id;
	if (previous == topology_node(h->to, after)->id)
		return;
	if (topology_node(h->to, after)->id != self) {
		if (held && h->trust[before] > h->moved[after])
			h->moved[after] = h->trust[before];
		return;
	}
	if (held && h->keeps[before] && !is_eligible(h->to, previous) && has_confirmed_writes(h))
		map_set_add(&h->succeeded, before);
	else
		h->takes_others = true;
	if (held && h->keeps[before]) {
		if (topology_is_durable(h->to) || !is_first_from_voters(h->cl))
			replicate_inherit(h->cl->replicate);
		return;
	}
	if (held)
		map_set_add(h->dropped, before);
	h->refills |= is_eligible(h->to, previous);
}

static bool
warn_of_drops(const struct heritage *h)
{
	bool any = false;

	for (unsigned i = 0; i < topology_count(h->from); i++) {
		struct slice name = topology_node_name(h->from, i);

		if (!map_set_has(h->dropped, i))
			continue;
		if (replicate_was_replica(h->cl->replicate, topology_node(h->from, i)->id))
			log_warn(
			    "this node takes over keys of %.*s and may have missed some of its writes; "
			    "it drops these items rather than serve stale values",
			    (int)name.len, name.ptr);
		any = true;
	}
	return any;
}

static void
doubt(struct cluster *cl, uint64_t id, enum source_trust trust)
{
	if (trust == SOURCE_BEHIND)
		replicate_doubt_changes(cl->replicate, id);
	else
		replicate_doubt(cl->replicate, id, trust);
}

void
inherit_doubt_all(struct cluster *cl, const struct topology *t, enum source_trust trust)
{
	for (unsigned i = 0; i < topology_count(t); i++)
		if (topology_node(t, i)->id != cl->node_id && !topology_node(t, i)->witness)
			doubt(cl, topology_node(t, i)->id, trust);
}

/* A process that has just started may have stray records of a primary that was failed over. */
static bool
keeps_items(const struct cluster *cl, uint64_t id, enum source_trust trust)
{
	return source_keeps_items(trust) && replicate_was_replica(cl->replicate, id);
}

/* An eligible holder of a durable cluster misses no confirmed write, so only its copy matters. */
static uint64_t
covered_until(const struct cluster *cl, uint64_t id, bool learns)
{
	const bool keeps = keeps_items(cl, id, replicate_trust(cl->replicate, id));

	if (!topology_is_durable(cl->topology))
		return keeps && !learns ? replicate_covered_until(cl, id) : 0;
	return replicate_learner_rank(cl->replicate, id) == 0 &&
		(keeps || is_eligible(cl->topology, cl->node_id))
	    ? UINT64_MAX
	    : 0;
}

static enum regular_ranges
regular_ranges(const struct cluster *cl)
{
	if (replicate_has_refused(cl->replicate))
		return REGULAR_DOUBTED;
	return cl->thread->learner.has_regular ? REGULAR_COMPLETE : REGULAR_UNPROVEN;
}

void
inherit_tell_keeper(const struct cluster *cl)
{
	const struct holder_report report = learner_report(cl);
	struct keeper_page *p = cl->keeper.page;

	for (unsigned i = 0; i < topology_count(cl->topology); i++) {
		const uint64_t id = topology_node(cl->topology, i)->id;

		store_relaxed(&p->covered_until[i],
		    id != cl->node_id ? covered_until(cl, id, map_set_has(&report.lacks, i))
				      : regular_ranges(cl));
	}
	store_relaxed(&p->learner_rank, report.rank);
	store_release(&p->covered_epoch, topology_epoch(cl->topology));
}

static void
judge_primary(struct heritage *h, unsigned index)
{
	const uint64_t id = topology_node(h->from, index)->id;

	h->trust[index] = replicate_trust(h->cl->replicate, id);
	if (h->trust[index] == SOURCE_CURRENT && replicate_was_cut_off(h->cl, id))
		h->trust[index] = SOURCE_BEHIND;
	h->keeps[index] = topology_is_durable(h->to) || keeps_items(h->cl, id, h->trust[index]);
}

/* Whether this node may differ from the primaries unnoticed: it has failed over with writes of its
 * own, or waits begin to succeed without it. */
static bool
loses_trust(const struct cluster *cl, const struct topology *from, const struct topology *to)
{
	if (is_eligible(to, cl->node_id))
		return false;
	if (is_eligible(from, cl->node_id))
		return !changes_waits_skip_nobody(to) || !handover_was_planned(cl, from, to);
	return changes_waits_skip_nobody(from) && !changes_waits_skip_nobody(to);
}

static void
note_takeover(const struct heritage *h)
{
	struct replicate *r = h->cl->replicate;
	bool any = false;

	for (unsigned i = 0; i < topology_count(h->from); i++) {
		if (!map_set_has(&h->succeeded, i))
			continue;
		replicate_fence(r, topology_node(h->from, i)->id, topology_epoch(h->to));
		any = true;
	}
	if (any || h->takes_others)
		replicate_set_successor(r, h->takes_others ? 0 : topology_epoch(h->to));
}

bool
inherit(struct cluster *cl, const struct topology *from, const struct topology *to,
    struct map_set *dropped)
{
	struct heritage h = {.cl = cl, .from = from, .to = to, .dropped = dropped};
	struct arcs arcs = arcs_of(from, to);

	*dropped = (struct map_set){{0}};
	for (unsigned i = 0; i < topology_count(from); i++)
		if (topology_node(from, i)->id != cl->node_id)
			handover_conclude(cl, topology_node(from, i)->id, to);
	if (topology_digest(from) == topology_digest(to))
		return false;
	for (unsigned i = 0; i < topology_count(from); i++)
		if (topology_node(from, i)->id != cl->node_id)
			judge_primary(&h, i);
	while (arcs_next(&arcs))
		pass_range(&h, (uint32_t)arcs.begin);
	for (unsigned i = 0; i < topology_count(to); i++)
		if (h.moved[i] != SOURCE_CURRENT)
			doubt(cl, topology_node(to, i)->id, h.moved[i]);
	if (topology_is_durable(to) && is_eligible(from, cl->node_id) &&
	    !is_eligible(to, cl->node_id))
		inherit_doubt_all(cl, to, SOURCE_VOID);
	else if (loses_trust(cl, from, to))
		inherit_doubt_all(cl, to, SOURCE_BEHIND);
	if (votes_rule(cl) && is_eligible(from, cl->node_id) && !is_eligible(to, cl->node_id) &&
	    !handover_was_planned(cl, from, to))
		replicate_expect_failback(cl->replicate);
	if (h.refills)
		replicate_refill(cl->replicate, topology_epoch(to));
	note_takeover(&h);
	return warn_of_drops(&h);
}
