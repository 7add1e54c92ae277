/* server/replicate/edits/receiver.h: applies a peer's edit log (wire.h). Only the session's worker
 * calls these functions. */
#ifndef SERVER_REPLICATE_EDITS_RECEIVER_H
#define SERVER_REPLICATE_EDITS_RECEIVER_H

#include "base/buffer.h"
#include "cluster/frame.h"
#include "server/replicate/apply.h"
#include "server/replicate/edits/applier.h"
#include "server/replicate/edits/job.h"
#include "server/replicate/edits/parked.h"

struct structure;

struct edit_receiver {
	struct buffer in;           /* an incomplete message */
	STAILQ_HEAD(, queued) held; /* messages that wait for the end of their group */
	size_t held_bytes;
	bool holds_move, may_park_move; /* there is a RECORD_MOVE in HELD; perhaps in PARKED */
	uint64_t messages, applied;     /* APPLIED counts those in the applier too */
	uint64_t fence;                 /* of takeover_enter, for the present frame */
	struct structure *drafts[JOB_CLASSES]; /* their version is in stamp.seqno */
	uint64_t drafts_began[JOB_CLASSES];    /* by the transport's clock */
	struct buffer reports;                 /* not sent yet */
	struct parked parked;
	struct applier applier;
};

/* Takes a frame with DATA_EDITS. False if it breaks the protocol, or memory is out. */
bool edit_receiver_take(struct replica_session *session, const struct frame *frame);

/* Notes for the peer that RECORD, of the message NUMBER, was not applied. */
void edit_receiver_add_report(struct edit_receiver *e, enum apply_result result, uint64_t number,
    const struct record *record);

/* Notes that a large write is getting on, if one is being received or applied. */
void edit_receiver_note_progress(struct replica_session *session);

/* Sends the reports. False if the link has not taken all: the ACK must wait then. */
bool edit_receiver_report(struct replica_session *session);

void edit_receiver_fini(struct edit_receiver *e);

#endif
