/* server/replicate/wait.h: commands that are answered when their changes are on replicas: `wait`,
 * and meta writes with Psync.
 *
 * A connection that waits is in the middle of a report (server/core/report.h), so it takes no
 * further command. Where other nodes have executed its writes, its worker asks them to wait as
 * well: FRAME_WAIT covers all changes that came over the worker's link.
 *
 * All calls are those of the thread of the worker that the connection or the link belongs to.
 */
#ifndef SERVER_REPLICATE_WAIT_H
#define SERVER_REPLICATE_WAIT_H

#include <stdbool.h>
#include <stdint.h>

#include "base/slice.h"
#include "cluster/frame.h"
#include "proto/command.h"

struct conn;
struct link;
struct topology;
struct waiter;
struct worker;

/* The changes that C's worker makes from now on are C's. Called before C's
 * commands are executed, which C notes. */
void replicate_track_conn(struct conn *c);

/* The same for the requests from the incoming link L, which is up, when one is executed late. */
void replicate_track_link(struct link *l);

/* A write of C was not executed, and its client is not told. Fails the next wait of that client. */
void replicate_fail_conn(struct conn *c);

/* Replies with the number of replicas that have all writes of C, as soon as that is REPLICAS or
 * MILLISECONDS have passed. */
void replicate_exec_wait(
    struct conn *c, struct reply_to to, unsigned replicas, uint64_t milliseconds);

/* The same for a report of C that writes its own reply, and calls write_tracking_settle. FLAGS are
 * those of wait_disk.h. Returns NULL if memory is out. */
struct waiter *wait_new(struct conn *c, unsigned flags, unsigned replicas, uint64_t milliseconds);
void wait_free(struct waiter **waiter);

/* False: C will be woken. *IS_SYNCED is the result of WAIT_SYNCED. */
bool wait_poll(struct waiter *waiter, unsigned *replicas, bool *is_synced);

/* A write lacks a replica: asks for re-replication without waiting for --replace-after. */
void replicate_want_replica(struct worker *w);

/* A write has waited for its replicas for MILLISECONDS: calls the above if that is long. */
void replicate_note_waiting(struct worker *w, uint64_t milliseconds);

/* How many milliseconds a reply is held for replicas. It is less than a peer waits for it. */
uint64_t replicate_hold_limit(const struct worker *w);

/* ---------------------------------------------------------------- Psync
 *
 *	replicate_hold_begin(c, need, &hold);
 *	... execute one command ...
 *	replicate_hold_end(c, to, &hold);
 */

/* Where C's output was before the command. */
struct replicate_hold {
	unsigned need;
	char *block, *at;
	uint64_t position; /* of the worker's backlog */
};

/* Holds back the answer to the command until NEED replicas have its change. Where they do not in
 * time, the answer is an error. The command's answer is short (PROTO_SHORT_REPLY_MAX). */
void replicate_hold_begin(struct conn *c, unsigned need, struct replicate_hold *hold);
void replicate_hold_end(struct conn *c, struct reply_to to, const struct replicate_hold *hold);

/* The inner connection V has executed a command for the node at the other end of L. True
 * where its answer is held back: then it will be sent as the reply to ID, and V is free
 * for the next command. */
bool replicate_hold_take_over(struct link *l, uint64_t id, struct conn *v);

/* ---------------------------------------------------------------- links */

/* A FRAME_WAIT has come from the other end of L. False where it breaks the protocol. */
bool replicate_on_wait(struct link *l, const struct frame *frame);

/* ---------------------------------------------------------------- for attach.c */

/* L is down: frees the waiters of its other end. */
void wait_link_down(struct link *l);

/* W's topology has replaced FROM, and its placement is about to follow. Fails the waits for keys
 * that have another primary now (serve_waits), unless they were handed over (handover.h). */
void wait_on_topology(struct worker *w, const struct topology *from);

/* Answers those of W's waiters that are done or late. Called when a peer has acknowledged
 * something, and every 20 ms. */
void wait_check_all(struct worker *w);

#endif
