/* server/replicate/edits/wire.h: an edit log on a link.
 *
 * The bodies of FRAME_REPLICATE frames with DATA_EDITS form one stream of messages. The id of such
 * a frame is the time at which it was sent. Both nodes number the messages of a link from 1, and
 * an ACK ends with two numbers: the last message that was applied, and the last one received.
 *
 *	message   [flags 8][epoch 8][size 4][record, or nothing]
 *	report    [result 8][message number 8][seqno 8][size 4][key]
 *
 * EPOCH is that of the write. Reports name the records that were not applied. They travel in
 * FRAME_WANT frames with WANT_REPORTS, ahead of the ACK. RESULT is an enum apply_result.
 */
#ifndef SERVER_REPLICATE_EDITS_WIRE_H
#define SERVER_REPLICATE_EDITS_WIRE_H

#include <stddef.h>

enum {
	MESSAGE_MORE = 1,     /* apply it together with the next message */
	MESSAGE_RESYNC = 2,   /* the sender is a replica: as DATA_ANTI_ENTROPY */
	MESSAGE_PACED = 4,    /* it concerns the copy of the class JOB_PACED, not JOB_URGENT */
	MESSAGE_ABANDON = 8,  /* that copy will not be completed */
	MESSAGE_DISCARD = 16, /* the messages that wait for more are void, and so are all copies */
};

/* An empty buffer keeps at most so much memory. */
#define WIRE_BUFFER_KEPT ((size_t)1 << 20)

#endif
