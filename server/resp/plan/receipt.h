/* server/resp/plan/receipt.h: lets a node repeat a client's transaction whose answer a failover has lost.
 *
 * A job that BRPOP has removed on the primary and its replica would be gone if the primary crashed
 * before it answered. So the transaction also stores its replies, in a hidden item: the *receipt*. With a
 * single primary, the replica has the receipt exactly if it has the writes. A transaction that finds its
 * receipt executes nothing and answers from that, so the client's node can send it again.
 *
 *	name    KEY_HIDDEN, the random id of the client's node, its worker, and a slot of that worker
 *	value   [serial 8][the replies, each counted; none if they are too long]
 *
 * A pop may have to outwait a long outage, so its receipt is *lasting*. The client's node frees that
 * memory with an empty transaction when the slot is idle.
 *
 * A watch does not survive a failover. So a repetition that had one and finds no receipt is *aborted*:
 * it skips all commands, and stores their empty replies. So is that of a dismissed client, which is
 * *withdrawn*: it gets what an earlier attempt has taken, but takes nothing new.
 *
 * One transaction at a time uses a slot, and the serial rises. A late repetition therefore finds a higher
 * serial, and is refused. The worker that owns the plan calls all functions.
 */
#ifndef SERVER_RESP_PLAN_RECEIPT_H
#define SERVER_RESP_PLAN_RECEIPT_H

#include <stdbool.h>
#include <stdint.h>
#include <sys/queue.h>

#include "server/core/alarm.h"
#include "server/core/conn.h"

struct resp_call;
struct resp_plan;

#define RECEIPT_SLOTS 4096u /* of a worker; further transactions wait */

/* As for a MULTI. A longer command gets no receipt, because the primary would hold three copies. */
#define RECEIPT_COMMAND_MAX ((size_t)128 << 20)

/* Part of a worker. */
struct receipt_slots {
	struct alarm sweep;    /* the first member */
	struct worker *worker; /* NULL unless SWEEP is set */
	uint64_t serial;
	uint64_t used[RECEIPT_SLOTS / 64];
	uint64_t lasting[RECEIPT_SLOTS / 64]; /* the slot may have such a receipt */
	TAILQ_HEAD(, resp_plan) waiting;      /* for a slot; zeroed at first */
};

/* Part of a plan, whose last command is the receipt's unless the stage is RECEIPT_NONE. */
struct receipt {
	enum { RECEIPT_NONE, RECEIPT_UNREAD, RECEIPT_ASKED, RECEIPT_READ, RECEIPT_WRITTEN } stage;
	unsigned slot;  /* plus 1; 0 except on the client's node */
	uint64_t begun; /* as monotonic_ms */
	bool lasts;     /* on the client's node: every primary so far has made it lasting */
	bool is_repeated, had_watch, is_withdrawn;
	bool waits;
	TAILQ_ENTRY(resp_plan) entry; /* if it WAITS */
};

/* Whether the transactions of the client C get receipts now: another node is the single primary of a
 * durable cluster, and confirms every write. */
bool receipt_is_due(const struct conn *c);

/* Before P starts, with all of its commands: adds a receipt if one is due, and P may be repeated.
 * False if P must wait for a slot: call it again when its client is woken. */
bool receipt_add(struct resp_plan *p);

/* CALL, the last command of P, is that of a receipt. On any node. */
void receipt_declare(struct resp_plan *p, const struct resp_call *call);

/* Passes the slot of P to the plan that has waited longest, or frees it. */
void receipt_release(struct resp_plan *p);

/* In round 0 of P, which has a receipt. False if it is too late for a repetition. */
bool receipt_begin(struct resp_plan *p);

/* On the primary, before and after the client's commands. False if P needs another round first. */
bool receipt_read(struct resp_plan *p);
bool receipt_write(struct resp_plan *p);

/* P is withdrawn and done. If it has found no receipt, it counts as refused. */
void receipt_end_withdrawn(struct resp_plan *p);

/* Whether P, which is done, was aborted. Ask before its first reply is taken. */
bool receipt_shows_abort(struct resp_plan *p);

#endif
