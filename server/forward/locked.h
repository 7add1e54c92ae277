/* server/forward/locked.h: requests of other nodes that have met a key lock or a hold.
 *
 * Such a request waits beside its link, with a claim in the queues of its keys
 * (server/command/await.h), and the link goes on. Later requests for these keys find them locked
 * and queue behind it, so each key still sees a client's commands in order.
 *
 * A client's writes of different keys keep their order too. If the node has holders, each write
 * that waits is in the link's *line*, the queue of a key that does not exist. A write with
 * FORWARD_FLAG_FOLLOWS also waits until it is first there. Its claim has recalled the holds on its own
 * key by then.
 *
 * The worker that owns the link calls all functions.
 */
#ifndef SERVER_FORWARD_LOCKED_H
#define SERVER_FORWARD_LOCKED_H

#include <stdint.h>

#include "server/link/link.h"

/* Copies FRAME, a request from L, and passes it to HANDLER again once the N keys with HASHES are
 * free. If too many requests wait, refuses it and returns false. */
bool locked_defer(struct link *l, const struct frame *frame, link_handler *handler,
    const uint64_t *hashes, unsigned n, bool only_reads);

/* The request that has just got its key has begun a report on V, the inner connection of L. It takes V
 * away from L, and keeps the key until the report has ended. */
void locked_take_over(struct link *l, struct conn *v);

/* V, the inner connection of L, has executed FRAME. If the reply waits for blocked clients
 * (await_served), takes V away from L and returns true. Also true if FRAME is a refused set whose key
 * has holds: it is executed again when they are gone. */
bool locked_hold_reply(struct link *l, const struct frame *frame, struct conn *v);

/* The same for a transaction, whose reply waits for the blocked clients of N keys, by their SHADOWS
 * (slab/locks/keylock.h). */
bool locked_hold_reply_for(
    struct link *l, const struct frame *frame, struct conn *v, const uint64_t *shadows, unsigned n);

/* How often a peer hears that its request still waits. Its --peer-timeout may be shorter than W's. */
uint64_t locked_heartbeat_ms(const struct worker *w);

/* Sends heartbeats for the requests that wait or run in slices, every locked_heartbeat_ms. A
 * heartbeat is an empty piece of the reply, and renews the request's deadline. */
void locked_tick(struct worker *w);

/* Drops the requests of the incoming link L, which has closed. One that has begun is finished. */
void locked_link_closed(struct link *l);

/* Whether a write waits that FRAME, a COMMAND, must not pass (order_token). That write may still be
 * refused or lost, so FRAME has to be deferred, and then also queues for a key of each such write. */
bool locked_precedes(struct link *l, const struct frame *frame);

#endif
