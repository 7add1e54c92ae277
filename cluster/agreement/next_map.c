/* cluster/agreement/next_map.c: see next_map.h. */
#include "cluster/agreement/next_map.h"

#include <string.h>

#include "base/assert.h"
#include "cluster/agreement/absence.h"
#include "cluster/agreement/ballots.h"
#include "cluster/agreement/job.h"
#include "cluster/agreement/next_voters.h"
#include "cluster/changes.h"

/* False, with D unchanged, if a durable cluster would lose writes. */
static bool
set_eligible(struct agreement *a, struct draft *d, unsigned index, bool eligible, uint64_t now)
{
	d->nodes[index].eligible = eligible;
	if (!durable_allows_nodes(a, d->nodes, now))
		d->nodes[index].eligible = !eligible;
	return d->nodes[index].eligible == eligible;
}

/* ---------------------------------------------------------------- nodes that are back */

/* A node that comes and goes gets its keys back later each time, up to so many leases: each time all others turn to another list. One
 * that only runs now and then does not get them before it runs for a lease. */
#define LATER_LEASES 16u

static bool
is_let_back(const struct agreement *a, const struct agreement_peer *peer, uint64_t now)
{
	unsigned leases = peer->flaps == 0 ? 0
	    : peer->flaps < 5              ? 1u << (peer->flaps - 1)
					   : LATER_LEASES;

	return now >= peer->lost + leases * a->options.lease &&
	    now >= peer->steady + a->options.lease;
}

/* Whether the node INDEX has what it needs for keys that it does not own. */
static bool
is_ready(struct agreement *a, unsigned index, uint64_t now)
{
	const struct map *map = a->voter.vote.map;
	const struct topology_node *node = topology_node(map->topology, index);
	const struct agreement_peer *peer = agreement_peer(a, node->id);

	return peer->ready != 0 && peer->ready == peer->incarnation &&
	    peer->ready != peer->leaving && is_let_back(a, peer, now) &&
	    (node->eligible || map_gives_back(map, index)) &&
	    !lease_is_for(map, index, peer->ready);
}

/* Whether the node INDEX gets its items for a job. */
static bool
is_of_job(const struct map *map, unsigned index)
{
	const struct topology_node *node = topology_node(map->topology, index);

	return map->job.state == MAP_JOB_RUNS && !node->eligible && !node->witness &&
	    (map->incarnations[index] == MAP_JOINS || map->incarnations[index] == MAP_RETURNS);
}

/* Whether more nodes of a job may be ready soon. After each map nodes compare what they have, so these get their keys together. */
static bool
awaits_others(struct agreement *a, uint64_t now)
{
	const struct map *map = a->voter.vote.map;
	unsigned ready = 0, others = 0;

	for (unsigned i = 0; i < topology_count(map->topology); i++) {
		if (!is_of_job(map, i))
			continue;
		if (is_ready(a, i, now))
			ready++;
		else
			others++;
	}
	if (ready > 0 && a->first_ready == 0)
		a->first_ready = now;
	return ready > 0 && others > 0 && now - a->first_ready < a->options.lease;
}

/* Whether a primary has restarted and is ready. Nobody serves its keys meanwhile. */
static bool
has_ready_primary(struct agreement *a, uint64_t now)
{
	const struct topology *t = a->voter.vote.map->topology;

	for (unsigned i = 0; i < topology_count(t); i++)
		if (topology_node(t, i)->eligible && is_ready(a, i, now))
			return true;
	return false;
}

/* Restarted primaries go first: a failback needs releases, which can depend on those primaries. */
static bool
return_keys(struct agreement *a, struct draft *d, uint64_t now)
{
	const bool waits = awaits_others(a, now), only_primaries = has_ready_primary(a, now);
	bool any = false;

	for (unsigned i = 0; i < topology_count(a->voter.vote.map->topology); i++) {
		if (!is_ready(a, i, now) || (only_primaries && !d->nodes[i].eligible) ||
		    (waits && is_of_job(a->voter.vote.map, i)))
			continue;
		if (!d->nodes[i].eligible && !set_eligible(a, d, i, true, now))
			continue;
		any = true;
		d->form.incarnations[i] = agreement_peer(a, d->nodes[i].id)->ready;
	}
	return any;
}

