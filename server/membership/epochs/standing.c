/* server/membership/epochs/standing.c: see standing.h. */
#include "server/membership/epochs/standing.h"

#include "base/assert.h"
#include "base/atomics.h"
#include "server/core/server.h"
#include "server/core/worker.h"
#include "server/forward/forward.h"
#include "server/forward/unavailable.h"
#include "server/link/cluster.h"
#include "server/link/link.h"
#include "server/membership/repair/settle.h"
#include "server/settings/settings.h"

static enum cluster_standing
without_lease(const struct worker *w)
{
	const struct cluster *cl = w->cluster->cluster;

	if (!load_relaxed(&cl->keeper.page->minority) || unavailable_is_error(w))
		return CLUSTER_WAITS;
	switch (w->server->settings->minority) {
	case MINORITY_SERVE:
		return CLUSTER_ANSWERS;
	case MINORITY_READONLY:
		return CLUSTER_READS;
	default:
		return CLUSTER_WAITS;
	}
}

/* The lease under which W has executed commands is over: their answers that wait to be sent are dropped, with their
 * connections. If it lives they may leave at any time from now on: the requests had come before this look. */
static void
drop_answers(struct worker *w)
{
	struct conn *c;

	if (w->lease == NULL || (!w->lease_over && answer_may_leave(w->lease, w->lease_epoch)))
		return;
	TAILQ_FOREACH(c, &w->conns, all) {
		if (!conn_has_executed(c) || c->unthrottled || outq_bytes(&c->out) == 0 ||
		    worker_only_forwards(w, c))
			continue;
		c->out.broken = true;
		worker_queue_turn(w, c);
	}
}

/* The lease is checked when a reply is sent, which is late for one that waits behind a forwarded
 * request. Checks those replies while the lease lasts, so that its end closes no such connection.
 * A lease that is being renewed never comes this close to its end. */
static void
approve_waiting_replies(struct worker *w)
{
	struct conn *c;

	if (w->lease == NULL || w->lease_over ||
	    load_relaxed(&w->lease->until) > answer_clock() + w->cluster->cluster->lease / 4 ||
	    !answer_may_leave(w->lease, w->lease_epoch))
		return;
	TAILQ_FOREACH(c, &w->conns, all)
		if (!c->inner)
			conn_note_executed(c, false);
}

/* With a single primary, the other nodes read their own items only as replicas (readers.c). */
static bool
only_forwards(const struct worker *w)
{
	const struct cluster_worker *cw = w->cluster;

	return topology_is_single(cw->topology) && !w->server->settings->read_replicas &&
	    !cluster_owns(cw->cluster, cw->topology, RING_SINGLE_POINT);
}

void
standing_look(struct worker *w)
{
	struct cluster_worker *cw = w->cluster;
	const struct cluster *cl = cw->cluster;
	uint64_t epoch = topology_epoch(cw->topology);
	const struct keeper_page *page = cl->keeper.page;
	const struct answer_lease *lease = page != NULL ? keeper_lease(page, epoch) : NULL;
	uint32_t rule = page != NULL ? load_relaxed(&page->rule) : KEEPER_NONE;
	bool needs_lease = rule != KEEPER_NONE && cluster_has_keys(cw);
	enum cluster_standing standing = CLUSTER_ANSWERS;

	ASSERT(worker_is_own(w));
	approve_waiting_replies(w);
	drop_answers(w);
	cw->votes = w->server->settings->sidecar ? !load_relaxed(&cl->sidecars.is_manual)
						 : rule == KEEPER_VOTES;
	w->lease = NULL;
	w->lease_over = false;
	w->only_forwards = only_forwards(w);
	if (load_acquire(&cl->withheld) || cw->halt >= HALT_PAUSED ||
	    (cl->thread != NULL && settle_withholds(cl->thread)) ||
	    (cw->votes && load_relaxed(&cl->disputed) == epoch))
		standing = CLUSTER_WAITS;
	else if (needs_lease && !answer_may_leave(lease, epoch))
		standing = without_lease(w);
	else if (needs_lease)
		w->lease = lease;
	w->lease_epoch = epoch;
	if (standing != cw->standing) {
		if (cw->standing == CLUSTER_ANSWERS)
			cw->lapsed = link_now(w);
		cw->standing = standing;
		if (w->fresh_until != 0)
			worker_freshen(w);
		forward_on_standing(w);
	}
}
