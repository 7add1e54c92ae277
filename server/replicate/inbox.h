/* server/replicate/inbox.h: LIST frames of a round of anti-entropy that have arrived and are not compared yet.
 *
 * The node compares them when it has time (pace.h), and asks for what it lacks. So it decides itself how fast items come.
 * The worker's thread alone uses an inbox.
 */
#ifndef SERVER_REPLICATE_INBOX_H
#define SERVER_REPLICATE_INBOX_H

#include <stdbool.h>
#include <stddef.h>
#include <stdint.h>

#include "base/slice.h"
#include "cluster/frame.h"

struct replica_session;

#define INBOX_BYTES ((size_t)256 << 10)

struct inbox {
	struct replica_session *session;
	bool initiator;  /* this node has begun the round */
	bool leaves;     /* some items are left to other nodes: another round is needed */
	bool failed;     /* the link did not take a question or a report: another round is needed */
	unsigned owed;   /* answers that the link has not taken yet */
	size_t at, size; /* of BYTES: what is not compared */
	size_t left;     /* of the frame at AT; 0 = its length comes next */
	char bytes[INBOX_BYTES];
};

/* Takes the body of a LIST frame. Where there is no room, it compares what is there first. False where no node may send
 * such a body. */
bool inbox_take(struct inbox *in, struct slice body);

/* Compares what is there until the time UNTIL on the transport's clock, and sends WANT and GONE frames. The last WANT
 * frame for a LIST frame has the flag WANT_LISTED. It compares some items even if the time is over. */
void inbox_compare(struct inbox *in, uint64_t until);

/* Whether inbox_compare can go on with a list. */
bool inbox_is_due(const struct inbox *in);

static inline bool
inbox_is_empty(const struct inbox *in)
{
	return in->at == in->size && in->owed == 0;
}

#endif