/* ---------------------------------------------------------------- failover */

/* Gives the node INDEX its keys back if it is up, without asking whether it has caught up. */
static bool
promote(struct agreement *a, struct draft *d, unsigned index, uint64_t now)
{
	struct topology_node *node = &d->nodes[index];
	const struct agreement_peer *peer = agreement_peer(a, node->id);
	const uint64_t incarnation =
	    peer->node == a->options.node ? a->options.incarnation : peer->incarnation;

	if (node->eligible || node->witness || !map_gives_back(a->voter.vote.map, index) ||
	    incarnation == 0 || incarnation == peer->leaving ||
	    !agreement_hears(a, peer->node, now) ||
	    (peer->heard < peer->ended + a->options.lease / 4 && peer->started <= peer->ended))
		return false;
	node->eligible = true;
	d->form.incarnations[index] = incarnation;
	return true;
}

/* No eligible node is left, so there is nothing to wait for: the nodes that are up get the keys at
 * once. They drop the items that they cannot vouch for. Returns how many there are. */
static unsigned
promote_living(struct agreement *a, struct draft *d, uint64_t now)
{
	unsigned promoted = 0;

	for (unsigned i = 0; i < topology_count(a->voter.vote.map->topology); i++)
		promoted += promote(a, d, i, now);
	return promoted;
}

/* Whether some keys of the nodes SILENT have no holder that is eligible in D. */
static bool
leaves_orphans(const struct agreement *a, const struct draft *d, const struct map_set *silent)
{
	const struct topology *t = a->voter.vote.map->topology;
	bool away[TOPOLOGY_NODES_MAX], any = false;

	for (unsigned i = 0; i < topology_count(t); i++)
		away[i] = !d->nodes[i].eligible;
	for (unsigned i = 0; i < topology_count(t); i++)
		any = any || (map_set_has(silent, i) && changes_need(t, i, away));
	return any;
}

/* A node that has failed over and is back may have the only copies of the keys of SILENT, and an
 * empty primary would delete them. So it fails back in the same map. The live primaries refuse to
 * release their keys to it if it has not caught up; then the failover goes ahead without it. */
static void
rescue_orphans(struct agreement *a, struct draft *d, const struct map_set *silent, uint64_t now)
{
	const struct map *map = a->voter.vote.map;

	if (now < a->plan_pause || !changes_waits_skip_nobody(map->topology) ||
	    !leaves_orphans(a, d, silent))
		return;
	for (unsigned i = 0; i < topology_count(map->topology); i++)
		if (!topology_node(map->topology, i)->eligible &&
		    (map->incarnations[i] & MAP_PROCESS))
			(void)promote(a, d, i, now);
}

static bool
may_drop(struct agreement *a, const struct draft *d, unsigned index, uint64_t now)
{
	return !is_ready(a, index, now) && !absence_is_awaited(a, d, index, now);
}

/* Takes the keys of all silent nodes from them, unless no other node is up. One that is back already gets them at once. */
static bool
drop_silent(struct agreement *a, struct draft *d, uint64_t now)
{
	unsigned count = (unsigned)topology_count(a->voter.vote.map->topology), left = 0;
	struct map_set silent = {{0}};
	bool any = false;

	d->together = true;
	for (unsigned i = 0; i < count && d->together; i++)
		d->together = !absence_is_silent(a, i, now) || may_drop(a, d, i, now);
	for (unsigned i = 0; i < count; i++) {
		if (absence_is_silent(a, i, now) && (d->together || may_drop(a, d, i, now))) {
			map_set_add(&silent, i);
			any = true;
		} else {
			left += d->nodes[i].eligible && !d->nodes[i].witness;
		}
	}
	d->together = false;
	if (d->durable)
		return any && durable_fail_over(a, d->nodes, &silent, now);
	d->delayed = any && grace_delays(a, &silent, now);
	if (!any || d->delayed || (left == 0 && promote_living(a, d, now) == 0))
		return false;
	for (unsigned i = 0; i < count; i++)
		d->nodes[i].eligible &= !map_set_has(&silent, i);
	rescue_orphans(a, d, &silent, now);
	return true;
}

