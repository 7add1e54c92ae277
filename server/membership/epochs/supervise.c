/* server/membership/epochs/supervise.c: see supervise.h. */
#include "server/membership/epochs/supervise.h"

#include "base/atomics.h"
#include "base/log.h"
#include "server/core/server.h"
#include "server/membership/impl.h"

/* Milliseconds without a tick of the keeper, after which the server takes topologies from its
 * peers, reports the keeper as down, and exits. */
#define BYPASS_MS 300u
#define DOWN_MS   1000u
#define EXIT_MS   10000u

/* A longer gap between two checks means that the server was paused as well. */
#define GAP_MS 100u

static void
stop_server(struct membership_thread *t, const char *reason)
{
	struct keeper *keeper = &t->cluster->keeper;
	const struct server_hooks *hooks = &t->cluster->server->hooks;

	log_error(
	    "the keeper (failover agent) %s; exiting so that this node can be restarted", reason);
	store_relaxed(&keeper->down, true);
	store_release(&keeper->failed, true);
	if (hooks->shutdown != NULL)
		hooks->shutdown(hooks->context, true);
}

void
supervise_keeper_exited(struct membership_thread *t)
{
	if (!load_relaxed(&t->cluster->keeper.failed))
		stop_server(t, "has exited");
}

static void
count_silence(struct supervision *s, uint64_t ticks)
{
	uint64_t now = monotonic_ms(), gap = now - s->checked;

	s->silent_ms = ticks != s->ticks ? 0 : s->silent_ms + (gap < GAP_MS ? gap : GAP_MS);
	s->ticks = ticks;
	s->checked = now;
}

static void
report(struct keeper *keeper, bool down)
{
	if (down == load_relaxed(&keeper->down))
		return;
	store_relaxed(&keeper->down, down);
	if (down)
		log_warn("the keeper (failover agent) is hung; other nodes serve this node's keys");
	else
		log_info("the keeper (failover agent) is running again");
}

/* This is safe because the page has no lease for an epoch that the keeper has not seen. */
static void
follow_peers(struct membership_thread *t)
{
	struct topology *top = t->supervision.offered;

	t->supervision.offered = NULL;
	if (top != NULL && topology_epoch(top) > topology_epoch(t->cluster->topology))
		thread_publish(t, top);
	else
		topology_free(&top);
}

void
supervise_tick(struct membership_thread *t)
{
	struct keeper *keeper = &t->cluster->keeper;
	struct supervision *s = &t->supervision;

	if (keeper->page == NULL)
		return;
	count_silence(s, load_relaxed(&keeper->page->ticks));
	if (s->silent_ms >= BYPASS_MS)
		follow_peers(t);
	if (load_relaxed(&keeper->failed))
		return;
	report(keeper, s->silent_ms >= DOWN_MS);
	if (s->silent_ms >= EXIT_MS)
		stop_server(t, "has been hung for 10 s");
}

void
supervise_offer(struct membership_thread *t, struct topology *top)
{
	struct supervision *s = &t->supervision;
	const struct topology *newest = s->offered != NULL ? s->offered : t->cluster->topology;

	if (topology_epoch(top) <= topology_epoch(newest)) {
		topology_free(&top);
		return;
	}
	topology_free(&s->offered);
	s->offered = top;
}

void
supervise_fini(struct membership_thread *t)
{
	topology_free(&t->supervision.offered);
}
