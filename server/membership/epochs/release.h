/* server/membership/epochs/release.h: keys that the next topology takes from this node are released first: no change is lost between two
 * owners.
 *
 *	the cluster's thread                          each worker, when a turn begins
 *
 *	release_keys   cluster->next  -release->      release_take   changes of these keys wait from now on
 *	                              <-release-                     worker->next
 *	               the others have all changes
 *	publish_topology                              the changes that wait go to the next owner
 *
 * A worker first lets the transactions end that hold locks (txn_drain, blocker.h). It gives out no cached
 * copies while it has released keys (read_limit_allows), and the earlier ones are invalidated.
 *
 * Reads go on: nobody changes the keys meanwhile. Where keepers vote they end as well when voters may count on the release. It takes some milliseconds, and RELEASE_MS where another node is slow to take
 * the last changes. A node that is dead releases nothing, and nobody waits for it.
 *
 * Before a switch (topology_is_switch), every node releases, and the primary is the last. Each node first finishes the transactions
 * of its own clients, and holds new ones back (txn_drain_own). So no guard or receipt of the old ring is in use afterwards.
 *
 * The next owner may hear of the topology first. It takes it when the owners before have told that they have it, which they do as
 * soon as that is so. If it has made the topology itself, it sends it to them first. Where nodes exchange keys, each would wait for
 * the other: they take it at once.
 */
#ifndef SERVER_MEMBERSHIP_EPOCHS_RELEASE_H
#define SERVER_MEMBERSHIP_EPOCHS_RELEASE_H

#include <stdbool.h>
#include <stdint.h>

#include "server/grant/grant.h"

struct cluster;
struct membership_thread;
struct topology;
struct worker;

/* Invalidates all cached copies of this node's keys, and blocks until no holder serves one: for a
 * round trip, or at most one read lease. The caller ends the barrier. The cluster's thread. */
struct grant_barrier release_copies(struct cluster *cl);

/* Releases the keys that T, which is about to be published, takes from this node. The cluster's thread. */
void release_keys(struct cluster *cl, const struct topology *t);

enum release_result {
	RELEASE_BEGUN,
	RELEASE_LATER, /* a node that gets keys lacks more than the last changes, or those that another region needs */
	RELEASE_REFUSED, /* because of a transaction (blocker.h); an earlier release is undone too */
};

/* Whether a node that gets keys by T lacks too many writes for a release to begin. */
bool release_lags(struct cluster *cl, const struct topology *t);

/* The same as release_keys where T is to be voted on: the keys stay released until another topology is published. T must live until all workers have
 * taken that, unless the release has not begun. */
enum release_result release_for(struct cluster *cl, const struct topology *t);

/* Has workers answer no reads of these keys either: from now on others may have them. */
void release_give(struct cluster *cl, const struct topology *t);

/* Has workers serve again what was released by release_for. */
void release_undo(struct cluster *cl);

/* The same as release_keys where others have voted for T without this node, and answer for the keys already: returns when no worker changes them any more. */
void release_late(struct cluster *cl, const struct topology *t);

/* Whether all nodes that get keys by T have all changes that were made before SINCE, as monotonic_us: the time of release_for. */
bool release_is_done(struct cluster *cl, const struct topology *t, uint64_t since);

/* Whether T gives this node keys that a node which lives has still to release. The cluster's thread. */
bool release_is_awaited(const struct membership_thread *thread, const struct topology *t);

/* Has W release them, or send the topology that takes them from others, where that is due. */
void release_take(struct worker *w);

#endif
