/* server/replicate/stream.h: from a backlog to DATA frames (FRAME_REPLICATE) for one peer.
 *
 *	body of a DATA frame:  [time 8][record][record]...          records: see record.h
 *
 * TIME is when the first change in it was made, in microseconds of the sender's transport; 0 = not
 * known. The peer returns it with its ACK. The id of the frame is the position in the backlog up to
 * which the peer then has all that is for it.
 */
#ifndef SERVER_REPLICATE_STREAM_H
#define SERVER_REPLICATE_STREAM_H

#include <stdbool.h>
#include <stdint.h>

#include "base/slice.h"
#include "server/replicate/backlog.h"
#include "server/replicate/long_value.h"
#include "server/replicate/record.h"
#include "slab/store.h"

struct replica_session;

#define DATA_HEAD 8u /* bytes before the first record */

/* The flag of a DATA frame that belongs to a round of anti-entropy. The peer
 * does not acknowledge it. */
enum { DATA_ANTI_ENTROPY = 1 };

/* The flag of a frame whose body is a part of an edit log instead: see edits/wire.h. */
enum { DATA_EDITS = 2 };

/* The flag of a frame for which nobody waits, from a busy worker. Its ACK may be left to a later
 * frame or to the next tick. Releases before 0.4.0 ignore it. */
enum { DATA_UNHURRIED = 4 };

/* The flag of a frame that ends with notes (notes.h); from FRAME_VERSION_0_4 on. */
enum { DATA_NOTES = 8 };

/* How far one peer has a backlog. These are positions: entries before SENT were looked at, and
 * those before FRAMED were in frames; between the two no entry is for this peer. */
struct stream {
	uint64_t sent, framed, acked;
	struct long_value value;
	bool awaits_flash; /* it has stopped at an entry whose value is being read */
};

/* Sends the entries of B behind S->sent, until there are none or the link takes nothing more, or UNTIL is over on the
 * transport's clock; one frame is sent in any case. With ANTI_ENTROPY all of them are for the peer, and count as
 * acknowledged at once; otherwise those go out of which this node is the primary and the peer a replica. The worker's
 * thread, with the session up. */
void stream_send(struct replica_session *session, struct stream *s, const struct backlog *b,
    bool anti_entropy, uint64_t until);

/* Whether the link of SESSION, which is up, takes more of a stream at this moment. The worker's thread. */
bool stream_has_room(const struct replica_session *session);

/* The same for S, which may wait for the flash disk too. A read that ends wakes the worker. */
bool stream_can_send(const struct replica_session *session, const struct stream *s);

/* The peer acknowledges the stream of SESSION up to POSITION, but could not store one of the items.
 * Marks the sets of POOLS since its last acknowledgement as refused, or with ALL every write. */
void stream_mark_refused(
    struct replica_session *session, uint64_t position, uint64_t pools, bool all);

/* Unpins the long value that is under way. Its entry is sent again from the beginning. */
void stream_unpin(struct replica_session *session, struct stream *s);

/* The same, and sends everything behind the position acknowledged again. */
void stream_rewind(struct replica_session *session, struct stream *s);

/* Has the peer acknowledge the unhurried frames of SESSION at once, also those of the edit log. */
void stream_ask_for_ack(struct replica_session *session);

#endif
