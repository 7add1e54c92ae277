/* ringctl/commands/room.h: keeps changes from moving keys to a node that cannot store their items.
 * The nodes report that themselves (server/membership/repair/room.h). */
#ifndef RINGCTL_COMMANDS_ROOM_H
#define RINGCTL_COMMANDS_ROOM_H

#include "ringctl/ringctl.h"

/* Follows a node's name, and takes its statistic cannot_store. */
#define ROOM_TROUBLE "cannot store all of its items: %s"

/* Returns that statistic of the node NAME if a change waits for the node, or else NULL. STATS are
 * those of `stats cluster`. */
const char *room_awaited(json_t *stats, struct slice name);

/* Whether the job with GOAL waits for such a node. If so, prints the reason. */
bool room_stops(json_t *stats, const struct topology *goal);

/* Dies if NEXT moves keys from a running node to one that cannot store its items, unless --force
 * is given. */
void room_check_heirs(
    const struct options *o, const struct topology *now, const struct topology *next);

/* Dies if GOAL clearly needs more memory than a member has that does not evict, unless --force is
 * given. It never prevents the removal of a node that is down. Calls impact_confirm if GOAL would
 * evict items or refuse writes. */
void room_check_goal(
    const struct options *o, const struct topology *now, const struct topology *goal);

#endif
