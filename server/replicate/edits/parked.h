/* server/replicate/edits/parked.h: the messages that a replica keeps until their hold (hold.h) ends.
 * Only the session's worker calls these functions. */
#ifndef SERVER_REPLICATE_EDITS_PARKED_H
#define SERVER_REPLICATE_EDITS_PARKED_H

#include "server/replicate/edits/applier.h"
#include "server/replicate/edits/job.h"

/* A zeroed struct is empty. */
struct parked {
	LIST_HEAD(, parked_point) points[HOLD_BUCKETS];
	size_t bytes;
};

/* Keeps a copy of M, and takes over its draft. False if memory is out. */
bool parked_add(struct replica_session *session, struct released *m);

/* Gives the applier the messages that a MESSAGE_RELEASE with FLAGS is for. */
void parked_release(struct replica_session *session, uint64_t flags, uint64_t frame_epoch);

void parked_clear(struct parked *parked);

#endif
