/* server/pools/commands.c: the commands `pools` and `settings`. A change pauses its
 * connection until worker 0 has a reply for it.
 *
 * An operator sends the same line, without its end, in a POOLS frame. One REPLY has the same answer. */
#include <stdlib.h>

#include "auth/audit.h"
#include "base/log.h"
#include "base/monotonic.h"
#include "proto/reply.h"
#include "server/core/dismiss.h"
#include "server/core/logins.h"
#include "server/exec/exec.h"
#include "server/pools/impl.h"
#include "slab/quota.h"

#define NO_MEMORY "SERVER_ERROR out of memory\r\n"
#define NOT_SAVED "this node cannot save its settings; see its log"

static void
add_line(struct buffer *reply, const char *head, const char *text)
{
	buffer_append(reply, slice_of_string(head));
	buffer_append(reply, slice_of_string(text));
	buffer_append(reply, SLICE_LITERAL("\r\n"));
}

static struct slice
bytes_of(const struct buffer *reply)
{
	return reply->failed ? SLICE_LITERAL(NO_MEMORY) : buffer_bytes(reply);
}

/* With the lock. */
static const char *
storage_of(const struct pools *p)
{
	return p->file.path == NULL ? "none" : p->file.has_failed ? "failed" : "file";
}

static void
list(struct pools *p, struct buffer *reply)
{
	char text[QUOTA_POOL_TEXT_SIZE];
	struct quota_table table;
	const char *storage;

	lock_take(&p->lock);
	(void)quota_installed(p->store, &table);
	storage = storage_of(p);
	lock_release(&p->lock);
	for (unsigned i = 0; i < table.count; i++) {
		(void)quota_pool_print(&table.pools[i], text);
		add_line(reply, "POOL ", text);
	}
	add_line(reply, "STORAGE ", storage);
	buffer_append(reply, REPLY_END);
}

/* WHY may quote a client's words. */
static void
add_refusal(struct buffer *reply, char *why)
{
	for (char *c = why; *c != '\0'; c++)
		if (*c < ' ' || *c > '~')
			*c = *c == '\n' ? ' ' : '?';
	add_line(reply, "CLIENT_ERROR ", why);
}

static void
list_settings(struct pools *p, struct slice words, struct buffer *reply)
{
	char why[POOLS_OBJECTION_SIZE];

	if (!p->hooks.list(p->hooks.context, words, reply, why)) {
		add_refusal(reply, why);
		return;
	}
	lock_take(&p->lock);
	add_line(reply, "STAT storage ", storage_of(p));
	lock_release(&p->lock);
	buffer_append(reply, REPLY_END);
}

static enum report_result
request_more(struct conn *c, struct conn_report *report)
{
	const struct pools_request *r = (const void *)report;
	struct pools *p = c->worker->server->pools;
	bool is_pending, has_disk_failed;

	lock_take(&p->lock);
	is_pending = r->change.is_pending;
	has_disk_failed = p->file.has_failed;
	lock_release(&p->lock);
	if (is_pending)
		return REPORT_PAUSE;
	if (r->reply == NULL) {
		exec_reply(c, slice_of_string(r->change.reply));
		exec_reply(c, SLICE_LITERAL("\r\n"));
	} else if (r->change.result != POOLS_DONE) {
		r->reply(c, r->change.reply + strcspn(r->change.reply, " ") + 1);
	} else {
		r->reply(c, has_disk_failed ? NOT_SAVED : NULL);
	}
	return REPORT_DONE;
}

/* With the lock. A round can be abandoned at any step. */
static void
request_end(struct pools *p, struct pools_request *r)
{
	TAILQ_REMOVE(&p->requests, r, entry);
	store_relaxed(&p->waiting, p->waiting - 1);
	if (p->round.change == &r->change)
		p->round.change = NULL;
	free(r);
}

static void
request_free(struct conn_report *report)
{
	struct pools_request *r = (void *)report;
	struct pools *p = r->worker->server->pools;

	lock_take(&p->lock);
	request_end(p, r);
	lock_release(&p->lock);
}

