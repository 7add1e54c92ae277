/* server/membership/restart/loaders.h: finds the peers that are still loading their logs (--data-dir).
 *
 * A node opens its client port before it loads, and its peer port afterwards. So a peer is loading
 * if this node has never met it, and can connect to its client port only. The connection stays
 * open, and nothing is sent on it. All functions are for the cluster's thread.
 */
#ifndef SERVER_MEMBERSHIP_RESTART_LOADERS_H
#define SERVER_MEMBERSHIP_RESTART_LOADERS_H

#include <stdbool.h>
#include <stdint.h>
#include <sys/queue.h>

struct membership_thread;

struct loaders {
	LIST_HEAD(, loader) peers;
	uint64_t next; /* when to look again, as monotonic_ms */
	bool awaited;  /* see loaders_tick */
};

/* What to do about a peer that has not even begun to load. The wait for it has no time limit. */
enum loaders_absent { ABSENT_IGNORED, ABSENT_AWAITED_IF_NEEDED, ABSENT_AWAITED };

/* Every 20 ms, in a node that has loaded a log. Returns whether the cluster would lose items if it
 * went on without a peer that is loading. The keeper is then told to wait too. A peer that has not
 * advanced for ten minutes, or longer with a large -m, is not awaited: it may be hung. */
bool loaders_tick(struct membership_thread *t, enum loaders_absent absent);

void loaders_fini(struct loaders *all);

#endif
