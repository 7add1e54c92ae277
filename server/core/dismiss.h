/* server/core/dismiss.h: ends a client's connection for a reason of the server, and loses no reply.
 *
 * A reply may be the only copy of a job. So a *dismissed* connection begins no further command, but
 * stays for as long as one of its commands may have taken effect:
 *
 *	finishes   a report that owes its reply, or effects (finish.h), runs to its end; others end at once
 *	sends      it waits for replies from other nodes and the disk, and for the client to read
 *	lingers    it has shut down its sending side, and waits for the client to close
 *
 * In the last two stages it drops its input. Closing a socket with unread input would reset the
 * connection, and destroy the replies that the kernel still has. An idle connection closes at once.
 *
 * The worker that owns C calls all functions.
 */
#ifndef SERVER_CORE_DISMISS_H
#define SERVER_CORE_DISMISS_H

#include <stdbool.h>

#include "server/core/conn.h"

/* Not from a handler of C. Harmless if C is dismissed already. */
void conn_dismiss(struct conn *c);

static inline bool
conn_is_dismissed(const struct conn *c)
{
	return c->dismissal != DISMISSAL_NONE;
}

/* Whether C gets no more messages that it has not asked for. */
static inline bool
conn_is_ending(const struct conn *c)
{
	return c->out.broken || c->out.is_dropped || c->state == CONN_CLOSING ||
	    conn_is_dismissed(c);
}

/* The command that C's report belongs to may take effect from now on. That report must end without
 * the client's help, apart from reading. Outside a report this does nothing. */
static inline void
conn_owe_reply(struct conn *c)
{
	c->owes_reply = c->state == CONN_REPORT;
}

/* ---------------------------------------------------------------- for server/core */

/* C is dismissed and closing. Returns what it wants besides output: bits of enum conn_want. */
unsigned dismiss_want(const struct conn *c);

/* Such a connection has a turn. */
void dismiss_resume(struct conn *c);

#endif