/* NULL if memory is out. */
static struct pools_request *
request_new(struct worker *w, enum pools_action action, struct slice text)
{
	struct pools_request *r = calloc(1, sizeof(*r) + text.len);

	if (r == NULL)
		return NULL;
	memcpy(r->text, text.ptr, text.len);
	r->worker = w;
	r->change = (struct pools_change){.action = action,
	    .text = slice_of(r->text, text.len),
	    .since = monotonic_ms(),
	    .is_pending = true};
	return r;
}

static void
request_submit(struct pools *p, struct pools_request *r)
{
	lock_take(&p->lock);
	TAILQ_INSERT_TAIL(&p->requests, r, entry);
	store_relaxed(&p->waiting, p->waiting + 1);
	if (p->is_stopping)
		pools_finish(p, &r->change, POOLS_FAILED, POOLS_STOPPING);
	pools_wake(p);
	lock_release(&p->lock);
}

/* Whether each of the WORDS has a value, or with !WANTS_VALUE, none has. */
static bool
has_form(struct slice words, bool wants_value, char *why)
{
	while (words.len > 0) {
		const struct slice word = slice_take_until(&words, ' ');

		if (word.len > 0 && (memchr(word.ptr, '=', word.len) != NULL) != wants_value) {
			(void)snprintf(why, POOLS_OBJECTION_SIZE, "expected %s",
			    wants_value ? "NAME=VALUE" : "a name without a value");
			return false;
		}
	}
	return true;
}

static struct pools_request *
settings_request(struct worker *w, enum opcode op, struct slice words, struct buffer *reply)
{
	const struct overrides_hooks *hooks = &w->server->pools->hooks;
	char change[OVERRIDE_CHANGE_SIZE], why[POOLS_OBJECTION_SIZE];

	if ((op == OP_SETTINGS_CHECK || has_form(words, op == OP_SETTINGS_SET, why)) &&
	    hooks->parse(hooks->context, words, change, why))
		return request_new(w, op == OP_SETTINGS_CHECK ? POOLS_REHEARSE : POOLS_OVERRIDE,
		    slice_of_string(change));
	add_refusal(reply, why);
	return NULL;
}

/* Returns the request for a command with the arguments WORDS, or NULL if REPLY has its answer. */
static struct pools_request *
execute(struct worker *w, enum opcode op, struct slice words, struct buffer *reply)
{
	struct pools_request *r = NULL;
	char warning[QUOTA_ERROR_SIZE];

	if (op == OP_POOLS_SET && quota_text_repeats(words, warning))
		log_warn("%s", warning);
	if (op == OP_POOLS_LIST)
		list(w->server->pools, reply);
	else if (op == OP_SETTINGS_LIST)
		list_settings(w->server->pools, words, reply);
	else if (op == OP_POOLS_SET || op == OP_POOLS_REMOVE)
		r = request_new(w, op == OP_POOLS_SET ? POOLS_SET : POOLS_REMOVE, words);
	else
		r = settings_request(w, op, words, reply);
	reply->failed |= r == NULL && reply->len == 0;
	return r;
}

static struct slice
arguments_of(const struct command *cmd)
{
	struct slice text = cmd->rest;

	if (cmd->admin.count == 0)
		return SLICE_LITERAL("");
	if (cmd->op == OP_POOLS_REMOVE)
		return cmd->admin.words[0];
	slice_advance(&text, (size_t)(cmd->admin.words[0].ptr - text.ptr));
	return text;
}

static void
await_request(struct conn *c, struct pools_request *r)
{
	r->report = (struct conn_report){.more = request_more, .free = request_free};
	r->conn = c;
	report_begin(c, &r->report);
	conn_owe_reply(c);
	request_submit(c->worker->server->pools, r);
}

void
pools_command(struct conn *c, const struct command *cmd)
{
	struct buffer reply = {0};
	struct pools_request *r = execute(c->worker, cmd->op, arguments_of(cmd), &reply);

	if (r == NULL) {
		exec_reply(c, bytes_of(&reply));
		buffer_fini(&reply);
		return;
	}
	await_request(c, r);
}

bool
pools_have_file(const struct pools *p)
{
	return p != NULL && p->file.path != NULL;
}

