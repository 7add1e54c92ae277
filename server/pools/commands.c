/* server/pools/commands.c: `pools list`, `pools set` and `pools remove`. A change pauses its
 * connection until worker 0 has a reply for it.
 *
 * An operator sends the same line, without its end, in a POOLS frame. One REPLY has the same answer. */
#include <stdlib.h>

#include "auth/audit.h"
#include "base/log.h"
#include "base/monotonic.h"
#include "proto/reply.h"
#include "server/core/logins.h"
#include "server/exec/exec.h"
#include "server/pools/impl.h"
#include "slab/quota.h"

#define NO_MEMORY "SERVER_ERROR out of memory\r\n"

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

static void
list(struct pools *p, struct buffer *reply)
{
	char text[QUOTA_POOL_TEXT_SIZE];
	struct quota_table table;
	const char *storage;

	lock_take(&p->lock);
	(void)quota_installed(p->store, &table);
	storage = p->file.path == NULL ? "none" : p->file.has_failed ? "failed" : "file";
	lock_release(&p->lock);
	for (unsigned i = 0; i < table.count; i++) {
		(void)quota_pool_print(&table.pools[i], text);
		add_line(reply, "POOL ", text);
	}
	add_line(reply, "STORAGE ", storage);
	buffer_append(reply, REPLY_END);
}

static enum report_result
request_more(struct conn *c, struct conn_report *report)
{
	const struct pools_request *r = (const void *)report;
	struct pools *p = c->worker->server->pools;
	bool is_pending;

	lock_take(&p->lock);
	is_pending = r->change.is_pending;
	lock_release(&p->lock);
	if (is_pending)
		return REPORT_PAUSE;
	exec_reply(c, slice_of_string(r->change.reply));
	exec_reply(c, SLICE_LITERAL("\r\n"));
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

static void
request_begin(struct conn *c, struct pools *p, enum pools_action action, struct slice text)
{
	struct pools_request *r = request_new(c->worker, action, text);

	if (r == NULL) {
		exec_reply(c, SLICE_LITERAL(NO_MEMORY));
		return;
	}
	r->report = (struct conn_report){request_more, request_free};
	r->conn = c;
	report_begin(c, &r->report);
	request_submit(p, r);
}

void
pools_command(struct conn *c, const struct command *cmd)
{
	struct pools *p = c->worker->server->pools;
	struct slice text = cmd->rest;
	char warning[QUOTA_ERROR_SIZE];

	if (cmd->op == OP_POOLS_LIST) {
		struct buffer reply = {0};

		list(p, &reply);
		exec_reply(c, bytes_of(&reply));
		buffer_fini(&reply);
	} else if (cmd->op == OP_POOLS_REMOVE) {
		request_begin(c, p, POOLS_REMOVE, cmd->admin.words[0]);
	} else {
		slice_advance(&text, (size_t)(cmd->admin.words[0].ptr - text.ptr));
		if (quota_text_repeats(text, warning))
			log_warn("%s", warning);
		request_begin(c, p, POOLS_SET, text);
	}
}

/* ---------------------------------------------------------------- operators */

static void
answer_operator(struct link *l, uint64_t id, struct buffer *reply)
{
	(void)link_write(l, FRAME_REPLY, FRAME_LAST, id, bytes_of(reply));
	buffer_fini(reply);
}

bool
pools_on_operator(struct link *l, const struct frame *frame)
{
	struct worker *w = link_worker(l);
	struct pools_request *r = NULL;
	struct slice text = frame->body;
	struct buffer reply = {0};
	char from[ENDPOINT_TEXT_MAX];

	if (slice_is(text, "pools list")) {
		list(w->server->pools, &reply);
		answer_operator(l, frame->id, &reply);
		return true;
	}
	if (slice_take_prefix(&text, "pools set "))
		r = request_new(w, POOLS_SET, text);
	else if (slice_take_prefix(&text, "pools remove "))
		r = request_new(w, POOLS_REMOVE, text);
	if (r == NULL)
		return false;
	endpoint_text(&link_conn(l)->endpoint, from);
	audit(audit_level(w->server), SLICE_LITERAL("(operator)"), from, "%.*s",
	    (int)frame->body.len, frame->body.ptr);
	r->link = l;
	r->id = frame->id;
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
