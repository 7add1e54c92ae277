/* server/forward/shared_read.h: identical reads of different clients share one forwarded request.
 *
 * A read joins an earlier one, the leader, if it would write the same frame on the same link and
 * the kernel has not taken the leader's frame yet. So the primary reads the item after all of the
 * reads have arrived here, and the reply is not stale for any of them. On a sidecar the users must
 * be equal too; a node has authorized each read already.
 *
 * A follower is FORWARD_ASKED without a pending call. Whatever happens to the leader's call happens
 * to each follower, which then ends or is retried on its own. If the leader is withdrawn, the first
 * follower inherits the call. A reply of several frames is paced by the leader's client, so the
 * followers ask again.
 *
 * Frames are compared only after sampling has found a repeat. The worker that owns the connections
 * calls all functions.
 */
#ifndef SERVER_FORWARD_SHARED_READ_H
#define SERVER_FORWARD_SHARED_READ_H

#include <stdbool.h>
#include <stdint.h>

struct forward;
struct frame;
struct link;
struct shared_read;

#define SHARED_PLACES  64u
#define SHARED_SAMPLES 8u

/* One worker's state; zero at first. The arrays are indexed by the hash of a frame. */
struct shared_reads {
	int32_t skip;     /* reads until the next call of shared_read_joins */
	uint32_t engaged; /* reads that are compared before sampling resumes */
	uint64_t samples[SHARED_SAMPLES];
	struct shared_read *open[SHARED_PLACES];

	/* Reads whose reply was too large to be shared, at the tick SEEN. */
	struct shared_large {
		uint64_t hash;
		uint32_t seen;
	} large[SHARED_PLACES];
};

/* F, a read, is about to send FRAME on L. Returns true if F has become a follower, and sends
 * nothing. Otherwise F may have become a leader; the body of FRAME must live as long as F. */
bool shared_read_joins(struct forward *f, struct link *l, const struct frame *frame);

/* F, which has forward.shared, is being withdrawn. */
void shared_read_leave(struct forward *f);

#endif
