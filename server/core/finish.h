/* server/core/finish.h: a connection finishes what it has begun, whatever its client does.
 *
 * A connection *owes* effects if stopping now would leave a part of a MULTI block, or a gap in a
 * pipeline. Its report says so (conn_report.owes), or it has requests that later commands have passed.
 *
 *	the client does not read     the report gets room beyond the output limit (protocol_ops.run_ahead)
 *	the server closes it         conn_close takes effect when the report owes nothing more
 *	the socket or output breaks  it goes on without its client, and its output is dropped
 *
 * In the last two cases it begins no further command. The worker that owns it calls all functions.
 */
#ifndef SERVER_CORE_FINISH_H
#define SERVER_CORE_FINISH_H

#include <stdbool.h>

#include "server/core/conn.h"
#include "server/core/report.h"

static inline bool
conn_report_owes(const struct conn *c)
{
	return c->state == CONN_REPORT && c->report->owes != NULL && c->report->owes(c->report);
}

/* W is stopping. Gives its connections with such a report a turn, and returns whether there are any. */
bool worker_hurries_owed(struct worker *w);

/* conn_close without regard to what C owes. */
void conn_abort(struct conn *c, enum conn_reason reason);

/* A driver is about to free C. If the result is true, it only stops watching the socket. It serves
 * C in its turns as before, which leads here again. */
bool conn_outlives_socket(struct conn *c);

/* Closes C through its driver now: its worker ends. */
void conn_cut_off(struct conn *c);

#endif
