/* server/resp/acl/rights.c: what a Redis command demands of its user (server/command/authorize.h
 * decides), and the refusals in Redis' words. A refusal leaves the connection open.
 */
#include "server/command/authorize.h"
#include "server/command/await.h"
#include "server/core/logins.h"
#include "server/resp/acl/acl.h"
#include "server/resp/acl/renames.h"
#include "server/resp/admin/admin.h"
#include "server/resp/function/function.h"
#include "server/resp/impl.h"
#include "server/resp/plan/multi.h"

static bool
lists_own_keys(const struct resp_call *call)
{
	const unsigned op = call->cmd->op;

	return (op == OP_RESP_SCAN || op == OP_RESP_KEYS || op == OP_RESP_RANDOMKEY) &&
	    conn_user(call->conn) != NULL && user_lists_own_keys(conn_user(call->conn));
}

static unsigned
groups_of(const struct resp_call *call)
{
	const unsigned groups = command_groups(call->cmd);

	if (unlikely(function_is_subcommand(call)) && function_is_inert(call))
		return 0;
	if (unlikely(groups == USER_DUMP) && lists_own_keys(call))
		return USER_READ;
	return groups | resp_acl_option_needs(call->cmd->op, call->argc, call->argv);
}

static const struct slice *
flushed_prefix(const struct resp_call *call)
{
	static const struct slice everything = {"", 0};

	return call->cmd->op == OP_RESP_FLUSH_PREFIX ? &call->argv[1] : &everything;
}

/* A blocked command asks with EXISTS whether it can go on. */
static bool
is_own_probe(const struct resp_call *call, const struct user *user)
{
	return call->cmd->op == OP_RESP_EXISTS && (call->conn->dialect & RESP_DIALECT_QUIET) &&
	    call->argc == 2 && user_reaches_key(user, call->argv[1], false, KEY_ACCESS_READ);
}

/* A queued command follows the SELECTs before it in the queue. */
static struct acl_request
request_of(const struct resp_call *call)
{
	const struct resp_session *s = call->conn->session;
	const bool is_queued = s != NULL && s->divert != NULL && s->multi != NULL;

	return (struct acl_request){.op = call->cmd->op,
	    .argc = call->argc,
	    .argv = call->argv,
	    .db = is_queued ? resp_dialect_db(s->multi->dialect) : resp_db(call->conn)};
}

bool
resp_lacks_database(const struct resp_call *call)
{
	const struct acl_request request = request_of(call);

	return resp_acl_lacks_database(conn_user(call->conn), &request);
}

/* A node also checks the parts into which a sidecar has split its client's command. */
static struct auth_verdict
verdict_of_rules(const struct resp_call *call, const struct user *user, unsigned permissions)
{
	struct acl_request request = request_of(call);

	request.permissions = permissions;
	if (!user_has(user, permissions))
		return (struct auth_verdict){AUTH_NO_PERMISSION, SLICE_LITERAL("")};
	if (is_own_probe(call, user) && !resp_lacks_database(call))
		return (struct auth_verdict){AUTH_PERMITTED, SLICE_LITERAL("")};
	if (request.op == OP_RESP_GET && (call->conn->dialect & RESP_DIALECT_ELEMENT)) {
		request.op = OP_RESP_MGET;
		request.has_any_name = true;
	}
	return resp_acl_check(user, &request);
}

/* The keys are checked as the client wrote them, without their database. */
static struct auth_verdict
verdict_on(const struct resp_call *call, unsigned permissions)
{
	const struct user *user = conn_user(call->conn);
	const uint32_t count = resp_key_count(call);
	struct auth_verdict verdict;

	if (unlikely(user != NULL && user->rules.len > 0))
		return verdict_of_rules(call, user, permissions);
	if (count == 0)
		return authorize_client(call->conn,
		    demand_of_key(
			permissions, command_is_flush(call->cmd) ? flushed_prefix(call) : NULL));
	verdict = authorize_client(
	    call->conn, demand_of_key(permissions, &call->argv[resp_key_index(call, 0)]));
	if (count == 1 || verdict.kind != AUTH_PERMITTED)
		return verdict;
	return authorize_client(call->conn,
	    (struct demand){
		permissions, &call->argv[resp_key_index(call, 1)], count - 1, call->row->step});
}

bool
resp_has_permission(const struct conn *c, unsigned permissions)
{
	return authorize_client(c, demand_of_key(permissions, NULL)).kind == AUTH_PERMITTED;
}

