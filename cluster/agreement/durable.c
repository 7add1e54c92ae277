/* cluster/agreement/durable.c: see durable.h. */
#include "cluster/agreement/durable.h"

#include <string.h>

#include "base/assert.h"
#include "cluster/agreement/ballots.h"
#include "cluster/changes.h"

/* An awaited node has to copy its other ranges again, so a quick restart gets this many leases. */
#define AWAIT_LEASES 2u

static const struct topology *
present(const struct agreement *a)
{
	return a->voter.vote.map->topology;
}

bool
durable_rules(const struct agreement *a)
{
	return topology_is_durable(present(a));
}

uint64_t
durable_history(const struct agreement *a)
{
	const uint64_t voted = a->voter.vote.map->history;
	const uint64_t known = voted != 0 ? voted : a->identity;

	return durable_rules(a) && known != 0 ? known : a->random | 1;
}

static bool
is_primary(const struct topology_node *node)
{
	return node->eligible && !node->witness;
}

static bool
is_up(struct agreement *a, unsigned index, uint64_t now)
{
	const struct topology_node *node = topology_node(present(a), index);
	const struct agreement_peer *peer = agreement_peer(a, node->id);
	const uint64_t process =
	    node->id == a->options.node ? a->options.incarnation : peer->incarnation;

	if (peer->heard == 0 || now >= peer->heard + a->options.lease / 2)
		return false;
	return !node->eligible ||
	    (lease_is_for(a->voter.vote.map, index, process) &&
		!map_set_has(&a->voter.gone, index));
}

/* ---------------------------------------------------------------- turning it on and off */

void
durable_announce(struct agreement *a)
{
	agreement_peer(a, a->options.node)->durable = a->options.durable;
	if (a->options.durable == (durable_rules(a) ? DURABLE_OFF : DURABLE_ON))
		agreement_notify_all(a, VOTE_DURABLE, a->options.durable);
}

/* Whether the node INDEX is up, and could succeed each of its primaries. */
static bool
is_in_sync(struct agreement *a, unsigned index, uint64_t now)
{
	const struct topology *t = present(a);
	const struct holder_report *report = grace_report_of(a, index, false, now);

	if (!is_up(a, index, now) || report == NULL || report->rank != 0)
		return false;
	for (unsigned i = 0; i < topology_count(t); i++)
		if (i != index && is_primary(topology_node(t, i)) && map_set_has(&report->lacks, i))
			return false;
	return true;
}

/* The two modes trust different holders, so the mode changes only while all are complete. A new
 * cluster has no items yet. */
bool
durable_is_wanted(struct agreement *a, uint64_t now)
{
	const struct topology *t = present(a);
	const bool is_on = durable_rules(a);
	bool all_on = true, any_off = false;

	if (!is_on && a->options.durable != DURABLE_ON)
		return false;
	for (unsigned i = 0; i < topology_count(t); i++) {
		const struct agreement_peer *peer = agreement_peer(a, topology_node(t, i)->id);

		all_on &= peer->durable == DURABLE_ON;
		any_off |= peer->durable == DURABLE_OFF;
	}
	if (!(is_on ? any_off : all_on) || topology_awaited(t) > 0 ||
	    !agreement_suits(t, a->decides != AUTHORITY_NONE))
		return is_on;
	for (unsigned i = 0; i < topology_count(t) && topology_epoch(t) > 1; i++)
		if (is_primary(topology_node(t, i)) && !is_in_sync(a, i, now))
			return is_on;
	return !is_on;
}

/* ---------------------------------------------------------------- the rule */

static bool
allows_without(struct agreement *a, const struct topology *next, bool job_runs,
    const struct map_set *silent, uint64_t now)
{
	const struct topology *t = present(a);
	struct complete_view view = {
	    .job_ran = map_job_has_learners(&a->voter.vote.map->job), .job_runs = job_runs};

	for (unsigned i = 0; i < topology_count(t); i++) {
		if (is_up(a, i, now) && !map_set_has(silent, i))
			map_set_add(&view.up, i);
		view.reports[i] = grace_report_of(a, i, false, now);
	}
	if (complete_allows(t, next, &view))
		return true;
	a->refused_at = now;
	return false;
}

void
durable_rest(struct agreement *a, uint64_t now)
{
	const bool is_large = topology_count(present(a)) > TOPOLOGY_NODES_SMALL;

	if (durable_rules(a) && a->refused_at == now)
		a->retry_at = now + a->options.lease / (is_large ? 2 : 8);
}

bool
durable_allows(struct agreement *a, const struct topology *next, bool job_runs, uint64_t now)
{
	if (!durable_rules(a) || !topology_is_durable(next))
		return durable_rules(a) == topology_is_durable(next);
	return agreement_suits(next, a->decides != AUTHORITY_NONE) &&
	    allows_without(a, next, job_runs, &(struct map_set){{0}}, now);
}

static bool
allows_nodes_without(struct agreement *a, const struct topology_node *nodes,
    const struct map_set *silent, uint64_t now)
{
	struct topology *next;
	bool allows;

	if (topology_with_nodes(&next, present(a), nodes, topology_epoch(present(a))) !=
	    TOPOLOGY_OK)
		return false;
	allows =
	    allows_without(a, next, map_job_has_learners(&a->voter.vote.map->job), silent, now);
	topology_free(&next);
	return allows;
}

