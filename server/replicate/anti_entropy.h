/* server/replicate/anti_entropy.h: rounds in which two nodes compare what both hold, and repair
 * differences by the source rule (cluster/agreement/source.h).
 *
 * A round runs on one link. The node that wants one begins it on the outgoing session of one worker
 * (lacks_begins_rounds). The other node may begin one of its own at the same time, on a link that it
 * has made.
 *
 * A partial round compares only the keys that have changed (partial/partial.h).
 *
 * A background round looks for differences that no event has announced. Both nodes work on it only
 * at ticks, and count what it repairs.
 *
 * All calls are the worker's thread's.
 */
#ifndef SERVER_REPLICATE_ANTI_ENTROPY_H
#define SERVER_REPLICATE_ANTI_ENTROPY_H

#include <stdbool.h>
#include <stdint.h>

#include "cluster/frame.h"
#include "server/replicate/lacks.h"

struct replica_session;

/* Begins a round on SESSION, which is outgoing and up, in place of a background round if there is
 * one. If memory is out it requests another. */
void anti_entropy_begin(struct replica_session *session, bool background);

/* Whether SESSION has a round of that kind. */
bool anti_entropy_runs(const struct replica_session *session, bool background);

/* Whether SESSION has a round without which the peer does not count this node as its replica. */
bool anti_entropy_closes_gap(const struct replica_session *session);

/* A record of the round on SESSION has replaced or added an item with the version SEQNO. */
void anti_entropy_repaired(struct replica_session *session, uint64_t seqno);

/* Continues the round on SESSION until the time UNTIL on the transport's clock, or until the peer must do something
 * first. The round may be over then. */
void anti_entropy_slice(struct replica_session *session, uint64_t until);

/* Whether the round on SESSION has something to do at this moment. */
bool anti_entropy_can_go_on(const struct replica_session *session);

/* A frame of a round has come: a type from FRAME_DIGESTS to FRAME_COMPARED. False where it
 * breaks the protocol. */
bool anti_entropy_receive(struct replica_session *session, const struct frame *frame);

/* The round on SESSION, which has one, is followed by another. */
void anti_entropy_repeat(struct replica_session *session);

/* The worker of SESSION, which has a round, has taken a new placement. If that changes what the two
 * nodes share, the round starts afresh or is followed by another. */
void anti_entropy_take_placement(struct replica_session *session);

/* Whether the round on SESSION began before the last change in what the two nodes share. */
bool anti_entropy_is_outdated(const struct replica_session *session);

/* Gives up the round on SESSION, if there is one. Asks for another where this node began it, or
 * where the peer may take it for complete. */
void anti_entropy_abort(struct replica_session *session);

#endif
