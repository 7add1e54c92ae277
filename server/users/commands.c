/* server/users/commands.c: the command `users`, and the requests that wait for the vote.
 *
 * An operator sends the same line, without its end, in a POOLS frame. One REPLY has the answer. */
#include <inttypes.h>
#include <stdio.h>

#include "auth/audit.h"
#include "base/log.h"
#include "proto/reply.h"
#include "server/command/authorize.h"
#include "server/core/actions.h"
#include "server/exec/exec.h"
#include "server/users/impl.h"

#define PAGE_MAX   ((size_t)64 << 10) /* bytes of `users list`, unless its first user is longer */
#define ASK_A_NODE "a sidecar cannot manage users: ask a node"

static struct slice
bytes_of(const struct buffer *reply)
{
	return reply->failed ? SLICE_LITERAL("SERVER_ERROR out of memory\r\n")
			     : buffer_bytes(reply);
}

static void
answer_client(struct conn *c, struct buffer *reply)
{
	exec_reply(c, bytes_of(reply));
	buffer_fini(reply);
}

static void
answer_operator(struct link *l, uint64_t id, struct buffer *reply)
{
	struct slice bytes = bytes_of(reply);

	if (bytes.len > FRAME_BODY_MAX)
		bytes = SLICE_LITERAL(
		    "SERVER_ERROR a user is too long for the peer port: log in as an administrator\r\n");
	(void)link_write(l, FRAME_REPLY, FRAME_LAST, id, bytes);
	buffer_fini(reply);
}

static void
print_outcome(const struct users_outcome *o, struct buffer *reply)
{
	static const char *const heads[] = {[USERS_REFUSED] = "CLIENT_ERROR",
	    [USERS_FAILED] = "SERVER_ERROR",
	    [USERS_UNKNOWN] = "UNKNOWN"};

	if (o->verdict == USERS_CHANGED)
		buffer_printf(
		    reply, "OK %" PRIu64 " %u %u\r\n", o->version, o->confirmed, o->members);
	else
		buffer_printf(reply, "%s %s\r\n", heads[o->verdict], o->edit.problem);
}

/* ---------------------------------------------------------------- requests */

/* NULL if memory is out. */
static struct users_request *
request_new(struct worker *w, struct slice edit, const void *bytes, size_t size)
{
	struct users_request *r = calloc(1, sizeof(*r) + size + edit.len);

	if (r == NULL)
		return NULL;
	bytes_copy((char *)r->bytes, bytes, size);
	bytes_copy((char *)r->bytes + size, edit.ptr, edit.len);
	r->edit = slice_of((char *)r->bytes + size, edit.len);
	r->worker = w;
	r->since = r->unblocked_at = logins_clock();
	return r;
}

static void
request_submit(struct cluster_users *u, struct users_request *r)
{
	lock_take(&u->lock);
	TAILQ_INSERT_TAIL(&u->requests, r, entry);
	store_relaxed(&u->waiting, u->waiting + 1);
	if (!u->is_running)
		users_give_up(u, r, USERS_STOPPING);
	if (u->has_disk_failed)
		users_save(u);
	users_wake(u);
	lock_release(&u->lock);
}

void
users_note_action(const struct users_request *r)
{
	static const struct {
		const char *verb, *change;
	} rows[] = {
	    {"add", "was added"},
	    {"permissions", "has new permissions"},
	    {"password", "has a new password"},
	    {"add-password", "has a second password"},
	    {"retire-passwords", "has only its newest password"},
	    {"remove", "was removed"},
	    {"deluser", "was removed"},
	};
	struct slice names = users_edit_summary(r->edit);
	const struct slice verb = slice_take_until(&names, ' ');
	const char *change = "was added or changed";
	char detail[USER_TEXT_MAX + 64], several[64];

	for (size_t i = 0; i < sizeof(rows) / sizeof(rows[0]); i++)
		if (slice_is(verb, rows[i].verb))
			change = rows[i].change;
	if (r->ballot.number == 0) {
		change = "may have changed: the command ended before the nodes had decided";
	} else if (r->removed > 0 && memchr(names.ptr, ' ', names.len) != NULL) {
		(void)snprintf(several, sizeof(several), "(%u of these removed)", r->removed);
		change = several;
	}
	(void)snprintf(detail, sizeof(detail), "%.*s %s", (int)names.len, names.ptr, change);
	actions_note(&(struct action){.kind = ACTION_USER_EDIT,
	    .user = slice_of_string(r->actor),
	    .detail = slice_of_string(detail)});
}