bool
resp_has_hidden_name(const struct resp_call *call)
{
	const struct user_list *list = call->conn->worker->users;

	return list != NULL && resp_renames_hide(&list->users, call->argv[0]);
}

static __attribute__((noinline)) void
note_denial(const struct resp_call *call, struct auth_verdict verdict, enum denial_context context)
{
	const struct acl_request request = request_of(call);
	char number[ACL_NUMBER_MAX];
	struct denial denial;

	if (verdict.kind == AUTH_NO_LOGIN)
		return;
	denial = resp_acl_explain(conn_user(call->conn), &request, verdict, number);
	denial.context = context;
	authorize_note_denial(call->conn, call->row->name, verdict.key, denial);
}

void
resp_note_denial(const struct resp_call *call, enum denial_context context)
{
	struct auth_verdict verdict = verdict_on(call, groups_of(call));

	if (verdict.kind != AUTH_FOREIGN_KEY && call->key != NULL)
		verdict.key = call->argv[resp_key_index(call, 0)];
	note_denial(call, verdict, context);
}

bool
resp_requires(const struct resp_call *call, unsigned permissions)
{
	const struct auth_verdict verdict = verdict_on(call, permissions);
	struct slice name;

	if (verdict.kind == AUTH_PERMITTED)
		return true;
	note_denial(call, verdict,
	    call->session != NULL && call->session->divert != NULL ? DENIED_IN_MULTI
								   : DENIED_AT_TOP);
	if (resp_has_hidden_name(call))
		return resp_refuse_unknown(call);
	if (verdict.kind == AUTH_NO_LOGIN && user_list_is_outdated(call->conn->worker->users))
		return resp_refuse(call, "LOADING " LOGINS_NOT_CURRENT);
	if (verdict.kind == AUTH_NO_LOGIN)
		return resp_refuse(call, "NOAUTH Authentication required.");
	if (verdict.kind == AUTH_FOREIGN_KEY)
		return resp_refuse(call, "NOPERM No permissions to access a %s",
		    call->row->flags & RESP_CHANNELS ? "channel" : "key");
	if (resp_lacks_database(call))
		return resp_refuse(call, "NOPERM No permissions to access database");
	name = resp_user_name(call->conn);
	return resp_refuse(call, "NOPERM User %.*s has no permissions to run the '%s' command%s",
	    (int)name.len, name.ptr, call->row->name,
	    permissions == USER_SCRIPT && conn_user(call->conn)->rules.len == 0
		? ": add the permission script with ringctl users permissions"
		: "");
}

/* It only gets a syntax error. ringctl sends one to check the permission, and the log must not show
 * that as a flush. */
static bool
is_malformed_flushall(const struct resp_call *call)
{
	if (call->cmd->op != OP_RESP_FLUSHALL || call->argc == 1)
		return false;
	return !resp_word_is(call->argv[1], "sync") && !resp_word_is(call->argv[1], "async");
}

void
resp_audit(const struct resp_call *call)
{
	const struct conn *c = call->conn;
	const struct server *server = c->worker->server;

	if ((call->row->flags & CMD_ADMIN) && !is_malformed_flushall(call) &&
	    !resp_gets_loading(call))
		authorize_note_admin(c, call->cmd, call->row->name, *flushed_prefix(call));
	if (likely(server->audited == NULL) || command_has_waited(c))
		return;
	if (call->session->audited_ahead > 0) {
		call->session->audited_ahead--;
		return;
	}
	if (call->key == NULL || resp_gets_loading(call))
		return;
	for (uint32_t i = 0, n = resp_key_count(call); i < n; i++)
		(void)conn_audit_key(
		    c, call->row->name, call->argv[resp_key_index(call, i)], false);
}

bool
resp_authorize(const struct resp_call *call)
{
	struct conn *c = call->conn;
	const struct user *user = conn_user(c);

	if (call->row->flags & CMD_UNAUTHENTICATED)
		return !resp_has_hidden_name(call) || resp_refuse_unknown(call);
	if (user != NULL || !c->authenticated) {
		if (!resp_requires(call, groups_of(call)))
			return false;
		c->authenticated |= user != NULL && user_is_free(user); /* opens the fast path */
	}
	resp_audit(call);
	return true;
}

bool
resp_is_permitted(const struct resp_call *call)
{
	return verdict_on(call, groups_of(call)).kind == AUTH_PERMITTED;
}

bool
resp_has_foreign_key(const struct resp_call *call, struct slice *key)
{
	const struct auth_verdict verdict = verdict_on(call, groups_of(call));

	*key = verdict.key;
	return verdict.kind == AUTH_FOREIGN_KEY;
}
