/* server/resp/plan/several.h: between the files that run commands with several keys, and transactions.
 * The worker that owns the connection calls all functions. */
#ifndef SERVER_RESP_PLAN_SEVERAL_H
#define SERVER_RESP_PLAN_SEVERAL_H

#include <stdbool.h>
#include <stdint.h>

#include "base/buffer.h"
#include "server/core/report.h"
#include "server/resp/call.h"
#include "server/resp/keys/gathered.h"

/* ---------------------------------------------------------------- several.c */

/* Between these two, the report of C may execute commands as if there was no report. If one begins a
 * report of its own, or closes C, the caller must look at C before it calls the second. */
void report_suspend(struct conn *c);
void report_resume(struct conn *c, struct conn_report *report);

/* Runs CALL, a command of a client, if its keys are this node's and nothing makes it wait or take
 * turns. Otherwise returns false, and has not replied. */
bool run_at_once(const struct resp_call *call);

struct store_claim;

/* The reply of C waits for the blocked clients for which the writes under CLAIM have reserved keys. */
void await_blocked_clients(struct conn *c, const struct store_claim *claim);

/* Runs CALL, a command of a client, as a transaction of its own. */
void run_as_plan(const struct resp_call *call);

/* The same for a read with a long reply. It first waits for room in the budget of txn/budget.h. */
void run_long_read(const struct resp_call *call);

/* Whether the keys of CALL have one point on the ring, so that they always have one primary. */
bool is_one_group(const struct resp_call *call, unsigned db);

/* Whether CALL, in the database DB of a cluster that confirms writes, moves data between keys that are replicated
 * separately. A failover could keep only the removal, unless the addition is confirmed first. */
bool moves_between_groups(const struct resp_call *call, unsigned db);

/* Whether CALL may write keys without a common hash tag: see txn_may_tear. */
bool can_tear(const struct resp_call *call);

/* ---------------------------------------------------------------- exec.c */

/* The dialect after CALL, which has no keys. */
uint16_t dialect_after(const struct resp_call *call, uint16_t dialect);

/* ---------------------------------------------------------------- mget.c */

/* Answers CALL, an MGET, as one GET after the other. */
void mget_one_by_one(const struct resp_call *call);

/* ---------------------------------------------------------------- portions.c */

#define PORTION_KEYS 65536u

/* Runs CALL, a DEL, UNLINK, MSET, EXISTS or TOUCH, as one transaction for every PORTION_KEYS keys. */
void run_in_portions(const struct resp_call *call);

/* ---------------------------------------------------------------- gather.c */

/* Executes a command with TRAIT_GATHERED whose keys are this node's, and locked. */
resp_executor gather_execute;

/* ---------------------------------------------------------------- step.c */

/* protocol_ops.run_step and updates_first. */
void resp_run_step(struct conn *c, struct slice step);
bool resp_updates_first(struct conn *c, struct slice steps);

/* Executes and counts CALL as a step whose keys are locked. */
void step_execute(const struct resp_call *call);

/* Appends a counted step to STEPS that executes COMMAND. */
void step_append_command(struct buffer *steps, uint16_t dialect, struct slice command);

struct txn;

/* Adds a step to PART that executes a command of SIZE bytes. Returns where the caller writes it, or
 * NULL if memory is out. */
char *step_add_command(struct txn *t, unsigned part, uint16_t dialect, size_t size, unsigned op);

/* Adds such a step for CALL, with the dialect of its connection. */
void step_add_call(struct txn *t, unsigned part, const struct resp_call *call);

/* The same, or executes CALL at once (txn_step_at_once). True if its reply has been appended to REPLY.
 * Otherwise CALL must stay until the reply to its step. */
bool step_run_call(
    struct txn *t, unsigned part, const struct resp_call *call, struct buffer *reply);

/* Parses such a STEP for C, which gets its dialect. False unless C's user may have it planned;
 * otherwise resp_call_fini must follow. */
bool step_take_call(struct slice step, struct conn *c, struct stored_call *s);

/* Adds a step that reads ITEM. step_take_item fills it in from the REPLY, into which its value then
 * points. False if REPLY is no item. */
void step_add_read(struct txn *t, unsigned part, const struct resp_item *item, bool with_value);
bool step_take_item(struct slice reply, struct resp_item *item);

/* Adds a step that settles the WRITE_MAY_UPDATE of CALL; and whether its REPLY shows an update. */
void step_add_probe(struct txn *t, unsigned part, const struct resp_call *call);
bool step_shows_update(struct slice reply);

/* Adds a step that applies the change of ITEM. Its reply is OK or an error. A put with an expiry
 * option takes two steps: a SET, and an ITEM_KEEP that lets an overlapping flush remove the key. */
void step_add_change(struct txn *t, unsigned part, const struct resp_item *item);

#endif
