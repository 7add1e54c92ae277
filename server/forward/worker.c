/* server/forward/worker.c: the part of a worker: made and freed with it, and called at each turn and each tick. */
#include <stdlib.h>
#include <string.h>

#include "base/assert.h"
#include "server/command/gate.h"
#include "server/forward/answer.h"
#include "server/forward/flush_news.h"
#include "server/forward/impl.h"
#include "server/forward/kinds.h"
#include "server/forward/locked.h"
#include "server/forward/marks.h"
#include "server/forward/order.h"
#include "server/forward/request.h"
#include "server/forward/route.h"
#include "server/forward/sync.h"
#include "server/replicate/attach.h"
#include "server/settings/settings.h"

bool
forward_init(struct worker *w)
{
	struct forward_worker *fw = calloc(1, sizeof(*fw));

	if (fw == NULL)
		return false;
	TAILQ_INIT(&fw->retries);
	TAILQ_INIT(&fw->woken);
	TAILQ_INIT(&fw->delaying);
	TAILQ_INIT(&fw->blocked);
	TAILQ_INIT(&fw->remainders);
	TAILQ_INIT(&fw->syncing);
	TAILQ_INIT(&fw->locked);
	STAILQ_INIT(&fw->flushes.frames);
	SLIST_INIT(&fw->names);
	w->cluster->forward = fw;
	forward_names_take(w);
	fw->routes = route_cache_new();
	route_follow(w);
	return fw->routes != NULL;
}

void
forward_fini(struct worker *w)
{
	struct forward_worker *fw = w->cluster->forward;

	if (fw == NULL)
		return;
	ASSERT(TAILQ_EMPTY(&fw->retries) && TAILQ_EMPTY(&fw->delaying));
	ASSERT(TAILQ_EMPTY(&fw->blocked) && fw->kept == 0 && fw->credit == 0 && fw->held == 0);
	flush_due_free(w);
	flush_gate_free(w);
	marks_free(w);
	for (unsigned i = 0; i < PROTOCOLS; i++)
		if (fw->inner[i] != NULL)
			conn_free(&fw->inner[i]);
	route_cache_free(&fw->routes);
	filled_free(&fw->filled);
	forward_names_free(fw);
	free(fw);
	w->cluster->forward = NULL;
}

struct conn *
forward_inner(struct worker *w, enum protocol protocol)
{
	struct conn **v = &w->cluster->forward->inner[protocol];

	if (*v == NULL)
		*v = conn_inner_new(w, protocol);
	return *v;
}

void
forward_turn_begin(struct worker *w)
{
	struct forward_worker *fw = w->cluster->forward;

	ASSERT(worker_is_own(w));
	route_cache_clear(fw->routes);
	route_follow(w);
	forward_names_take(w);
	order_pause(w);
	memset(fw->down, 0, sizeof(fw->down));
	memset(fw->distrusted, 0, sizeof(fw->distrusted));
}

void
forward_on_release(struct worker *w)
{
	ASSERT(worker_is_own(w) && w->cluster->next != NULL);
	w->cluster->forward->released_at = link_now(w);
	/* Requests may have waited in an earlier release of this epoch, which was undone. */
	w->cluster->forward->down[TOPOLOGY_NODES_MAX] = 0;
	route_follow(w);
	route_cache_clear(w->cluster->forward->routes);
}

void
forward_on_standing(struct worker *w)
{
	ASSERT(worker_is_own(w));
	route_cache_clear(w->cluster->forward->routes);
	order_pause(w);
}

void
forward_turn_end(struct worker *w)
{
	struct forward_worker *fw = w->cluster->forward;

	if (unlikely(!TAILQ_EMPTY(&fw->woken)))
		order_resume(w);
	if (unlikely(!TAILQ_EMPTY(&fw->blocked)))
		relay_unblock_ready(w);
	if (unlikely(!TAILQ_EMPTY(&fw->remainders)))
		remainders_send(w);
	if (unlikely(!TAILQ_EMPTY(&fw->syncing)) && w->cluster->acked) {
		w->cluster->acked = false;
		sync_check(w);
	}
	if (unlikely(fw->some_failed))
		forward_work_retries(w, false);
}

/* Forgets since when nodes were away that can be reached again. */
static void
note_reached(struct worker *w)
{
	struct forward_worker *fw = w->cluster->forward;
	unsigned nodes = (unsigned)topology_count(w->cluster->topology);

	for (unsigned i = 0; i < nodes; i++) {
		const struct link *l = fw->down[i] != 0 ? link_to(w, i) : NULL;

		if (l != NULL && link_up(l))
			fw->down[i] = 0;
	}
}

/* Once a second asks anew which copies can be believed. */
static void
look_for_copies(struct forward_worker *fw)
{
	if (likely(!fw->copies_lack) || fw->ticks % 50 != 0)
		return;
	fw->copies_lack = false;
	route_cache_clear(fw->routes);
}

/* With --read-replicas the routes say which keys are read locally. Clears them when this node
 * stops trusting a primary, and five times a second while some of its keys wait for a copy. */
static void
forget_stale_copies(struct worker *w)
{
	struct forward_worker *fw = w->cluster->forward;
	bool lost = false;

	for (unsigned i = 0; i < topology_count(w->cluster->topology); i++) {
		bool trusted = reader_trusts(w, i);

		lost |= !trusted && !fw->distrusted[i];
		lost |= fw->ticks % 10 == 0 && replicate_has_holds(w, i);
		fw->distrusted[i] = !trusted;
	}
	if (lost)
		route_cache_clear(fw->routes);
}

void
forward_tick(struct worker *w)
{
	ASSERT(worker_is_own(w));
	note_reached(w);
	flush_tick(w);
	marks_tick(w);
	locked_tick(w);
	gate_check(w);
	sync_check(w);
	forward_end_delays(w);
	w->cluster->forward->ticks++;
	look_for_copies(w->cluster->forward);
	if (w->server->settings->read_replicas)
		forget_stale_copies(w);
	forward_work_retries(w, true);
}
