/* server/resp/plan/receipt.h: lets a node repeat a transaction whose reply a failover has lost.
 *
 * Suppose that a client of node A sends RPOP jobs in a durable cluster. The primary B removes a
 * job, replicates that to node C, and crashes before it replies. An error would lose the job, and
 * so would a second RPOP. So the transaction also stores its replies in a hidden item, the
 * *receipt*. The receipt has the same point on the ring as the keys, so C has the receipt if and
 * only if it has the writes. A, the receipt's *owner*, sends the transaction again to the new
 * primary C. If C finds the receipt, it executes nothing and returns the stored job; otherwise it
 * runs the RPOP. A transaction with several points gets no receipt, but a convoy gets one for each
 * member (receipt_recovery.c). Receipts are freed by a sweep (receipt_sweep.c), and expire in case
 * their owner never answers it. A pop may have to outwait a long outage, so its receipt is
 * *lasting*: it expires after a day instead of a minute.
 *
 * Two kinds of repetition only look for their receipt, and skip all commands if it is missing. A
 * transaction with WATCH is then *aborted*, because a watch does not survive a failover. That of a
 * dismissed client (server/core/dismiss.h) is *withdrawn*, so that it takes no new job.
 *
 * Unless noted, the worker that owns the plan calls these functions.
 */
#ifndef SERVER_RESP_PLAN_RECEIPT_H
#define SERVER_RESP_PLAN_RECEIPT_H

#include <stdbool.h>
#include <stdint.h>
#include <sys/queue.h>

#include "server/core/conn.h"

struct link;
struct receipts;
struct resp_call;
struct resp_plan;
struct store_key;
struct survey_topic;

/* As for a MULTI. A longer command gets no receipt, because the primary would hold three copies. */
#define RECEIPT_COMMAND_MAX ((size_t)128 << 20)

/* Part of a plan, whose last COUNT commands are those of its receipts. */
struct receipt {
	unsigned count;
	enum { RECEIPT_UNREAD, RECEIPT_ASKED, RECEIPT_READ, RECEIPT_WRITTEN } stage;
	bool is_repeated;
	bool is_aborted_if_missing; /* a repetition that finds no receipt executes nothing */

	/* Only on the client's node. */
	bool is_withdrawn;
	unsigned slot;                /* plus 1, or 0 */
	uint64_t begun;               /* as monotonic_ms */
	bool lasts;                   /* every primary so far has made the receipt lasting */
	bool waits;                   /* for a slot */
	TAILQ_ENTRY(resp_plan) entry; /* if it WAITS */
	struct recovery *recovery;    /* NULL unless its members are being repeated */
};

/* ---------------------------------------------------------------- receipt.c */

/* Whether the writes of the client C get receipts now if another node is their primary: the cluster
 * is durable, and confirms every write. The second function also asks for the primary of KEY. */
bool receipts_are_on(const struct conn *c);
bool receipt_is_due(const struct conn *c, const struct store_key *key);

/* Before P starts, with all of its commands: adds the receipts that are due, if P may be repeated.
 * False if P must wait for a slot: call it again when its client is woken. */
bool receipt_add(struct resp_plan *p);

/* CALL, the last command of P so far, is that of a receipt. On any node. */
void receipt_declare(struct resp_plan *p, const struct resp_call *call);

/* Call this in round 0 of P, which has a receipt. False if P is a repetition that must not run. */
bool receipt_begin(struct resp_plan *p);

/* On the primary, before and after the client's commands. False if P needs another round first. */
bool receipt_read(struct resp_plan *p);
bool receipt_write(struct resp_plan *p);

/* P is withdrawn and done. If it has found no receipt, it counts as refused. */
void receipt_end_withdrawn(struct resp_plan *p);

/* Whether P, which is done, was aborted. Ask before its first reply is taken. */
bool receipt_shows_abort(struct resp_plan *p);

/* ---------------------------------------------------------------- receipt_recovery.c */

/* The transaction of P, which has several receipts, is over. False if P keeps that result. Otherwise
 * call receipt_recovery_run whenever the client is woken, until it returns that P has its replies. */
bool receipt_recovery_begin(struct resp_plan *p);
bool receipt_recovery_run(struct resp_plan *p);

/* Ends the recovery of P, whether or not it is complete. */
void receipt_recovery_end(struct resp_plan *p);

/* ---------------------------------------------------------------- receipt_slots.c */

/* P will not be sent again. Passes its slot to the plan that has waited longest, or frees it. */
void receipt_release(struct resp_plan *p);

/* resp_server.receipts. NULL if memory is out. No worker runs during these calls. */
struct receipts *receipts_new(unsigned workers);
void receipts_free(struct receipts **all);

/* ---------------------------------------------------------------- receipt_sweep.c */

extern const struct survey_topic receipts_topic, receipts_end_topic;

/* L has come up. A node of an older release should get no receipts with its keys. */
void receipts_link_up(struct link *l);

/* The functions of struct protocol_ops with these names. */
void receipts_woken(struct worker *w);
void receipts_worker_stops(struct worker *w);
void receipts_worker_fini(struct worker *w);

#endif
