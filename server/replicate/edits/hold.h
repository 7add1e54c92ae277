/* server/replicate/edits/hold.h: keeps a peer's state of a hash tag, or of one key, while a value
 * that is not in the log is copied.
 *
 * A notice starts a *hold* on its point of the ring. The peer parks the messages of that point
 * (parked.h), and acknowledges them like any others, so the rest of the log continues. When all
 * copies of the hold are sent, the peer applies those messages as one group.
 *
 * Each key that changes under a hold has a job, so waits for that key continue. If the link breaks,
 * the peer forgets what it has parked, and these jobs send their keys whole.
 *
 * Only the log's worker calls these functions.
 */
#ifndef SERVER_REPLICATE_EDITS_HOLD_H
#define SERVER_REPLICATE_EDITS_HOLD_H

#include "server/replicate/state.h"

/* Starts the holds for the notices in the group at POSITION of the log, which is locked. */
void holds_begin(struct replica_session *session, uint64_t position);

/* RECORD, of a write in EPOCH, falls under HOLD. Returns whether the peer has to park it. If not,
 * a copy will include the change. The log is locked. */
bool hold_take(struct replica_session *session, struct hold *hold, const struct record *record,
    uint64_t epoch);

/* The hold of JOB will end without its copy. Makes the peer drop the older item then, or keep the
 * earlier state of the whole hash tag if this node has failed over. The log is locked. */
void hold_omit(struct replica_session *session, struct job *job);

/* The worker has a new placement. In a durable cluster, the peer must apply nothing of a hold whose
 * point has had another primary, because that primary's state has undone the parked writes. */
void holds_take_placement(struct replica_session *session);

/* Ends the holds that are complete, or have grown too large. Call it between two groups. */
void holds_release(struct replica_session *session);

#endif