/* Nothing has changed, but an earlier change may still be missing on the disk. */
static void
confirm_saved(struct pools *p, struct conn *c, pools_replier *reply)
{
	bool has_failed;

	lock_take(&p->lock);
	has_failed = p->file.has_failed;
	if (has_failed)
		pools_file_save(p);
	lock_release(&p->lock);
	reply(c, has_failed ? NOT_SAVED : NULL);
}

void
pools_save_settings(struct conn *c, struct buffer *change, pools_replier *reply)
{
	struct pools *p = c->worker->server->pools;
	struct pools_request *r;

	p->hooks.append_unsaved(p->hooks.context, change);
	if (change->len == 0 && !change->failed) {
		confirm_saved(p, c, reply);
	} else if (change->len >= OVERRIDE_CHANGE_SIZE) {
		reply(c,
		    "too many settings have changed at once; put them into the configuration file");
	} else if (change->failed ||
	    (r = request_new(c->worker, POOLS_OVERRIDE, buffer_bytes(change))) == NULL) {
		reply(c, "out of memory");
	} else {
		r->reply = reply;
		await_request(c, r);
	}
}

/* ---------------------------------------------------------------- operators */

static void
answer_operator(struct link *l, uint64_t id, struct buffer *reply)
{
	(void)link_write(l, FRAME_REPLY, FRAME_LAST, id, bytes_of(reply));
	buffer_fini(reply);
}

static bool
take_op(struct slice *text, enum opcode *op)
{
	static const struct {
		const char *name;
		enum opcode op;
	} rows[] = {{"pools list", OP_POOLS_LIST}, {"pools set ", OP_POOLS_SET},
	    {"pools remove ", OP_POOLS_REMOVE}, {"settings list", OP_SETTINGS_LIST},
	    {"settings set ", OP_SETTINGS_SET}, {"settings unset ", OP_SETTINGS_UNSET},
	    {"settings check ", OP_SETTINGS_CHECK}};

	for (size_t i = 0; i < sizeof(rows) / sizeof(rows[0]); i++) {
		*op = rows[i].op;
		if (slice_take_prefix(text, rows[i].name))
			return true;
	}
	return false;
}

bool
pools_on_operator(struct link *l, const struct frame *frame)
{
	struct worker *w = link_worker(l);
	struct slice text = frame->body;
	struct buffer reply = {0};
	struct pools_request *r;
	char from[ENDPOINT_TEXT_MAX];
	enum opcode op;

	if (!take_op(&text, &op))
		return false;
	if ((r = execute(w, op, text, &reply)) == NULL) {
		answer_operator(l, frame->id, &reply);
		return true;
	}
	endpoint_text(&link_conn(l)->endpoint, from);
	audit(audit_level(w->server), SLICE_LITERAL("(operator)"), from, "%.*s",
	    (int)frame->body.len, frame->body.ptr);
	r->link = l;
	r->id = frame->id;
	r->change.is_from_operator = true;
	request_submit(w->server->pools, r);
	return true;
}

void
pools_link_down(struct link *l)
{
	struct pools *p = link_worker(l)->server->pools;

	if (p == NULL || link_role(l) != HANDSHAKE_OPERATOR)
		return;
	lock_take(&p->lock);
	for (struct pools_request *r = TAILQ_FIRST(&p->requests), *next; r != NULL; r = next) {
		next = TAILQ_NEXT(r, entry);
		if (r->link == l)
			request_end(p, r);
	}
	lock_release(&p->lock);
}

/* ---------------------------------------------------------------- both */

void
pools_resume_clients(struct pools *p, struct worker *w)
{
	for (struct pools_request *r = TAILQ_FIRST(&p->requests), *next; r != NULL; r = next) {
		struct buffer reply = {0};

		next = TAILQ_NEXT(r, entry);
		if (r->worker != w || r->change.is_pending)
			continue;
		if (r->conn != NULL) {
			conn_wake(r->conn);
			continue;
		}
		add_line(&reply, "", r->change.reply);
		answer_operator(r->link, r->id, &reply);
		request_end(p, r);
	}
}
