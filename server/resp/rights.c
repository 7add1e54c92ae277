/* server/resp/rights.c: authorizes Redis commands. The rules are those of
 * server/command/authorize.c, but they apply to every key argument as the client wrote it, and a
 * refusal has Redis' words and leaves the connection open.
 */
#include "server/command/authorize.h"
#include "server/command/await.h"
#include "server/core/logins.h"
#include "server/resp/impl.h"

static unsigned
groups_of(const struct resp_call *call)
{
	unsigned groups = command_groups(call->cmd);

	for (uint32_t i = 3; (call->row->flags & RESP_GET_OPTION) && i < call->argc; i++)
		if (resp_word_is(call->argv[i], "get"))
			groups |= USER_READ;
	return groups;
}

static struct slice
key_at(const struct resp_call *call, uint32_t i)
{
	return i < resp_key_count(call) ? call->argv[resp_key_index(call, i)] : SLICE_LITERAL("");
}

bool
resp_has_permission(const struct conn *c, unsigned permissions)
{
	return conn_user(c) == NULL || user_has(conn_user(c), permissions);
}

bool
resp_requires(const struct resp_call *call, unsigned permissions)
{
	const struct slice name = resp_user_name(call->conn);

	if (resp_has_permission(call->conn, permissions))
		return true;
	authorize_note_refusal(call->conn, call->row->name, key_at(call, 0));
	return resp_refuse(call, "NOPERM User %.*s has no permissions to run the '%s' command",
	    (int)name.len, name.ptr, call->row->name);
}

static bool
has_keys(const struct resp_call *call, const struct user *user)
{
	for (uint32_t i = 0, n = resp_key_count(call); i < n; i++) {
		if (user_has_key(user, key_at(call, i)))
			continue;
		authorize_note_refusal(call->conn, call->row->name, key_at(call, i));
		return resp_refuse(call, "NOPERM No permissions to access a %s",
		    call->row->flags & RESP_CHANNELS ? "channel" : "key");
	}
	return true;
}

static struct slice
flushed_prefix(const struct resp_call *call)
{
	return call->cmd->op == OP_RESP_FLUSH_PREFIX ? call->argv[1] : SLICE_LITERAL("");
}

static bool
may_flush(const struct resp_call *call, const struct user *user)
{
	if (!command_is_flush(call->cmd) || user_has_key(user, flushed_prefix(call)))
		return true;
	authorize_note_refusal(call->conn, call->row->name, flushed_prefix(call));
	return resp_refuse(call, "NOPERM No permissions to access a key");
}

static void
audit(const struct resp_call *call)
{
	const struct conn *c = call->conn;
	const struct server *server = c->worker->server;

	if (call->row->flags & CMD_ADMIN)
		authorize_note_admin(c, call->cmd, call->row->name, flushed_prefix(call));
	if (likely(server->audited == NULL) || call->key == NULL || command_has_waited(c))
		return;
	for (uint32_t i = 0, n = resp_key_count(call); i < n; i++)
		(void)conn_audit_key(c, call->row->name, key_at(call, i), false);
}

bool
resp_authorize(const struct resp_call *call)
{
	struct conn *c = call->conn;
	const struct user *user;

	if (call->row->flags & CMD_UNAUTHENTICATED)
		return true;
	if (conn_is_stranger(c))
		return resp_refuse(call, "NOAUTH Authentication required.");
	if ((user = conn_user(c)) != NULL) {
		if (!resp_requires(call, groups_of(call)) || !has_keys(call, user) ||
		    !may_flush(call, user))
			return false;
		c->authenticated |= user_is_free(user); /* opens the fast path */
	}
	audit(call);
	return true;
}

bool
resp_is_permitted(const struct resp_call *call)
{
	const struct user *user = conn_user(call->conn);

	if (user == NULL)
		return call->conn->authenticated;
	for (uint32_t i = 0, n = resp_key_count(call); i < n; i++)
		if (!user_has_key(user, key_at(call, i)))
			return false;
	return user_has(user, groups_of(call)) &&
	    (!command_is_flush(call->cmd) || user_has_key(user, flushed_prefix(call)));
}
