/* server/command/flush.c: see flush.h. */
#include "server/command/flush.h"

#include <assert.h>
#include <stddef.h>
#include <stdio.h>
#include <stdlib.h>

#include "server/command/gate.h"
#include "server/command/hold.h"
#include "server/command/outcome.h"
#include "server/core/actions.h"
#include "server/core/clock.h"
#include "server/core/compat.h"
#include "server/core/dismiss.h"
#include "server/core/logins.h"
#include "server/core/region_hooks.h"
#include "server/core/report.h"
#include "server/journal/announce.h"
#include "server/settings/settings.h"

static_assert(PROTO_PREFIX_MAX == STORE_PREFIX_MAX, "the store takes what the parsers accept");

void
command_flushed(struct worker *w, uint32_t at)
{
	ASSERT(worker_is_own(w));
	counter_add(w, cmd_flush, 1);
	store_relaxed(&w->server->settings->oldest_live, (at != 0 ? at : w->now) - 1);
}

void
command_note_flush(const struct conn *c, const struct flush_request *request)
{
	const struct worker *w = c->worker;
	struct action action = {.kind = ACTION_FLUSH, .user = conn_actor(c)};
	char detail[32];

	if (request->by_mark) {
		(void)snprintf(detail, sizeof(detail), "%sdatabase %u",
		    request->prefix.len > 0 ? "prefix in " : "", request->database);
		action.kind = request->prefix.len > 0 ? ACTION_FLUSH_PREFIX : ACTION_FLUSH_DATABASE;
		action.detail = slice_of_string(detail);
		action.prefix = request->prefix;
	} else if (request->delay > 0) {
		const uint32_t at = clock_exptime(w->server->clock, request->delay);

		action.amount = at > w->now ? at - w->now : 0;
	}
	actions_note(&action);
}

/* ---------------------------------------------------------------- a reply that waits */

/* On a standalone server, a flush waits for the sweep, and then for the disk (--sync=always). */
struct flush_wait {
	struct conn_report report;
	struct conn *conn;
	struct reply_to to;
	uint64_t ticket;
	unsigned slices; /* that are left */
	bool needs_sync;
	struct write_waiter sync;
	enum outcome_kind result;
};

/* Returns whether the wait for the sweep is over. */
static bool
sweep_once(struct store *st, struct flush_wait *wait)
{
	if (wait->slices > 0)
		wait->slices = store_sweep(st, wait->ticket) ? 0 : wait->slices - 1;
	return wait->slices == 0;
}

static void
on_synced(struct write_waiter *sync, enum outcome_kind result)
{
	struct flush_wait *wait = (void *)((char *)sync - offsetof(struct flush_wait, sync));

	wait->result = result;
	if (wait->conn->paused)
		conn_wake(wait->conn);
}

static enum report_result
wait_more(struct conn *c, struct conn_report *report)
{
	struct flush_wait *wait = (struct flush_wait *)report;

	if (!sweep_once(c->worker->store, wait))
		return REPORT_MORE;
	if (wait->needs_sync)
		hold_wait(c, &wait->sync);
	wait->needs_sync = false;
	if (wait->sync.hold != NULL)
		return REPORT_PAUSE;
	outcome_reply(c, wait->to, (struct outcome){.kind = wait->result});
	return REPORT_DONE;
}

static void
wait_free(struct conn_report *report)
{
	write_waiter_cancel(&((struct flush_wait *)report)->sync);
	free(report);
}

/* If memory is out, the connection is closed. */
static enum flush_result
await_flush(struct conn *c, struct reply_to to, const struct flush_request *request)
{
	struct store *st = c->worker->store;
	struct flush_wait *report,
	    wait = {.report = {.more = wait_more, .free = wait_free},
		.conn = c,
		.to = to,
		.slices = request->slices,
		.needs_sync = c->worker->holds_writes,
		.sync.done = on_synced,
		.result = OUTCOME_OK};

	if (wait.slices > 0)
		wait.ticket = store_sweep_begin(st, flush_databases(request));
	if (sweep_once(st, &wait) && !wait.needs_sync)
		return FLUSH_DONE;
	if ((report = malloc(sizeof(*report))) == NULL) {
		c->out.broken = true;
		return FLUSH_ANSWERED;
	}
	*report = wait;
	report_begin(c, &report->report);
	conn_owe_reply(c);
	return FLUSH_ANSWERED;
}

/* ---------------------------------------------------------------- flushing */

static void
flush_here(struct worker *w, const struct flush_request *request)
{
	const uint32_t at =
	    request->delay > 0 ? clock_exptime(w->server->clock, request->delay) : 0;

	server_tell_regions(w->server, NULL, FLUSH_STEP_BEGINS);
	if (at <= w->now)
		journal_announce_flush(w->server->journal);
	store_flush(w->store, at);
	command_flushed(w, at);
}

static void
mark_here(struct worker *w, const struct flush_request *request)
{
	const struct store_flush_mark mark = {0, request->database, request->prefix};

	command_will_mark(w, mark.database);
	server_tell_regions(w->server, &mark, FLUSH_STEP_BEGINS);
	journal_announce_mark(w->server->journal, mark.database, mark.prefix);
	(void)store_flush_prefix_now(
	    w->store, mark.database, mark.prefix, STORE_FROM_CLIENT, STORE_SEQNO_MAX);
	server_tell_regions(w->server, &mark, FLUSH_STEP_DONE);
	counter_add(w, cmd_flush_prefix, 1);
}

/* If not, replies. */
static bool
may_mark(struct conn *c, struct reply_to to, const struct flush_request *request)
{
	char why[COMPAT_WHY_MAX];

	if (!compat_permits(c->worker, COMPAT_WRITES, why))
		outcome_reply(
		    c, to, (struct outcome){.kind = OUTCOME_REFUSED, .why = slice_of_string(why)});
	else if (!store_has_room_for_mark(c->worker->store, request->database, request->prefix))
		outcome_reply(c, to, (struct outcome){.kind = OUTCOME_TOO_MANY_MARKS});
	else
		return true;
	return false;
}

enum flush_result
command_flush(struct conn *c, struct reply_to to, const struct flush_request *request)
{
	struct worker *w = c->worker;

	if (!load_relaxed(&w->server->settings->flush_enabled))
		return FLUSH_REFUSED;
	if (gate_lacks_cluster(w)) {
		outcome_reply(c, to, (struct outcome){.kind = OUTCOME_TOO_FEW_REPLICAS});
		return FLUSH_ANSWERED;
	}
	if (request->by_mark && !may_mark(c, to, request))
		return FLUSH_ANSWERED;
	if (!request->by_mark)
		server_will_flush(w->server);
	if (w->cluster != NULL) {
		w->server->cluster_hooks->flush(c, to, request);
		return FLUSH_ANSWERED;
	}
	command_note_flush(c, request);
	(request->by_mark ? mark_here : flush_here)(w, request);
	return request->waits ? await_flush(c, to, request) : FLUSH_DONE;
}
