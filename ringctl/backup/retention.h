/* ringctl/backup/retention.h: which backups are kept. */
#ifndef RINGCTL_BACKUP_RETENTION_H
#define RINGCTL_BACKUP_RETENTION_H

#include <jansson.h>

#include "ringctl/backup/catalog.h"
#include "ringctl/parsers/keep.h"

/* Whether a backup with AFTER has lost so much that the one with BEFORE must be kept. */
bool retention_is_sharp_drop(struct backup_totals before, struct backup_totals after);

/* Warns of such a drop, and adds it to RESULT. KEPT is the file with BEFORE. */
void retention_report_drop(
    struct backup_totals before, struct backup_totals after, const char *kept, json_t *result);

/* If the data keeps coming back and dropping, as in a queue, so many backups before a drop stay. */
#define RETENTION_DROPS 3u

/* Clears PRECEDES_DROP in each entry that has RETENTION_DROPS intact successors with that flag which
 * are no sharp drop from it. So small drops never displace the backup before a large one. */
void retention_limit_drops(struct catalog *c);

/* Sets IS_OBSOLETE in the entries that KEEP does not cover at the Unix time NOW. The newest entry,
 * damaged ones and those from before a drop always stay. The last two kinds do not use up the count. */
void retention_select(struct catalog *c, struct keep keep, uint64_t now);

#endif
