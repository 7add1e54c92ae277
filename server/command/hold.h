/* server/command/hold.h: --sync=always on a standalone server: replies that wait for the disk.
 *
 *	struct hold *h = hold_begin(c);
 *	... execute ...
 *	hold_end(h, to, 1, true);
 *
 * The reply is written as usual, behind an open slot at which sending stops (server/core/outq.h).
 * The connection keeps executing commands, so a pipeline shares its syncs. The slot is closed when
 * the log is synced (server/core/commit.h). If that takes HOLD_SECONDS, an error replaces the
 * reply, except that of a guarded pop (delivery.h). The write is not undone.
 *
 * The worker that owns the connection calls all functions. In a cluster, server/forward/sync.h
 * does this job, together with the wait for replicas.
 */
#ifndef SERVER_COMMAND_HOLD_H
#define SERVER_COMMAND_HOLD_H

#include <stdbool.h>

#include "proto/command.h"
#include "server/command/outcome.h"

/* Less than the HTTP thread waits for a worker, so that a REST client gets the reason. */
#define HOLD_SECONDS 5u

struct conn;
struct hold;
struct worker;

/* Holds back what C outputs from now on. NULL if memory is out: C is broken then, and sends
 * nothing more. */
struct hold *hold_begin(struct conn *c);

/* COUNT commands like TO have been executed since hold_begin returned H, which may be NULL. WHOLE
 * is false if more keys of the command follow. H must not be used any more. */
void hold_end(struct hold *h, struct reply_to to, unsigned count, bool whole);

/* For a caller that writes its reply only after the wait. Zeroed, it does not wait. */
struct write_waiter {
	/* Called once, now or later, with OUTCOME_OK or the reason for the failure. */
	void (*done)(struct write_waiter *waiter, enum outcome_kind result);

	bool pops; /* it waits for a pop: see delivery.h */

	/* Set while it waits, by hold_wait or sync_wait. */
	void (*cancel)(struct write_waiter *waiter);
	void *hold;
};

/* DONE will not be called. */
static inline void
write_waiter_cancel(struct write_waiter *waiter)
{
	if (waiter->hold != NULL)
		waiter->cancel(waiter);
}

/* Has WAITER wait until all writes so far are synced. It is cancelled if C is freed. */
void hold_wait(struct conn *c, struct write_waiter *waiter);

/* Releases the replies of W that are synced, and fails those that are overdue. */
void holds_check(struct worker *w);

/* Frees the holds of C, a connection of a standalone server that is about to be freed. */
void holds_drop(struct conn *c);

#endif
