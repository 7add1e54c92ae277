/* server/membership/coverage.h: estimates the share of keys that have no reachable primary, as
 * this node sees the cluster. Only the cluster thread calls this. */
#ifndef SERVER_MEMBERSHIP_COVERAGE_H
#define SERVER_MEMBERSHIP_COVERAGE_H

struct membership_thread;

/* The estimate tests this many evenly spaced points of the ring: 32 per node in the largest cluster. */
#define COVERAGE_POINTS 8192u

/* Updates cluster->unserved_points. Call it at each tick. */
void coverage_tick(struct membership_thread *t);

#endif
