/* server/forward/loading.c: see loading.h. */
#include "server/forward/loading.h"

#include <stdlib.h>

#include "base/assert.h"
#include "server/command/await.h"
#include "server/flash/loads.h"
#include "server/forward/order.h"

struct loading {
	struct key_wait wait; /* the first member */
	struct forward *forward;
	bool locks_itself;
	struct store_lock locks[];
};

static void
loading_free(struct loading *l)
{
	key_wait_end(&l->wait);
	free(l);
}

void
loading_cancel(struct forward *f)
{
	ASSERT(f->loading->forward == f);
	loading_free(f->loading);
	f->loading = NULL;
}

static void
retry(struct forward *f)
{
	if (!order_allows_retry(f))
		return;
	forward_withdraw(f);
	order_again(f);
}

/* Under the claim, the values stay in memory, or the request sees that they are lacking. */
static void
on_loaded(struct key_wait *wait)
{
	struct loading *l = (struct loading *)wait;
	struct forward *f = l->forward;
	struct store_claim *outer;

	ASSERT(f->loading == l && f->state == FORWARD_AWAITS_RETRY);
	f->loading = NULL;
	if (l->locks_itself) {
		const bool has_values = !wait->claim.lacks_values;

		loading_free(l);
		if (has_values)
			retry(f);
		return;
	}
	outer = store_claim_enter(f->conn->worker->store, &wait->claim);
	retry(f);
	store_claim_leave(outer);
	loading_free(l);
}

void
loading_begin(struct forward *f, const struct store_key *keys, unsigned n, bool locks_itself)
{
	struct worker *w = f->conn->worker;
	struct loading *l;

	if (w->flash == NULL || f->failing ||
	    (l = calloc(1, sizeof(*l) + n * sizeof(l->locks[0]))) == NULL)
		return;
	ASSERT(f->loading == NULL && f->state == FORWARD_AWAITS_RETRY);
	for (unsigned i = 0; i < n; i++)
		l->locks[i].note.hash = keys[i].hash;
	l->wait.claim = (struct store_claim){.locks = l->locks, .count = n, .only_reads = f->reads};
	l->wait.granted = on_loaded;
	l->forward = f;
	l->locks_itself = locks_itself;
	if (!flash_claim_has_stub(w, &l->wait.claim)) {
		free(l);
		return;
	}
	f->loading = l;
	if (key_wait_begin(w, &l->wait))
		key_wait_yield(&l->wait);
}
