/* server/exec/admin.c: administration: the commands that concern the server or its connection, not a key. `stats`,
 * `watch` and `lru_crawler` have files of their own.
 *
 * Settings that steer what memcached does in another way are remembered for `stats settings` and have no effect.
 */
#include <stdlib.h>
#include <string.h>

#include "base/assert.h"
#include "base/log.h"
#include "base/monotonic.h"
#include "base/progress.h"
#include "proto/reply.h"
#include "server/command/flush.h"
#include "server/command/outcome.h"
#include "server/core/actions.h"
#include "server/core/clock.h"
#include "server/core/logins.h"
#include "server/core/region_hooks.h"
#include "server/core/tune.h"
#include "server/core/worker.h"
#include "server/exec/exec.h"
#include "server/exec/impl.h"
#include "server/settings/settings.h"
#include "server/tls/tls.h"

/* ---------------------------------------------------------------- flushes */

static void
flush(struct conn *c, const struct command *cmd, struct flush_request request, struct slice refusal)
{
	const enum flush_result result = command_flush(c, command_reply_to(cmd), &request);

	if (result != FLUSH_ANSWERED)
		exec_reply_unless_quiet(c, cmd, result == FLUSH_DONE ? REPLY_OK : refusal);
}

void
exec_flush_all(struct conn *c, const struct command *cmd, const struct store_key *key UNUSED)
{
	flush(c, cmd, (struct flush_request){.delay = cmd->exptime}, REPLY_FLUSH_OFF);
}

void
exec_flush_prefix(struct conn *c, const struct command *cmd, const struct store_key *key UNUSED)
{
	flush(c, cmd, (struct flush_request){.by_mark = true, .prefix = cmd->key},
	    REPLY_FLUSH_PREFIX_OFF);
}

/* ---------------------------------------------------------------- the connection and the process */

void
exec_version(struct conn *c, const struct command *cmd UNUSED, const struct store_key *key UNUSED)
{
	exec_reply(c, SLICE_LITERAL("VERSION " SERVER_VERSION "\r\n"));
}

void
exec_quit(struct conn *c, const struct command *cmd UNUSED, const struct store_key *key UNUSED)
{
	conn_close(c, CONN_NORMAL);
}

void
exec_verbosity(struct conn *c, const struct command *cmd, const struct store_key *key UNUSED)
{
	tune_verbosity(c->worker->server, (uint64_t)cmd->admin.numbers[0]);
	exec_reply_unless_quiet(c, cmd, REPLY_OK);
}

void
exec_shutdown(struct conn *c, const struct command *cmd, const struct store_key *key UNUSED)
{
	const struct server *server = c->worker->server;
	const struct user *user = conn_user(c);
	const bool is_denied =
	    user != NULL && user->rules.len > 0 && !(user->shared & USER_SHUTDOWN);

	if (!load_relaxed(&server->settings->shutdown_command) || is_denied) {
		exec_reply(c, is_denied ? REPLY_NOT_PERMITTED : REPLY_SHUTDOWN_OFF);
		return;
	}
	if (cmd->admin.numbers[0] == SHUTDOWN_UNKNOWN) {
		exec_reply(c, REPLY_SHUTDOWN_MODE);
		return;
	}
	conn_close(c, CONN_SHUTDOWN);
	if (server->hooks.shutdown != NULL)
		server->hooks.shutdown(
		    server->hooks.context, cmd->admin.numbers[0] == SHUTDOWN_GRACEFUL);
}

void
exec_debugtime(struct conn *c, const struct command *cmd, const struct store_key *key UNUSED)
{
#ifdef DEBUG_COMMANDS
	struct worker *w = c->worker;
	struct clock *clock = w->server->clock;

	if (slice_is(cmd->admin.words[0], "p"))
		clock_pause(clock, true);
	else if (slice_is(cmd->admin.words[0], "r"))
		clock_pause(clock, false);
	else
		clock_shift(clock, cmd->admin.numbers[0]);
	store_clock_set(w->store, clock_now(clock));
	w->now = store_clock(w->store);
	exec_reply_unless_quiet(c, cmd, REPLY_OK);
#else
	exec_reply_unless_quiet(c, cmd, REPLY_ERROR);
#endif
}

void
exec_debugcompress(struct conn *c, const struct command *cmd, const struct store_key *key UNUSED)
{
#ifdef DEBUG_COMMANDS
	char line[32];
	const int n = snprintf(line, sizeof(line), "OK %llu\r\n",
	    (unsigned long long)store_compress_all(c->worker->store));

	exec_reply_unless_quiet(c, cmd, slice_of(line, (size_t)n));
#else
	exec_reply_unless_quiet(c, cmd, REPLY_ERROR);
#endif
}

void
exec_debugspin(struct conn *c, const struct command *cmd, const struct store_key *key UNUSED)
{
#ifdef DEBUG_COMMANDS
	const int64_t seconds = cmd->admin.numbers[0];
	const uint64_t end = monotonic_ms() + 1000 * (uint64_t)(seconds < 0 ? -seconds : seconds);

	while (monotonic_ms() < end)
		if (seconds < 0)
			progress_add(64);
	exec_reply_unless_quiet(c, cmd, REPLY_OK);
#else
	exec_reply_unless_quiet(c, cmd, REPLY_ERROR);
#endif
}