/* The round goes on without R. */
static void
request_end(struct cluster_users *u, struct users_request *r)
{
	lock_assert_held(&u->lock);
	TAILQ_REMOVE(&u->requests, r, entry);
	store_relaxed(&u->waiting, u->waiting - 1);
	if (u->round.request == r)
		u->round.request = NULL;
	if (r->written != 0 && r->ballot.number == 0)
		users_note_action(r);
	free(r);
}

/* A client that has lost its user meanwhile still gets the reply. */
static enum report_result
request_more(struct conn *c, struct conn_report *report)
{
	const struct users_request *r = (const void *)report;
	struct cluster_users *u = c->worker->server->users;
	bool is_finished;

	lock_take(&u->lock);
	is_finished = r->state == USERS_FINISHED;
	lock_release(&u->lock);
	if (!is_finished)
		return REPORT_PAUSE;
	r->reply(c, r->bytes, &r->outcome);
	return conn_is_stranger(c) ? REPORT_CLOSE : REPORT_DONE;
}

static void
request_free(struct conn_report *report)
{
	struct users_request *r = (void *)report;
	struct cluster_users *u = r->worker->server->users;

	lock_take(&u->lock);
	request_end(u, r);
	lock_release(&u->lock);
}

bool
users_is_editing(const struct conn *c)
{
	return c->state == CONN_REPORT && c->report->more == request_more;
}

void
cluster_users_edit(
    struct conn *c, struct slice edit, users_replier *reply, const void *request, size_t size)
{
	const struct server *server = c->worker->server;
	struct users_request *r;

	ASSERT(worker_is_own(c->worker) && server->users != NULL);
	if (server->settings->sidecar) {
		reply(c, request,
		    &(struct users_outcome){.verdict = USERS_FAILED, .edit.problem = ASK_A_NODE});
		return;
	}
	if ((r = request_new(c->worker, edit, request, size)) == NULL) {
		reply(c, request,
		    &(struct users_outcome){
			.verdict = USERS_FAILED, .edit.problem = "out of memory"});
		return;
	}
	r->report = (struct conn_report){.more = request_more, .free = request_free};
	r->conn = c;
	(void)snprintf(
	    r->actor, sizeof(r->actor), "%.*s", (int)conn_actor(c).len, conn_actor(c).ptr);
	r->reply = reply;
	report_begin(c, &r->report);
	request_submit(server->users, r);
}

void
users_resume_clients(struct cluster_users *u, struct worker *w)
{
	for (struct users_request *r = TAILQ_FIRST(&u->requests), *next; r != NULL; r = next) {
		struct buffer reply = {0};

		next = TAILQ_NEXT(r, entry);
		if (r->worker != w || r->state != USERS_FINISHED)
			continue;
		if (r->conn != NULL) {
			conn_wake(r->conn);
			continue;
		}
		print_outcome(&r->outcome, &reply);
		answer_operator(r->link, r->frame_id, &reply);
		request_end(u, r);
	}
}

void
users_forget_operator(struct cluster_users *u, const struct link *l)
{
	for (struct users_request *r = TAILQ_FIRST(&u->requests), *next; r != NULL; r = next) {
		next = TAILQ_NEXT(r, entry);
		if (r->link == l)
			request_end(u, r);
	}
}

/* ---------------------------------------------------------------- the command */

static bool
is_after(struct slice line, struct slice after)
{
	const struct slice name = slice_take_until(&line, ' ');
	const int order = memcmp(name.ptr, after.ptr, name.len < after.len ? name.len : after.len);

	return order != 0 ? order > 0 : name.len > after.len;
}

static void
list(struct logins *logins, struct slice after, struct buffer *reply)
{
	const struct user_list *latest = logins_take_latest(logins);
	struct buffer text = {0};
	bool has_more = false;

	reply->failed = !users_write_text(&latest->users, &text);
	for (struct slice rest = buffer_bytes(&text); rest.len > 0 && !has_more;) {
		const struct slice line = slice_take_until(&rest, '\n');

		has_more = reply->len > 0 && reply->len + line.len > PAGE_MAX;
		if (!has_more && is_after(line, after))
			buffer_printf(reply, "USER %.*s\r\n", (int)line.len, line.ptr);
	}
	buffer_printf(
	    reply, "VERSION %" PRIu64 "\r\n%s\r\n", latest->version, has_more ? "MORE" : "END");
	buffer_fini(&text);
	logins_release(logins, &latest);
}

