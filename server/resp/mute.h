/* server/resp/mute.h: CLIENT REPLY OFF and SKIP.
 *
 * A muted command is executed and forwarded like any other. Then all that it has added to the output
 * is dropped, and its open reply slots discard what comes later. The worker that owns the connection
 * calls all functions.
 */
#ifndef SERVER_RESP_MUTE_H
#define SERVER_RESP_MUTE_H

#include <stdbool.h>

#include "base/slice.h"

struct command_call;
struct conn;

/* The bits of resp_session.mutes: which commands have no reply. */
enum { RESP_MUTES_ALL = 1, RESP_MUTES_NEXT = 2, RESP_MUTES_THIS = 4 };

/* Returns the result of RUN, for a connection with any of these bits. */
bool resp_run_muted(struct conn *c, const struct command_call *call,
    bool (*run)(struct conn *c, const struct command_call *call));

/* report_step for the report of a muted command. */
bool resp_step_muted(struct conn *c, struct slice *input);

#endif
