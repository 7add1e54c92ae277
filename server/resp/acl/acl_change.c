/* server/resp/acl/acl_change.c: ACL SETUSER, DELUSER, SAVE and LOAD, as edits of the cluster's users,
 * or of local_users.h.
 *
 * With the cluster's users, SETUSER waits twice: for the thread of the logins, which replaces its passwords by hashes, and then
 * for the other nodes. A sidecar passes each of the commands to its home node. */
#include <stdlib.h>
#include <sys/socket.h>

#include "auth/audit.h"
#include "auth/setuser.h"
#include "server/core/logins.h"
#include "server/core/report.h"
#include "server/resp/acl/acl.h"
#include "server/resp/acl/local_change.h"
#include "server/resp/impl.h"
#include "server/resp/sidecar/sidecar.h"
#include "server/settings/settings.h"
#include "server/users/users.h"

/* It has no pointers, because the thread of the logins can outlive the connection. */
struct preparation {
	char hashes[PASSWORD_HASH_MAX];
	size_t arguments_len, edit_len; /* an EDIT_LEN of 0: see PROBLEM */
	char problem[USERS_ERROR_MAX];
	char edit[USERS_EDIT_MAX];
	char arguments[]; /* counted */
};

struct setuser {
	struct conn_report report;
	struct login *task; /* with a struct preparation */
	struct conn_report *vote;
};

/* What the reply to an edit needs. */
struct change {
	unsigned op;
	struct slice arguments; /* of SETUSER */
};

/* ---------------------------------------------------------------- replies */

static void
refuse_files(const struct resp_call *call)
{
	const struct worker *w = call->conn->worker;
	const char *where = "define them with --users or --redis-conf, and restart";

	if (w->server->settings->password_file != NULL)
		where = "change the file of --password-file on every node";
	else if (w->users != NULL && !w->users->users.is_acl)
		where = "change the file of --users on every node, with ringctl users";
	else if (w->users != NULL)
		where =
		    "edit the file of --redis-conf or its aclfile on every node, and send SIGHUP";
	else if (w->server->logins != NULL)
		where = "edit the password file of -Y or -S on every node, and send SIGHUP";
	resp_error(call->conn,
	    "ERR '%s' is not supported, because users are defined in files: %s. To change users with ACL commands, start all nodes with --cluster-users",
	    call->row->name, where);
}

static void
reply_to_change(struct conn *c, const void *request, const struct users_outcome *outcome)
{
	const struct users_edit_result *result = &outcome->edit;
	const struct change *change = request;

	if (outcome->verdict == USERS_REFUSED && result->password_rule > 0) {
		const struct slice rule =
		    setuser_password_rule(change->arguments, result->password_rule);

		resp_error(c, "ERR " SETUSER_REFUSAL, resp_shown(rule), rule.ptr, result->problem);
	} else if (outcome->verdict != USERS_CHANGED) {
		resp_error(c, "ERR %s", result->problem);
	} else if (change->op == OP_RESP_ACL_DELUSER) {
		resp_integer(c, result->removed);
	} else {
		resp_ok(c);
	}
	if (conn_front(c)->removes_itself &&
	    (outcome->verdict == USERS_CHANGED || conn_user(c) == NULL))
		(void)shutdown(c->fd, SHUT_RD);
	conn_front(c)->removes_itself = false;
}

static void
note_change(const struct conn *c, struct slice summary)
{
	char from[ENDPOINT_TEXT_MAX];

	endpoint_text(&c->endpoint, from);
	audit_acl_change(conn_user_name(c), from, summary);
}

static void
propose(struct conn *c, struct slice edit, struct change change)
{
	if (edit.len > 0)
		note_change(c, users_edit_summary(edit));
	cluster_users_edit(c, edit, reply_to_change, &change, sizeof(change));
}

/* ---------------------------------------------------------------- SETUSER */

static void
prepare(void *request)
{
	struct preparation *p = request;
	struct buffer edit = {0};

	if (setuser_prepare(slice_of(p->arguments, p->arguments_len), slice_of_string(p->hashes),
		resp_acl_check_rule, &edit, p->problem)) {
		ASSERT(edit.len <= sizeof(p->edit));
		memcpy(p->edit, edit.data, edit.len);
		p->edit_len = edit.len;
	}
	buffer_fini(&edit);
}

/* The report of the vote runs within that of S, which may itself run within that of EXEC. */
static void
begin_vote(struct conn *c, struct setuser *s, const struct preparation *p)
{
	struct conn_report *outer = c->report;

	conn_set_state(c, CONN_COMMANDS);
	propose(c, slice_of(p->edit, p->edit_len),
	    (struct change){OP_RESP_ACL_SETUSER, slice_of(p->arguments, p->arguments_len)});
	if (c->state == CONN_REPORT) {
		s->vote = c->report;
		c->report = outer;
	} else {
		report_begin(c, outer);
	}
}

static enum report_result
setuser_more(struct conn *c, struct conn_report *report)
{
	struct setuser *s = (struct setuser *)report;
	const struct preparation *p;

	if (s->vote != NULL)
		return s->vote->more(c, s->vote);
	if (!login_is_over(s->task))
		return REPORT_PAUSE;
	p = login_task_request(s->task);
	if (p->edit_len == 0)
		resp_error(c, "ERR %s", p->problem);
	else
		begin_vote(c, s, p);
	return s->vote != NULL ? REPORT_MORE : REPORT_DONE;
}

static void
setuser_free(struct conn_report *report)
{
	struct setuser *s = (struct setuser *)report;

	if (s->vote != NULL)
		report_free(&s->vote);
	(void)login_end(&s->task);
	free(s);
}

