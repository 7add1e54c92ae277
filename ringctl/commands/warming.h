/* ringctl/commands/warming.h: stopped warming in `ringctl status`. */
#ifndef RINGCTL_COMMANDS_WARMING_H
#define RINGCTL_COMMANDS_WARMING_H

#include "ringctl/ringctl.h"

/* Adds "warming_stopped" to STATUS, if a node has stopped fetching from a server of --warm-from. T
 * and CLUSTER_STATS are NULL for a standalone server. */
void status_add_warming(
    json_t *status, const struct options *o, const struct topology *t, json_t *cluster_stats);

void status_print_warming(json_t *status);

#endif
