/* server/command/authorize.h: the first step of a command: may this client run it?
 *
 * The node that the client is connected to decides. The fast path does not ask, so it serves only
 * clients that may read and write every key (conn.authenticated).
 */
#ifndef SERVER_COMMAND_AUTHORIZE_H
#define SERVER_COMMAND_AUTHORIZE_H

#include <stdbool.h>

#include "auth/denials.h"
#include "auth/users.h"
#include "base/log.h"
#include "proto/command.h"
#include "server/core/conn.h"

/* The values of the permission column in proto/tbl/commands.h. */
enum command_needs {
	NEEDS_NOTHING = 0,
	NEEDS_READ = USER_READ,
	NEEDS_WRITE = USER_WRITE,
	NEEDS_READ_WRITE = USER_READ | USER_WRITE, /* only READ if the arguments change nothing */
	NEEDS_FLUSH = USER_FLUSH,
	NEEDS_DUMP = USER_DUMP,
	NEEDS_DUMP_READ = USER_DUMP | USER_READ, /* a user with DUMP has no key prefixes */
	NEEDS_WATCH = USER_WATCH,
	NEEDS_ADMINISTER = USER_ADMINISTER,
	NEEDS_ADMINISTER_READ_WATCH = USER_ADMINISTER | USER_READ | USER_WATCH,
	NEEDS_SCRIPT = USER_SCRIPT,
	NEEDS_FOLLOW = USER_FOLLOW,
	NEEDS_BY_GROUP = USER_ALL + 1, /* depends on the statistics group in command.rest */
};

/* Returns the permissions that a user needs for CMD, as bits of enum user_group. */
unsigned command_groups(const struct command *cmd);

/* Whether CMD flushes. A user with key prefixes may flush only within them. */
bool command_is_flush(const struct command *cmd);

/* What a command requires of its user, in any protocol. The prefix of a flush counts as a key. */
struct demand {
	unsigned permissions;     /* bits of enum user_group */
	const struct slice *keys; /* KEY_COUNT keys, STRIDE elements apart */
	uint32_t key_count, stride;
};

struct auth_verdict {
	enum { AUTH_PERMITTED, AUTH_NO_LOGIN, AUTH_NO_PERMISSION, AUTH_FOREIGN_KEY } kind;
	struct slice key; /* the foreign key, else the first key; empty if there is none */
};

static inline struct demand
demand_of_key(unsigned permissions, const struct slice *key)
{
	return (struct demand){permissions, key, key != NULL, 1};
}

/* Whether USER, or C's client, meets DEMAND. These neither reply nor audit. USER may be NULL. */
struct auth_verdict authorize_user(const struct user *user, struct demand demand);
struct auth_verdict authorize_client(const struct conn *c, struct demand demand);

/* The general form of authorize. TO says how to reply to a refusal. */
bool authorize_any(struct conn *c, const struct command *cmd, struct reply_to to);

/* Whether C's client may run CMD. If not, replies, and disconnects a client that has to log in
 * first. A login in the guise of another command is handled here, and the result is false.
 * Only the first key is checked: see authorize_key. */
static inline bool
authorize(struct conn *c, const struct command *cmd)
{
	if (likely(c->authenticated && (command_infos[cmd->op].flags & (CMD_KEY | CMD_KEYS)) != 0))
		return true;
	return authorize_any(c, cmd, command_reply_to(cmd));
}

/* Whether C's client may use KEY, a further key of the command OP. If not, replies. */
bool authorize_key(struct conn *c, enum opcode op, struct slice key);

/* If nobody can log in because the server's users are not current, replies so and returns true. */
bool authorize_refuse_outdated(struct conn *c, struct reply_to to);

/* Audits the administrative command NAME. PREFIX is what it flushes or sets, or empty. */
void authorize_note_admin(
    const struct conn *c, const struct command *cmd, const char *name, struct slice prefix);

/* Audits that C's client was refused the command NAME, and adds that to ACL LOG. KEY is the reason,
 * or empty. */
void authorize_note_refusal(const struct conn *c, const char *name, struct slice key);

/* The same with the reason, the context and the object of DENIAL. */
void authorize_note_denial(
    const struct conn *c, const char *name, struct slice key, struct denial denial);

/* Logs CMD, which is about to be executed, if --audit-keys selects its first key. */
void authorize_audit(const struct conn *c, const struct command *cmd);

#endif
