/* server/membership/changes/promotion.c: see promotion.h. */
#include "server/membership/changes/promotion.h"

#include "base/buffer.h"
#include "base/log.h"
#include "base/losses.h"
#include "cluster/agreement/authority.h"
#include "cluster/agreement/forced_map.h"
#include "server/core/server.h"
#include "server/core/worker.h"
#include "server/journal/aside.h"
#include "server/membership/changes/halt.h"
#include "server/membership/impl.h"
#include "server/membership/restart/recovery.h"
#include "server/replicate/position_table.h"
#include "server/replicate/replicate.h"
#include "server/stats/stats.h"

static void
tell_keeper(const struct keeper_page *p, struct stats_sink *sink)
{
	const struct stats_label *label = NULL;

	STAT(halted, GAUGE, "number", load_acquire(&p->halted), "1 if the keeper opens no ballot");
	STAT(map_epoch, GAUGE, "number", load_relaxed(&p->map_epoch), "epoch of its newest map");
	STAT(voter, GAUGE, "number", load_relaxed(&p->voter), "ID of its voter; 0 if it abstains");
	STAT(incarnation, GAUGE, "number", load_relaxed(&p->incarnation), "ID of the process");
	STAT(
	    has_voters, GAUGE, "number", load_relaxed(&p->voters) > 0, "1 if the map names voters");
	STAT(has_quorum, GAUGE, "number",
	    2 * load_relaxed(&p->voters_heard) > load_relaxed(&p->voters),
	    "1 if most of them can vote");
	STAT(awaits_etcd, GAUGE, "number", load_relaxed(&p->authority_id) == AUTHORITY_UNKNOWN,
	    "1 if etcd has never answered");
}

void
promotion_tell(struct worker *w, struct stats_sink *sink)
{
	struct cluster *cl = w->cluster->cluster;
	const struct stats_label *label = NULL;
	struct store_stats store;

	store_stats(w->store, &store);
	STAT(items, GAUGE, "items", store.items, "primary and replica items");
	if (cl->keeper.page == NULL || load_relaxed(&cl->keeper.down))
		return;
	tell_keeper(cl->keeper.page, sink);
	STAT(incomplete, GAUGE, "number", load_relaxed(&cl->lacks_directory),
	    "1 if the data directory was empty, old or damaged");
	STAT(lacks_writes, GAUGE, "number", replicate_has_refused(cl->replicate),
	    "1 if the node could not store a write, and has not caught up");
	STAT(age, GAUGE, "seconds", position_table_idle_ms(cl->replicate) / 1000,
	    "upper bound of the time since the node last served keys");
	STAT(job_runs, GAUGE, "number", job_board_runs(&cl->job), "1 during a membership change");
	STAT(lease_ms, GAUGE, "milliseconds", cl->lease / 1000000, "length of a lease");
	STAT(serves, GAUGE, "number", w->cluster->standing == CLUSTER_ANSWERS,
	    "1 if the node answers for its keys");
}

/* A cluster of one has no voters, and must get none (growth.h). */
static void
promote_alone(struct membership_thread *t, uint64_t epoch)
{
	struct topology *next;

	if (recovery_begin_lone(t->cluster) &&
	    topology_renew(&next, t->cluster->topology, epoch) == TOPOLOGY_OK)
		thread_publish_own(t, next);
}

bool
promotion_on_request(struct membership_thread *t, struct slice body)
{
	struct promotion p = {0};

	if (!slice_take_prefix(&body, "promote "))
		return false;
	if (!slice_take_u64(&body, &p.epoch) || !slice_take_u64(&body, &p.lost) ||
	    !halt_is_paused(t->cluster) || t->cluster->keeper.page == NULL)
		return true;
	p.decides = body.len > 0;
	t->promotion = p;
	if (p.decides && topology_count(t->cluster->topology) == 1)
		promote_alone(t, p.epoch);
	else if (p.decides)
		votes_force(t, body);
	return true;
}

/* Whether TOP takes this node's keys by a forced map that it has missed. */
static bool
was_given_up(const struct cluster *cl, const struct topology *top)
{
	unsigned before, after;

	return topology_is_durable(cl->topology) &&
	    topology_epoch(top) > topology_epoch(cl->topology) + FORCED_EPOCHS / 2 &&
	    topology_find_id(cl->topology, cl->node_id, &before) &&
	    topology_node(cl->topology, before)->eligible &&
	    (!topology_find_id(top, cl->node_id, &after) || !topology_node(top, after)->eligible);
}

void
promotion_on_topology(struct membership_thread *t, const struct topology *top)
{
	const struct promotion p = t->promotion;
	const struct cluster *cl = t->cluster;

	if (topology_epoch(top) == p.epoch) {
		log_warn(
		    "ringctl promote has forced topology epoch %llu; %.1f%% of the keys have no "
		    "complete copy, and may lose confirmed writes",
		    (unsigned long long)p.epoch, 100.0 * (double)p.lost / (double)RING_SPACE);
		t->promotion = (struct promotion){0};
		if (p.lost > 0)
			journal_set_aside(cl->server->journal);
		if (p.lost > 0 && p.decides)
			losses_add(LOSS_PROMOTE, LOSS_UNKNOWN);
	} else if (was_given_up(cl, top)) {
		log_warn(
		    "the cluster has gone on without this node, probably after ringctl promote; "
		    "setting its journal aside, and replacing its items with the cluster's");
		journal_set_aside(cl->server->journal);
	}
}
