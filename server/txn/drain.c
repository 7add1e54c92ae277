/* server/txn/drain.c: lets the transactions of a worker end before its keys move; see txn.h. */
#include <sys/param.h>

#include "base/monotonic.h"
#include "server/txn/impl.h"

/* Released keys that stay here are served again when the vote has ended. */
#define PAUSE_MS 1500u

/* A transaction of a durable cluster takes up to two syncs. */
#define OWN_DRAIN_MS 250u

/* A node that loses its quorum after a release gets no next topology. Its clients then get errors. */
#define HOLD_MS 3000u

/* A drain expects further keys if the last ones came within RECENT_MS, and waits EXPECT_MS. */
#define RECENT_MS 2000u
#define EXPECT_MS 20u

static bool
holds_keys(const struct branch *b)
{
	return b->state == BRANCH_HOLDING || b->state == BRANCH_RUNNING || b->growths != NULL;
}

bool
txn_has_writing_branch(const struct worker *w)
{
	const struct branch *b;

	TAILQ_FOREACH(b, &w->cluster->txn->branches, entry)
		if (holds_keys(b) && b->ops->has_written(b))
			return true;
	return false;
}

void
txn_hold_wide(struct worker *w)
{
	store_relaxed(&w->cluster->cluster->wide_held_until, monotonic_ms() + TXN_DRAIN_MS);
}

void
txn_drain_announce(struct worker *w)
{
	const struct topology *topology = w->cluster->topology;
	struct txn_worker *tw = w->cluster->txn;

	if (tw->draining != 0 || tw->grown_at == 0 || link_now(w) - tw->grown_at >= RECENT_MS ||
	    topology_is_single(topology))
		return;
	tw->expects_until = link_now(w) + EXPECT_MS;
	txn_hold_wide(w);
	for (unsigned i = 0; i < topology_count(topology); i++)
		if (i != w->cluster->self)
			txn_tell(w, topology_node(topology, i)->id, TXN_RELEASE, TXN_DRAINS);
}

enum txn_drain
txn_drain(struct worker *w, uint64_t patience_ms, char name[TXN_NAME_MAX])
{
	struct txn_worker *tw = w->cluster->txn;
	const struct branch *b, *writer = NULL;
	bool any = link_now(w) < tw->expects_until;

	if (tw->draining == 0)
		tw->draining = link_now(w);
	TAILQ_FOREACH(b, &tw->branches, entry) {
		any |= holds_keys(b);
		if (writer == NULL && holds_keys(b) && b->ops->has_written(b))
			writer = b;
	}
	if (any && link_now(w) - tw->draining < (writer != NULL ? patience_ms : TXN_DRAIN_MS))
		return TXN_DRAIN_WAITS;
	tw->draining = 0;
	if (writer == NULL)
		return TXN_DRAIN_DONE;
	writer->ops->describe(writer, name);
	return TXN_DRAIN_BLOCKED;
}

/* A hosted transaction is left to txn_drain: its client is on another node, or on a sidecar. */
enum txn_drain
txn_drain_own(struct worker *w, char name[TXN_NAME_MAX])
{
	struct txn_worker *tw = w->cluster->txn;
	const struct txn *t;

	if (!w->cluster->holds_transactions)
		tw->held_at = link_now(w);
	w->cluster->holds_transactions = true;
	TAILQ_FOREACH(t, &tw->txns, entry) {
		if (t->role != ROLE_CLIENT && t->role != ROLE_GUEST)
			continue;
		if (link_now(w) - tw->held_at < OWN_DRAIN_MS)
			return TXN_DRAIN_WAITS;
		txn_describe(t, name);
		return TXN_DRAIN_BLOCKED;
	}
	return TXN_DRAIN_DONE;
}

bool
txn_may_start(const struct conn *c)
{
	const struct cluster_worker *cw = c->worker->cluster;

	return cw == NULL || (LIST_EMPTY(&c->forwards) && likely(!cw->holds_transactions));
}

static void
end_hold(struct worker *w)
{
	struct conn *c;

	w->cluster->holds_transactions = false;
	TAILQ_FOREACH(c, &w->conns, all)
		if (c->report != NULL)
			conn_wake(c);
}

void
txn_drain_cancel(struct worker *w)
{
	w->cluster->txn->draining = 0;
	if (w->cluster->holds_transactions)
		end_hold(w);
}

void
txn_drain_tick(struct worker *w)
{
	if (w->cluster->holds_transactions && link_now(w) - w->cluster->txn->held_at >= HOLD_MS)
		end_hold(w);
}

bool
branch_delays_move(const struct branch *b)
{
	const struct cluster_worker *cw = b->worker->cluster;
	uint64_t held_until;

	if (cw == NULL || (b->asked & (ASK_END | ASK_GROW)) || b->has_run || b->has_begun ||
	    b->steps.len > 0)
		return false;
	held_until = load_relaxed(&cw->cluster->transactions_held_until);
	if ((b->uses & USE_GUARD) && (b->uses & USE_WIDE))
		held_until = MAX(held_until, load_relaxed(&cw->cluster->wide_held_until));
	return cw->txn->draining != 0 || (unlikely(held_until != 0) && monotonic_ms() < held_until);
}

bool
branch_is_primary(const struct branch *b, const struct topology *t)
{
	const struct cluster_worker *cw = b->worker->cluster;
	struct slice keys = b->keys;
	struct branch_key k;

	while (branch_take_name(&keys, &k))
		if (!cluster_owns(
			cw->cluster, t, topology_point(t, slice_of(k.key.data, k.key.len))))
			return false;
	return true;
}

bool
branch_awaits_vote(struct branch *b)
{
	const struct cluster_worker *cw = b->worker->cluster;

	if (b->state == BRANCH_WAITING || b->lingers || (cw->next == NULL && b->paused_at == 0) ||
	    (b->paused_at != 0 && link_now(b->worker) - b->paused_at >= PAUSE_MS) ||
	    !branch_is_primary(b, cw->topology) ||
	    (cw->next != NULL && !branch_is_primary(b, cw->next)))
		return false;
	if (b->paused_at == 0)
		b->paused_at = link_now(b->worker);
	return true;
}
