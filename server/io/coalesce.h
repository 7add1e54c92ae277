/* server/io/coalesce.h: lets a busy worker send its requests to a peer in fewer packets.
 *
 * A packet between nodes costs both nodes more than the requests in it. While the kernel sends one
 * turn's replies to clients, further requests arrive. So a turn that answers several clients leaves
 * the output of outgoing links to the next turn, which begins without a wait.
 *
 * The worker never sleeps on held output, and a single client is never delayed. Replies to peers
 * use incoming links, and are not held.
 */
#ifndef SERVER_IO_COALESCE_H
#define SERVER_IO_COALESCE_H

#include <stdbool.h>
#include <stdint.h>

#include "server/core/conn.h"

#define COALESCE_CLIENTS 2u /* a turn holds output if it answers at least this many clients */

/* Output is sent as soon as it reaches one of these limits. */
#define COALESCE_TURNS 3u
#define COALESCE_US    250u
#define COALESCE_BYTES ((size_t)32 << 10)

struct coalesce {
	uint64_t (*clock)(void); /* microseconds */
	uint64_t since;          /* when the first of TURNS ended */
	unsigned turns;          /* consecutive turns that hold output, including this one */
};

/* Decides whether the turn that W is about to end holds output. */
void coalesce_decide(struct coalesce *co, const struct worker *w);

/* If true, the driver gives C another turn instead of sending. */
static inline bool
coalesce_holds(const struct coalesce *co, const struct conn *c)
{
	return unlikely(co->turns > 0) && c->linked && c->unthrottled &&
	    outq_bytes(&c->out) < COALESCE_BYTES;
}

#endif
