/* server/txn/wake/deadlock.c: breaks a circle of waits that leads through a reservation.
 *
 * A transaction that holds keys on other nodes never waits directly behind a reservation. But it can
 * be behind a claim that also wants a reserved key, while the called sleeper needs its other keys.
 * Such a transaction then passes the waiting claims. If it always did, they could starve.
 */
#include "server/txn/impl.h"
#include "server/txn/wake/impl.h"

void
deadlock_suspect(struct worker *w)
{
	for (uint32_t i = 0; i < w->server->worker_count; i++) {
		struct worker *other = w->server->workers[i];

		wake_signal(other, &wake_worker_of(other)->has_slow_call);
	}
}

static bool
is_stuck(const struct branch *b)
{
	const struct key_wait *wait = &b->wait;

	return b->state == BRANCH_WAITING && b->growths == NULL && wait->worker != NULL &&
	    !wait->early && wait->claim.holds_others && wait->claim.rank == 0 &&
	    store_claim_is_behind_waiter(b->worker->store, &wait->claim);
}

/* A granted branch continues in a later turn, because its answer can free other branches. */
void
deadlock_break(struct worker *w)
{
	struct branch *b;

	if (w->cluster == NULL)
		return;
	TAILQ_FOREACH(b, &w->cluster->txn->branches, entry) {
		if (!is_stuck(b))
			continue;
		key_wait_end(&b->wait);
		b->wait.claim.rank = 1;
		if (key_wait_begin(w, &b->wait))
			key_wait_yield(&b->wait);
	}
}
