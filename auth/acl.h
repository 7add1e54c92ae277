/* auth/acl.h: makes users of Redis' ACL rules, as in "user app on >secret ~app:* +@all -@admin".
 *
 * Passwords become hashes (password.h), and the other rules become user.rules (selector.h). This
 * directory knows no commands: the caller checks their names, and fills in user.groups, user.shared
 * and user.getters. Each struct acl belongs to one thread. */
#ifndef AUTH_ACL_H
#define AUTH_ACL_H

#include "auth/users.h"
#include "base/buffer.h"

#define ACL_PROBLEM_MAX  256u
#define ACL_NEW_NAME_MAX 255u

/* The result of rename-command, in lower case. */
struct acl_rename {
	char original[32];
	char name[ACL_NEW_NAME_MAX + 1]; /* empty: the command is disabled */
};

/* Returns entry I of RENAMES, or NULL after the last. */
struct acl_rename *acl_rename_at(const struct buffer *renames, size_t i);

/* Writes users.hidden for RENAMES. */
void acl_write_hidden(struct buffer *hidden, const struct buffer *renames);

/* The users so far. Zero it, and set CHECK_RULE. */
struct acl {
	/* Returns what is wrong with RULE, such as "+get", "-client|id" or "+@read", or NULL. */
	const char *(*check_rule)(struct slice rule);

	bool has_all_channels; /* unless a user has resetchannels: acl-pubsub-default */
	struct buffer renames; /* struct acl_rename */

	/* for acl.c alone */
	struct buffer records;
	unsigned count;
	bool has_default;
};

/* Adds the user WORDS[0] with the rules that follow, COUNT words in all. Returns false with the
 * reason in PROBLEM, which never quotes a password. */
bool acl_add(struct acl *acl, char *const *words, size_t count, char problem[ACL_PROBLEM_MAX]);

/* Whether, without a password for acl_finish(), clients need not log in; and whether ACL has any
 * user other than a "default" with nopass. */
bool acl_admits_anybody(const struct acl *acl);
bool acl_has_login(const struct acl *acl);

/* Whether the user "default" was added. */
bool acl_defines_default(const struct acl *acl);

/* If "default" was added with nopass, gives it PASSWORD instead. Its other rules stay. */
void acl_replace_nopass(struct acl *acl, const char *password);

/* Fills USERS, which needs users_fini() in either case. Unless it was added, the user "default" may
 * do everything, with PASSWORD or, if that is NULL, without one. If "default" needs no password,
 * USERS also has USER_ANYBODY with the same rules. False if memory is out. */
bool acl_finish(struct acl *acl, const char *password, struct users *users);

void acl_fini(struct acl *acl);

/* Writes PROBLEM, of ACL_PROBLEM_MAX bytes, and returns false. */
bool acl_refuse(char *problem, const char *format, ...) __attribute__((format(printf, 2, 3)));

#endif
