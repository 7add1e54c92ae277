/* auth/setuser.h: the two steps of ACL SETUSER. The client's node replaces passwords by hashes, and
 * the resulting edit (users_edit.h) is later applied to the agreed users. Any thread.
 *
 * In an edit, #HASH adds a password and !HASHES removes one, in the form of a users file. */
#ifndef AUTH_SETUSER_H
#define AUTH_SETUSER_H

#include "auth/password.h"
#include "auth/user_rules.h"
#include "auth/users_edit.h"

/* Valkey's error for a rule and the reason to refuse it. */
#define SETUSER_REFUSAL "Error in ACL SETUSER modifier '%.*s': %s"

/* A user while an edit changes it. */
struct user_draft {
	char hashes[PASSWORD_HASH_MAX];
	bool is_on;
	bool has_new_rules;
	struct user_rules rules;
};

bool setuser_is_password_rule(struct slice rule);

/* Returns the password rule with NUMBER, from 1, among the ARGUMENTS of setuser_prepare. */
struct slice setuser_password_rule(struct slice arguments, unsigned number);

/* Writes the edit for ARGUMENTS, a name and rules, each counted (base/buffer.h). HASHES is the
 * user's current user.hash. If that is slow, so is this call, and new passwords get scrypt too.
 * CHECK_RULE is as in struct acl.
 * Returns false with Valkey's error in PROBLEM. That can quote a password: never log it. */
bool setuser_prepare(struct slice arguments, struct slice hashes,
    const char *(*check_rule)(struct slice rule), struct buffer *edit,
    char problem[USERS_ERROR_MAX]);

/* For users_edit.c: applies the RULES of such an edit to D, which then points into them. */
bool setuser_apply(struct user_draft *d, struct slice rules, struct users_edit_result *result);

#endif