/* Takes the keys from the nodes whose processes are about to end, as long as each key keeps a
 * primary that has its item. */
static bool
let_go(struct agreement *a, struct draft *d, uint64_t now)
{
	const struct topology *t = a->voter.vote.map->topology;
	bool any = false;

	for (unsigned i = 0; i < topology_count(t); i++) {
		if (!topology_node(t, i)->eligible || d->nodes[i].witness ||
		    !absence_is_leaving(a, i) ||
		    d->form.incarnations[i] != a->voter.vote.map->incarnations[i] ||
		    durable_spares(a, i, now) || absence_is_needed(a, d, i, now))
			continue;
		any |= set_eligible(a, d, i, false, now);
	}
	return any;
}

/* ---------------------------------------------------------------- the map */

static const struct map *
make(struct agreement *a, const struct topology *t, const struct map *form)
{
	struct map *map;

	return map_new(&map, t, form) == TOPOLOGY_OK ? agreement_hold(a, map) : NULL;
}

/* Whether the cluster cannot vote any longer: the last map names no voters. */
static bool
is_last(const struct agreement *a, const struct topology *t)
{
	return a->told && !durable_rules(a) &&
	    (!a->possible || !agreement_suits(t, a->decides != AUTHORITY_NONE));
}

/* FORM is that of the last map, which has the list T: nobody goes on with a job. */
static void
end_votes(struct map *form, const struct topology *t)
{
	form->voter_count = 0;
	memset(form->voters, 0, sizeof(form->voters));
	if (form->job.state == MAP_JOB_RUNS)
		form->job = (struct map_job){.id = form->job.id,
		    .state = job_is_reached(t, form->job.goal) ? MAP_JOB_DONE : MAP_JOB_CANCELLED};
}

/* A node that this one has never heard gets an incarnation that no process has, and then asks for
 * its keys. With 0 it would count as drained by an operator. */
static uint64_t
incarnation_of(struct agreement *a, uint64_t node)
{
	const uint64_t known =
	    node == a->options.node ? a->options.incarnation : agreement_peer(a, node)->incarnation;

	return known != 0 ? known : MAP_PROCESS;
}

/* ---------------------------------------------------------------- jobs */

/* Whether all nodes that live have what the map gives them. */
static bool
all_are_whole(struct agreement *a, uint64_t now)
{
	const struct map *map = a->voter.vote.map;

	for (unsigned i = 0; i < topology_count(map->topology); i++) {
		const struct topology_node *node = topology_node(map->topology, i);

		if (!node->witness && agreement_peer(a, node->id)->whole != map_epoch(map) &&
		    (node->eligible || agreement_hears(a, node->id, now)))
			return false;
	}
	return true;
}

/* A switch needs the release of every node, and pauses clients while it waits for one. */
static bool
all_can_release(struct agreement *a, uint64_t now)
{
	const struct map *map = a->voter.vote.map;

	for (unsigned i = 0; i < topology_count(map->topology); i++) {
		const uint64_t node = topology_node(map->topology, i)->id;

		if (!agreement_hears(a, node, now) ||
		    !lease_is_for(map, i, incarnation_of(a, node)))
			return false;
	}
	return true;
}

/* Whether a durable cluster may take the job's next step, or with CANCELS may end the job. */
static bool
job_is_safe(struct agreement *a, bool cancels, uint64_t now)
{
	struct map form = *a->voter.vote.map;
	struct topology *next = NULL;
	bool safe;

	if (cancels)
		job_cancel(a->voter.vote.map, &next, &form);
	else
		(void)job_next(a->voter.vote.map, &next, &form);
	safe = next != NULL && durable_allows(a, next, map_job_has_learners(&form.job), now);
	topology_free(&next);
	return safe;
}

