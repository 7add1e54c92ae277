/* server/replicate/worker.c: a worker's part of replication: its making and its end, and the
 * placements that it takes. */
#include <stdlib.h>
#include <string.h>

#include "base/assert.h"
#include "base/atomics.h"
#include "server/core/durable.h"
#include "server/replicate/anti_entropy.h"
#include "server/replicate/edits/hold.h"
#include "server/replicate/placement.h"
#include "server/replicate/session.h"
#include "server/replicate/state.h"

struct replicate_worker *
replicate_worker_new(struct replicate *r, unsigned id)
{
	struct replicate_worker *w =
	    calloc(1, sizeof(*w) + r->options.workers * sizeof(w->logged[0]));

	ASSERT(id < r->options.workers);
	if (w == NULL)
		return NULL;
	w->replicate = r;
	w->id = id;
	w->edits_rest = UINT32_MAX;
	for (unsigned i = 0; i < TRACKED_WRITERS; i++)
		w->writes[i].unconfirmed = w->writes[i].others = UINT64_MAX;
	w->point_cache = calloc(POINT_CACHE, sizeof(w->point_cache[0]));
	if (w->point_cache == NULL ||
	    !backlog_init(&w->backlog, r->options.backlog / r->options.workers)) {
		free(w->point_cache);
		free(w);
		return NULL;
	}
	lock_take(&r->lock);
	ASSERT(r->workers[id] == NULL);
	r->workers[id] = w;
	lock_release(&r->lock);
	return w;
}

void
replicate_worker_free(struct replicate_worker **wp)
{
	struct replicate_worker *w = *wp;
	struct replica_session *session;

	*wp = NULL;
	if (w == NULL)
		return;
	if (replicate_current == w)
		replicate_current = NULL;
	LIST_FOREACH(session, &w->sessions, entry)
		replica_session_abort(session);
	lock_take(&w->replicate->lock);
	ASSERT(w->replicate->workers[w->id] == w);
	w->replicate->workers[w->id] = NULL;
	while ((session = LIST_FIRST(&w->sessions)) != NULL)
		replica_session_free(session);
	lock_release(&w->replicate->lock);
	free(w->claim.shares);
	free(w->written_pools.bits);
	buffer_fini(&w->spare_changes);
	backlog_fini(&w->backlog);
	free(w->point_cache);
	free(w);
}

void
replicate_notify_acked(struct replicate_worker *w, void (*call)(void *context), void *context)
{
	w->on_acked = call;
	w->on_acked_context = context;
}

/* ---------------------------------------------------------------- placements */

/* The points in the entries may be of another kind of ring. */
static void
forget_entry_points(struct replicate_worker *w)
{
	uint64_t position = w->backlog.tail;
	struct backlog_entry *e;

	while ((e = backlog_next(&w->backlog, &position)) != NULL)
		e->has_point = false;
}

static void
session_take_placement(struct replica_session *session)
{
	struct replicate_worker *w = session->worker;

	session->node = placement_node(w, session->peer->id);
	stream_unpin(session, &session->stream);
	if (session->outgoing && session->node != NODE_NONE)
		w->outgoing[session->node] = session;
	if (session->outgoing)
		holds_take_placement(session);
	lacks_new_placement(session);
	if (session->anti_entropy != NULL)
		anti_entropy_take_placement(session);
}

/* Notes since when what W's node holds and shares is as PLACEMENT has it. */
static void
take_changes(struct replicate_worker *w, const struct replicate_placement *placement)
{
	const uint64_t *since = placement->shared_since;

	for (unsigned i = 0; i < placement->count; i++)
		w->shared_since[i] = since != NULL ? since[i] : placement->epoch;
	w->placement.shared_since = w->shared_since;
	if (since == NULL)
		w->placement.own_since = w->placement.held_since = placement->epoch;
	ASSERT(w->placement.own_since <= placement->epoch);
}

void
replicate_set_placement(struct replicate_worker *w, const struct replicate_placement *placement)
{
	bool first = !w->has_placement, other_ring = first || placement->kind != w->placement.kind;
	struct replica_session *session;

	ASSERT(replicate_worker_is_own(w));
	ASSERT(placement->count <= RING_NODES_MAX && placement->epoch >= w->placement.epoch);
	LIST_FOREACH(session, &w->sessions, entry)
		applier_finish(session);
	partial_take_placement(w, placement->epoch);
	/* Another kind of ring has other points for all keys. */
	if (other_ring)
		memset(w->point_cache, 0, POINT_CACHE * sizeof(w->point_cache[0]));
	w->has_placement = true;
	w->is_quiet = false;
	w->previous_epoch = w->placement.epoch;
	w->placement = *placement;
	w->placement.orders_all = DURABLE(ORDER_ALL, w) && w->replicate->options.holds_writes;
	store_relaxed(&w->replicate->is_durable, placement->durable);
	memcpy(w->ids, placement->ids, placement->count * sizeof(*placement->ids));
	w->placement.ids = w->ids;
	if (placement->last != NULL) {
		memcpy(w->last, placement->last, placement->count * sizeof(*placement->last));
		w->placement.last = w->last;
	}
	w->eligible = placement_is_eligible(w, placement->self);
	if (!w->eligible)
		w->drained_epoch = placement->epoch;
	take_changes(w, placement);
	w->placed_at = w->backlog.head;
	w->sorted.end = w->sorted_log.end = 0;
	memset(&w->admission, 0, sizeof(w->admission));
	if (w->placement.own_since > w->previous_epoch ||
	    w->placement.own_since == placement->epoch)
		w->old_entries = w->backlog.number;
	store_release(&w->epoch, placement->epoch);
	memset(w->outgoing, 0, sizeof(w->outgoing));
	LIST_FOREACH(session, &w->sessions, entry)
		session_take_placement(session);
	if (other_ring && !first)
		forget_entry_points(w);
}
