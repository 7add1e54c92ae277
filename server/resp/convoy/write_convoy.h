/* server/resp/convoy/write_convoy.h: lets pipelined writes that need a plan share their sync.
 *
 * Several keys, a program or a receipt (receipt.h) require a plan. A connection runs one plan at a time,
 * and that ends only when its writes are confirmed. So the commands behind such a write join its plan
 * as *followers*. The *members* are independent, like the scripts of a convoy: the primary admits each
 * on its own, and may skip the last ones. A member is one of these:
 *
 *	a command
 *	a block      MULTI, its commands and EXEC. It is admitted, refused or skipped whole
 *	an attempt   a blocking command. If it finds nothing, it counts as skipped
 *
 * A follower stays in the input until it has its reply, so a skipped one simply runs next. A skipped
 * first member runs without a convoy.
 * Blocks for several primaries need a plan for each: see convoy_lanes.c.
 * PING, ECHO, SELECT and PUBLISH stay out of the plan, and run when their replies are due.
 *
 * The worker that owns the connection calls all functions.
 */
#ifndef SERVER_RESP_CONVOY_WRITE_CONVOY_H
#define SERVER_RESP_CONVOY_WRITE_CONVOY_H

#include <stdbool.h>

#include "server/resp/call.h"

struct resp_plan;

/* Runs CALL, which needs no locks, as the report of its connection. False if it needs no receipt. */
bool write_convoy_run(const struct resp_call *call);

/* Runs CALL, which needs a plan, in the same way. False if it can have no followers. */
bool write_convoy_lead(const struct resp_call *call);

/* The same for CALL, which has RESP_BLOCKING. Also false if it does not ask to wait. */
bool write_convoy_attempt(const struct resp_call *call);

/* C has just executed MULTI, and has further input. May begin a report, which leaves the block in the
 * input unless it has followers. */
void write_convoy_lead_block(struct conn *c);

/* Before each step of any report of C, which may take commands off INPUT. */
void write_convoy_lend_input(struct conn *c, struct slice *input);

/* On the primary: whether the next member of P, a convoy of either kind, may run.
 * If not, it has its reply or is skipped. */
bool write_convoy_admit(struct resp_plan *p);

#endif