/* What a job waits for comes with another map. */
static bool
job_is_due(struct agreement *a, const struct draft *d, uint64_t now)
{
	const struct map *map = a->voter.vote.map;

	if (map->job.state != MAP_JOB_RUNS || a->stuck == map_epoch(map) || now < a->plan_pause ||
	    d->delayed || !all_are_whole(a, now))
		return false;
	if (job_will_switch(map) && !all_can_release(a, now))
		return false;
	if (job_next(map, NULL, NULL) != JOB_WAITS)
		return !d->durable || job_is_safe(a, false, now);
	a->stuck = map_epoch(map);
	return false;
}

/* Returns the map of NEXT, which goes. */
static const struct map *
make_step(struct agreement *a, struct topology *next, struct map *form)
{
	const struct map *map;

	if (next == NULL)
		return NULL;
	if (is_last(a, next))
		end_votes(form, next);
	map = make(a, next, form);
	topology_free(&next);
	return map;
}

static const struct map *
go_on_with_job(struct agreement *a, struct map *form)
{
	struct topology *next = NULL;

	(void)job_next(a->voter.vote.map, &next, form);
	return make_step(a, next, form);
}

static const struct map *
cancel_job(struct agreement *a, struct map *form)
{
	struct topology *next;

	job_cancel(a->voter.vote.map, &next, form);
	return make_step(a, next, form);
}

/* ---------------------------------------------------------------- wishes */

/* Whether the wish re-replicates the keys of another node, or fails a node back. */
static bool
wish_adds_holder(const struct agreement *a)
{
	const struct topology *t = a->voter.vote.map->topology, *wished = a->wish->topology;

	return changes_fail_back(t, wished) || topology_replaced(wished) > topology_replaced(t);
}

/* A wish can give a range a holder without items, and then the node with the only copy would not be
 * awaited. So such a wish waits while a primary restarts with its memory file. */
static bool
wish_endangers_file(struct agreement *a, const struct draft *d, uint64_t now)
{
	const struct map *map = a->voter.vote.map;

	for (unsigned i = 0; a->options.save_wait > 0 && i < topology_count(map->topology); i++) {
		bool restarts;

		if (!d->nodes[i].eligible || d->nodes[i].witness)
			continue;
		restarts = d->nodes[i].id == a->options.node && !absence_is_leaving(a, i)
		    ? !lease_is_for(map, i, a->options.incarnation)
		    : absence_is_awaited(a, d, i, now);
		if (restarts && wish_adds_holder(a))
			return true;
	}
	return a->options.save_wait > 0 && has_ready_primary(a, now);
}

/* The job that is to end may have done so. */
static bool
wish_is_due(struct agreement *a, const struct draft *d, uint64_t now)
{
	const struct map_job *job = &a->voter.vote.map->job;

	if (a->wish == NULL || now < a->plan_pause || (d->delayed && wish_adds_holder(a)) ||
	    (d->durable ? has_ready_primary(a, now) : wish_endangers_file(a, d, now)))
		return false;
	if (d->durable && a->wish->job.goal != NULL &&
	    !agreement_suits(a->wish->job.goal, a->decides != AUTHORITY_NONE))
		return false;
	if (a->wish->job.state != MAP_JOB_CANCELLED)
		return durable_allows(a, a->wish->topology, map_job_has_learners(job), now);
	return job->state == MAP_JOB_RUNS && job->id == a->wish->job.id &&
	    (!d->durable || job_is_safe(a, true, now));
}

/* FORM gets the job that is wished for, as a part of the one that runs. That gets what the list of the wish changes. False where memory is
 * out. *MADE is to be freed. */
static bool
follow_wish(const struct agreement *a, struct map *form, struct topology **made)
{
	const struct map *map = a->voter.vote.map;
	uint64_t id = map->job.id;

	*made = NULL;
	if (a->wish->job.state == MAP_JOB_RUNS) {
		form->job = a->wish->job;
		form->job.id = map->job.state == MAP_JOB_RUNS ? id : form->job.id;
		form->job.only_pins = durable_rules(a) && !map_job_has_learners(&map->job) &&
		    job_is_reached(a->wish->topology, form->job.goal) &&
		    !topology_same_pins(a->wish->topology, form->job.goal);
		return true;
	}
	if (map->job.state != MAP_JOB_RUNS)
		return true;
	*made = form->job.goal = job_merge(map->job.goal, map->topology, a->wish->topology);
	return *made != NULL;
}

