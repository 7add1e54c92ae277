/* auth/user_rules.h: the key, channel, database and command rules of one user, while they are read
 * from its line (users.h) or changed by ACL SETUSER. Reasons for a refusal are in Valkey's words. */
#ifndef AUTH_USER_RULES_H
#define AUTH_USER_RULES_H

#include "auth/acl_selector.h"

#define RULE_SYNTAX_ERROR "Syntax error"

/* Zero it. It points into the rules that it has been given. */
struct user_rules {
	const char *(*check_rule)(
	    struct slice rule); /* as in struct acl; NULL accepts every name */
	struct acl_selector root;
	struct buffer selectors; /* saved */
};

/* Take the next word, or the next rule, off TEXT. A selector is one rule. Empty at the end. */
struct slice user_rules_take_word(struct slice *text);
struct slice user_rules_take(struct slice *text);

/* Applies all rules of TEXT, a part of a line. Returns why one is refused, or NULL. */
const char *user_rules_read(struct user_rules *r, struct slice text);

/* The same for one RULE of ACL SETUSER. Earlier rules that it overrides are dropped. */
const char *user_rules_change(struct user_rules *r, struct slice rule);

/* Append R to TEXT: for user_rules_read, or as acl_selectors_write does. */
void user_rules_print(struct user_rules *r, struct buffer *text);
void user_rules_compile(struct user_rules *r, struct slice hidden, bool is_on, struct buffer *text);

/* Leaves R without any rule. */
void user_rules_fini(struct user_rules *r);

/* Appends the rules that permit exactly what the line of USER permits. */
void user_rules_of(const struct user *user, struct buffer *text);

/* Appends a space and the rule for PERMISSIONS (selector.h). */
void user_rules_of_permissions(unsigned permissions, struct buffer *text);

/* Appends the prefixes of USER as patterns that begin with MARK. */
void user_rules_of_prefixes(const struct user *user, char mark, struct buffer *text);

#endif
