/* cluster/agreement/grace.c: see grace.h. */
#include "cluster/agreement/grace.h"

#include <string.h>

#include "cluster/agreement/ballots.h"
#include "cluster/agreement/lease_news.h"
#include "cluster/arcs.h"
#include "cluster/compat_state.h"

/* A report is valid for this part of a lease. It is then newer than a silent node's last lease. */
#define REPORT_PART 2u

/* A replica leaves this part of a lease for leases that it learns of after its report. */
#define MARGIN_PART 3u

/* A node gets a new grace period if it has needed none for this many leases. No ballot lasts as long. */
#define RENEW_LEASES 3u

static struct agreement_peer *
peer_at(struct agreement *a, unsigned index)
{
	return agreement_peer(a, topology_node(a->voter.vote.map->topology, index)->id);
}

/* ---------------------------------------------------------------- reports */

/* Whether this node would keep the items of the node INDEX if that failed over now. */
static bool
is_covered(struct agreement *a, unsigned index, uint64_t now)
{
	const struct topology *t = a->voter.vote.map->topology;

	return lease_news_latest(a, topology_node(t, index)->id, now) +
	    a->options.lease / MARGIN_PART <
	    a->options.caller->covered_until(a->options.context, topology_epoch(t), index);
}

/* A lease request has no room for the rank, and older releases reject any other layout. */
static void
report_rank(struct agreement *a, uint64_t now)
{
	struct vote_message m = {.type = VOTE_NOTED,
	    .voter = a->voter.vote.id,
	    .digest = VOTE_LEARNS,
	    .asked = a->options.caller->learner_rank(a->options.context)};
	struct map_voter voters[TOPOLOGY_NODES_MAX];

	if (m.asked == 0)
		return;
	grace_note(a, a->options.node, &m, now);
	for (unsigned n = agreement_find_deciders(a, voters); n-- > 0;)
		if (voters[n].node != a->options.node)
			agreement_send(a, voters[n].node, &m);
}

/* Whether the server goes by the present map, and learns only as a stand-in. A durable cluster has no
 * older releases, so the lease request says that in ACCEPTED, where it cannot be lost alone. */
static bool
has_regular_ranges(struct agreement *a)
{
	const struct topology *t = a->voter.vote.map->topology;
	const enum regular_ranges least =
	    map_job_has_learners(&a->voter.vote.map->job) ? REGULAR_COMPLETE : REGULAR_UNPROVEN;
	unsigned self;

	return topology_find_id(t, a->options.node, &self) &&
	    a->options.caller->covered_until(a->options.context, topology_epoch(t), self) >= least;
}

void
grace_report(struct agreement *a, struct vote_message *m, uint64_t now)
{
	const struct topology *t = a->voter.vote.map->topology;

	m->epoch = topology_epoch(t);
	for (unsigned i = 0; i < topology_count(t); i++)
		if (topology_node(t, i)->id == a->options.node ? a->fenced : !is_covered(a, i, now))
			map_set_add(&m->silent, i);
	if (!durable_rules(a))
		report_rank(a, now);
	else if (m->type == VOTE_LEASE && has_regular_ranges(a))
		m->accepted = (struct ballot){1, 1};
	grace_note(a, a->options.node, m, now);
}

void
grace_note(struct agreement *a, uint64_t from, const struct vote_message *m, uint64_t now)
{
	const struct topology *t = a->voter.vote.map->topology;
	struct grace_peer *g;
	unsigned index;

	if (m->type == VOTE_NOTED && m->epoch == 0 && m->digest == VOTE_LEARNS &&
	    !durable_rules(a)) {
		g = &agreement_peer(a, from)->grace;
		g->report.rank = (unsigned)m->asked;
		g->learned = now;
	}
	if ((m->type != VOTE_LEASE && m->type != VOTE_GONE) || m->epoch != topology_epoch(t) ||
	    !topology_find_id(t, from, &index))
		return;
	g = &agreement_peer(a, from)->grace;
	g->report.lacks = m->silent;
	if (durable_rules(a))
		g->report.rank = m->accepted.number == 0;
	else if (now >= g->learned + a->options.lease / REPORT_PART)
		g->report.rank = 0;
	g->epoch = m->epoch;
	g->reported = now;
	g->fenced = map_set_has(&m->silent, index);
}

const struct holder_report *
grace_report_of(struct agreement *a, unsigned index, bool away, uint64_t now)
{
	const struct grace_peer *g = &peer_at(a, index)->grace;

	if (g->epoch != map_epoch(a->voter.vote.map) ||
	    (!away && now >= g->reported + a->options.lease / REPORT_PART))
		return NULL;
	return &g->report;
}

/* ---------------------------------------------------------------- what a failover would drop */

bool
grace_may_return(struct agreement *a, unsigned index)
{
	const struct agreement_peer *peer = peer_at(a, index);
	const uint64_t incarnation =
	    peer->node == a->options.node ? a->options.incarnation : peer->incarnation;

	if (incarnation == 0 || incarnation == peer->leaving)
		return false;
	return peer->grace.fenced ||
	    (lease_is_for(a->voter.vote.map, index, incarnation) &&
		!map_set_has(&a->voter.gone, index));
}

