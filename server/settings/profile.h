/* server/settings/profile.h: the defaults of --profile=redis and redis-cluster. A profile changes
 * only the settings that the operator has not given. */
#ifndef SERVER_SETTINGS_PROFILE_H
#define SERVER_SETTINGS_PROFILE_H

#include "server/settings/settings.h"

/* The default of --redis-version. The setting itself stays NULL, because it would own a string. */
#define PROFILE_REDIS_VERSION "7.4.0"

/* Fills in the defaults for a process that may use MEMORY bytes, of a cgroup if IS_CONTAINER. It
 * allocates nothing. */
void profile_apply(struct settings *s, uint64_t memory, bool is_container);

/* If -I of S follows -m, returns its highest default in release 0.4.0. Otherwise 0. */
uint64_t profile_common_item_size(const struct settings *s);

/* Returns the highest default of -I, which an item of a peer or of the journal can have reached.
 * It is 0 without a Redis profile, or if -I is given and below that of release 0.4.0. */
uint64_t profile_item_ceiling(const struct settings *s);

/* Whether the default of ID can depend on the profile of S. */
bool profile_covers(const struct settings *s, enum setting_id id);

/* Whether the environment has RINGCACHED_READINESS=strict. See server/membership/status/strict.h. */
bool profile_is_strict(void);

#endif
