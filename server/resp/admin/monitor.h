/* server/resp/admin/monitor.h: MONITOR, as the code that runs commands sees it.
 *
 * A command is logged at the node that its client is connected to. The node that runs a script
 * collects the script's commands, and returns them with the reply. So all lines of one client are in
 * one log, in order.
 *
 * The worker that is named, or that owns the connection, calls all functions.
 */
#ifndef SERVER_RESP_ADMIN_MONITOR_H
#define SERVER_RESP_ADMIN_MONITOR_H

#include <stdbool.h>

#include "base/buffer.h"
#include "server/exec/watch.h"
#include "server/resp/call.h"

/* Whether commands have to be logged. */
static inline bool
monitor_is_on(const struct worker *w)
{
	return unlikely(watch_wanted_any(w, WATCHED_BY_MONITOR));
}

/* ---------------------------------------------------------------- monitor.c */

/* C's client, which may not be a monitor, leaves MONITOR. */
void monitor_end(struct conn *c);

/* ---------------------------------------------------------------- monitor_lines.c */

/* Logs CALL, which has run or begun. An EXEC that has begun is left to monitor_note_exec. */
void monitor_note(const struct resp_call *call);

/* CALL is queued in a MULTI, and its EXEC is going to run it in the database DB. */
void monitor_note_queued(const struct resp_call *call, unsigned db);

/* Logs those commands of C if they HAVE_RUN, and otherwise forgets them. */
void monitor_end_queued(struct conn *c, bool have_run);

/* The EXEC of C is over. */
void monitor_note_exec(struct conn *c);

/* Appends a line to LINES for CALL, which a script has issued. Many lines are logged at once. */
void monitor_note_scripted(const struct resp_call *call, struct buffer *lines);

/* Logs LINES from monitor_note_scripted. CLIENT has sent the scripts; NULL if it is not here. */
void monitor_end_scripted(struct worker *w, struct conn *client, struct slice lines);

#endif