/* What this server was built without: it answers as memcached built without it. */
void
exec_unsupported(struct conn *c, const struct command *cmd, const struct store_key *key UNUSED)
{
	exec_reply_unless_quiet(c, cmd, REPLY_ERROR);
}

void
exec_refresh_certs(struct conn *c, const struct command *cmd, const struct store_key *key UNUSED)
{
	struct tls *tls = c->worker->server->tls;
	char error[TLS_ERROR_MAX], line[TLS_ERROR_MAX + 32];
	int n;

	if (tls == NULL) {
		exec_reply_unless_quiet(c, cmd, REPLY_ERROR);
		return;
	}
	if (tls_load(tls, error)) {
		exec_reply_unless_quiet(c, cmd, REPLY_OK);
		return;
	}
	n = snprintf(line, sizeof(line), "SERVER_ERROR %s\r\n", error);
	exec_reply(c, slice_of(line, (size_t)n));
}

void
exec_snapshot(struct conn *c, const struct command *cmd, const struct store_key *key UNUSED)
{
	struct journal *journal = c->worker->server->journal;

	if (journal != NULL)
		journal_snapshot(journal);
	exec_reply_unless_quiet(c, cmd, journal != NULL ? REPLY_OK : REPLY_ERROR);
}

void
exec_restoring(struct conn *c, const struct command *cmd, const struct store_key *key UNUSED)
{
	const struct slice step = cmd->admin.words[0];
	struct action action = {.kind = ACTION_RESTORE, .user = conn_actor(c)};

	if (slice_is(step, "add") || slice_is(step, "replace")) {
		action.kind = ACTION_RESTORE_BEGIN;
	} else if (!slice_is(step, "complete") && !slice_is(step, "incomplete")) {
		exec_reply(c, REPLY_BAD_FORMAT);
		return;
	}
	action.detail = step;
	actions_note(&action);
	exec_reply(c, REPLY_OK);
}

void
exec_users(struct conn *c, const struct command *cmd, const struct store_key *key UNUSED)
{
	const struct server *server = c->worker->server;

	if (server->users != NULL)
		server->users_hooks->command(c, cmd);
	else
		exec_reply(c, SLICE_LITERAL("SERVER_ERROR " LOGINS_NOT_SHARED "\r\n"));
}

void
exec_pools(struct conn *c, const struct command *cmd, const struct store_key *key UNUSED)
{
	const struct server *server = c->worker->server;

	if (server->pools != NULL)
		server->pools_hooks->command(c, cmd);
	else if (cmd->op >= OP_SETTINGS_LIST)
		exec_reply(c,
		    SLICE_LITERAL(
			"SERVER_ERROR a sidecar has only its own options: ask a node\r\n"));
	else
		exec_reply(c, SLICE_LITERAL("SERVER_ERROR a sidecar has no pools: ask a node\r\n"));
}

void
exec_warm_resume(struct conn *c, const struct command *cmd, const struct store_key *key UNUSED)
{
	static const char *const replies[] = {
	    [WARM_RESUMED] = "OK\r\n",
	    [WARM_SOURCE_DOWN] = "SERVER_ERROR an old server is down: see stats warm\r\n",
	    [WARM_NO_SUCH_SOURCE] =
		"CLIENT_ERROR no such old server: give HOST:PORT as in stats warm, or all\r\n",
	    [WARM_NO_KEYS] = "SERVER_ERROR this node has no keys: ask another node\r\n",
	};
	const struct server *server = c->worker->server;
	struct slice reply = REPLY_ERROR;

	if (server->warm != NULL)
		reply = slice_of_string(
		    replies[server->warm_hooks->resume(server->warm, cmd->admin.words[0])]);
	exec_reply_unless_quiet(c, cmd, reply);
}

void
exec_region(struct conn *c, const struct command *cmd, const struct store_key *key UNUSED)
{
	if (c->worker->server->region != NULL)
		c->worker->server->region_hooks->command(c, cmd);
	else
		exec_reply(c, SLICE_LITERAL("SERVER_ERROR a sidecar has no pools: ask a node\r\n"));
}

/* ---------------------------------------------------------------- the cluster */

void
exec_slow_threshold(struct conn *c, const struct command *cmd, const struct store_key *key UNUSED)
{
	tune_slow_threshold(c->worker->server, (uint64_t)cmd->admin.numbers[0]);
	exec_reply_unless_quiet(c, cmd, REPLY_OK);
}

void
exec_read_from(struct conn *c, const struct command *cmd, const struct store_key *key UNUSED)
{
	c->reads_primary = cmd->admin.numbers[0] != 0;
	exec_reply(c, REPLY_OK);
}

