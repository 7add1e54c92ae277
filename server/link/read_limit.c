/* server/link/read_limit.c: see read_limit.h. */
#include "server/link/read_limit.h"

#include "base/assert.h"
#include "cluster/agreement/read_lease.h"
#include "server/core/worker.h"
#include "server/link/cluster.h"

bool
read_limit_allows(const struct worker *w)
{
	const struct cluster_worker *cw = w->cluster;

	ASSERT(worker_is_own(w));
	return cw->votes && w->lease != NULL && !w->lease_over && cw->next == NULL;
}

/* The end of the node's lease for the epoch of W's turn. The order pairs with keeper_page. */
static uint64_t
own_until(const struct worker *w)
{
	uint64_t until = load_acquire(&w->lease->until);

	/* A cached copy must not outlast the deadline of a followed pool. */
	if (w->fresh_until != 0 && w->fresh_until < until) /* RULE(READ_LEASE) */
		until = w->fresh_until;
	return load_relaxed(&w->lease->epoch) == w->lease_epoch ? until : 0;
}

uint64_t
read_limit_reserve(const struct worker *w, uint64_t now)
{
	struct keeper_page *page = w->cluster->cluster->keeper.page;
	const uint64_t length = read_limit_allows(w) ? read_lease_length(own_until(w), now) : 0;

	if (length == 0)
		return 0;
	raise_relaxed(&page->read_until, read_lease_end(length, now));
	fence_all(&page->read_until);
	return read_lease_length(own_until(w), now) >= length ? length : 0;
}
