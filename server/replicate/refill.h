/* server/replicate/refill.h: --refill-rate, the limit on what a node sends to peers that catch up.
 *
 * Two things count: the items of a resync, and the part of the backlog that a worker replays to a
 * peer whose resync is due. The resync waits for the replay, so a slow replay never lets a peer
 * pass for caught up. New writes are not limited, and a client that waits for replicas ends the
 * limit on its worker's replay, because its write is queued behind that replay.
 *
 * Times are microseconds of the transport's clock. Only the worker's thread calls these.
 */
#ifndef SERVER_REPLICATE_REFILL_H
#define SERVER_REPLICATE_REFILL_H

#include <stdbool.h>
#include <stddef.h>
#include <stdint.h>

struct replica_session;
struct replicate;

/* BYTES were sent at NOW. */
void refill_count(struct replicate *r, size_t bytes, uint64_t now);

/* Returns how long to wait from NOW before sending more; 0 = not at all. */
uint64_t refill_rest(const struct replicate *r, uint64_t now);

/* Decides whether the outgoing SESSION replays at the limited rate, and sets SESSION->replays. */
void refill_update(struct replica_session *session);

/* Sends the next slice of SESSION's replay, if the rate allows it at NOW. */
void refill_replay(struct replica_session *session, uint64_t now);

/* Whether the resync on SESSION must wait for the replay of any worker, or is deferred. */
bool refill_holds_round(const struct replica_session *session);

#endif
