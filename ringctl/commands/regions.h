/* ringctl/commands/regions.h: `stats regions` of all nodes, merged; and the regions in `ringctl status`. */
#ifndef RINGCTL_COMMANDS_REGIONS_H
#define RINGCTL_COMMANDS_REGIONS_H

#include "ringctl/ringctl.h"

/* Returns the result of `ringctl regions` for no node. */
json_t *regions_new(void);

/* Adds STATS, which may be NULL, of the node NODE. */
void regions_add(json_t *regions, struct slice node, json_t *stats);

/* Whether the state of SOURCE is down or refused. */
bool regions_source_fails(json_t *source);

/* Waits briefly for the sources of POOL to answer the server at ADDRESS, and warns of those that fail. */
void regions_warn_of_sources(
    const struct options *o, const struct address *address, const char *pool);

/* If a pool is shared, adds "regions" to STATUS, and appends to its problems and advice. T and
 * CLUSTER_STATS are NULL for a standalone server. */
void status_add_regions(
    json_t *status, const struct options *o, const struct topology *t, json_t *cluster_stats);

/* For a standalone server, it includes those problems and that advice. */
void status_print_regions(json_t *status);

#endif
