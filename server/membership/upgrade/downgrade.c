/* server/membership/upgrade/downgrade.c: see downgrade.h. */
#include "server/membership/upgrade/downgrade.h"

#include "base/monotonic.h"
#include "server/core/compat.h"
#include "server/grant/grant.h"
#include "server/link/cluster.h"
#include "server/membership/upgrade/compat.h"
#include "server/pools/pools.h"
#include "server/stats/stats.h"

#define SLICE_MS 2u /* of each tick */

static bool
is_primary(const struct cluster_worker *cw, const struct store_key *key)
{
	return cluster_owns(
	    cw->cluster, cw->topology, topology_point(cw->topology, slice_of(key->data, key->len)));
}

static bool
is_new(void *context UNUSED, const struct store_key *key UNUSED, const struct store_view *view)
{
	return view->ms != 0 || view->type != STORE_STRING;
}

bool
downgrade_is_needed(struct store *st)
{
	return !item_scan_all(st, &(struct item_scan_ops){.visit = is_new}, NULL);
}

static bool
must_go(void *worker, const struct store_key *key, const struct store_view *view)
{
	const struct cluster_worker *cw = ((struct worker *)worker)->cluster;

	return store_view_is_extended(key, view) &&
	    (compat_phase(cw->cluster->downgrade.state) == COMPAT_CLOSED || is_primary(cw, key));
}

/* A memcached client may have replaced the item since the scan found it. */
static bool
remove_found(void *worker, const struct store_key *key)
{
	struct worker *w = worker;
	const bool primary = is_primary(w->cluster, key);
	struct store_entry entry;

	ASSERT(worker_is_own(w) && w->cluster->cluster->downgrade.barrier != 0);
	store_enter_from(w->store, key, &entry, primary ? STORE_FROM_CLIENT : STORE_FROM_SELF);
	if (entry.found && store_view_is_extended(key, &entry.view)) {
		(primary ? store_entry_delete : store_entry_drop)(&entry);
		bump_relaxed(&w->cluster->cluster->downgrade.deleted, primary);
	}
	store_leave(&entry);
	return true;
}

static const struct item_scan_ops removal = {.visit = must_go, .take = remove_found};

/* Whether every worker has ended a turn with WORD, and so has no Redis write under way. */
static bool
all_workers_refuse(const struct server *server, uint32_t word)
{
	for (uint32_t i = 0; i < server->worker_count; i++)
		if (load_acquire(&server->workers[i]->cluster->compat_told) != word)
			return false;
	return true;
}

static bool
is_pending(const struct cluster *cl, uint32_t word)
{
	return compat_phase(word) != COMPAT_MARKED && (word & COMPAT_HOLDS) &&
	    load_relaxed(&cl->downgrade.done) != (word & ~COMPAT_HOLDS);
}

/* The walk deletes keys without claiming them, so it runs inside a barrier. */
static bool
may_walk(struct worker *w, uint32_t word)
{
	struct cluster *cl = w->cluster->cluster;
	struct grant_barrier barrier = {cl->downgrade.barrier};
	const bool is_due = is_pending(cl, word) && w->cluster->standing == CLUSTER_ANSWERS &&
	    all_workers_refuse(w->server, word);

	(is_due ? grant_barrier_begin : grant_barrier_end)(cl, &barrier);
	cl->downgrade.barrier = barrier.number;
	return is_due && grant_barrier_has_passed(cl, &barrier);
}

void
downgrade_tick(struct worker *w)
{
	struct cluster *cl = w->cluster->cluster;
	struct cluster_downgrade *d = &cl->downgrade;
	uint32_t word = load_relaxed(&w->server->compat);
	uint64_t end;

	if (w->id != 0 || !may_walk(w, word))
		return;
	if (d->state != (word & ~COMPAT_HOLDS) || d->epoch != topology_epoch(w->cluster->topology))
		item_scan_begin(&d->scan, w->store, &removal, w);
	d->state = word & ~COMPAT_HOLDS;
	d->epoch = topology_epoch(w->cluster->topology);
	for (end = monotonic_ms() + SLICE_MS; item_scan_run(&d->scan, 1) != ITEM_SCAN_DONE;)
		if (monotonic_ms() >= end)
			return;
	if (compat_phase(word) == COMPAT_CLOSED)
		compat_let_go(cl, word);
	else
		store_relaxed(&d->done, d->state);
}

void
downgrade_tell(const struct cluster *cl, struct stats_sink *sink)
{
	const uint32_t word = load_relaxed(&cl->server->compat);
	const struct stats_label *label = NULL;

	STAT(compat_state, GAUGE, "number", word & ~COMPAT_HOLDS, "see cluster/compat_state.h");
	STAT(compat_pending, GAUGE, "number", is_pending(cl, word), "1 until the walk has ended");
	STAT(compat_pools, GAUGE, "number", pools_exist(cl->server->pools), "1 if there are pools");
	STAT(compat_deleted, COUNTER, "items", load_relaxed(&cl->downgrade.deleted),
	    "items that this node has deleted as their primary");
}
