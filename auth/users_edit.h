/* auth/users_edit.h: applies one edit to the text of users (users.h). Other lines stay as they are.
 *
 * An edit is one line of words. It has hashes and never a password, so it can travel to other nodes,
 * but does not belong into a log.
 *
 *	add NAME [HASH] PERMISSIONS [PREFIX...]    a line of the text, for a new user
 *	put NAME [HASH] PERMISSIONS [PREFIX...]    the same, but it replaces an existing user
 *	permissions NAME PERMISSIONS [PREFIX...]   without prefixes, the user keeps its keys
 *	password NAME HASH                         replaces all passwords
 *	add-password NAME HASH                     begins a rotation
 *	retire-passwords NAME                      ends it: only the newest password stays
 *	remove NAME
 *	setuser NAME [RULE...]                     ACL SETUSER, as setuser.h prepares it
 *	deluser NAME...                            ACL DELUSER: skips unknown names
 *
 * The result depends only on the arguments, and no password is hashed. Any thread. */
#ifndef AUTH_USERS_EDIT_H
#define AUTH_USERS_EDIT_H

#include "auth/users.h"

#define USERS_EDIT_MAX ((size_t)32 << 10)

enum users_edit_status {
	USERS_EDIT_DONE,
	USERS_EDIT_INVALID,
	USERS_EDIT_EXISTS,
	USERS_EDIT_NO_USER,
	USERS_EDIT_LAST_ADMINISTRATOR,
	USERS_EDIT_NO_MEMORY,
};

struct users_edit_result {
	enum users_edit_status status;
	unsigned removed;              /* users */
	unsigned password_rule;        /* setuser: which password rule was refused, from 1; or 0 */
	char problem[USERS_ERROR_MAX]; /* one line, without a hash */
};

/* Writes TEXT with EDIT applied to OUT, which is empty, and needs buffer_fini() in either case.
 * Returns whether the status is USERS_EDIT_DONE; users_init_text then accepts OUT.
 *
 * Refuses to take away the last administrator, or the last one who needs no certificate. */
bool users_edit(
    struct slice text, struct slice edit, struct buffer *out, struct users_edit_result *result);

/* The same for a users file, which needs no administrator. */
bool users_edit_file(
    struct slice text, struct slice edit, struct buffer *out, struct users_edit_result *result);

/* Returns the start of EDIT that may be logged, as in "password app". */
struct slice users_edit_summary(struct slice edit);

/* Whether USER may change users: it is on, and has `administer` or rules that permit ACL SETUSER. */
bool user_is_administrator(const struct user *user);
bool users_have_administrator(const struct users *users);

#endif