/* The list of an operator, or of a node, is to be the next. */
static const struct map *
make_wish(struct agreement *a, struct map *form)
{
	const struct map *map = a->voter.vote.map, *next = NULL;
	const struct topology *t = a->wish->topology;
	struct topology *goal;

	if (a->wish->job.state == MAP_JOB_CANCELLED)
		return cancel_job(a, form);
	for (unsigned i = 0; i < topology_count(t); i++) {
		const struct topology_node *node = topology_node(t, i);
		unsigned old;
		bool listed = topology_find_id(map->topology, node->id, &old);
		bool had = listed && topology_node(map->topology, old)->eligible;

		if (listed && had == node->eligible)
			form->incarnations[i] = map->incarnations[old] != MAP_MARKED
			    ? map->incarnations[old]
			    : a->wish->incarnations[i];
		else if (!listed && !node->eligible)
			form->incarnations[i] = MAP_JOINS;
		else if (node->eligible)
			form->incarnations[i] = incarnation_of(a, node->id);
		else
			form->incarnations[i] = MAP_MARKED;
	}
	if (follow_wish(a, form, &goal)) {
		if (is_last(a, t))
			end_votes(form, t);
		next = make(a, t, form);
	}
	topology_free(&goal);
	return next;
}

static void
begin_draft(const struct agreement *a, struct draft *d)
{
	const struct map *map = a->voter.vote.map;

	memcpy(d->nodes, topology_nodes(map->topology),
	    topology_count(map->topology) * sizeof(d->nodes[0]));
	d->delayed = d->together = false;
	d->durable = durable_rules(a);
	d->form =
	    (struct map){.history = map->history, .voter_count = map->voter_count, .job = map->job};
	memcpy(d->form.voters, map->voters, sizeof(map->voters));
	memcpy(d->form.incarnations, map->incarnations, sizeof(map->incarnations));
}

/* Whether a vote of this node's voter, or one that others have told, may have stopped leases without a decision. */
static bool
is_undecided(const struct agreement *a)
{
	return a->voter.vote.proposal != NULL ||
	    (a->phase != AGREEMENT_RESTS && a->proposer.voted != NULL);
}

/* Returns the map of D, which has the nodes of the present list. */
static const struct map *
make_draft(struct agreement *a, const struct draft *d)
{
	const struct topology *t = a->voter.vote.map->topology;
	struct topology_options options = *topology_options(t);
	const struct map *map;
	struct topology *next;

	options.epoch++;
	options.durable = d->durable;
	if (topology_of_nodes(&next, &options, d->nodes, topology_count(t)) != TOPOLOGY_OK)
		return NULL;
	map = make(a, next, &d->form);
	topology_free(&next);
	return map;
}

/* Nodes that hold nothing, by their own word, get no keys. */
static bool
name_witnesses(struct agreement *a, struct draft *d, uint64_t now)
{
	unsigned count = (unsigned)topology_count(a->voter.vote.map->topology);
	unsigned members = topology_members(a->voter.vote.map->topology);
	bool any = false;

	for (unsigned i = 0; i < count && members > 1; i++) {
		if (d->nodes[i].witness || !agreement_peer(a, d->nodes[i].id)->witness)
			continue;
		d->nodes[i].witness = true;
		d->nodes[i].witness = durable_allows_nodes(a, d->nodes, now);
		any |= d->nodes[i].witness;
		members -= d->nodes[i].witness;
	}
	return any;
}

/* The first map that names voters. If the cluster was durable before, a process may have started
 * without its directory, so each must ask for its keys. */
