/* server/settings/sentinel_names.h: the master names of --sentinel-names. All functions are pure. */
#ifndef SERVER_SETTINGS_SENTINEL_NAMES_H
#define SERVER_SETTINGS_SENTINEL_NAMES_H

#include <stdbool.h>

#include "proto/resp/master_names.h"

struct settings;

/* Fills in *NAMES, which point into S. S has been checked. */
void sentinel_names_of(const struct settings *s, struct sentinel_names *names);

/* A part of settings_check, with the same result. */
bool sentinel_names_check(const struct settings *s, char *error);

#endif
