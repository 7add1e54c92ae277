/* server/replicate/wait_disk.h: a node's own part in a wait for disks: WAITAOF, and large durable writes.
 *
 * A cache's ACKs say nothing of disks, and write tracking forgets what replicas have in memory. So
 * replicas are confirmed by a barrier: after the replication, every node with keys syncs its journal.
 *
 * The worker's thread calls these functions.
 */
#ifndef SERVER_REPLICATE_WAIT_DISK_H
#define SERVER_REPLICATE_WAIT_DISK_H

#include <stdbool.h>
#include <stdint.h>

struct worker;

/* The flags of a FRAME_WAIT. Releases up to 0.3.0 ignore them, and never report a sync. */
enum wait_flag {
	WAIT_SYNCED = 1, /* the primaries sync; in a durable cluster, all eligible holders too */
	WAIT_BARRIER =
	    2, /* with it: the node syncs once it has all its replicas of other nodes' keys */
	WAIT_EVERYWHERE = 4, /* not sent: all nodes with keys are asked */
	WAIT_COLLECTS = 8,   /* since FRAME_VERSION_0_5, and alone: see wait_failback.h */
};

/* Zeroed at first. */
struct wait_disk {
	enum { WAIT_DISK_NEW, WAIT_DISK_SYNCING, WAIT_DISK_SYNCED, WAIT_DISK_NEVER } state;
	uint64_t position;
};

/* Advances D, and returns whether its state is final. A barrier is for REPLICAS replicas. */
bool wait_disk_is_over(struct worker *w, struct wait_disk *d, unsigned flags, unsigned replicas);

/* Whether W's server can have writes of clients: it is neither a sidecar nor a witness. */
bool wait_disk_matters(const struct worker *w);

/* How many eligible replicas each key has, at the least. */
unsigned wait_disk_replicas(const struct worker *w);

/* Whether a durable write that has WAITED so many milliseconds gets more time, because a replica may
 * fail over, or a large value is on its way to the disks. *SAVING_AT is 0 at first, and keeps the last
 * WAITED at which the saver was busy. LOGGED is the write's commit_position, and END its position in
 * the backlog. */
bool wait_disk_allows_more(
    struct worker *w, uint64_t waited, uint64_t *saving_at, uint64_t logged, uint64_t end);

#endif
