/* server/resp/connection.c: the commands about the connection itself. */
#include "base/key_name.h"
#include "server/core/logins.h"
#include "server/resp/impl.h"
#include "server/resp/keys/databases.h"
#include "server/resp/sentinel/sentinel.h"

#define DEFAULT_USER SLICE_LITERAL(USER_DEFAULT)

void
resp_exec_ping(const struct resp_call *call)
{
	struct conn *c = call->conn;
	const struct slice message = call->argc > 1 ? call->argv[1] : SLICE_LITERAL("");

	if (call->argc > 2) {
		resp_arity_error(call);
	} else if (resp_is_subscriber(c)) {
		resp_array(c, 2);
		resp_bulk_string(c, "pong");
		resp_bulk(c, message);
	} else if (call->argc == 2) {
		resp_bulk(c, message);
	} else {
		resp_simple(c, "PONG");
	}
}

void
resp_exec_echo(const struct resp_call *call)
{
	resp_bulk(call->conn, call->argv[1]);
}

void
resp_exec_select(const struct resp_call *call)
{
	struct conn *c = call->conn;
	unsigned db = 0;
	const char *error = resp_parse_database(call, 1, &db);

	if (error != NULL) {
		resp_error(c, "%s", error);
	} else {
		resp_set_dialect(c, db, resp_is_3(c));
		resp_ok(c);
	}
}

void
resp_exec_quit(const struct resp_call *call)
{
	resp_ok(call->conn);
	conn_close(call->conn, CONN_NORMAL);
}

void
resp_exec_reset(const struct resp_call *call)
{
	struct conn *c = call->conn;

	resp_session_clear(c);
	resp_set_dialect(c, 0, false);
	conn_log_out(c);
	resp_session_note_user(c);
	resp_simple(c, "RESET");
}

/* ---------------------------------------------------------------- AUTH */

static void
reply_to_auth(struct conn *c, const void *request UNUSED, bool right)
{
	resp_session_note_user(c);
	if (right)
		resp_ok(c);
	else if (user_list_is_outdated(c->worker->users))
		resp_error(c, "LOADING " LOGINS_NOT_CURRENT);
	else
		resp_error(c, "WRONGPASS invalid username-password pair or user is disabled.");
}

/* Like conn_log_in. A server without passwords has only the user "default", as Redis does. */
static void
log_in(struct conn *c, const struct slice login[2], login_reply *reply, const void *request,
    size_t size)
{
	if (worker_has_logins(c->worker)) {
		conn_log_in(c, login[0], login[1], reply, request, size);
	} else if (slice_equal(login[0], DEFAULT_USER)) {
		reply(c, request, true);
	} else {
		conn_note_failed_login(c, login[0], false);
		reply(c, request, false);
	}
}

static bool
default_has_no_password(const struct worker *w)
{
	const struct user *anybody = w->users != NULL ? users_anybody(&w->users->users) : NULL;

	return !worker_has_logins(w) || (anybody != NULL && anybody->is_implied);
}

void
resp_exec_auth(const struct resp_call *call)
{
	const struct slice login[2] = {
	    call->argc == 2 ? DEFAULT_USER : call->argv[1], call->argv[call->argc - 1]};
	struct conn *c = call->conn;

	if (call->argc > 3)
		resp_syntax_error(c);
	else if (call->argc == 2 && default_has_no_password(c->worker))
		resp_error(c,
		    "ERR AUTH <password> called without any password configured for the default "
		    "user. Are you sure your configuration is correct?");
	else
		log_in(c, login, reply_to_auth, "", 0);
}

/* ---------------------------------------------------------------- HELLO */

/* What HELLO changes once the client has authenticated. It outlives the command's bytes. */
struct hello {
	bool resp3, has_name;
	size_t name_len;
	char name[RESP_NAME_MAX];
};

static void
describe_server(struct conn *c)
{
	const bool has_role = c->session->port != PORT_SENTINEL;

	resp_map(c, 6u + has_role);
	resp_bulk_string(c, "server");
	resp_bulk_string(c, "redis");
	resp_bulk_string(c, "version");
	resp_bulk_string(c, resp_reported_version(c));
	resp_bulk_string(c, "proto");
	resp_integer(c, resp_is_3(c) ? 3 : 2);
	resp_bulk_string(c, "id");
	resp_integer(c, (int64_t)c->session->id);
	resp_bulk_string(c, "mode");
	resp_bulk_string(c, resp_mode(c));
	if (has_role) {
		resp_bulk_string(c, "role");
		resp_bulk_string(c,
		    c->session->port == PORT_REPLICA || sentinel_reports_replica(c, ASKED_BY_INFO)
			? "replica"
			: "master");
	}
	resp_bulk_string(c, "modules");
	resp_array(c, 0);
}

static void
reply_to_hello(struct conn *c, const void *request, bool right)
{
	const struct hello *hello = request;

	resp_session_note_user(c);
	if (!right) {
		reply_to_auth(c, NULL, false);
	} else if (hello->has_name &&
	    !resp_session_set(c, &c->session->name, slice_of(hello->name, hello->name_len))) {
		resp_memory_error(c);
	} else {
		resp_set_dialect(c, resp_db(c), hello->resp3);
		describe_server(c);
	}
}

static bool
parse_version(const struct resp_call *call, struct hello *hello)
{
	int64_t version = resp_is_3(call->conn) ? 3 : 2;

	if (call->argc > 1 && !resp_parse_integer(call->argv[1], &version)) {
		resp_error(call->conn, "ERR Protocol version is not an integer or out of range");
		return false;
	}
	if (version != 2 && version != 3) {
		resp_error(call->conn, "NOPROTO unsupported protocol version");
		return false;
	}
	hello->resp3 = version == 3;
	return true;
}

/* Sets *LOGIN to the two arguments of the option AUTH, if there is one. Replies to an error. */
static bool
parse_options(const struct resp_call *call, struct hello *hello, const struct slice **login)
{
	for (uint32_t i = 2; i < call->argc; i++) {
		const struct slice option = call->argv[i];

		if (resp_word_is(option, "auth") && i + 2 < call->argc) {
			*login = &call->argv[i + 1];
			i += 2;
		} else if (resp_word_is(option, "setname") && i + 1 < call->argc) {
			if (!resp_name_is_valid(call->conn, call->argv[++i]))
				return false;
			hello->has_name = true;
			hello->name_len = call->argv[i].len;
			bytes_copy(hello->name, call->argv[i].ptr, hello->name_len);
		} else {
			resp_error(call->conn, "ERR Syntax error in HELLO option '%.*s'",
			    resp_shown(option), option.ptr);
			return false;
		}
	}
	return true;
}

void
resp_exec_hello(const struct resp_call *call)
{
	const struct slice *login = NULL;
	struct conn *c = call->conn;
	struct hello hello = {0};

	if (!parse_version(call, &hello) || !parse_options(call, &hello, &login))
		return;
	if (login != NULL)
		log_in(c, login, reply_to_hello, &hello, sizeof(hello));
	else if (conn_is_stranger(c) && user_list_is_outdated(c->worker->users))
		reply_to_auth(c, NULL, false);
	else if (conn_is_stranger(c) && !sentinel_is_anonymous(c))
		resp_error(c,
		    "NOAUTH HELLO must be called with the client already authenticated, otherwise "
		    "the HELLO <proto> AUTH <user> <pass> option can be used to authenticate the "
		    "client and select the RESP protocol version at the same time");
	else
		reply_to_hello(c, &hello, true);
}
