/* server/resp/blocking.h: commands that wait for a key, such as BLPOP and XREAD.
 *
 * The executor of a row with RESP_BLOCKING never waits. It replies with a null if it finds nothing,
 * and inside MULTI or a script that is the reply. Otherwise this module drops the null, waits until
 * a key's primary reports that there is something to take, and executes the command again.
 * blocking/README.md has the design.
 *
 * The worker that owns the connection calls all functions, unless noted.
 */
#ifndef SERVER_RESP_BLOCKING_H
#define SERVER_RESP_BLOCKING_H

#include <stdbool.h>

#include "server/resp/call.h"

/* resp_session.blocked. */
enum blocked_state { BLOCKED_NOT, BLOCKED_WAITS, BLOCKED_GETS_NULL, BLOCKED_GETS_ERROR };

/* Takes over CALL, a client's authorized command with RESP_BLOCKING. False if its arguments do not
 * ask to wait: the caller then runs it like any other. */
bool blocking_run(const struct resp_call *call);

/* Ends the wait of C, and returns whether it was waiting. Any worker, with C's conns_lock. */
bool blocking_interrupt(struct conn *c, bool with_error);

/* The wake_test of server/txn/wake/wake.h. */
bool blocking_is_ready(struct worker *w, const struct store_key *key, struct slice condition);

#endif
