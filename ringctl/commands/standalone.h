/* ringctl/commands/standalone.h: `status` and `ready` for a server that is not part of a cluster. */
#ifndef RINGCTL_COMMANDS_STANDALONE_H
#define RINGCTL_COMMANDS_STANDALONE_H

#include "ringctl/ringctl.h"

/* Return the result of the command for the first server in O that answers. */
json_t *standalone_status(const struct options *o);
json_t *standalone_ready(const struct options *o, enum status *status);

/* Prints a result of standalone_status(). */

/* For a server that has not answered `stats`. If it was started as redis-server, it answers INFO
 * during a load, and this ends the program with the progress. */
void standalone_die_if_loading(const struct options *o);

#endif
