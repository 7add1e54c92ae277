/* ringctl/export/release.h: the releases of Redis and Valkey, and what they can load. Pure. */
#ifndef RINGCTL_EXPORT_RELEASE_H
#define RINGCTL_EXPORT_RELEASE_H

#include "proto/resp/rdb_file.h"

#define RELEASE(major, minor) ((major)*100u + (minor))

struct release {
	bool is_valkey;
	unsigned number; /* RELEASE(); 0 = unknown */
};

/* Parses a name such as "redis-7.2", "Valkey 9" or "redis8.0.1". A bare "redis" or "valkey" is the
 * newest release. False for other text, and for Redis before 5. */
bool release_parse(struct slice text, struct release *r);

/* Parses a version such as "7.2.4". Returns its RELEASE(), or 0. */
unsigned release_number(struct slice version);

/* Returns the highest version that R loads. For an unknown release, that is the highest that all of
 * Redis 7.0 and later, and of Valkey, load. */
enum rdb_version release_rdb_version(struct release r);

/* Returns which servers load VERSION, for people. */
const char *release_loaders(enum rdb_version version);

#endif
