/* ringctl/backup/backup.h: takes one backup. */
#ifndef RINGCTL_BACKUP_BACKUP_H
#define RINGCTL_BACKUP_BACKUP_H

#include "ringctl/ringctl.h"

/* Saves the cluster of O to PATH, and returns the result for print_backup. Dies on failure. */
json_t *backup_take(const struct options *o, const char *path);

/* Sets last_backup_timestamp. A node that is down misses it, so alerts take the maximum. */
void backup_tell_done(const struct options *o);

#endif
