/* server/replicate/refill.h: --refill-rate, the limit on what a node sends to peers that catch up.
 *
 * Two things count: the items of a resync, and the part of the backlog that a worker replays to a
 * peer whose resync is due. The resync waits for the replay, so a slow replay never lets a peer
 * pass for caught up. New writes are not limited, and a client that waits for replicas ends the
 * limit on its worker's replay, because its write is queued behind that replay.
 *
 * Times are microseconds of the transport's clock. Only the worker's thread calls the first part.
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

/* Whether the resync on SESSION waits because of refill_defer_unfit. */
bool refill_is_deferred(const struct replica_session *session);

/* ---------------------------------------------------------------- the cluster's thread */

enum refill_fitness {
	REFILL_UNREPORTED,
	REFILL_FIT,    /* the peer would keep this node's items in a failover */
	REFILL_UNFIT,  /* it would drop them */
	REFILL_EXITED, /* its host refuses connections */
};

enum refill_fitness refill_fitness_of(struct replicate *r, uint64_t node_id);

/* While DEFERS, this node resyncs only with fit peers. A resync with an empty primary would delete
 * the items of an unfit replica, which would then pass for current. */
void refill_defer_unfit(struct replicate *r, bool defers);

#endif
