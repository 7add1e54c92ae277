/* server/replicate/wait_failback.h: keeps a node's failover from failing the waits of later clients.
 *
 * A node that was failed over confirms none of its earlier writes, and all clients behind a link
 * are one writer. If the link outlives the failover, the next wait over it would fail, whoever sends
 * it and however late. So before a worker forwards to that node again, it collects the loss with a
 * FRAME_WAIT that has WAIT_COLLECTS. The node forgets the loss, and the worker fails the next wait
 * of just those clients that have written over the link. The reply is one byte: 0 if nothing is lost.
 *
 * The worker that owns the link calls both functions.
 */
#ifndef SERVER_REPLICATE_WAIT_FAILBACK_H
#define SERVER_REPLICATE_WAIT_FAILBACK_H

#include <stdbool.h>
#include <stdint.h>

struct conn;
struct link;
struct topology;
struct worker;

/* W's topology has replaced FROM, and W has forwarded nothing since. Asks the nodes that are back. */
void wait_failback_ask(struct worker *w, const struct topology *from);

/* Answers the request ID from L, which is WRITER. False if the link takes no frame. */
bool wait_failback_answer(struct link *l, uint64_t id, uint32_t writer);

/* A wait of the client C, which is WRITER, has confirmed nothing. Moves into C what a failover may
 * have lost of its writes, here or at another node, so that this one wait reports all of it. */
void wait_failback_gather(struct conn *c, uint32_t writer);

#endif
