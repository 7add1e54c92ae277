/* server/replicate/edits/mend.h: keeps hash tags whole during a resync in a durable cluster.
 *
 * A resync repairs key by key, and an eligible replica can be promoted at any moment. So after a gap
 * the primary *mends* the replica: each change or copy of a key with a hash tag starts a hold (hold.h).
 * No hold ends until a round has found all differences and their copies are sent. Each tag then goes
 * from its earlier state to the primary's in one group. A replica with a gap confirms nothing anyway.
 *
 * A replica that has refused a group asks for a mend with each round (shortfall.h).
 *
 * After a failover, a second replica can differ from the new primary too. Writes wait for that mend, so it
 * has a time limit. Any mend is given up if the replica has to park too much.
 *
 * Only the session's worker calls these functions.
 */
#ifndef SERVER_REPLICATE_EDITS_MEND_H
#define SERVER_REPLICATE_EDITS_MEND_H

#include "server/replicate/lacks.h"
#include "server/replicate/state.h"

#define MEND_JOBS_MAX    16384u
#define MEND_BYTES_MAX   ((size_t)64 << 20) /* for each log, besides the copies of trees */
#define MEND_FAILOVER_US 500000u
#define MEND_ASK_US      100000u /* between status requests, while that limit runs */

/* Whether the differences between this node and the peer are still to be found. */
bool mend_is_due(const struct replica_session *session);

/* The same, but only a new round of this node can find them. */
bool mend_needs_round(const struct replica_session *session);

/* Whether a mend after a failover is due, and within its time limit. */
bool mend_is_timed(const struct replica_session *session);

/* The peer does not answer, so it would confirm no write even without a mend. That time limit begins
 * again. */
void mend_note_silence(const struct replica_session *session);

/* This primary has a newer version of KEY than the peer has listed. The peer may have compared a
 * leftover with an older list, so it need not ask for KEY, and an edit would not apply there. */
void mend_note_newer(struct replica_session *session, const struct store_key *key);

/* ROUND has made a job for each difference. */
void mend_note_compared(struct replica_session *session, const struct lacks_round *round);

/* Whether only a job may send KEY or its deletion. */
bool mend_covers(const struct replica_session *session, const struct store_key *key);

/* ---------------------------------------------------------------- for the log's worker */

/* Decides whether the next messages belong to a mend, and sets sender.mends. Call it between two
 * groups. */
void mend_update(struct replica_session *session);

/* Starts a hold on POINT if a mend needs one for the key NAME. The log is locked. */
void mend_hold(struct replica_session *session, struct slice name, uint32_t point);

#endif
