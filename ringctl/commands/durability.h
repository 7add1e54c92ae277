/* ringctl/commands/durability.h: what `status` shows of a cluster with --durable, and the changes that
 * such a cluster refuses. STATS are those of `stats cluster`. */
#ifndef RINGCTL_COMMANDS_DURABILITY_H
#define RINGCTL_COMMANDS_DURABILITY_H

#include "ringctl/ringctl.h"

/* Whether --durable is in effect, or a node that is up has the option. */
bool durability_is_wanted(const struct topology *t, json_t *stats);

/* Adds to TROUBLES (see health_troubles) the nodes that are up and do not count as complete holders. */
void durability_add_troubles(json_t *troubles, const struct topology *t, json_t *stats);

/* Returns the names of the nodes that are CHOSEN, by index. */
json_t *chosen_nodes(const struct topology *t, const bool *chosen);

/* Adds "durability" to the result of `status`, if durability_is_wanted. */
void status_add_durability(json_t *status, const struct topology *t, json_t *stats);
/* The same for a standalone server, if it has --durable. */
void status_add_standalone_durability(json_t *status, const struct options *o);
void status_print_durability(json_t *status);

/* Returns the remedy if keys wait for a node, and otherwise NULL. */
json_t *durability_remedy(const struct topology *t, json_t *stats);

/* Ends the program if NOW is durable, and the change to NEXT could lose data or stop writes. NEXT is
 * NOW for a change that moves no keys between nodes. */
void durability_check_change(
    const struct options *o, const struct topology *now, const struct topology *next);

#endif
