/* server/resp/acl/local_users.h: the users of a standalone redis-server, which commands change.
 *
 * The list of the logins is the only copy of the running users. A change writes those that it needs
 * as text, edits that (auth/users_edit.h), and makes a new list of it and the others. As in Redis,
 * nothing is saved unless a command asks for that, so the files win at a restart.
 *
 * The users of the files are kept as text too. A reload compares them with the files' new users, and
 * replaces only those users who differ. So it keeps the changes that commands have made to others. */
#ifndef SERVER_RESP_ACL_LOCAL_USERS_H
#define SERVER_RESP_ACL_LOCAL_USERS_H

#include "auth/acl_file.h"
#include "auth/users_edit.h"

struct local_users;
struct logins;

/* LOGINS come from logins_new_local, and outlive the result. Takes SOURCES over. NULL if memory is
 * out. */
struct local_users *local_users_new(struct logins *logins, struct acl_sources *sources);
void local_users_free(struct local_users **lu);

/* Applies the USERS and SOURCES that a reload has read, and may take them over. USERS is empty if
 * the files ask for no login. Logs any failure. Not for a worker.
 *
 * VERSION is local_users_file_version from before the files were read. If a command has saved or
 * loaded them since, USERS could bring a deleted user back: then this does nothing, and returns false. */
bool local_users_reload(
    struct local_users *lu, struct users *users, struct acl_sources *sources, uint64_t version);
uint64_t local_users_file_version(struct local_users *lu);

/* These append the value of "requirepass" or "aclfile" to TEXT. Any thread. */
void local_users_get_password(struct local_users *lu, struct buffer *text);
void local_users_get_acl_file(struct local_users *lu, struct buffer *text);

enum local_change {
	LOCAL_SETUSER,  /* its argument is a name and rules, each counted (base/buffer.h) */
	LOCAL_DELUSER,  /* an edit for users_edit.h, or nothing */
	LOCAL_PASSWORD, /* the value of requirepass, without a NUL */
	LOCAL_LOAD,
	LOCAL_SAVE,
	LOCAL_REWRITE,
};

/* Makes CHANGE, and returns once all workers follow it. Otherwise returns false, and nothing has
 * changed. RESULT then has the problem, which can quote a password: never log it. Only the thread of
 * the logins may call this. */
bool local_users_change(struct local_users *lu, enum local_change change, struct slice argument,
    struct users_edit_result *result);

#endif
