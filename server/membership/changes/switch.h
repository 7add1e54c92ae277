/* server/membership/changes/switch.h: a node's checks for `ringctl placement sharded`.
 *
 * The voters take the steps (cluster/agreement/job.h), and release.h has the handover. A member or
 * sidecar before release 0.6.0 would not finish its transactions first, and may be unable to read
 * the next topology. So a node that knows of one does not pass the request on, and delays the job.
 *
 * For the cluster thread.
 */
#ifndef SERVER_MEMBERSHIP_CHANGES_SWITCH_H
#define SERVER_MEMBERSHIP_CHANGES_SWITCH_H

#include <stdbool.h>

struct membership_thread;
struct topology;

/* Whether the cluster can get from its ring to that of GOAL. */
bool switch_allows(const struct membership_thread *t, const struct topology *goal);

/* Whether the running job must not take its next step. */
bool switch_stops_job(const struct membership_thread *t);

#endif
