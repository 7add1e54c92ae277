/* ringctl/backup/staging.h: keeps the items of a walk in an unlinked file, so that a slow consumer
 * does not prolong the walk. Any failure ends the program.
 */
#ifndef RINGCTL_BACKUP_STAGING_H
#define RINGCTL_BACKUP_STAGING_H

#include "ringctl/backup/walk.h"

/* The items are for CONSUMER. The file is beside the path BESIDE, or in $TMPDIR if that is NULL. */
struct staging *staging_new(const struct walk *consumer, const char *beside);
void staging_free(struct staging **staging);

/* As walk.visit and walk.end_lane. */
void staging_add(struct staging *s, unsigned lane, const struct logfile_record *item);
void staging_end_lane(struct staging *s, unsigned lane);

/* Passes all items to the consumer, on one lane. The file gives its space back meanwhile. */
void staging_replay(struct staging *s);

#endif
