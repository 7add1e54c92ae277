/* server/replicate/group.h: changes that reach a replica together.
 *
 * A transaction, script or sliced command collects its changes in a group while it has its keys
 * locked. A replica applies those of one key, or of one hash tag, all or not at all.
 *
 * One worker makes all calls for a group. It is a group of the journal too, also without a cluster.
 */
#ifndef SERVER_REPLICATE_GROUP_H
#define SERVER_REPLICATE_GROUP_H

#include <stdint.h>

#include "base/buffer.h"
#include "server/journal/group.h"

/* A zeroed group is empty. The fields are replication's own. */
struct replicate_group {
	struct replicate_worker *worker; /* NULL until the first change */
	struct buffer changes;
	struct tombstones *latest; /* once it is full: the offset of each key's last change */
	uint64_t logged;   /* a Bloom filter of the keys whose changes are for an edit log */
	size_t prefaulted; /* bytes of CHANGES for which a log has memory ready */
	uint32_t count;    /* of the changes */
	bool is_mixed;     /* they have several keys */
	uint32_t writer;
	struct journal_group on_disk;
};

/* The thread's changes between these calls belong to GROUP. Pass the result of the first to the
 * second. If they nest, the outer group gets the changes. GROUP may be NULL. */
struct replicate_group *replicate_group_enter(struct replicate_group *group);
void replicate_group_leave(struct replicate_group *outer);

/* Hands the changes to replication, and empties GROUP. Call it before a key is unlocked, and before
 * waiting for replicas. */
void replicate_group_end(struct replicate_group *group);

#endif