static void
begin_setuser(struct conn *c, const struct user *user, const struct buffer *arguments)
{
	struct setuser *s = arguments->failed ? NULL : calloc(1, sizeof(*s));
	struct preparation *p;

	if (s == NULL || (s->task = login_task_new(c, sizeof(*p) + arguments->len)) == NULL) {
		free(s);
		resp_memory_error(c);
		return;
	}
	p = login_task_request(s->task);
	if (user != NULL)
		bytes_copy(p->hashes, user->hash.ptr, user->hash.len);
	bytes_copy(p->arguments, arguments->data, arguments->len);
	p->arguments_len = arguments->len;
	s->report = (struct conn_report){.more = setuser_more, .free = setuser_free};
	report_begin(c, &s->report);
	login_task_start(s->task, prepare);
}

static void
begin_local_setuser(struct conn *c, struct slice name, const struct buffer *arguments)
{
	char summary[sizeof("setuser ") + USER_TEXT_MAX];

	if (arguments->failed) {
		resp_memory_error(c);
		return;
	}
	if (user_name_is_valid(name)) {
		(void)snprintf(summary, sizeof(summary), "setuser %.*s", (int)name.len, name.ptr);
		note_change(c, slice_of_string(summary));
	}
	local_change_begin(c, LOCAL_SETUSER, buffer_bytes(arguments), NULL);
}

/* A new user "default" would lock out the clients of --default-user, and DELUSER cannot undo that. */
static void
set_user(const struct resp_call *call)
{
	const struct worker *w = call->conn->worker;
	const bool is_local = w->server->local_users != NULL;
	const struct user *user = is_local ? NULL : users_find(&w->users->users, call->argv[2]);
	const char *other = w->server->settings->default_user;
	struct buffer arguments = {0};

	if (!is_local && user == NULL && slice_is(call->argv[2], USER_DEFAULT) && other != NULL &&
	    users_find(&w->users->users, slice_of_string(other)) != NULL) {
		resp_error(call->conn,
		    "ERR 'default' stands for the user '%s' (--default-user). Change that user, or create a separate one with ringctl users add default",
		    other);
		return;
	}
	for (uint32_t i = 2; i < call->argc; i++)
		buffer_append_counted(&arguments, call->argv[i]);
	if (is_local)
		begin_local_setuser(call->conn, call->argv[2], &arguments);
	else
		begin_setuser(call->conn, user, &arguments);
	if (arguments.len > 0)
		explicit_bzero(arguments.data, arguments.len);
	buffer_fini(&arguments);
}

/* ---------------------------------------------------------------- the commands */

/* No user has an invalid name, and one with a space would stand for two others. */
static void
delete_users(const struct resp_call *call)
{
	struct buffer edit = {0};
	bool has_default = false, has_own = false;

	for (uint32_t i = 2; i < call->argc; i++) {
		const struct slice name = call->argv[i];

		has_default |= slice_is(name, USER_DEFAULT);
		has_own |=
		    conn_user(call->conn) != NULL && slice_equal(name, resp_user_name(call->conn));
		if (user_name_is_valid(name))
			buffer_printf(&edit, "%s %.*s", edit.len == 0 ? "deluser" : "",
			    (int)name.len, name.ptr);
	}
	if (has_default) {
		resp_error(call->conn, "ERR The 'default' user cannot be removed");
	} else if (edit.failed) {
		resp_memory_error(call->conn);
	} else if (call->conn->worker->server->local_users != NULL) {
		if (edit.len > 0)
			note_change(call->conn, buffer_bytes(&edit));
		local_change_begin(call->conn, LOCAL_DELUSER, buffer_bytes(&edit), NULL);
	} else {
		conn_front(call->conn)->removes_itself = has_own && !call->conn->inner;
		propose(
		    call->conn, buffer_bytes(&edit), (struct change){.op = OP_RESP_ACL_DELUSER});
	}
	buffer_fini(&edit);
}

static void
use_acl_file(struct conn *c, bool loads)
{
	note_change(c, loads ? SLICE_LITERAL("load") : SLICE_LITERAL("save"));
	local_change_begin(c, loads ? LOCAL_LOAD : LOCAL_SAVE, SLICE_LITERAL(""), NULL);
}

/* A cluster saves every change before its reply, so SAVE only confirms that. LOAD must not reply OK: its
 * client has edited a file, perhaps to revoke a password. */
void
resp_exec_acl_change(const struct resp_call *call)
{
	struct conn *c = call->conn;
	const unsigned op = call->cmd->op;
	const bool is_local = c->worker->server->local_users != NULL;

	if (c->worker->server->users == NULL && !is_local)
		refuse_files(call);
	else if (is_local && (op == OP_RESP_ACL_LOAD || op == OP_RESP_ACL_SAVE))
		use_acl_file(c, op == OP_RESP_ACL_LOAD);
	else if (op == OP_RESP_ACL_LOAD)
		resp_error(c,
		    "ERR This instance is not configured to use an ACL file. Its users are cluster state: change them with ACL SETUSER or ringctl users");
	else if (call->cmd->resp.bytes.len > 2 * USERS_EDIT_MAX)
		resp_error(c, "ERR the arguments are too long for one command");
	else if (delegate_call(call))
		return;
	else if (op == OP_RESP_ACL_SETUSER)
		set_user(call);
	else if (op == OP_RESP_ACL_DELUSER)
		delete_users(call);
	else
		propose(c, SLICE_LITERAL(""), (struct change){.op = op});
}
