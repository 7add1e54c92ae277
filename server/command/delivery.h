/* server/command/delivery.h: no timeout takes a job.
 *
 * A *pop* is a request whose reply has what it removes, so an error in place of that reply loses
 * data. With --durable or a Redis profile, pops are *guarded*:
 *
 *	before it runs   the gate admits it only if it can be confirmed at present (gate.h)
 *	afterwards       its reply waits without a time limit (hold.h, server/forward/sync.h)
 *	if that is lost  it is sent again if it has a receipt (server/resp/plan/receipt.h), or counted
 *
 * The worker that owns the connection calls these functions, except delivery_log.
 */
#ifndef SERVER_COMMAND_DELIVERY_H
#define SERVER_COMMAND_DELIVERY_H

#include <stdbool.h>
#include <stdint.h>

#include "base/slice.h"

struct conn;
struct worker;

/* Whether OP, of any protocol, is a pop. Every script that may write is one. */
bool delivery_is_pop(unsigned op);

bool delivery_is_guarded(const struct worker *w);

/* Whether REPLY, the beginning of a pop's reply, is a string or has elements. */
bool delivery_has_data(struct slice reply);

/* Whether the client of C has left while it waited for a reply since BEGUN, in latency ticks. */
bool delivery_is_given_up(const struct conn *c, uint64_t begun);

enum delivery_failure {
	DELIVERY_CLOSED, /* the client has left, or this server stops */
	DELIVERY_LINK,   /* the link to the client's node has closed */
	DELIVERY_FAILED, /* the client gets an error */
	DELIVERY_FAILURES
};

/* Counts a pop that has run, or may have, and whose reply is dropped. Only if pops are guarded. */
void delivery_fail(struct worker *w, enum delivery_failure why);

/* Logs what was counted since the last call. Any thread. */
void delivery_log(void);

#endif
