/* server/replicate/session.h: sessions with peers, and the short frames that any file
 * sends on them. See struct replica_session in state.h for what a session is. All calls
 * are the worker's thread's. */
#ifndef SERVER_REPLICATE_SESSION_H
#define SERVER_REPLICATE_SESSION_H

#include <stdbool.h>
#include <stdint.h>

#include "base/slice.h"
#include "server/replicate/state.h"

/* Ends what is under way in SESSION: the round of anti-entropy, values that arrive in pieces, the
 * stream's long value. */
void replica_session_abort(struct replica_session *session);

/* Frees SESSION after replica_session_abort, with the lock held. Its figures are
 * added to the peer's. */
void replica_session_free(struct replica_session *session);

/* Sends an ACK where DATA frames were applied since the last one. */
void replica_session_send_ack(struct replica_session *session);

/* FRAME is applied. Its ACK is due in this turn, or at the next tick. */
void replica_session_owe_ack(struct replica_session *session, const struct frame *frame);

/* At each tick: repeats the last ACK if lacks_is_fit or the reserve has changed since. */
void replica_session_report_fit(struct replica_session *session);

/* Requests a resync if FRAME was sent under a topology that differs for the two nodes. */
void replica_session_check_epoch(struct replica_session *session, const struct frame *frame);

/* Sends a frame with the LEN bytes at BODY. False if the link is down or full. */
bool replica_session_send(struct replica_session *session, enum frame_type type, uint8_t flags,
    uint64_t id, const void *body, size_t len);

/* Tells the peer that KEY was deleted: no item of it with a sequence number up to SEQNO may stay.
 * False where the link is down or takes nothing more. */
bool replica_session_send_gone(
    struct replica_session *session, struct slice key, uint64_t seqno, uint8_t flags);

/* A flag of GONE frames: the sender knows of no deletion, it only does not take the item from this
 * node. So the receiver must not tell others that this version was deleted. */
enum { GONE_UNTRUSTED = 1 };

/* With GONE_UNTRUSTED: the item is lost (custody.h). Releases up to 0.3.0 ignore this flag. */
enum { GONE_LOST = 2 };

/* Asks the peer for the items of KEYS, each behind its length in one byte. FLAGS say why; without WANT_ALONE the
 * question is a part of the round of anti-entropy. False where the link is down or takes nothing more. */
enum {
	WANT_ALONE = 1,     /* the key's set is missing, whether there is a round or not */
	WANT_LISTED = 2,    /* this answers a LIST frame, and nothing more follows for it */
	WANT_REPORTS = 4,   /* the body has reports instead of keys: see edits/wire.h */
	WANT_CREDIT = 8,    /* see credit.h; from FRAME_VERSION_0_5 on */
	WANT_NO_REPLAY = 16 /* in a grant: this process has never resynced with the peer */
};
bool replica_session_send_want(struct replica_session *session, struct slice keys, uint8_t flags);

/* The backlog has overwritten entries that the peer of SESSION, which is outgoing, has not got. The
 * stream continues with the oldest entry, after the peer has been told of the gap. */
void replica_session_skip_overwritten(struct replica_session *session);

/* This node has received or applied more of a write of BYTES. The lag behind a large write is not
 * held against a durable replica (freshness.c). */
void replica_session_note_progress(struct replica_session *session, size_t bytes);

#endif
