/* auth/acl.h: makes users of Redis' ACL rules, as in "user app on >secret ~app:* +@all -@admin".
 *
 * Key patterns become prefixes, and passwords become hashes (password.h). The rules about channels
 * and commands are kept as text in user.rules, because this directory knows no commands: the caller
 * checks their names, and fills in user.groups and user.shared. Rules that cannot be enforced
 * exactly are refused. Each struct acl belongs to one thread. */
#ifndef AUTH_ACL_H
#define AUTH_ACL_H

#include "auth/users.h"
#include "base/buffer.h"

#define ACL_PROBLEM_MAX 256u

/* The users so far. Zero it, and set IS_KNOWN. */
struct acl {
	/* Whether NAME, such as "get", "client|id" or "@read", may follow + or -. */
	bool (*is_known)(struct slice name);

	bool has_all_channels;  /* unless a user has resetchannels: acl-pubsub-default */
	struct buffer disabled; /* " -name" for each command that no user may run */

	/* for acl.c alone */
	struct buffer records;
	unsigned count;
	bool has_default;
};

/* Adds the user WORDS[0] with the rules that follow, COUNT words in all. Returns false with the
 * reason in PROBLEM, which never quotes a password. */
bool acl_add(struct acl *acl, char *const *words, size_t count, char problem[ACL_PROBLEM_MAX]);

/* Fills USERS, which needs users_fini() in either case. Unless it was added, the user "default" may
 * do everything, with PASSWORD or, if that is NULL, without one. If "default" needs no password,
 * USERS also has USER_ANYBODY with the same rules. False if memory is out. */
bool acl_finish(struct acl *acl, const char *password, struct users *users);

void acl_fini(struct acl *acl);

#endif