static bool
can_replace(struct agreement *a, unsigned replica, unsigned primary, uint64_t now)
{
	const struct holder_report *report = grace_report_of(a, replica, false, now);

	if (peer_at(a, replica)->node == a->options.node)
		return is_covered(a, primary, now);
	return report != NULL && !map_set_has(&report->lacks, primary);
}

/* Whether the node INDEX has failed over earlier, and runs again. */
static bool
is_back(struct agreement *a, unsigned index, uint64_t now)
{
	const struct agreement_peer *peer = peer_at(a, index);

	return map_gives_back(a->voter.vote.map, index) && agreement_hears(a, peer->node, now) &&
	    now > peer->stalled + a->options.lease && peer->heard > peer->ended + a->options.lease;
}

/* Notes who would take over a range with these HOLDERS. */
static void
add_heirs(struct grace_heirs *h, const struct topology *t, const uint16_t *holders, unsigned count)
{
	for (unsigned i = 1; i < count; i++)
		if (!map_set_has(&h->failing, holders[i]) &&
		    topology_node(t, holders[i])->eligible) {
			map_set_add(&h->of[holders[0]].eligible, holders[i]);
			return;
		}
	for (unsigned i = 1; i < count; i++)
		if (!map_set_has(&h->failing, holders[i]))
			map_set_add(&h->of[holders[0]].failed_over, holders[i]);
}

static void
find_heirs(struct grace_heirs *h, const struct map *map, const struct map_set *failing)
{
	const struct topology *t = map->topology;
	struct arcs arcs = arcs_of(t, t);

	if (h->digest == map->digest && memcmp(&h->failing, failing, sizeof(*failing)) == 0)
		return;
	h->digest = map->digest;
	h->failing = *failing;
	memset(h->of, 0, topology_count(t) * sizeof(h->of[0]));
	while (arcs_next(&arcs)) {
		uint16_t holders[TOPOLOGY_HOLDERS_MAX];
		unsigned n =
		    topology_holders(t, (uint32_t)arcs.begin, holders, TOPOLOGY_HOLDERS_MAX);

		if (n > 0 && map_set_has(failing, holders[0]))
			add_heirs(h, t, holders, n);
	}
}

/* Whether a range of PRIMARY has a replica that is up but cannot take it over. If all its replicas
 * are down, the range gets an empty primary at once. */
static bool
has_unfit_heir(struct agreement *a, unsigned primary, uint64_t now)
{
	for (unsigned i = 0; i < topology_count(a->voter.vote.map->topology); i++) {
		if (map_set_has(&a->heirs.of[primary].eligible, i) &&
		    !can_replace(a, i, primary, now))
			return true;
		/* See rescue_orphans in next_map.c. */
		if (map_set_has(&a->heirs.of[primary].failed_over, i) && is_back(a, i, now) &&
		    (now < a->plan_pause || !can_replace(a, i, primary, now)))
			return true;
	}
	return false;
}

/* ---------------------------------------------------------------- the grace period */

static bool
has_old_member(const struct map *map)
{
	for (unsigned i = 0; i < topology_count(map->topology); i++)
		if (map->incarnations[i] > MAP_PROCESS && !compat_is_signed(map->incarnations[i]))
			return true;
	return false;
}

static bool
has_time_left(struct agreement *a, struct grace_peer *g, uint64_t now)
{
	if (g->last == 0 || now - g->last > RENEW_LEASES * a->options.lease) {
		g->began = now;
		a->graces++;
	}
	g->last = now;
	return now - g->began < a->options.grace;
}

bool
grace_delays(struct agreement *a, const struct map_set *failing, uint64_t now)
{
	const size_t count = topology_count(a->voter.vote.map->topology);
	bool any = false, delays = false;

	for (unsigned i = 0; i < count; i++) {
		if (map_set_has(failing, i) && !grace_may_return(a, i))
			return false;
		any |= map_set_has(failing, i);
	}
	if (!any || a->options.grace == 0 || durable_rules(a) || has_old_member(a->voter.vote.map))
		return false;
	find_heirs(&a->heirs, a->voter.vote.map, failing);
	for (unsigned i = 0; i < count; i++)
		if (map_set_has(failing, i) && has_unfit_heir(a, i, now))
			delays |= has_time_left(a, &peer_at(a, i)->grace, now);
	return delays;
}

bool
grace_delays_vote(struct agreement *a, const struct map *proposal, uint64_t now)
{
	const struct topology *t = a->voter.vote.map->topology;
	struct map_set failing = {{0}};
	unsigned next;

	if (map_epoch(proposal) != topology_epoch(t) + 1)
		return false;
	for (unsigned i = 0; i < topology_count(t); i++)
		if (topology_node(t, i)->eligible && a->voter.released[i] != proposal->digest &&
		    topology_find_id(proposal->topology, topology_node(t, i)->id, &next) &&
		    !topology_node(proposal->topology, next)->eligible &&
		    map_gives_back(proposal, next))
			map_set_add(&failing, i);
	return grace_delays(a, &failing, now);
}
