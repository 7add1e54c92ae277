/* server/replicate/wait_disk.c: see wait_disk.h. */
#include "server/replicate/wait_disk.h"

#include "server/core/worker.h"
#include "server/journal/kept.h"
#include "server/link/cluster.h"
#include "server/replicate/admission.h"
#include "server/replicate/replicate.h"
#include "server/replicate/wait.h"
#include "server/settings/settings.h"

#define COPY_WAIT_MS 60000u /* the longest wait for a large value */

bool
wait_disk_matters(const struct worker *w)
{
	return !w->server->settings->sidecar && !w->server->settings->witness;
}

unsigned
wait_disk_replicas(const struct worker *w)
{
	const struct topology *t = w->cluster->topology;
	unsigned replicas = replicate_copies(w->cluster->replicate), primaries = 0;

	for (unsigned i = 0; i < topology_count(t); i++) {
		const struct topology_node *node = topology_node(t, i);

		primaries += node->eligible && !node->witness;
		replicas -= replicas > 0 && !node->eligible && !node->replaced && !node->witness;
	}
	return primaries > replicas ? replicas : primaries - (primaries > 0);
}

static bool
has_all_replicas(const struct cluster_worker *cw)
{
	for (unsigned i = 0; cluster_has_keys(cw) && i < topology_count(cw->topology); i++) {
		const struct topology_node *node = topology_node(cw->topology, i);

		if (i != cw->self && node->eligible && !node->witness &&
		    (!replicate_has_resynced(cw->replicate, i) ||
			!replicate_is_fit(cw->cluster->replicate, node->id)))
			return false;
	}
	return true;
}

static void
begin(struct worker *w, struct wait_disk *d, unsigned flags, unsigned replicas)
{
	if ((flags & WAIT_BARRIER) && wait_disk_replicas(w) < replicas)
		replicate_want_replica(w);
	else if (!wait_disk_matters(w))
		d->state = WAIT_DISK_SYNCED;
	else if (!journal_keeps_values(w->server->journal))
		d->state = WAIT_DISK_NEVER;
	else if (!(flags & WAIT_BARRIER) || has_all_replicas(w->cluster))
		*d = (struct wait_disk){WAIT_DISK_SYNCING, commit_demand(w)};
}

bool
wait_disk_is_over(struct worker *w, struct wait_disk *d, unsigned flags, unsigned replicas)
{
	if (d->state == WAIT_DISK_NEW)
		begin(w, d, flags, replicas);
	if (d->state == WAIT_DISK_SYNCING && journal_has_kept(w->server->journal, d->position))
		d->state = WAIT_DISK_SYNCED;
	return d->state >= WAIT_DISK_SYNCED;
}

bool
wait_disk_allows_more(
    struct worker *w, uint64_t waited, uint64_t *saving_at, uint64_t logged, uint64_t end)
{
	if (journal_is_saving(w->server->journal) && !commit_is_synced(w, logged))
		*saving_at = waited;
	if (waited < w->server->settings->failover_wait)
		return true;
	if (waited >= COPY_WAIT_MS)
		return false;
	/* The saver's lock has also held up the copy to the replicas, which needs time to resume. */
	if (waited < *saving_at + replicate_hold_limit(w))
		return true;
	return admission_allows_copy(w->cluster->replicate, end);
}
