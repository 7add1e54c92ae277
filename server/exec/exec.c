/* server/exec/exec.c: the memcached front end of a server: its life, and what
 * follows from a request that the parser refuses.
 */
#include "server/exec/exec.h"

#include <string.h>

#include "base/assert.h"
#include "base/losses.h"
#include "proto/reply.h"
#include "server/command/authorize.h"
#include "server/command/await.h"
#include "server/command/delivery.h"
#include "server/command/fetch.h"
#include "server/command/hold.h"
#include "server/core/barrier.h"
#include "server/core/errand.h"
#include "server/core/input_budget.h"
#include "server/core/logins.h"
#include "server/core/logins_sasl.h"
#include "server/core/objects.h"
#include "server/core/region_hooks.h"
#include "server/core/server.h"
#include "server/core/worker.h"
#include "server/exec/backup_pause.h"
#include "server/exec/impl.h"
#include "server/exec/loading.h"
#include "server/exec/pause.h"
#include "server/exec/step.h"
#include "server/exec/uploads.h"
#include "server/exec/watch.h"
#include "server/flash/loads.h"
#include "server/push/push.h"
#include "server/settings/settings.h"
#include "server/stats/checkup.h"
#include "server/stats/client_meter.h"
#include "server/stats/frequency.h"
#include "server/stats/memory.h"
#include "server/stats/pools.h"
#include "server/stats/prefix.h"
#include "server/stats/slow.h"
#include "server/tls/tls.h"

/* ---------------------------------------------------------------- life */

static void
woken(struct worker *w)
{
	loading_wake(w);
	barrier_follow(w);
	if (barrier_take_resume(w))
		await_end_delays(w);
	watch_wake(w);
	uploads_wake(w);
	pause_wake(w);
	push_woken(w);
	input_budget_wake(w);
	errand_take(w);
	checkup_wake(w);
	client_meter_wake(w);
	await_wake(w);
	backup_pauses_wake(w);
	alarms_ring(w);
	if (w->server->pools != NULL)
		w->server->pools_hooks->woken(w);
	if (w->server->users != NULL)
		w->server->users_hooks->woken(w);
	if (w->server->protocols[PROTOCOL_RESP] != NULL)
		w->server->protocols[PROTOCOL_RESP]->woken(w);
	if (w->server->source != NULL)
		w->server->source->woken(w);
	if (w->server->region != NULL)
		w->server->region_hooks->woken(w);
}

static void
closed(struct conn *c)
{
	fetch_ahead_closed(c);
	watch_closed(c);
	slow_closed(c);
	client_meter_closed(c);
	pause_closed(c);
	backup_pause_closed(c);
	await_conn_closed(c);
	conn_end_login_steps(c);
	if (!LIST_EMPTY(&c->worker->object_uploads))
		c->worker->server->objects->abandon(c);
	if (c->worker->cluster == NULL)
		holds_drop(c);
}

/* Workers begin to remove expired hash fields when they are woken. */
static void
runs(struct worker *w, bool does_run)
{
	push_worker_runs(w, does_run);
	if (!does_run)
		client_meter_stop(w);
	if (w->server->flash != NULL)
		flash_worker_runs(w, does_run);
	if (w->server->region != NULL)
		w->server->region_hooks->runs(w, does_run);
	if (does_run && structure_due_is_possible(w->store))
		worker_wake(w);
}

static const struct front_hooks hooks = {
    .opened = watch_opened,
    .closed = closed,
    .woken = woken,
    .runs = runs,
    .synced = holds_check,
    .slow = slow_served,
    .watch_stats = watch_stats,
    .describe_pause = pause_describe,
};

