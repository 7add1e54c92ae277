/* server/resp/acl/acl.h: Redis' categories of commands, and what the ACL rules of a user (user.rules in
 * auth/selector.h) permit. Any thread. */
#ifndef SERVER_RESP_ACL_ACL_H
#define SERVER_RESP_ACL_ACL_H

#include <stdbool.h>
#include <stdint.h>

#include "auth/selector.h"
#include "proto/resp/table.h"
#include "server/command/authorize.h"

#define RESP_CATEGORIES 21u

/* Returns "@keyspace", "@read" and so on, in Redis' order. */
const char *resp_category_name(unsigned category);

/* Returns the category NAME, which has no @, or RESP_CATEGORIES. Case is ignored. */
unsigned resp_category_find(struct slice name);

/* Whether the command OP belongs to CATEGORY. */
bool resp_category_has(unsigned category, unsigned op);

/* Whether OP works on the selected database, even without a key. */
bool resp_uses_database(unsigned op);

/* Whether NAME, in lower case, is the original name of a command that this server or Redis has. */
bool resp_acl_is_command(struct slice name);

/* Returns the command with the original NAME, such as "client|id", or RESP_OP_NONE. */
unsigned resp_acl_find(struct slice name);

/* acl.check_rule (auth/acl.h). */
const char *resp_acl_check_rule(struct slice rule);

/* A command to check. It needs no connection. */
struct acl_request {
	unsigned op;
	uint32_t argc;
	const struct slice *argv; /* as the client wrote them */
	bool reads_any_key;       /* besides its own keys, as SORT BY does */
	unsigned db;              /* the selected one */

	/* Without ARGV, OP counts under its original name and without arguments. These ask whether OP
	 * is permitted under some name, or with some first argument. */
	bool has_any_name, has_any_argument;

	/* For a rule with permissions (auth/selector.h): what the arguments need, besides the row. */
	unsigned permissions;
};

/* The permissions that the options of a command need, besides those of its row. */
static inline unsigned
resp_acl_option_needs(unsigned op, uint32_t argc, const struct slice *argv)
{
	for (uint32_t i = 3; i < argc && (resp_row(op)->flags & RESP_GET_OPTION); i++)
		if (resp_word_is(argv[i], "get") || resp_word_is(argv[i], "ifeq"))
			return USER_READ;
	/* ZADD INCR returns a score. Its options are all words before the last two. */
	for (uint32_t i = 2; op == OP_RESP_ZADD && i + 2 < argc; i++) {
		if (resp_word_is(argv[i], "incr"))
			return USER_READ;
		if (argv[i].len != 2 || argv[i].ptr[0] <= '9')
			break;
	}
	return 0;
}

/* Whether the permissions GRANTED, perhaps with SELECTOR_IS_PREFIXED, permit the command of R. */
bool resp_acl_is_within(unsigned granted, const struct acl_request *r);

/* Whether the command rules of S permit REQUEST. The last rule that applies decides. */
bool resp_acl_selects(const struct selector *s, const struct acl_request *request);

/* The same for any selector of USER. */
bool resp_acl_may_run(const struct user *user, const struct acl_request *request);

/* The same for OP with any arguments, and RULES of the short form. */
bool resp_acl_permits(struct slice rules, unsigned op);

/* Whether a selector of USER, which has rules, permits REQUEST with all of its keys or channels. The
 * row of the command must accept the words. */
struct auth_verdict resp_acl_check(const struct user *user, const struct acl_request *request);

/* Whether USER has PERMISSIONS for OP, and not only for another command that a rule permits. */
bool resp_acl_has_for(const struct user *user, unsigned op, unsigned permissions);

/* Whether no selector of USER has the databases that REQUEST uses. */
bool resp_acl_lacks_database(const struct user *user, const struct acl_request *request);

/* The same for the user of CALL. Only the worker of its connection may ask. */
struct resp_call;
bool resp_lacks_database(const struct resp_call *call);

/* Returns the reason, the object and the user of VERDICT, a refusal. The object may lie in NUMBER. */
#define ACL_NUMBER_MAX 12u
struct denial resp_acl_explain(const struct user *user, const struct acl_request *r,
    struct auth_verdict verdict, char number[ACL_NUMBER_MAX]);

/* Audits CALL, which resp_is_permitted has refused, and adds it to ACL LOG. */
void resp_note_denial(const struct resp_call *call, enum denial_context context);

/* Replies to CALL, an ACL DRYRUN for USER. */
void resp_acl_dry_run(const struct resp_call *call, const struct user *user);

/* Whether one selector of USER has both the command and the databases of REQUEST. */
bool resp_acl_may_run_there(const struct user *user, const struct acl_request *request);

/* Whether USER may read the item with the stored NAME by OP, under some name. */
bool resp_acl_may_read(const struct user *user, unsigned op, struct slice name);

/* Returns the root of USER, one of USERS, without the rules that rename-command has added. */
struct selector resp_acl_own_root(const struct users *users, const struct user *user);

/* Derives user.groups, user.shared and user.getters from the rules of each of USERS. */
void resp_acl_grant(struct users *users);

/* The same for USER, one of USERS, even if it is disabled. */
void resp_acl_grant_user(const struct users *users, struct user *user);

#endif
