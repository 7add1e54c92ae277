/* ringctl/backup/before_drop.h: keeps a file that a much smaller backup replaces, as FILE.before-TIME. */
#ifndef RINGCTL_BACKUP_BEFORE_DROP_H
#define RINGCTL_BACKUP_BEFORE_DROP_H

#include "ringctl/backup/output.h"

/* If OUT is a sharp drop from the file that it will replace, gives that file a second name that ends
 * in SUFFIX, or dies. Then deletes the files of earlier drops that retention_limit_drops gives up.
 * Adds the outcome to RESULT. */
void before_drop_keep(const struct output *out, const char *suffix, json_t *result);

#endif
