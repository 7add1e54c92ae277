/* ringctl/backup/consistent.h: --consistent: a walk whose items are all of one moment.
 *
 *	the primaries                 writes wait
 *	one, which fixes a moment     not at all, unless it has an old peer
 *	several, which all do         until they have
 *	some that cannot              until all items are in a temporary file
 */
#ifndef RINGCTL_BACKUP_CONSISTENT_H
#define RINGCTL_BACKUP_CONSISTENT_H

#include "ringctl/backup/walk.h"

/* As walk_cluster, without the PREPARE, FIXED and INTERRUPTED of WALK. Its MOMENTS are set only if
 * all primaries have fixed one. BESIDE is for staging_new.
 * Sets *PAUSED_MS to the time for which writes have waited.
 * The progress display must be running. */
unsigned walk_consistently(
    struct fleet *fleet, const struct walk *walk, const char *beside, uint64_t *paused_ms);

#endif
