/* server/membership/worker.c: what a worker does for the cluster when it starts, in each turn, and when it ends. It
 * gives the rooms below their part in the order in which they need each other. */
#include <stdlib.h>

#include "base/assert.h"
#include "base/atomics.h"
#include "server/core/logins.h"
#include "server/core/server.h"
#include "server/core/worker.h"
#include "server/fanout/fanout.h"
#include "server/forward/filled.h"
#include "server/forward/forward.h"
#include "server/grant/grant.h"
#include "server/link/cluster.h"
#include "server/link/link.h"
#include "server/membership/changes/halt.h"
#include "server/membership/changes/stop_intent.h"
#include "server/membership/epochs/publish.h"
#include "server/membership/epochs/release.h"
#include "server/membership/epochs/standing.h"
#include "server/membership/epochs/votes.h"
#include "server/membership/idle.h"
#include "server/membership/membership.h"
#include "server/membership/repair/failback.h"
#include "server/membership/repair/own_mark.h"
#include "server/membership/sidecar/attached.h"
#include "server/membership/sidecar/follow.h"
#include "server/membership/status/advance.h"
#include "server/membership/status/own_facts.h"
#include "server/membership/status/strict.h"
#include "server/membership/upgrade/compat.h"
#include "server/membership/upgrade/downgrade.h"
#include "server/membership/upgrade/high_databases.h"
#include "server/near/near.h"
#include "server/region/region.h"
#include "server/replicate/attach.h"
#include "server/replicate/replicate.h"
#include "server/replicate/wait.h"
#include "server/replicate/wait_failback.h"
#include "server/resp/abandoned.h"
#include "server/resp/function/function.h"
#include "server/resp/sentinel/sentinel.h"
#include "server/resp/tracking.h"
#include "server/txn/txn.h"
#include "server/txn/wake/wake.h"
#include "server/warm/warm.h"

bool
membership_worker_init(struct worker *w)
{
	struct cluster_worker *cw;

	ASSERT(w->cluster == NULL && worker_is_own(w));
	if ((cw = calloc(1, sizeof(*cw))) == NULL)
		return false;
	w->cluster = cw;
	cw->cluster = w->server->cluster;
	if (load_acquire(&cw->cluster->withheld))
		cw->standing = CLUSTER_WAITS;
	publish_take(cw);
	publish_taken(cw);
	near_worker_init(w);
	return links_update(w) && forward_init(w) && txn_worker_init(w) && fanout_init(w) &&
	    replicate_worker_start(w);
}

void
membership_worker_fini(struct worker *w)
{
	ASSERT(worker_is_own(w) && TAILQ_EMPTY(&w->conns));
	stop_intent_worker_fini(w);
	strict_worker_fini(w);
	failback_worker_fini(w);
	fanout_fini(w);
	txn_worker_fini(w);
	forward_fini(w);
	near_worker_fini(w);
	grant_worker_fini(w);
	replicate_worker_stop(w);
	links_free(w);
	free(w->cluster);
	w->cluster = NULL;
}

/* The topology has changed: all rooms turn to the new one before the cluster's thread may free the old one. */
static void
take_topology(struct worker *w)
{
	struct cluster_worker *cw = w->cluster;
	const struct topology *before = cw->topology;
	bool released = cw->next != NULL;

	/* Waits that are met by now must not fail because their keys move. */
	wait_check_all(w);
	publish_take(cw);
	idle_update(w);
	(void)links_update(w);
	wait_failback_ask(w, before);
	/* Before any command that has waited reads the new keys. */
	if (w->region != NULL)
		worker_freshen(w);
	near_on_topology(w);
	forward_turn_begin(w);
	filled_follow(w, before);
	if (votes_rule(cw->cluster)) {
		wait_on_topology(w, before);
		forward_on_topology(w, before);
	}
	replicate_on_topology(w);
	wake_note_routes(w);
	txn_drain_cancel(w);
	if (load_relaxed(&w->cluster->cluster->made) == topology_epoch(w->cluster->topology))
		links_tell_topology(w);
	else if (released)
		links_tell_epoch(w);
	own_mark_report(w);
	if (w->server->warm != NULL)
		warm_on_topology(w);
	if (w->region != NULL)
		region_on_topology(w, before);
	publish_taken(w->cluster);
}

void
membership_show_life(struct worker *w)
{
	struct cluster_worker *cw = w->cluster;

	if (cw->cluster->keeper.page == NULL)
		return;
	if (unlikely(!cw->guarded))
		keeper_guard(cw->cluster->keeper.page, w->id);
	cw->guarded = true;
	keeper_beat(cw->cluster->keeper.page, w->id);
}

void
membership_turn_begin(struct worker *w)
{
	struct cluster_worker *cw = w->cluster;

	ASSERT(worker_is_own(w));
	cw->now = 0;
	if (unlikely(publish_is_due(cw))) {
		take_topology(w);
		standing_look(w);
		abandoned_look(w);
		attached_tick(w);
		sentinel_tick(w);
	}
	if (unlikely(worker_lease_has_ended(w)) || unlikely(cw->standing != CLUSTER_ANSWERS)) {
		standing_look(w);
		abandoned_look(w);
	}
	if (unlikely(cw->stale != NULL) &&
	    replicate_marked_epoch(cw->cluster->replicate) == topology_epoch(cw->topology)) {
		replicate_release_stale(cw->replicate);
		publish_cleaned(cw);
	}
	if (unlikely(w->server->users != NULL))
		logins_turn(w); /* before any request that has arrived during a pause */
	replicate_on_turn_begin(w);
	if (unlikely(load_relaxed(&cw->tick))) {
		store_relaxed(&cw->tick, false);
		membership_show_life(w);
		stop_intent_tick(w);
		halt_tick(w);
		standing_look(w);
		release_take(w);
		idle_update(w);
		links_tick(w);
		own_mark_report(w);
		own_facts_tick(w);
		advance_worker_tick(w);
		strict_worker_tick(w);
		failback_worker_tick(w);
		replicate_on_tick(w);
		near_tick(w);
		forward_tick(w);
		txn_tick(w);
		wake_tick(w);
		downgrade_tick(w);
		high_databases_tick(w);
		fanout_tick(w);
		functions_tick(w);
		(w->server->settings->sidecar ? uplinks_tick : attached_tick)(w);
		tracking_tick(w);
		abandoned_look(w);
		sentinel_dismiss_clients(w);
		sentinel_tick(w);
		grant_tick(w);
		if (w->server->warm != NULL)
			warm_tick(w);
	}
	if (unlikely(w->fresh_until != 0))
		worker_freshen(w);
}

/* Whether replication can go on is asked after the links have sent what they had: only then a full one has room. */
uint32_t
membership_turn_end(struct worker *w)
{
	bool left;

	ASSERT(worker_is_own(w));
	if (unlikely(w->cluster->compat_told != load_relaxed(&w->server->compat)))
		compat_tell(w);
	left = replicate_on_turn_end(w);
	forward_turn_end(w);
	txn_turn_end(w);
	if (unlikely(w->near != NULL))
		near_turn_end(w);
	if (unlikely(w->cluster->grant != NULL))
		grant_turn_end(w);
	links_flush(w);
	if (unlikely(w->commit.due))
		commit_turn_end(w);
	return unlikely(left) ? replicate_next_turn(w->cluster->replicate) : WORKER_WAITS;
}
