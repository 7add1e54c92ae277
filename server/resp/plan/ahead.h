/* server/resp/plan/ahead.h: lets a block or a convoy run ahead of a client that does not read.
 *
 * A report normally pauses while its client's output is full, but some commands only run when their
 * replies are due. For example, in MULTI, SET x 1, LRANGE big 0 -1, PUBLISH news x, EXEC on node A,
 * the PUBLISH runs after the long reply to LRANGE. A client that stopped reading would leave x set
 * and the message unsent. So while a report owes such effects (server/core/finish.h), its output
 * may exceed the limit. These replies count in the budget for transactions until the client has
 * read them. If the budget is used up, the report waits after all, and stall.c closes a stalled
 * client.
 *
 * The worker that owns C calls both functions.
 */
#ifndef SERVER_RESP_PLAN_AHEAD_H
#define SERVER_RESP_PLAN_AHEAD_H

struct conn;

/* protocol_ops.run_ahead. */
void ahead_adjust(struct conn *c);

/* A report of C, which has a session, has taken a step. */
void ahead_after_step(struct conn *c);

#endif
