/* server/membership/restart/recovery_epoch.c: raises an epoch that a restart has set back. See recovery.h. */
#include "server/core/server.h"
#include "server/membership/restart/recovery_impl.h"
#include "slab/store.h"

/* In a tie, the node with the lower digest lets its peer go first for so many milliseconds. */
#define TIE_MS 500u

/* The epoch is raised by one at a time, which keeps all items, unless it is further behind. */
#define STEPS_MAX (HISTORY_LENGTH * 3 / 4)

void
recovery_raise_epoch(struct membership_thread *t, uint64_t now)
{
	struct cluster *cl = t->cluster;
	struct recovery *r = cl->recovery;
	const uint64_t epoch = topology_epoch(cl->topology);
	const uint64_t seen = epoch_of(store_seqno(cl->server->store));
	struct topology *next;

	r->catches_up = seen > epoch &&
	    (r->catches_up || !votes_rule(cl) || epoch_of(cl->loaded_version) > epoch);
	if (seen <= epoch || r->ahead_since == 0)
		r->ahead_since = seen > epoch ? now : 0;
	if (seen <= epoch || t->known.epoch > epoch || recovery_is_pending(cl) ||
	    now - r->ahead_since < (r->catches_up ? AHEAD_MS : AHEAD_VOTED_MS))
		return;
	if (topology_renew(&next, cl->topology,
		seen - epoch > STEPS_MAX && !votes_rule(cl) ? seen : epoch + 1) == TOPOLOGY_OK)
		thread_publish_own(t, next);
}

void
recovery_on_tie(struct membership_thread *t, const struct hello *theirs)
{
	const struct topology *present = t->cluster->topology;
	const uint64_t epoch = topology_epoch(present), now = monotonic_ms();
	struct recovery *r = t->cluster->recovery;
	struct topology *next;
	unsigned index;

	if (r == NULL || epoch == 1 || theirs->epoch != epoch ||
	    theirs->digest == topology_digest(present) || !votes_await_bootstrap(t->cluster) ||
	    !topology_find_id(present, theirs->node_id, &index))
		return;
	if (r->tied_epoch != epoch)
		r->tied_at = now;
	r->tied_epoch = epoch;
	if ((theirs->digest < topology_digest(present) || now - r->tied_at >= TIE_MS) &&
	    topology_renew(&next, present, epoch + 1) == TOPOLOGY_OK)
		thread_publish_own(t, next);
}
