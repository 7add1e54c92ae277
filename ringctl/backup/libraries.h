/* ringctl/backup/libraries.h: restores the libraries of Lua functions, as a Redis client. */
#ifndef RINGCTL_BACKUP_LIBRARIES_H
#define RINGCTL_BACKUP_LIBRARIES_H

#include "ringctl/fleet.h"

/* Loads each library of PAYLOAD, which is that of FUNCTION DUMP, unless the target has one with its
 * name. Returns how many have failed, and prints why. */
uint64_t restore_libraries(
    const struct options *o, const struct fleet *fleet, struct slice payload);

/* Makes those of PAYLOAD, which may be empty, the target's only libraries. Prints why if it fails. */
bool libraries_replace(const struct fleet *fleet, struct slice payload);

bool libraries_are_intact(struct slice payload);

/* Returns how many intact libraries PAYLOAD has. */
uint64_t libraries_count(struct slice payload);

/* Writes " and 2 libraries of functions", or "" if COUNT is 0. Returns TEXT. */
#define LIBRARIES_TEXT_MAX 64
const char *libraries_describe(char text[LIBRARIES_TEXT_MAX], long long count);

#endif
