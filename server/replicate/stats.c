/* server/replicate/stats.c: the figures of `stats replication`: how far the other nodes are behind, and what went to
 * and fro. */
#include <stddef.h>

#include "base/assert.h"
#include "base/atomics.h"
#include "server/core/worker.h"
#include "server/link/cluster.h"
#include "server/replicate/attach.h"
#include "server/replicate/state.h"
#include "server/stats/stats.h"

void
counts_add(struct peer_counts *sum, const struct peer_counts *counts)
{
	uint64_t *to = (uint64_t *)(void *)sum;
	const uint64_t *from = (const uint64_t *)(const void *)counts;

	for (size_t i = 0; i < offsetof(struct peer_counts, lag_operations) / sizeof(*to); i++)
		to[i] += load_relaxed(&from[i]);
}

/* Returns the delay that PERCENT of all acknowledgements did not exceed, rounded up to a power of two. 0: there were
 * none. */
static uint64_t
quantile(const uint64_t delays[DELAYS], unsigned percent)
{
	uint64_t all = 0, seen = 0;
	unsigned i;

	for (i = 0; i < DELAYS; i++)
		all += delays[i];
	if (all == 0)
		return 0;
	for (i = 0; i < DELAYS - 1 && (seen += delays[i]) * 100 < all * percent; i++)
		;
	return UINT64_C(1) << i;
}

/* Adds the levels of one session of a worker to STATS, which takes the worst of all workers. */
static void
add_levels(const struct peer_counts *c, uint64_t now, struct replicate_stats *stats)
{
	uint64_t operations = load_relaxed(&c->lag_operations);
	uint64_t bytes = load_relaxed(&c->lag_bytes), since = load_relaxed(&c->lag_since);
	uint64_t us = since != 0 && now > since ? now - since : 0;

	stats->links += load_relaxed(&c->links);
	if (operations > stats->lag_operations)
		stats->lag_operations = operations;
	if (bytes > stats->lag_bytes)
		stats->lag_bytes = bytes;
	if (us > stats->lag_us)
		stats->lag_us = us;
}

static void
add_worker(const struct replicate_worker *w, uint64_t node_id, uint64_t now,
    struct peer_counts *sum, struct replicate_stats *stats)
{
	const struct replica_session *session;

	ASSERT(lock_is_held(&w->replicate->lock)); /* keeps W and its sessions from being freed */
	LIST_FOREACH(session, &w->sessions, entry) {
		if (session->peer->id != node_id)
			continue;
		counts_add(sum, &session->counts);
		add_levels(&session->counts, now, stats);
	}
}

/* Tells since when PEER (may be NULL) is away, and since when a comparison with it is due. */
static void
add_times(const struct replicate *r, const struct replicate_peer *peer, uint64_t now,
    struct replicate_stats *stats)
{
	const struct replicate_worker *w = r->workers[peer != NULL ? peer->round_worker : 0];
	uint64_t down = peer != NULL ? load_relaxed(&peer->down_since) : 0;
	uint64_t due = peer != NULL ? load_relaxed(&peer->due_since) : 0;

	ASSERT(lock_is_held(&r->lock)); /* keeps W from being freed */
	down = down != 0 ? down : r->begun;
	due = due != 0 ? due : r->begun;
	if (stats->links == 0 && now > down)
		stats->down_us = now - down;
	if (w != NULL && stats->compared < load_relaxed(&w->epoch) && now > due)
		stats->due_us = now - due;
}

