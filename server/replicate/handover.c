/* server/replicate/handover.c: see handover.h. */
#include "server/replicate/handover.h"

#include <endian.h>
#include <string.h>

#include "base/atomics.h"
#include "server/core/worker.h"
#include "server/link/cluster.h"
#include "server/link/link.h"
#include "server/replicate/lacks.h"
#include "server/replicate/state.h"

/* In the epoch of an announcement: a link to the primary has broken since. */
#define BROKEN (UINT64_C(1) << 63)

static void
record(struct handover *h, uint64_t epoch, uint64_t digest)
{
	store_relaxed(&h->digest, digest);
	store_release(&h->epoch, epoch);
}

static bool
is_for(const struct handover *h, const struct topology *t)
{
	return (load_acquire(&h->epoch) & ~BROKEN) == topology_epoch(t) &&
	    load_relaxed(&h->digest) == topology_digest(t);
}

/* ---------------------------------------------------------------- the primary */

void
handover_complete(struct cluster *cl, const struct topology *next)
{
	record(&cl->replicate->handover, topology_epoch(next), topology_digest(next));
}

void
handover_announce(struct worker *w, const struct topology *next)
{
	const struct cluster_worker *cw = w->cluster;
	const uint64_t digest = htole64(topology_digest(next));

	if (w->id != 0 || !is_for(&cw->cluster->replicate->handover, next))
		return;
	for (unsigned i = 0; i < topology_count(cw->topology); i++) {
		struct link *l = link_to(w, i);

		if (l != NULL && !topology_node(cw->topology, i)->eligible)
			(void)link_write(l, FRAME_PING, FRAME_HANDOVER, 0,
			    slice_of((const char *)&digest, sizeof(digest)));
	}
}

bool
handover_was_planned(
    const struct cluster *cl, const struct topology *from, const struct topology *to)
{
	return topology_epoch(from) + 1 == topology_epoch(to) &&
	    is_for(&cl->replicate->handover, to);
}

/* ---------------------------------------------------------------- the heir */

bool
handover_receive(struct replica_session *session, const struct frame *frame)
{
	uint64_t digest;

	if (frame->body.len != sizeof(digest))
		return false;
	memcpy(&digest, frame->body.ptr, sizeof(digest));
	if (frame->epoch == session->worker->placement.epoch)
		record(&session->peer->handover, frame->epoch + 1, le64toh(digest));
	return true;
}

bool
handover_excuses_break(struct replica_session *session)
{
	const uint64_t next = session->worker->placement.epoch + 1;
	uint64_t found = next;

	(void)__atomic_compare_exchange_n(&session->peer->handover.epoch, &found, next | BROKEN,
	    false, __ATOMIC_RELAXED, __ATOMIC_RELAXED);
	return (found & ~BROKEN) == next;
}

void
handover_conclude(struct cluster *cl, uint64_t node_id, const struct topology *t)
{
	struct replicate_peer *peer = replicate_peer_get(cl->replicate, node_id);
	unsigned self;

	if (peer == NULL ||
	    (is_for(&peer->handover, t) && topology_find_id(t, cl->node_id, &self) &&
		topology_node(t, self)->eligible))
		return;
	if ((load_relaxed(&peer->handover.epoch) & ~BROKEN) == topology_epoch(t) &&
	    (__atomic_exchange_n(&peer->handover.epoch, 0, __ATOMIC_RELAXED) & BROKEN))
		lacks_doubt_changes(peer, "the link broke during a handover");
}
