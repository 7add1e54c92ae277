/* server/resp/convoy/write_convoy.h: lets pipelined writes that need a plan share one sync.
 *
 * With --sync=always or --sync-replicas, a write needs a plan if it has several keys, is a program,
 * or gets a receipt (plan/receipt.h). A connection runs one plan at a time, and a plan ends only
 * when its writes are confirmed, so a pipeline would wait for one sync per command. A
 * *write convoy* puts the first write, its *leader*, and the commands after it, its *followers*,
 * into the same plan. For example, a client of node A in a durable cluster pipelines
 * RPUSH {q}jobs j1, INCR {q}count and RPUSH {q}jobs j2, and node B is the primary of {q}. A sends
 * all three in one message, and B runs them and syncs once. Each *member* of the convoy is a single
 * command, a whole MULTI *block*, or an *attempt*: a blocking command such as BLPOP, run without
 * waiting. The members are not atomic together, and B may skip the last ones. A follower stays in
 * the client's input until it has its reply, so a skipped follower is simply the next command; a
 * skipped leader runs again without a convoy. PING, ECHO, SELECT and PUBLISH stay out of the plan,
 * and run when their replies are due.
 *
 * The worker that owns the connection calls all functions.
 */
#ifndef SERVER_RESP_CONVOY_WRITE_CONVOY_H
#define SERVER_RESP_CONVOY_WRITE_CONVOY_H

#include <stdbool.h>

#include "server/resp/call.h"

struct resp_plan;

/* Makes CALL, a command with one key, the leader of a convoy. False if it needs no receipt. */
bool write_convoy_run(const struct resp_call *call);

/* Makes CALL, which needs a plan, the leader of a convoy. False if it can have no followers. */
bool write_convoy_lead(const struct resp_call *call);

/* The same for CALL, which has RESP_BLOCKING. Also false if it does not ask to wait. */
bool write_convoy_attempt(const struct resp_call *call);

/* C has just executed MULTI, and has further input. May begin a convoy that the block leads. If the
 * convoy finds no followers, it ends, and leaves the block in the input. */
void write_convoy_lead_block(struct conn *c);

/* Call this before each step of a report of C. A convoy takes its followers off INPUT. */
void write_convoy_lend_input(struct conn *c, struct slice *input);

/* On the primary: whether the next member of P, a write convoy or a script convoy, may run. If not,
 * the member has got an error as its reply, or is skipped. */
bool write_convoy_admit(struct resp_plan *p);

#endif
