/* server/membership/changes/zone.h: --zone, for nodes that learn their zone only when they start.
 *
 * If the topology has another zone for this node, the node asks for a job that changes it, as
 * `ringctl nodes set` does. It waits for other jobs, and asks until the voters have accepted its
 * own. It never asks again, so an operator can cancel the job or choose another zone.
 *
 * Only the cluster thread calls this. */
#ifndef SERVER_MEMBERSHIP_CHANGES_ZONE_H
#define SERVER_MEMBERSHIP_CHANGES_ZONE_H

#include <stdbool.h>
#include <stdint.h>

struct membership_thread;

struct zone_request {
	uint64_t next; /* when to look again, as monotonic_ms */
	bool logged, accepted;
};

void zone_tick(struct membership_thread *t);

#endif
