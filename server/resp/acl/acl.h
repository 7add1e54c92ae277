/* server/resp/acl/acl.h: Redis' categories of commands, and what the ACL rules of a user (user.rules in
 * auth/users.h) permit. Any thread. */
#ifndef SERVER_RESP_ACL_ACL_H
#define SERVER_RESP_ACL_ACL_H

#include <stdbool.h>
#include <stdint.h>

#include "auth/users.h"

#define RESP_CATEGORIES 21u

/* Returns "@keyspace", "@read" and so on, in Redis' order. */
const char *resp_category_name(unsigned category);

/* Returns the category NAME, which has no @, or RESP_CATEGORIES. Case is ignored. */
unsigned resp_category_find(struct slice name);

/* Whether the command OP belongs to CATEGORY. */
bool resp_category_has(unsigned category, unsigned op);

/* Whether a rule may name NAME, which is in lower case: a category with its @, or a command or
 * subcommand that this server or Redis has. */
bool resp_acl_is_known(struct slice name);

/* Whether NAME is a command, such as AUTH, that no rule can take away. */
bool resp_acl_is_exempt(struct slice name);

/* Whether RULES permit the command OP. The last rule that applies to OP decides. */
bool resp_acl_permits(struct slice rules, unsigned op);

/* Derives user.groups and user.shared from the rules of USER. */
void resp_acl_grant(struct user *user);

#endif
