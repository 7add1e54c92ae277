/* ringctl/follow/start.h: the checks before the first write. Each dies if it fails. */
#ifndef RINGCTL_FOLLOW_START_H
#define RINGCTL_FOLLOW_START_H

#include "ringctl/follow/watch.h"
#include "ringctl/parsers/url.h"

/* Returns how many bytes the backlogs of all shards may have. */
uint64_t start_spool_limit(const struct options *o);

#define START_ALL_DATABASES KEY_DATABASES

/* Returns the target's database that the source is copied to, or START_ALL_DATABASES. */
unsigned start_databases(const struct options *o, const struct url *url);

/* Reserves those databases, which must be empty unless --flush is given. Warns if SOURCE_BYTES, by
 * database, do not fit. */
void start_prepare_target(const struct options *o, const struct url *url, struct watch *w,
    const uint64_t source_bytes[KEY_DATABASES]);

#endif
