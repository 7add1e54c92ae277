/* server/membership/status/peer_view.h: what strict readiness (strict.h) must know of the peers.
 *
 * Worker 0 asks them for their lines of `stats cluster`, but only while the cluster thread wants a
 * view. A peer of an earlier release, or without strict readiness, lacks some of the lines.
 */
#ifndef SERVER_MEMBERSHIP_STATUS_PEER_VIEW_H
#define SERVER_MEMBERSHIP_STATUS_PEER_VIEW_H

#include "base/lock.h"
#include "server/forward/call_round.h"

/* A summary of the peers that have answered. It is all zeros before the first round. */
struct peer_view {
	uint64_t epoch; /* this node's, when it asked */
	unsigned answers;
	bool has_all_primaries;
	bool has_healthy; /* one is ready, and not only as a last resort */
	bool has_serving; /* one is ready, and no longer held back */
	bool has_fitting; /* one reports that its options fit the ring, placement and replicas */

	/* The highest value of any peer. The last three leave out peers of a higher weight. */
	uint64_t databases, used_databases;
	uint64_t memory_limit, unevictable_bytes, machine_memory;
};

struct peer_viewer {
	/* Only worker 0 uses these. */
	struct call_round calls; /* the first member */
	uint64_t epoch, due;

	bool is_wanted; /* atomic */
	struct lock lock;
	struct peer_view view; /* under LOCK */
};

void peer_viewer_init(struct peer_viewer *v);
void peer_viewer_fini(struct peer_viewer *v);

/* For worker 0: at each tick, and before it ends. */
void peer_viewer_tick(struct peer_viewer *v, struct worker *w);
void peer_viewer_stop(struct peer_viewer *v);

/* Returns the latest view. Any thread. */
struct peer_view peer_viewer_read(struct peer_viewer *v);

#endif
