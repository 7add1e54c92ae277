/* server/replicate/edits/move.h: decides whether a rename reaches a replica without a copy.
 *
 * A RECORD_MOVE is followed by the deletion of its source, in the same group. If the sender has a
 * reason to think that the peer lacks the source, it treats the record as a notice (hold.h).
 *
 * Only the replica knows for certain, so it checks a group before it applies any of it. If a source
 * is missing, the replica *halts*: it reports APPLY_NO_SOURCE, and ignores that group and all later
 * messages. The sender then goes back to the acknowledged position, as after a broken link, and
 * continues behind a MESSAGE_DISCARD. This time it sends a copy.
 *
 * Only the session's worker calls these functions.
 */
#ifndef SERVER_REPLICATE_EDITS_MOVE_H
#define SERVER_REPLICATE_EDITS_MOVE_H

#include "server/replicate/state.h"

/* At the primary: whether MOVE, in the group that the sender is about to take, counts as a notice.
 * The log is locked. */
bool move_needs_copy(const struct replica_session *session, const struct record *move);

/* At the primary: the peer has halted at the move with SEQNO. Call it before the sender goes back. */
void move_note_halt(struct replica_session *session, uint64_t seqno);

/* At the replica: returns a move that would not find its source in the group that begins with FIRST,
 * or NULL. All earlier messages are applied. */
const struct released *move_find_sourceless(
    struct replica_session *session, const struct queued *first);

/* At the replica: MOVE has failed in spite of that check, for lack of memory. Returns whether NEXT
 * would now delete confirmed data. */
bool move_would_lose_source(
    struct replica_session *session, const struct record *move, const struct record *next);

#endif
