/* ringctl/commands/losses.h: the lost items and set-aside journals in `ringctl status`. */
#ifndef RINGCTL_COMMANDS_LOSSES_H
#define RINGCTL_COMMANDS_LOSSES_H

#include "ringctl/ringctl.h"

/* Adds "losses" and "set_aside" to STATUS, from the nodes of T that are up by CLUSTER_STATS. Both are
 * NULL for a standalone server. Nodes that do not answer or are too old add nothing. */
void status_add_losses(
    json_t *status, const struct options *o, const struct topology *t, json_t *cluster_stats);

void status_print_losses(json_t *status);

#endif
