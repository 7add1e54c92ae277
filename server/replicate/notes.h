/* server/replicate/notes.h: tells replicas which changes belong in the region log (server/region/log/).
 *
 * A record has a key's present state, and can overtake the record of an earlier change. So a *note* does
 * not belong to one record. The primary has a table of the latest logged changes, and every record of such
 * a key travels with a note until the peer has acknowledged that change. No record arrives before its note.
 *
 *	body of a frame with DATA_NOTES:  [the usual body, or nothing][note][note]...[bytes of the notes 4]
 *	note:                             [time 8][length of the key 1][key]
 *
 * Little endian. The lowest bit of TIME is set if only the expiry has changed. A note may repeat, its time
 * may be a little late, and under a long lag it may name a key whose last change was not logged.
 *
 * A resync has no note for a key that is gone. So from FRAME_VERSION_0_6 on, it has one without a key,
 * whose TIME is the sender's clock.
 */
#ifndef SERVER_REPLICATE_NOTES_H
#define SERVER_REPLICATE_NOTES_H

#include "cluster/frame.h"
#include "slab/store.h"

struct replica_session;
struct replicate;
struct replicate_worker;

/* ---------------------------------------------------------------- for the region log */

/* Takes a change of KEY at TIME, or at an unknown time if that is 0. A worker calls it, without a lock. */
typedef void notes_taker(void *context, const struct store_key *key, uint64_t time, bool is_touch);

/* Raises this node's clock to a peer's TIME, which may be 0, and returns the present time. */
typedef uint64_t notes_clock(void *context, uint64_t time);

/* Begins and ends the notes for the keys of shared pools. Any thread, one at a time. TAKE, CLOCK and
 * CONTEXT must not change. False if memory is out. */
bool notes_start(struct replicate *r, notes_taker *take, notes_clock *clock, void *context);
void notes_stop(struct replicate *r);

/* KEY has a logged change at TIME. The calling worker has locked its stripe, and replicates the key in
 * this turn or in its open group. */
void notes_enter(struct replicate *r, const struct store_key *key, uint64_t time, bool is_touch);

/* Learns which changes W's peers have acknowledged. Call it often, with a time that is before all of W's later changes. */
void notes_tick(struct replicate_worker *w, uint64_t now);

/* Counts the events after which this node may lack notes of the primary NODE_ID, or lose its items.
 * 0 means this node. *IS_CURRENT is false until a resync has followed the last one. Any thread. */
uint64_t notes_breaks(struct replicate *r, uint64_t node_id, bool *is_current);

/* The clock has jumped. Any thread. */
void notes_forget(struct replicate *r);

/* ---------------------------------------------------------------- for the worker of a session */

#define NOTES_END 4u /* the bytes after the last note */

/* A record of KEY is on its way to the peer. With RELAYS this node may not be the key's primary. Any lock may be held. */
void notes_name(struct replica_session *session, struct slice key, bool relays);

/* Writes the notes for the named keys and for RECORDS behind those, if they fit before LIMIT. Returns the
 * end. Notes that do not fit wait for notes_send. */
char *notes_attach(
    struct replica_session *session, char *records, char *end, const char *limit, bool relays);

/* Sends the notes for the named keys in frames of their own. False if some are left. No lock may be held. */
bool notes_send(struct replica_session *session);

/* Sends this node's clock, if the peer needs it. False if the link does not take it. */
bool notes_send_clock(struct replica_session *session);

/* Takes the notes off FRAME, which has DATA_NOTES. False if they break the protocol. */
bool notes_receive(struct replica_session *session, struct frame *frame);

/* A resync has removed KEY, perhaps for a delete whose note this node will never get. */
void notes_take_removal(struct replicate *r, const struct store_key *key);

#endif