void
replicate_stats(struct replicate *r, uint64_t node_id, struct replicate_stats *stats)
{
	const struct replicate_peer *peer = replicate_peer_get(r, node_id);
	struct peer_counts sum = {0};
	uint64_t now = r->transport->clock();

	*stats = (struct replicate_stats){0};
	lock_take(&r->lock);
	if (peer != NULL) {
		sum = peer->closed;
		stats->copies_pending = load_relaxed(&peer->owed_jobs);
		stats->learning = load_relaxed(&peer->learner_rank);
		stats->compared = load_relaxed(&peer->compared);
	}
	for (unsigned i = 0; i < r->options.workers; i++)
		if (r->workers[i] != NULL)
			add_worker(r->workers[i], node_id, now, &sum, stats);
	add_times(r, peer, now, stats);
	lock_release(&r->lock);
	stats->sent = sum.sent;
	stats->partial_resyncs = sum.partial_resyncs;
	stats->applied = sum.applied;
	stats->stale = sum.stale;
	stats->refused = sum.refused;
	stats->resumes = sum.resumes;
	stats->overruns = sum.overruns;
	stats->comparisons = sum.comparisons;
	stats->parts_compared = sum.parts_compared;
	stats->parts_differing = sum.parts_differing;
	stats->compared_sent = sum.compared_sent;
	stats->checks = sum.checks;
	stats->differences = sum.differences;
	stats->heat_sent = sum.heat_sent;
	stats->heat_applied = sum.heat_applied;
	stats->declined = sum.declined;
	stats->edit_bytes = sum.edit_bytes;
	stats->edits_missed = sum.edits_missed;
	stats->tree_copies = sum.tree_copies;
	stats->lag_p50_us = quantile(sum.delays, 50);
	stats->lag_p99_us = quantile(sum.delays, 99);
}

void
replicate_stats_hide_down(struct replicate_stats *stats)
{
	if (stats->links == 0)
		stats->lag_operations = stats->lag_us = 0;
}

void
replicate_totals(struct replicate *r, struct replicate_totals *totals)
{
	*totals = (struct replicate_totals){.tombstones = tombstones_count(r->deleted),
	    .forgotten = tombstones_forgotten(r->deleted)};
	lock_take(&r->lock);
	for (unsigned i = 0; i < r->options.workers; i++) {
		const struct replicate_worker *w = r->workers[i];

		if (w == NULL)
			continue;
		totals->backlog_bytes += load_relaxed(&w->backlog.mask) + 1;
		totals->backlog_used +=
		    load_relaxed(&w->backlog.head) - load_relaxed(&w->backlog.tail);
	}
	totals->changed_bytes = load_relaxed(&r->partial.keys.bytes);
	lock_release(&r->lock);
}

/* ---------------------------------------------------------------- stats replication */

static void
tell_peer(struct stats_sink *sink, struct slice name, const struct replicate_stats *stats)
{
	const struct stats_label node = {"node", name}, *label = &node;

#define REPLICATE_STAT(name, kind, unit, text) STAT(name, kind, unit, stats->name, text)
#include "server/replicate/tbl/stats.h"
#undef REPLICATE_STAT
}

static void
tell_totals(struct stats_sink *sink, const struct cluster_worker *cw)
{
	struct replicate *r = cw->cluster->replicate;
	const struct stats_label *label = NULL;
	struct replicate_totals totals;

	replicate_totals(r, &totals);
	STAT(
	    backlog_bytes, GAUGE, "bytes", totals.backlog_bytes, "size of the replication backlog");
	STAT(backlog_used, GAUGE, "bytes", totals.backlog_used,
	    "memory in use in the replication backlog");
	STAT(changed_bytes, GAUGE, "bytes", totals.changed_bytes,
	    "memory for the changed keys that partial resyncs compare");
	STAT(tombstones, GAUGE, "keys", totals.tombstones, "tombstones of deleted keys");
	STAT(forgotten, GAUGE, "number", totals.forgotten,
	    "highest version among discarded tombstones");
	STAT(epoch, GAUGE, "number", topology_epoch(cw->topology), "topology epoch");
	STAT(marked, GAUGE, "number",
	    load_relaxed(&cw->cluster->returning) ? 0 : replicate_marked_epoch(r),
	    "topology epoch for which all items are marked as primary or replica; 0 while this node waits for its keys");
}

void
replicate_tell_figures(const struct worker *w, struct stats_sink *sink)
{
	const struct cluster_worker *cw = w->cluster;
	const struct topology *t = cw->topology;
	struct replicate_stats stats;

	ASSERT(worker_is_own(w));
	tell_totals(sink, cw);
	for (unsigned i = 0; i < topology_count(t); i++) {
		if (i == cw->self)
			continue;
		replicate_stats(cw->cluster->replicate, topology_node(t, i)->id, &stats);
		replicate_stats_hide_down(&stats);
		tell_peer(sink, topology_node_name(t, i), &stats);
	}
}

void
replicate_tell_stats(struct conn *c, struct stats_sink *sink)
{
	replicate_tell_figures(c->worker, sink);
}
