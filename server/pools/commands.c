/* server/pools/commands.c: `pools list`, `pools set` and `pools remove`. A change pauses its
 * connection until worker 0 has a reply for it. */
#include "base/monotonic.h"
#include "proto/reply.h"
#include "server/exec/exec.h"
#include "server/pools/impl.h"
#include "slab/quota.h"

static void
reply_line(struct conn *c, const char *head, const char *text)
{
	exec_reply(c, slice_of_string(head));
	exec_reply(c, slice_of_string(text));
	exec_reply(c, SLICE_LITERAL("\r\n"));
}

static void
list(struct conn *c, struct pools *p)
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
		reply_line(c, "POOL ", text);
	}
	reply_line(c, "STORAGE ", storage);
	exec_reply(c, REPLY_END);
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

/* A round can be abandoned at any step. */
static void
request_free(struct conn_report *report)
{
	struct pools_request *r = (void *)report;
	struct pools *p = r->worker->server->pools;

	lock_take(&p->lock);
	TAILQ_REMOVE(&p->requests, r, entry);
	store_relaxed(&p->waiting, p->waiting - 1);
	if (p->round.change == &r->change)
		p->round.change = NULL;
	lock_release(&p->lock);
	free(r);
}

static void
request_begin(struct conn *c, struct pools *p, enum pools_action action, struct slice text)
{
	struct pools_request *r = calloc(1, sizeof(*r) + text.len);

	if (r == NULL) {
		reply_line(c, "SERVER_ERROR ", "out of memory");
		return;
	}
	memcpy(r->text, text.ptr, text.len);
	r->report = (struct conn_report){request_more, request_free};
	r->conn = c;
	r->worker = c->worker;
	r->change = (struct pools_change){.action = action,
	    .text = slice_of(r->text, text.len),
	    .since = monotonic_ms(),
	    .is_pending = true};
	report_begin(c, &r->report);
	lock_take(&p->lock);
	TAILQ_INSERT_TAIL(&p->requests, r, entry);
	store_relaxed(&p->waiting, p->waiting + 1);
	if (p->is_stopping)
		pools_finish(p, &r->change, POOLS_FAILED, POOLS_STOPPING);
	pools_wake(p);
	lock_release(&p->lock);
}

void
pools_resume_clients(struct pools *p, struct worker *w)
{
	const struct pools_request *r;

	TAILQ_FOREACH(r, &p->requests, entry) {
		if (r->worker == w && !r->change.is_pending)
			conn_wake(r->conn);
	}
}

void
pools_command(struct conn *c, const struct command *cmd)
{
	struct pools *p = c->worker->server->pools;
	struct slice text = cmd->rest;

	if (cmd->op == OP_POOLS_LIST) {
		list(c, p);
	} else if (cmd->op == OP_POOLS_REMOVE) {
		request_begin(c, p, POOLS_REMOVE, cmd->admin.words[0]);
	} else {
		slice_advance(&text, (size_t)(cmd->admin.words[0].ptr - text.ptr));
		request_begin(c, p, POOLS_SET, text);
	}
}
