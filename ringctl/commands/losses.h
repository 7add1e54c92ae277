/* ringctl/commands/losses.h: lost items, set-aside journals and stale RDB files in `status`. */
#ifndef RINGCTL_COMMANDS_LOSSES_H
#define RINGCTL_COMMANDS_LOSSES_H

#include "ringctl/ringctl.h"

/* Adds "losses", "set_aside" and "stale_rdb" to STATUS, from the nodes of T that are up by
 * CLUSTER_STATS. Both are NULL for a standalone server. Nodes that do not answer or are too old add nothing. */
void status_add_losses(
    json_t *status, const struct options *o, const struct topology *t, json_t *cluster_stats);

void status_print_losses(json_t *status);

#endif
