/* server/txn/worker.c: the list of transactions that a worker of a cluster node coordinates. */
#include <stdlib.h>

#include "server/forward/request.h"
#include "server/link/write_tracking.h"
#include "server/settings/settings.h"
#include "server/txn/impl.h"

uint64_t
txn_heartbeat_ms(const struct worker *w)
{
	return w->server->settings->peer_timeout / 4;
}

bool
txn_worker_init(struct worker *w)
{
	struct txn_worker *tw = calloc(1, sizeof(*tw));

	if (tw == NULL)
		return false;
	TAILQ_INIT(&tw->txns);
	TAILQ_INIT(&tw->sending);
	TAILQ_INIT(&tw->branches);
	w->cluster->txn = tw;
	return true;
}

/* All connections are closed, so what is left has been abandoned. */
void
txn_worker_fini(struct worker *w)
{
	struct txn_worker *tw = w->cluster->txn;

	if (tw == NULL)
		return;
	while (!TAILQ_EMPTY(&tw->txns))
		txn_cut_off(TAILQ_FIRST(&tw->txns));
	peer_branches_free(w);
	free(tw);
	w->cluster->txn = NULL;
}

/* A transaction that starts again may end and be freed, so each moves to the end of the list first. */
void
txn_tick(struct worker *w)
{
	struct txn_worker *tw = w->cluster->txn;
	struct txn *t;

	tw->ticks++;
	txn_drain_tick(w);
	peer_branches_tick(w);
	branches_tick(w);
	while ((t = TAILQ_FIRST(&tw->txns)) != NULL && t->times.tick != tw->ticks) {
		t->times.tick = tw->ticks;
		TAILQ_REMOVE(&tw->txns, t, entry);
		TAILQ_INSERT_TAIL(&tw->txns, t, entry);
		txn_on_tick(t);
	}
}

void
txn_lose_writes(struct link *l)
{
	struct worker *w = link_worker(l);
	struct conn *c;
	struct txn *t;

	TAILQ_FOREACH(c, &w->conns, all)
		if (c->links_written & link_write_bit(l))
			write_tracking_lose(c);
	TAILQ_FOREACH(t, &w->cluster->txn->txns, entry)
		if (t->conn != NULL && t->role == ROLE_GUEST && t->part_count == 1 &&
		    t->parts[0].writes && t->parts[0].node_id == link_node_id(l))
			write_tracking_lose(t->conn);
}

bool
txn_is_busy(const struct worker *w)
{
	return !TAILQ_EMPTY(&w->cluster->txn->txns) || !TAILQ_EMPTY(&w->cluster->txn->branches) ||
	    remainders_are_fetched(w);
}
