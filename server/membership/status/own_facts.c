/* server/membership/status/own_facts.c: see own_facts.h. */
#include "server/membership/status/own_facts.h"

#include <stdio.h>
#include <sys/param.h>

#include "base/number.h"
#include "cluster/health/facts.h"
#include "server/core/logins.h"
#include "server/link/cluster.h"
#include "server/link/link.h"
#include "server/membership/changes/stop_intent.h"
#include "server/membership/epochs/votes.h"
#include "server/membership/repair/failback.h"
#include "server/membership/repair/room.h"
#include "server/membership/status/coverage.h"
#include "server/membership/upgrade/compat.h"
#include "server/replicate/admission.h"
#include "server/replicate/reserve.h"
#include "server/settings/settings.h"
#include "server/stats/checkup.h"

/* So many evenly spaced points of the ring are tested for replicas, for each node. */
#define POINTS_PER_NODE 16u

struct replicate_stats
own_facts_worst_lag(const struct cluster_worker *cw)
{
	struct replicate_stats worst = {0}, one;

	for (unsigned i = 0; cw->cluster->replicate != NULL && i < topology_count(cw->topology);
	     i++) {
		if (i == cw->self)
			continue;
		replicate_stats(cw->cluster->replicate, topology_node(cw->topology, i)->id, &one);
		replicate_stats_hide_down(&one);
		if (one.lag_operations > worst.lag_operations)
			worst.lag_operations = one.lag_operations;
		if (one.lag_us > worst.lag_us)
			worst.lag_us = one.lag_us;
		if (one.due_us > worst.due_us)
			worst.due_us = one.due_us;
	}
	if (worst.due_us == 0 && load_relaxed(&cw->cluster->returning))
		worst.due_us = 1;
	return worst;
}

/* With automatic failover, a write that waits gets a stand-in if some other node is up. */
static bool
can_confirm(const struct facts *f, const uint16_t *holders, unsigned n, unsigned needed)
{
	unsigned up = 0;

	if (f->nodes[holders[0]].voters > 0) {
		for (unsigned i = 0; i < f->count; i++)
			up += !facts_is_down(f, i) && !topology_node(f->topology, i)->witness;
	} else {
		for (unsigned i = 0; i < n; i++)
			up += !facts_is_down(f, holders[i]);
	}
	return up > MIN(needed, n - 1);
}

/* Whether writes to some of this node's keys would fail for lack of replicas. */
static bool
lacks_replicas(const struct worker *w, const struct facts *f)
{
	const struct cluster_worker *cw = w->cluster;
	const struct settings *s = w->server->settings;
	const bool is_durable = topology_is_durable(cw->topology);
	const uint32_t points = POINTS_PER_NODE * f->count;

	if (cw->replicate == NULL || (!is_durable && s->min_replicas == 0 && s->sync_replicas == 0))
		return false;
	for (uint32_t i = 0; i < points; i++) {
		const uint32_t point = i * (UINT32_MAX / points);
		uint16_t holders[TOPOLOGY_HOLDERS_MAX];
		const unsigned n =
		    topology_holders(cw->topology, point, holders, TOPOLOGY_HOLDERS_MAX);

		if (n == 0 || holders[0] != cw->self)
			continue;
		if (replicate_refuses_at(cw->replicate, point) ||
		    !can_confirm(f, holders, n, s->sync_replicas))
			return true;
		if (is_durable &&
		    admission_is_stuck(cw->replicate, point, load_relaxed(&s->failover_wait)))
			return true;
	}
	return false;
}

static void
describe_member(const struct worker *w, struct facts *f)
{
	const struct cluster_worker *cw = w->cluster;
	const struct cluster *cl = cw->cluster;
	const struct votes_figures votes = votes_figures(cl);
	const struct replicate_stats lag = own_facts_worst_lag(cw);
	const enum compat_phase phase = compat_phase(compat_state(cl));
	const char *shortfall = room_shortfall(cl, cw->topology);
	struct node_facts *own = &f->nodes[cw->self];

	*own = (struct node_facts){
	    .cannot_store = slice_of_string(shortfall != NULL ? shortfall : ""),
	    .voters = votes.voters,
	    .voters_heard = votes.voters_heard,
	    .authority = votes.authority,
	    .withheld = load_relaxed(&cl->withheld),
	    .incomplete = load_relaxed(&cl->incomplete),
	    .learning = coverage_is_learner(cw),
	    .lacks_writes = coverage_lacks_writes(cw),
	    .lag_us = lag.lag_us,
	    .due_us = lag.due_us,
	    .failback_wait_seconds = failback_wait_seconds(cl),
	    .relayed_peers = cluster_relayed_peers(cl),
	};
	own->observed |=
	    cause_if(PROBLEM_DOWNGRADED, phase == COMPAT_DROPPING || phase == COMPAT_CLOSED);
	own->observed |= cause_if(PROBLEM_STOP_BLOCKED, stop_intent_is_blocked(cl));
	if (cw->replicate != NULL)
		own->observed |= cause_if(PROBLEM_KEY_FULL, reserve_has_full_key(cw->replicate));
	if (cw->standing == CLUSTER_ANSWERS && !own->withheld)
		own->observed |= cause_if(PROBLEM_TOO_FEW_REPLICAS, lacks_replicas(w, f));
}

struct facts *
own_facts_new(struct worker *w, unsigned *self)
{
	const struct cluster_worker *cw = w->cluster;
	const bool knows_nodes =
	    cw->self != CLUSTER_NOT_LISTED || load_relaxed(&cw->cluster->sidecars.has_topology);
	struct facts *f = facts_new(cw->topology, 0);

	if (f == NULL)
		return NULL;
	*self = cw->self != CLUSTER_NOT_LISTED ? cw->self : f->count;
	for (unsigned i = 0; knows_nodes && i < f->count; i++)
		if (i != cw->self && (link_to(w, i) == NULL || !link_answers(link_to(w, i))))
			facts_set_down(f, i);
	if (cw->self != CLUSTER_NOT_LISTED)
		describe_member(w, f);
	return f;
}

void
own_facts_tick(struct worker *w)
{
	static _Thread_local uint64_t due;
	struct logins_status users;
	char text[sizeof(OWN_FACTS_USERS "4294967295")];

	if (w->id != 0 || w->server->logins == NULL || link_now(w) < due)
		return;
	due = link_now(w) + CHECKUP_USERS_MS;
	users = logins_status(w->server->logins);
	if (!settings_have_users(w->server->settings) || users.version > 0 ||
	    w->cluster->self == CLUSTER_NOT_LISTED)
		return;
	(void)snprintf(text, sizeof(text), OWN_FACTS_USERS "%u", users.digest);
	for (unsigned i = 0; i < topology_count(w->cluster->topology); i++) {
		struct link *l = link_to(w, i);

		if (l != NULL && link_answers(l) && link_version(l) >= FRAME_VERSION_0_5)
			(void)link_write(l, FRAME_STATS, 0, 0, slice_of_string(text));
	}
}

bool
own_facts_on_users(struct link *l, struct slice digest)
{
	uint64_t number;

	if (link_role(l) != HANDSHAKE_PEER || !number_parse_u64(digest, &number))
		return false;
	checkup_note_users(link_worker(l)->server->checkup, link_node_id(l), (uint32_t)number);
	return true;
}
