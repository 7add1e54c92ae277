/* server/fanout/worker.c: a worker's state, and its ticks. See fanout.h. */
#include <stdlib.h>

#include "server/fanout/impl.h"
#include "server/settings/settings.h"

bool
fanout_init(struct worker *w)
{
	if (w->id == 0) {
		lock_init(&fanout_node_of(w)->lock, LOCK_ANNOUNCERS);
		/* A node ends the link of a sidecar that relays an event. */
		if (!w->server->settings->sidecar)
			push_set_relay(w->server->push, &publish_relay);
	}
	w->cluster->fanout = calloc(1, sizeof(struct fanout_worker));
	return w->cluster->fanout != NULL;
}

void
fanout_fini(struct worker *w)
{
	struct fanout_worker *fw = fanout_of(w);
	struct peer *p, *next;

	if (fw == NULL)
		return;
	for (p = LIST_FIRST(&fw->peers); p != NULL; p = next) {
		next = LIST_NEXT(p, entry);
		peer_free(p);
	}
	if (w->id == 0)
		push_set_relay(w->server->push, NULL);
	buffer_fini(&fw->notes);
	free(fw);
	w->cluster->fanout = NULL;
}

bool
fanout_receives(const struct worker *w)
{
	return w->cluster->self != CLUSTER_NOT_LISTED;
}

static bool
is_used(const struct worker *w)
{
	return load_relaxed(&fanout_node_of(w)->is_used);
}

void
fanout_tick(struct worker *w)
{
	struct peer *p, *next;

	if (likely(!is_used(w)))
		return;
	if (!fanout_receives(w))
		push_close_newer(w, 0);
	peers_follow(w);
	for (p = LIST_FIRST(&fanout_of(w)->peers); p != NULL; p = next) {
		next = LIST_NEXT(p, entry);
		peer_serve(p);
		if (p->weight == 0 && !peer_is_listed(p))
			peer_free(p);
	}
	requests_end_answered(w);
}

void
fanout_link_up(struct link *l)
{
	struct worker *w = link_worker(l);
	struct peer *p;

	if (link_outgoing(l) && is_used(w) && (p = peer_get(w, link_node_id(l))) != NULL)
		peer_serve(p);
}
