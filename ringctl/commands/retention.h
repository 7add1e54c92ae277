/* ringctl/commands/retention.h: what `status` shows of --journal-retain. */
#ifndef RINGCTL_COMMANDS_RETENTION_H
#define RINGCTL_COMMANDS_RETENTION_H

#include "ringctl/ringctl.h"

/* Adds "history" to NODE, an entry of the result of `status`, if it keeps a history. STATS are
 * those of `stats cluster`, or with an empty NAME those of `stats journal`. */
void status_add_retention(json_t *node, json_t *stats, struct slice name);

void status_print_retention(json_t *status);

#endif
