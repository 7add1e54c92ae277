/* server/replicate/edits/wire.h: an edit log on a link.
 *
 * The bodies of FRAME_REPLICATE frames with DATA_EDITS form one stream of messages. The id of such
 * a frame is the time at which it was sent. Both nodes number the messages of a link from 1, and
 * an ACK ends with two numbers: the last message that was applied, and the last one received.
 *
 *	message   [flags 8][epoch 8][size 4][record, or nothing]
 *	          [MESSAGE_SHORT, perhaps with MESSAGE_MORE 1][epoch 4][record]
 *	          [MESSAGE_BRIEF, perhaps with MESSAGE_MORE 1][size 1][epoch and record, see brief.h]
 *	report    [result 8][message number 8][seqno 8][size 4][key]
 *
 * The short and brief forms are for peers with FRAME_VERSION_0_4. A record begins with its size.
 * EPOCH is that of the write. Reports name the records that were not applied. They travel in
 * FRAME_WANT frames with WANT_REPORTS, ahead of the ACK. RESULT is an enum apply_result.
 */
#ifndef SERVER_REPLICATE_EDITS_WIRE_H
#define SERVER_REPLICATE_EDITS_WIRE_H

#include <stddef.h>
#include <stdint.h>

enum {
	MESSAGE_MORE = 1,      /* apply it together with the next message */
	MESSAGE_RESYNC = 2,    /* the sender is a replica: as DATA_ANTI_ENTROPY */
	MESSAGE_PACED = 4,     /* it concerns the copy of the class JOB_PACED, not JOB_URGENT */
	MESSAGE_ABANDON = 8,   /* that copy will not be completed */
	MESSAGE_DISCARD = 16,  /* the messages that wait or are parked are void, and all copies */
	MESSAGE_BULK = 32,     /* as MESSAGE_PACED, for JOB_BULK */
	MESSAGE_PARK = 64,     /* acknowledge it, but apply it only when its point is released */
	MESSAGE_RELEASE = 128, /* apply the parked messages of its point together */
	MESSAGE_DRAFT = 256,   /* the edit is only for the copies that are under way */
	MESSAGE_VOID = 512,    /* with MESSAGE_RELEASE: refuse the parked messages instead */
};

/* No message of the long form has both of these flags in its first byte. */
#define MESSAGE_SHORT      (MESSAGE_PACED | MESSAGE_BULK)
#define MESSAGE_SHORT_HEAD 5u
#define MESSAGE_BRIEF      (MESSAGE_SHORT | MESSAGE_RESYNC)
#define MESSAGE_BRIEF_HEAD 2u

/* With MESSAGE_PARK and MESSAGE_RELEASE, the upper half of the flags is a point of the ring. */
static inline uint64_t
message_for(unsigned flag, uint32_t point)
{
	return (uint64_t)point << 32 | flag;
}

static inline uint32_t
message_point(uint64_t flags)
{
	return (uint32_t)(flags >> 32);
}

/* An empty buffer keeps at most so much memory. */
#define WIRE_BUFFER_KEPT ((size_t)1 << 20)

#endif
