/* server/resp/plan/ahead.h: lets a report that owes effects (server/core/finish.h) run ahead of a
 * client that does not read.
 *
 * The replies then wait in the connection's output, and count in the budget for transactions until
 * the client has read them. If that budget is used up, the report waits for its client after all,
 * and stall.c closes a client that stalls. The worker that owns C calls both functions.
 */
#ifndef SERVER_RESP_PLAN_AHEAD_H
#define SERVER_RESP_PLAN_AHEAD_H

struct conn;

/* protocol_ops.run_ahead. */
void ahead_adjust(struct conn *c);

/* A report of C, which has a session, has taken a step. */
void ahead_after_step(struct conn *c);

#endif