static void
reply_to_edit(struct conn *c, const void *request UNUSED, const struct users_outcome *outcome)
{
	struct buffer reply = {0};

	print_outcome(outcome, &reply);
	answer_client(c, &reply);
}

/* Redis' rules can amount to `administer` without permitting ACL SETUSER. */
void
users_command(struct conn *c, const struct command *cmd)
{
	const struct user *user = conn_user(c);
	struct slice words = SLICE_LITERAL("");
	struct buffer reply = {0};

	if (cmd->admin.count > 0) {
		words = cmd->rest;
		slice_advance(&words, (size_t)(cmd->admin.words[0].ptr - words.ptr));
	}
	if (user == NULL || !user_is_administrator(user)) {
		authorize_note_refusal(c, command_infos[cmd->op].name, SLICE_LITERAL(""));
		exec_reply(c, REPLY_NOT_PERMITTED);
	} else if (c->worker->server->settings->sidecar) {
		exec_reply(c, SLICE_LITERAL("SERVER_ERROR " ASK_A_NODE "\r\n"));
	} else if (cmd->op == OP_USERS_EDIT) {
		const struct slice summary = users_edit_summary(words);

		conn_audit(c, LOG_LEVEL_NOTICE, "users edit %.*s", (int)summary.len, summary.ptr);
		cluster_users_edit(c, words, reply_to_edit, "", 0);
	} else {
		list(c->worker->server->logins, slice_take_until(&words, ' '), &reply);
		answer_client(c, &reply);
	}
}

/* ---------------------------------------------------------------- operators */

static void
audit_operator(const struct link *l, const char *command, struct slice detail)
{
	char from[ENDPOINT_TEXT_MAX];

	endpoint_text(&link_conn(l)->endpoint, from);
	audit(LOG_LEVEL_NOTICE, SLICE_LITERAL("(operator)"), from, "%s%.*s", command,
	    (int)detail.len, detail.ptr);
}

static void
trust(struct cluster_users *u, struct link *l, struct buffer *reply)
{
	audit_operator(l, "users trust", SLICE_LITERAL(""));
	lock_take(&u->lock);
	u->is_trusted = true;
	users_renew(u, link_worker(l));
	if (u->is_trusted)
		log_warn("this node uses version %" PRIu64
			 " of the users without a quorum, on an operator's "
			 "request; it may lack later changes",
		    u->version);
	buffer_printf(reply, "OK %" PRIu64 "\r\n", u->version);
	lock_release(&u->lock);
}

/* False if memory is out. */
static bool
submit_for_operator(struct cluster_users *u, struct link *l, uint64_t id, struct slice edit)
{
	struct users_request *r = request_new(link_worker(l), edit, "", 0);

	if (r == NULL)
		return false;
	audit_operator(l, "users edit ", users_edit_summary(edit));
	r->link = l;
	(void)snprintf(r->actor, sizeof(r->actor), "(operator)");
	r->frame_id = id;
	request_submit(u, r);
	return true;
}

bool
cluster_users_on_operator(struct link *l, const struct frame *frame)
{
	struct server *server = link_worker(l)->server;
	struct slice words = frame->body;
	struct buffer reply = {0};

	ASSERT(link_role(l) == HANDSHAKE_OPERATOR);
	if (server->users == NULL)
		buffer_append(&reply, SLICE_LITERAL("SERVER_ERROR " LOGINS_NOT_SHARED "\r\n"));
	else if (slice_take_prefix(&words, "users list ") ||
	    slice_take_prefix(&words, "users list"))
		list(server->logins, words, &reply);
	else if (slice_is(words, "users trust"))
		trust(server->users, l, &reply);
	else if (!slice_take_prefix(&words, "users edit "))
		buffer_append(&reply, REPLY_ERROR);
	else if (submit_for_operator(server->users, l, frame->id, words))
		return true;
	else
		reply.failed = true;
	answer_operator(l, frame->id, &reply);
	return true;
}