bool
exec_init(struct server *server)
{
	bool good = server_init(server);

	server->front = &hooks;
	server->protocols[PROTOCOL_UNKNOWN] = &unknown_protocol;
	server->protocols[PROTOCOL_TEXT] = &text_protocol;
	server->protocols[PROTOCOL_BINARY] = &binary_protocol;
	server->protocols[PROTOCOL_REST] = &rest_protocol;
	server->watched = server->audited != NULL ? WATCHED_BY_AUDIT : 0;
	server->handlers[CONN_COMMANDS] =
	    (struct conn_handler){"conn_read", exec_step_commands, NULL};
	server->handlers[CONN_KEYS] = (struct conn_handler){"conn_parse_cmd", exec_step_keys, NULL};
	server->handlers[CONN_STREAM] =
	    (struct conn_handler){"conn_nread", exec_step_stream, stream_free};
	server->prefixes = prefixes_new(server->settings->prefix_delimiter);
	server->recent = recent_new(server->settings->prefix_delimiter);
	server->frequencies = frequencies_new();
	server->sampler = sampler_new();
	server->checkup = checkup_new();
	server->client_meter = client_meter_new();
	server->watchers = watchers_new(server->store, server->clock, &server->watched);
	server->uploads = uploads_new();
	server->slow =
	    slow_log_new(server->settings->slow_length, server->settings->sample_slow_log);
	server->push = push_new(server);
	server->pause = pause_new();
	server->backup_pauses = backup_pauses_new();
	if (good && server->push != NULL && server->prefixes != NULL && server->recent != NULL &&
	    server->watchers != NULL && server->uploads != NULL && server->slow != NULL &&
	    server->pause != NULL && server->backup_pauses != NULL && server->sampler != NULL &&
	    server->frequencies != NULL && server->checkup != NULL &&
	    server->client_meter != NULL) {
		latency_set_limit(server->latency, server->settings->slow_threshold);
		return true;
	}
	exec_fini(server);
	return false;
}

void
exec_fini(struct server *server)
{
	backup_pauses_free(&server->backup_pauses);
	pause_free(&server->pause);
	push_free(&server->push);
	slow_log_free(&server->slow);
	uploads_free(&server->uploads);
	watchers_free(&server->watchers);
	client_meter_free(&server->client_meter);
	checkup_free(&server->checkup);
	sampler_free(&server->sampler);
	frequencies_free(&server->frequencies);
	recent_free(&server->recent);
	prefixes_free(&server->prefixes);
	server_fini(server);
}

void
exec_second(void *server)
{
	struct server *s = server;

	checkup_second(s);
	health_second(s);
	losses_log(LOSSES_LOG_PAUSE);
	delivery_log();
	uploads_second(s->uploads, store_clock(s->store));
	input_budget_second(s);
	pools_second(s);
	/* A replica gets its first expiring hash without a command. */
	for (uint32_t id = 0; structure_due_is_possible(s->store) && id < s->settings->threads;
	     id++)
		push_wake(s->push, id);
	latency_second(s->latency);
	counters_second(s);
	if (s->tls != NULL)
		tls_follow_files(s->tls);
	if (s->logins != NULL)
		logins_second(s->logins);
	frequencies_update(s);
	recent_second(s->recent, s->latency, store_clock(s->store));
}

/* ---------------------------------------------------------------- what executors share */

void
exec_reply(struct conn *c, struct slice line)
{
	outq_append_slice(&c->out, &c->worker->source, line);
}

bool
behind_others(const struct conn *c)
{
	struct slice line = REPLY_META_NOOP, last;

	if (outq_bytes(&c->out) == 0)
		return false;
	last = outq_plain(&c->out);
	return last.len < line.len ||
	    memcmp(last.ptr + last.len - line.len, line.ptr, line.len) != 0;
}

/* ---------------------------------------------------------------- requests that the parser refuses */

/* Counts and reports a storage command whose value is too large. With DROP it also removes the item that the value
 * should have replaced, as memcached does: a client must not read the old value for the new one. */
static void
refuse_too_large(struct conn *c, const struct command *cmd, bool drop)
{
	struct store_key key = store_key(c->worker->store, cmd->key.ptr, cmd->key.len);

	counter_add(c->worker, store_too_large, 1);
	note_set(c, cmd, &key, STORE_TOO_LARGE);
	note_lookup(c, &key);
	if (drop)
		command_unlink(c, cmd, &key);
}

/* Counts a storage command whose value is not followed by a line end. */
static void
exec_bad_data(struct conn *c, const struct command *cmd)
{
	struct store_key key = store_key(c->worker->store, cmd->key.ptr, cmd->key.len);

	counter_add(c->worker, cmd_set, 1);
	note_refused(c, &key);
}

void
exec_error(struct conn *c, const struct command *cmd, const struct parse_error *error)
{
	ASSERT(worker_is_own(c->worker) && c->state == CONN_COMMANDS);
	if (error->too_large &&
	    !authorize_any(c, cmd, (struct reply_to){cmd->binary, cmd->op, error->silent}))
		return;
	/* A refused set still deletes the old value. */
	if (error->too_large && error->drop_key)
		authorize_audit(c, cmd);
	if (error->too_large)
		refuse_too_large(c, cmd, error->drop_key);
	else if (slice_equal(error->reply, REPLY_BAD_DATA_CHUNK))
		exec_bad_data(c, cmd);
	if (!error->silent)
		protocol_of(c)->reject(c, cmd, error);
}