static const struct map *
found(struct agreement *a, struct draft *d, uint64_t now)
{
	const struct topology *t = a->voter.vote.map->topology;

	a->random = (a->random + topology_epoch(t)) * UINT64_C(0x9e3779b97f4a7c15);
	d->form.history = durable_history(a);
	d->form.voter_count = 0;
	(void)next_voters(a, &d->form, now);
	for (unsigned i = 0; i < topology_count(t); i++)
		if (!d->durable)
			d->form.incarnations[i] = incarnation_of(a, d->nodes[i].id);
		else if (a->voter.vote.map->voter_count == 0)
			d->form.incarnations[i] = MAP_PROCESS;
	if (topology_epoch(t) == 1 && (d->durable = durable_is_wanted(a, now)))
		(void)name_witnesses(a, d, now);
	return make_draft(a, d);
}

/* Whether no node waits for keys: after the last vote nobody would give them back. */
static bool
all_have_keys(const struct map *map)
{
	for (unsigned i = 0; i < topology_count(map->topology); i++)
		if (!topology_node(map->topology, i)->eligible && map_gives_back(map, i))
			return false;
	return true;
}

/* Makes D what can wait, and needs the consent of nodes that live. False where there is nothing to change. */
static bool
plan(struct agreement *a, struct draft *d, uint64_t now)
{
	bool changed;

	if (now < a->plan_pause || d->delayed)
		return false;
	if (is_last(a, a->voter.vote.map->topology) &&
	    (!a->possible || all_have_keys(a->voter.vote.map))) {
		end_votes(&d->form, a->voter.vote.map->topology);
		return true;
	}
	if (durable_drain_unfit(a, d->nodes, now))
		return true;
	changed = name_witnesses(a, d, now);
	changed |= return_keys(a, d, now);
	changed |= let_go(a, d, now);
	changed = changed || durable_dismiss(a, d->nodes, now);
	if (!changed && durable_is_wanted(a, now) != d->durable) {
		d->durable = !d->durable;
		return true;
	}
	return next_voters(a, &d->form, now) || changed;
}

/* A durable failover can need the release of a live node. If that node has released keys for another
 * map, it releases no more in this epoch, and asks for the present list again. So once the failover has
 * been given up, that request goes first. */
static bool
renewal_goes_first(const struct agreement *a, uint64_t now)
{
	if (!durable_rules(a) || now >= a->plan_pause || a->wish == NULL ||
	    a->wish->job.state != MAP_JOB_NONE)
		return false;
	return topology_digest(a->wish->topology) == topology_digest(a->voter.vote.map->topology);
}

const struct map *
next_map(struct agreement *a, uint64_t now)
{
	struct draft d;

	ASSERT(a->phase == AGREEMENT_PREPARES);
	begin_draft(a, &d);
	if (a->founds)
		return found(a, &d, now);
	if (renewal_goes_first(a, now) || drop_silent(a, &d, now) || a->renews)
		return make_draft(a, &d);
	if (wish_is_due(a, &d, now))
		return make_wish(a, &d.form);
	if (plan(a, &d, now) || is_undecided(a))
		return make_draft(a, &d);
	return job_is_due(a, &d, now) ? go_on_with_job(a, &d.form) : NULL;
}

bool
next_map_awaits_handover(struct agreement *a, uint64_t now)
{
	const struct topology *t = a->voter.vote.map->topology;

	for (unsigned i = 0; i < TOPOLOGY_NODES_MAX && a->peers[i].node != 0; i++) {
		unsigned index;

		if (a->peers[i].leaving != 0 && topology_find_id(t, a->peers[i].node, &index) &&
		    topology_node(t, index)->eligible && absence_is_leaving(a, index) &&
		    !durable_has_bad_disk(a, index, now))
			return a->options.save_wait > 0 ? absence_quorum_stays(a, now)
							: absence_any_stays(a, now);
	}
	return false;
}

bool
next_map_is_due(struct agreement *a, uint64_t now)
{
	struct draft d;

	if (is_undecided(a) || a->renews || now < a->retry_at)
		return is_undecided(a) || a->renews;
	begin_draft(a, &d);
	if (drop_silent(a, &d, now) || wish_is_due(a, &d, now) || plan(a, &d, now) ||
	    job_is_due(a, &d, now))
		return true;
	durable_rest(a, now);
	return false;
}
