/* server/membership/upgrade/goals.h: keeps a job from a goal that needs release 0.6.0 everywhere.
 *
 * An older member or sidecar cannot read pins (cluster/pins.h) or kept databases, and would
 * not finish its transactions before a switch (release.h). So a node that knows of one does not pass
 * such a request on to the voters, and delays the switch of a job that has begun.
 *
 * For the cluster thread.
 */
#ifndef SERVER_MEMBERSHIP_UPGRADE_GOALS_H
#define SERVER_MEMBERSHIP_UPGRADE_GOALS_H

#include <stdbool.h>

struct membership_thread;
struct topology;

/* Whether the cluster can get from its topology to GOAL. */
bool goal_is_possible(const struct membership_thread *t, const struct topology *goal);

/* Whether the running job must not take its next step. */
bool goal_stops_job(const struct membership_thread *t);

#endif
