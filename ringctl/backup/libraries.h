/* ringctl/backup/libraries.h: restores the libraries of Lua functions, as a Redis client. */
#ifndef RINGCTL_BACKUP_LIBRARIES_H
#define RINGCTL_BACKUP_LIBRARIES_H

#include "ringctl/fleet.h"

/* Loads each library of PAYLOAD, which is that of FUNCTION DUMP, unless the target has one with its
 * name. Returns how many have failed, and prints why. */
uint64_t restore_libraries(
    const struct options *o, const struct fleet *fleet, struct slice payload);

#endif
