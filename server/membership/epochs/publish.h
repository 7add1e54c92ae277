/* server/membership/epochs/publish.h: how a change of the topology reaches the workers, and when what it has replaced is
 * freed.
 *
 *	the cluster's thread                               each worker, when a turn begins
 *
 *	publish_topology  stale, then topology -release->  publish_take     topology, then stale
 *	                                                     ... links, forwarding and replication turn to it ...
 *	publish_reap      frees the replaced   <-release-  publish_taken    nothing of older ones is in use
 *	                  frees cl->stale      <-release-  publish_cleaned  nothing of the store is stale
 *
 * The cluster's thread publishes the next topology only when all workers have taken the present one, so a worker
 * never skips one, and reads cl->stale while nobody changes it. That a worker has passed a quiescent point of the
 * store would not be enough to free a topology: it does so within a turn as well, when the store waits for readers.
 */
#ifndef SERVER_MEMBERSHIP_EPOCHS_PUBLISH_H
#define SERVER_MEMBERSHIP_EPOCHS_PUBLISH_H

#include <stdbool.h>

struct cluster;
struct cluster_worker;
struct topology;

/* ---------------------------------------------------------------- the cluster's thread */

/* Makes T the topology of the cluster, after it has waited for workers that have not taken the present one. T is the
 * cluster's from then on. False, with T freed, where T is not newer, or of another cluster or kind of ring, or memory
 * is out. */
bool publish_topology(struct cluster *cl, struct topology *t);

/* Frees what no worker uses any more of earlier topologies. False while a worker has not taken the present one. */
bool publish_reap(struct cluster *cl);

/* Whether the store may have stale items of keys that this node holds now. Walks over all rings. */
bool publish_may_hold_stale(const struct cluster *cl);

/* Whether all workers have taken the present topology, so that they read no older one. */
bool publish_is_taken(const struct cluster *cl);

/* Sets which versions the store of this node gives, so that no two nodes of T give the same. The owner of the process
 * calls this, too, before the thread runs. */
void publish_version_stride(struct cluster *cl, const struct topology *t);

/* ---------------------------------------------------------------- the worker */

/* Whether there is a topology that CW has not taken. */
bool publish_is_due(const struct cluster_worker *cw);

/* Takes the present topology, and the stale ownership that goes with it. */
void publish_take(struct cluster_worker *cw);

/* Tells the cluster's thread that CW, with all rooms that have a part in it, uses no topology but the present one. */
void publish_taken(struct cluster_worker *cw);

/* Tells the cluster's thread that CW reads cl->stale no more: a walk over the store has removed all that was stale. */
void publish_cleaned(struct cluster_worker *cw);

#endif
