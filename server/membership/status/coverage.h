/* server/membership/status/coverage.h: estimates the shares of the keys that have no reachable primary, and
 * that have too few complete holders, as this node sees the cluster.
 *
 * A node knows only of itself whether it is incomplete or a learner, so the cluster's share is at
 * least the highest that a node reports.
 */
#ifndef SERVER_MEMBERSHIP_STATUS_COVERAGE_H
#define SERVER_MEMBERSHIP_STATUS_COVERAGE_H

#include <stdbool.h>

struct cluster_worker;
struct membership_thread;
struct stats_sink;

/* Updates the estimates. The cluster thread calls it at each tick. */
void coverage_tick(struct membership_thread *t);

/* Reports them, with the awaited nodes. For the worker of CW, as is the next function. */
void coverage_tell(struct stats_sink *sink, const struct cluster_worker *cw);

/* Whether this node has yet to copy some of its ranges. */
bool coverage_is_learner(const struct cluster_worker *cw);

/* Whether that includes a write that it could not store. */
bool coverage_lacks_writes(const struct cluster_worker *cw);

#endif