bool
durable_allows_nodes(struct agreement *a, const struct topology_node *nodes, uint64_t now)
{
	return !durable_rules(a) || allows_nodes_without(a, nodes, &(struct map_set){{0}}, now);
}

/* Nobody has waited for a node that fails back, so every primary must bring it up to date. */
void
durable_add_releases(
    const struct agreement *a, const struct topology *next, struct map_set *releases)
{
	const struct topology *t = present(a);

	if (!durable_rules(a) || !changes_fail_back(t, next))
		return;
	for (unsigned i = 0; i < topology_count(t); i++)
		if (is_primary(topology_node(t, i)))
			map_set_add(releases, i);
}

/* ---------------------------------------------------------------- failover */

/* In nanoseconds. A handover must fit into --peer-timeout after its delay. */
#define EXIT_DELAY UINT64_C(500000000)
#define STOP_DELAY UINT64_C(250000000)

bool
durable_spares(struct agreement *a, unsigned index, uint64_t now)
{
	struct agreement_peer *peer = agreement_peer(a, topology_node(present(a), index)->id);

	if (!durable_rules(a))
		return false;
	if (peer->leaving != a->voter.vote.map->incarnations[index])
		return map_set_has(&a->voter.gone, index) && !peer->grace.fenced &&
		    now < peer->ended + EXIT_DELAY;
	if (peer->spared != peer->leaving)
		peer->spared_until = now + STOP_DELAY;
	peer->spared = peer->leaving;
	return now < peer->spared_until;
}

enum mark { FAILED_OVER, AWAITED };

/* A node that has failed over must not stand in for an awaited one: it may only have room for its own
 * share, and the awaited node may be needed until it has failed back. */
static void
replace_failed(struct topology_node *nodes, size_t count)
{
	unsigned replaced = 0;

	for (size_t i = 0; i < count; i++)
		replaced += nodes[i].replaced;
	for (size_t i = 0; i < count && replaced < TOPOLOGY_REPLACED_MAX; i++) {
		replaced += !nodes[i].eligible && !nodes[i].replaced;
		nodes[i].replaced |= !nodes[i].eligible;
	}
}

/* Gives the nodes CHOSEN in NODES the MARK, if that changes something and is allowed. */
static bool
try_mark(struct agreement *a, struct topology_node *nodes, const struct map_set *chosen,
    enum mark mark, const struct map_set *silent, uint64_t now)
{
	const size_t count = topology_count(present(a));
	struct topology_node next[TOPOLOGY_NODES_MAX];
	bool changes = false;

	memcpy(next, nodes, count * sizeof(next[0]));
	for (unsigned i = 0; i < count; i++) {
		if (!map_set_has(chosen, i) || (mark == AWAITED && next[i].awaited))
			continue;
		next[i].eligible = next[i].awaited = mark == AWAITED;
		next[i].replaced |= mark == AWAITED;
		changes = true;
	}
	if (mark == AWAITED)
		replace_failed(next, count);
	if (!changes || !allows_nodes_without(a, next, silent, now))
		return false;
	memcpy(nodes, next, count * sizeof(next[0]));
	return true;
}

/* Tries all of the nodes CHOSEN together, and then each alone. */
static bool
try_marks(struct agreement *a, struct topology_node *nodes, const struct map_set *chosen,
    enum mark mark, const struct map_set *silent, uint64_t now)
{
	bool any = false;

	if (try_mark(a, nodes, chosen, mark, silent, now))
		return true;
	for (unsigned i = 0; i < topology_count(present(a)); i++) {
		struct map_set one = {{0}};

		map_set_add(&one, i);
		if (map_set_has(chosen, i) && memcmp(&one, chosen, sizeof(one)) != 0)
			any |= try_mark(a, nodes, &one, mark, silent, now);
	}
	return any;
}

static bool
has_other_primary(struct agreement *a, const struct map_set *silent, uint64_t now)
{
	for (unsigned i = 0; i < topology_count(present(a)); i++)
		if (is_primary(topology_node(present(a), i)) && !map_set_has(silent, i) &&
		    is_up(a, i, now))
			return true;
	return false;
}

/* Returns the nodes of SILENT, without those that have just restarted and may be about to resume. */
static struct map_set
find_absent(struct agreement *a, const struct map_set *silent, uint64_t now)
{
	struct map_set absent = *silent;

	for (unsigned i = 0; i < topology_count(present(a)); i++) {
		const struct agreement_peer *peer =
		    agreement_peer(a, topology_node(present(a), i)->id);

		if (agreement_hears(a, peer->node, now) &&
		    now < peer->started + a->options.save_wait)
			map_set_remove(&absent, i);
	}
	return absent;
}

