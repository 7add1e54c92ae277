/* server/resp/plan/write_convoy.h: gives forwarded writes with one key a receipt (receipt.h).
 *
 * A receipt requires a plan, and a connection runs one plan at a time. So that a pipeline still
 * shares a sync, the commands behind the write join its plan as *followers*. They are independent,
 * like the scripts of a convoy: the primary admits each on its own, and may skip the last ones.
 * A follower stays in the input until it has its reply, so a skipped one simply runs next.
 * PING, ECHO and SELECT stay out of the plan, and run when their replies are due.
 *
 * The worker that owns the connection calls all functions.
 */
#ifndef SERVER_RESP_PLAN_WRITE_CONVOY_H
#define SERVER_RESP_PLAN_WRITE_CONVOY_H

#include <stdbool.h>

#include "server/resp/call.h"

struct resp_plan;

/* Runs CALL, which needs no locks, as the report of its connection. False if it needs no receipt. */
bool write_convoy_run(const struct resp_call *call);

/* Before each step of any report of C, which may take commands off INPUT. */
void write_convoy_lend_input(struct conn *c, struct slice *input);

/* On the primary: whether the next command of P may run. If not, it has its reply or is skipped. */
bool write_convoy_admit(struct resp_plan *p);

#endif
