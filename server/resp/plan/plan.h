/* server/resp/plan/plan.h: commands with keys, run as one transaction (server/txn/txn.h).
 *
 * A *plan* turns Redis commands into *steps* for the primaries of their keys, and joins the
 * replies. It sends the steps in *rounds* while the keys stay locked, and needs another round
 * whenever a step depends on an earlier reply. For example, a client of node A uses the key x of
 * node B and y of node C. MSET x 1 y 2 takes one round, with MSET x 1 for B and MSET y 2 for C.
 * RENAME x y takes three: it reads the items, puts y on C, and deletes x on B. A script needs a
 * round for each command that it issues, so if it is known to use only keys of B, A sends the whole
 * plan there. A's transaction is then a *guest* with one round. B is its *host*: it builds the same
 * plan, runs the rounds locally, and returns the replies. Convoys and plans with a receipt travel
 * in the same way. A command is planned as one of:
 *
 *	whole      all keys of the command have one primary, which executes it as it is
 *	split      MGET, MSET, DEL, UNLINK, EXISTS, TOUCH, _lookup: the same command for each key
 *	gathered   other commands (keys/gathered.h): a round each to read, to put, and to delete
 *	program    program.h: a round for each command that it issues
 *
 * The worker that owns the connection calls all functions.
 */
#ifndef SERVER_RESP_PLAN_PLAN_H
#define SERVER_RESP_PLAN_PLAN_H

#include <stdbool.h>

#include "base/buffer.h"
#include "server/core/report.h"
#include "server/resp/call.h"
#include "server/txn/txn.h"

/* A command with more keys is split even at one primary, so that other clients get their turns. */
#define PLAN_WHOLE_MAX 4096u

/* The same for the command OP. The executor of _lookup takes only one key. */
static inline uint32_t
plan_whole_max(unsigned op)
{
	return op == OP_RESP_LOOKUP ? 1 : PLAN_WHOLE_MAX;
}

/* The keys of one plan. They are routed in one turn, and locked in one. */
#define PLAN_KEYS_MAX 250000u

struct resp_plan;

/* NULL if memory is out. */
struct resp_plan *resp_plan_new(struct conn *c);

/* A plan of just CALL, which is not in a MULTI. NULL if memory is out. */
struct resp_plan *resp_plan_of(const struct resp_call *call);

/* Takes NULL too. A plan that has begun to execute goes on by itself. */
void resp_plan_free(struct resp_plan **plan);

/* For what has to be set before the start. */
struct txn *resp_plan_txn(struct resp_plan *p);

/* Copies CALL, which has keys or is a program. It will run with DIALECT. */
void resp_plan_add(struct resp_plan *p, const struct resp_call *call, uint16_t dialect);

/* Starts P as soon as its connection may, and returns whether it is over. Call it from the
 * connection's report, which is woken when there is news. */
bool resp_plan_run(struct resp_plan *p);

/* Whether P, which may be NULL, can have had an effect. */
bool resp_plan_has_begun(const struct resp_plan *p);

/* Whether P, which is over, has failed or has found a watched key changed; and the reply for that.
 * IS_PORTION: P has only some of the command's writes. */
bool resp_plan_has_failed(const struct resp_plan *p);
void resp_plan_reply_failure(struct resp_plan *p, bool is_portion);

/* The reply to a transaction that has failed because of WHY, and may have written. */
void resp_reply_interrupted(struct conn *c, const struct outcome *why);

/* Replies to the next command of P, which has not failed. Returns false if the connection's output
 * has become full in the middle: the next call goes on. */
bool resp_plan_reply_next(struct resp_plan *p);

/* Takes the next reply instead, which is not that of an MGET. It is valid until the next call. */
struct slice resp_plan_short_reply(struct resp_plan *p);

/* For a report: runs P, and replies to its next command or with its failure. */
enum report_result resp_plan_report(struct resp_plan *p);

/* Before the start: the commands of P are programs that need not be atomic together. P is tried
 * once unless it gets a receipt, and skips the rest of them if it should release its keys. */
void resp_plan_make_convoy(struct resp_plan *p);

/* Whether the next command of such a P, which is over, has had no effect and has no reply. Call
 * it once for each command, before resp_plan_report. */
bool resp_plan_has_skipped(struct resp_plan *p);

/* Before the start: P repeats a skipped command, which has already counted as a request. */
void resp_plan_mark_counted(struct resp_plan *p);

/* protocol_ops.host. */
struct txn *resp_plan_host(struct conn *c, struct slice steps);

/* A plan of CALL within the rounds of T, which has locked its keys. NULL if memory is out. */
struct resp_plan *resp_plan_within(struct txn *t, const struct resp_call *call);

/* Plans the next round of such a plan and returns false, or appends its reply to REPLY. */
bool resp_plan_advance(struct resp_plan *p, struct buffer *reply);

#endif
