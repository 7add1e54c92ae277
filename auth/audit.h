/* auth/audit.h: lines of the log that tell who has administered the server, and whom it has refused:
 *
 *	audit: ops at tcp:10.0.0.1:4711: flush_all
 *	audit: - at tcp:10.0.0.9:4712: login of 'bob' refused
 *
 * A login line names only a user that exists: anything else may be a value or a password.
 *
 * A second has AUDIT_LINES of them at most; how many were left out is told later. Any thread.
 */
#ifndef AUTH_AUDIT_H
#define AUTH_AUDIT_H

#include <stdarg.h>

#include "base/log.h"
#include "base/slice.h"

#define AUDIT_LINES 20u

/* Writes a line of LEVEL: USER, which is empty where there is none, has done what FORMAT says, or was refused it. FROM is the address of the
 * client. */
void audit(enum log_level level, struct slice user, const char *from, const char *format, ...)
    __attribute__((format(printf, 4, 5)));
void audit_va(enum log_level level, struct slice user, const char *from, const char *format,
    va_list arguments) __attribute__((format(printf, 4, 0)));

/* Logs COMMAND, a flush, without -v. Flushes BY_PREFIX and other flushes each have AUDIT_LINES of
 * their own, so that no flood of other lines hides who has emptied the cache. */
void audit_flush(struct slice user, const char *from, const char *command, bool by_prefix);

/* Logs EDIT, the summary of a change of users by an ACL command. These lines have their own limit too. */
void audit_acl_change(struct slice user, const char *from, struct slice edit);

/* Logs and counts a failed login by the client at FROM. NAME is an existing user, or empty. */
void audit_failed_login(const char *from, struct slice name);

#endif