/* Whether the node INDEX is up, and may lack writes of PRIMARY even as a regular holder. */
static bool
lacks_writes_of(struct agreement *a, unsigned index, unsigned primary, uint64_t now)
{
	const struct holder_report *report = grace_report_of(a, index, false, now);

	if (!is_primary(topology_node(present(a), index)) || !is_up(a, index, now))
		return false;
	return report != NULL && report->rank != 0 && map_set_has(&report->lacks, primary);
}

/* An incomplete replica would inherit the ranges of an awaited node, unless it is awaited too. */
static bool
await_with_replicas(struct agreement *a, struct topology_node *nodes, const struct map_set *absent,
    const struct map_set *silent, uint64_t now)
{
	const size_t count = topology_count(present(a));
	struct map_set chosen = *absent;

	for (unsigned primary = 0; primary < count; primary++) {
		if (!map_set_has(absent, primary) || nodes[primary].awaited)
			continue;
		for (unsigned i = 0; i < count; i++)
			if (lacks_writes_of(a, i, primary, now))
				map_set_add(&chosen, i);
	}
	if (memcmp(&chosen, absent, sizeof(chosen)) == 0 || !has_other_primary(a, &chosen, now))
		return false;
	return try_mark(a, nodes, &chosen, AWAITED, silent, now);
}

bool
durable_fail_over(
    struct agreement *a, struct topology_node *nodes, const struct map_set *silent, uint64_t now)
{
	const struct map_set absent = find_absent(a, silent, now);

	ASSERT(durable_rules(a));
	if (!has_other_primary(a, silent, now))
		return false;
	if (try_marks(a, nodes, silent, FAILED_OVER, silent, now))
		return true;
	if (a->blocked_last < a->since || now > a->blocked_last + a->options.lease)
		a->blocked_since = now;
	a->blocked_last = now;
	if (now < a->blocked_since + AWAIT_LEASES * a->options.lease)
		return false;
	return try_marks(a, nodes, &absent, AWAITED, silent, now) ||
	    await_with_replicas(a, nodes, &absent, silent, now);
}

bool
durable_dismiss(struct agreement *a, struct topology_node *nodes, uint64_t now)
{
	struct map_set awaited = {{0}};

	if (topology_awaited(present(a)) == 0)
		return false;
	for (unsigned i = 0; i < topology_count(present(a)); i++)
		if (nodes[i].awaited && is_up(a, i, now))
			map_set_add(&awaited, i);
	return try_marks(a, nodes, &awaited, FAILED_OVER, &(struct map_set){{0}}, now);
}

/* ---------------------------------------------------------------- nodes that block writes */

void
durable_note_unfit(struct agreement *a, uint64_t node, uint64_t reporter, uint64_t now)
{
	unsigned index;

	if (!topology_find_id(present(a), node, &index))
		return;
	a->unfit_until = agreement_peer(a, node)->unfit_until = now + a->options.lease / 2;
	if (reporter == node)
		agreement_peer(a, node)->bad_disk_until = now + a->options.lease;
}

void
durable_report_unfit(struct agreement *a, uint64_t node, uint64_t now)
{
	durable_note_unfit(a, node, a->options.node, now);
	agreement_notify_all(a, VOTE_UNFIT, node);
}

bool
durable_has_bad_disk(struct agreement *a, unsigned index, uint64_t now)
{
	for (unsigned i = 0; i < topology_count(present(a)); i++) {
		const struct topology_node *node = topology_node(present(a), i);

		if (i != index && is_primary(node) &&
		    now < agreement_peer(a, node->id)->bad_disk_until)
			return true;
	}
	return false;
}

/* Without --durable, only a node with a Redis profile that lacks room reports itself. */
static bool
drain_in_cache(
    struct agreement *a, struct topology_node *nodes, const struct map_set *unfit, uint64_t now)
{
	const size_t count = topology_count(present(a));
	const struct holder_report *reports[TOPOLOGY_NODES_MAX];
	bool away[TOPOLOGY_NODES_MAX];

	for (unsigned i = 0; i < count; i++) {
		away[i] = !nodes[i].eligible || !is_up(a, i, now);
		reports[i] = grace_report_of(a, i, away[i], now);
	}
	for (unsigned i = 0; i < count; i++) {
		if (map_set_has(unfit, i) && !complete_needs(present(a), i, away, reports)) {
			nodes[i].eligible = false;
			return true;
		}
	}
	return false;
}

/* Half of the nodes stay. Fewer would only share the fate of the unfit ones, with fewer copies. */
bool
durable_drain_unfit(struct agreement *a, struct topology_node *nodes, uint64_t now)
{
	struct map_set unfit = {{0}};
	unsigned count = 0, primaries = 0;

	for (unsigned i = 0; now < a->unfit_until && i < topology_count(present(a)); i++) {
		if (!is_primary(&nodes[i]) || !is_up(a, i, now))
			continue;
		primaries++;
		if (now < agreement_peer(a, nodes[i].id)->unfit_until) {
			map_set_add(&unfit, i);
			count++;
		}
	}
	if (count == 0 || 2 * (primaries - count) < topology_members(present(a)))
		return false;
	if (!durable_rules(a))
		return drain_in_cache(a, nodes, &unfit, now);
	return try_marks(a, nodes, &unfit, FAILED_OVER, &unfit, now);
}
