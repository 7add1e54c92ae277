/* server/core/user_changes.h: logs what a reload of the users file has changed. */
#ifndef SERVER_CORE_USER_CHANGES_H
#define SERVER_CORE_USER_CHANGES_H

#include "auth/users.h"

/* Logs a notice for each user that was added, removed or changed between BEFORE and AFTER, which
 * was read from PATH, or is a VERSION of the cluster's users. With neither, a command has made AFTER.
 * Hashes are never logged. Any thread. */
void user_changes_log(
    const struct users *before, const struct users *after, const char *path, uint64_t version);

/* Logs a notice for each user whose rules are new in AFTER, and have a name of auth/absent.h. BEFORE
 * is NULL at the start. Any thread. */
void user_changes_log_absent(const struct users *before, const struct users *after);

#endif
