/* server/membership/status/activity.h: `stats activity`, the hot keys, latency, miss reasons, slow log and
 * pools of all nodes. The dashboard shows them. The worker that owns the connection calls all
 * functions. */
#ifndef SERVER_MEMBERSHIP_STATUS_ACTIVITY_H
#define SERVER_MEMBERSHIP_STATUS_ACTIVITY_H

struct conn;
struct stats_cursor;

/* Begins `stats activity`: see struct stats_group. When all nodes have answered or timed out, it
 * reports "<index>:name" for each node, then "<index>:<group>:<statistic>" for each group that the
 * node has sent. C's worker has a cluster. */
struct stats_cursor *membership_activity(struct conn *c);

#endif