/* A node by itself has no replicas to wait for. */
void
exec_wait(struct conn *c, const struct command *cmd, const struct store_key *key UNUSED)
{
	const struct reply_to to = {.op = OP_WAIT};

	if (c->worker->cluster == NULL)
		outcome_reply(c, to, (struct outcome){.kind = OUTCOME_REPLICAS});
	else
		c->worker->server->cluster_hooks->wait(
		    c, to, (unsigned)cmd->admin.numbers[0], (uint64_t)cmd->admin.numbers[1]);
}

void
exec_config(struct conn *c, const struct command *cmd, const struct store_key *key UNUSED)
{
	if (c->worker->cluster == NULL)
		exec_reply_unless_quiet(c, cmd, REPLY_ERROR);
	else
		c->worker->server->cluster_hooks->config(c, cmd);
}

/* ---------------------------------------------------------------- memory */

void
exec_memory_limit(struct conn *c, const struct command *cmd, const struct store_key *key UNUSED)
{
	const bool is_set =
	    tune_memory_limit(c->worker->server, (uint64_t)cmd->admin.numbers[0] << 20);

	exec_reply_unless_quiet(c, cmd, is_set ? REPLY_OK : REPLY_MEMLIMIT_REFUSED);
}

void
exec_reassign(struct conn *c, const struct command *cmd, const struct store_key *key UNUSED)
{
	static const struct slice *const lines[] = {
	    [STORE_REASSIGN_OK] = &REPLY_OK,
	    [STORE_REASSIGN_BUSY] = &REPLY_REASSIGN_BUSY,
	    [STORE_REASSIGN_BADCLASS] = &REPLY_BAD_SOURCE_CLASS,
	    [STORE_REASSIGN_NOSPARE] = &REPLY_NO_SPARE,
	    [STORE_REASSIGN_SAME] = &REPLY_SAME_CLASS,
	};
	int from = (int)cmd->admin.numbers[0], to = (int)cmd->admin.numbers[1];

	exec_reply_unless_quiet(c, cmd, *lines[store_reassign(c->worker->store, from, to)]);
}

/* Reads a number that the parser has already found to be one. */
static double
number_of(struct slice word)
{
	char copy[32];

	ASSERT(word.len > 0 && word.len < sizeof(copy));
	memcpy(copy, word.ptr, word.len);
	copy[word.len] = '\0';
	return strtod(copy, NULL);
}

static void
set_number(double *setting, struct slice word)
{
	double number = number_of(word);

	__atomic_store(setting, &number, __ATOMIC_RELAXED);
}

/* "slabs automove ratio 0.8" and the like. */
static void
tune_automove(struct settings *s, const struct slice *words)
{
	if (slice_is(words[0], "ratio"))
		set_number(&s->slab_automove_ratio, words[1]);
	else if (slice_is(words[0], "freeratio"))
		set_number(&s->slab_automove_freeratio, words[1]);
	else
		store_relaxed(&s->slab_automove_window, (uint32_t)number_of(words[1]));
}

void
exec_automove(struct conn *c, const struct command *cmd, const struct store_key *key UNUSED)
{
	struct settings *settings = c->worker->server->settings;
	uint32_t level = (uint32_t)cmd->admin.numbers[0];

	ASSERT(level <= AUTOMOVE_TUNING);
	if (level == AUTOMOVE_TUNING) {
		tune_automove(settings, cmd->admin.words);
	} else {
		store_automove_set(c->worker->store, level);
		store_relaxed(&settings->slab_automove, level);
	}
	exec_reply_unless_quiet(c, cmd, REPLY_OK);
}

void
exec_lru_tune(struct conn *c, const struct command *cmd, const struct store_key *key UNUSED)
{
	struct settings *s = c->worker->server->settings;
	const struct slice *words = cmd->admin.words;

	store_relaxed(&s->hot_lru_pct, (uint32_t)number_of(words[0]));
	store_relaxed(&s->warm_lru_pct, (uint32_t)number_of(words[1]));
	set_number(&s->hot_max_factor, words[2]);
	set_number(&s->warm_max_factor, words[3]);
	exec_reply_unless_quiet(c, cmd, REPLY_OK);
}

/* As in memcached, mode and temp_ttl are for servers with the LRU maintainer only. */
void
exec_lru_mode(struct conn *c, const struct command *cmd, const struct store_key *key UNUSED)
{
	struct settings *s = c->worker->server->settings;

	if (s->lru_maintainer)
		store_relaxed(&s->lru_segmented, slice_is(cmd->admin.words[0], "segmented"));
	exec_reply_unless_quiet(c, cmd, s->lru_maintainer ? REPLY_OK : REPLY_ERROR);
}

void
exec_lru_temp_ttl(struct conn *c, const struct command *cmd, const struct store_key *key UNUSED)
{
	struct settings *s = c->worker->server->settings;
	int64_t seconds = cmd->admin.numbers[0];

	if (s->lru_maintainer) {
		store_relaxed(&s->temp_lru, seconds >= 0);
		if (seconds >= 0)
			store_relaxed(&s->temporary_ttl, (uint32_t)seconds);
	}
	exec_reply_unless_quiet(c, cmd, s->lru_maintainer ? REPLY_OK : REPLY_ERROR);
}
