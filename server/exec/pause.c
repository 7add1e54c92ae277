/* server/exec/pause.c: see pause.h. */
#include "server/exec/pause.h"

#include <stddef.h>
#include <stdlib.h>

#include "base/monotonic.h"
#include "server/core/load_gate.h"
#include "server/core/logins.h"
#include "server/core/protocol.h"
#include "server/exec/backup_pause.h"
#include "server/exec/impl.h"
#include "server/stats/checkup.h"

/* So often a worker looks after its held connections. It is below the shortest idle timeout. */
#define CHECK_MS 500u

struct client_pause {
	struct lock lock;
	enum pause_mode mode GUARDED_BY(lock);
	uint64_t ends GUARDED_BY(lock); /* as monotonic_ms */
	uint64_t stamp GUARDED_BY(lock);
};

struct client_pause *
pause_new(void)
{
	struct client_pause *p = calloc(1, sizeof(*p));

	if (p != NULL)
		lock_init(&p->lock, LOCK_PAUSE);
	return p;
}

void
pause_free(struct client_pause **pause)
{
	if (*pause != NULL)
		lock_fini(&(*pause)->lock);
	free(*pause);
	*pause = NULL;
}

/* ---------------------------------------------------------------- the state of the node */

static void
set_mode(struct server *server, struct client_pause *p, enum pause_mode mode) REQUIRES(p->lock)
{
	p->mode = mode;
	if (mode != PAUSE_NONE)
		(void)__atomic_fetch_or(
		    &server->watched, WATCHED_BY_CLIENT_PAUSE, __ATOMIC_RELAXED);
	else
		(void)__atomic_fetch_and(
		    &server->watched, ~WATCHED_BY_CLIENT_PAUSE, __ATOMIC_RELAXED);
}

struct pause_state
pause_state(struct server *server)
{
	struct client_pause *p = server->pause;
	const uint64_t now = monotonic_ms();
	struct pause_state state;

	lock_take(&p->lock);
	if (p->mode != PAUSE_NONE && now >= p->ends)
		set_mode(server, p, PAUSE_NONE);
	state = (struct pause_state){p->mode, p->mode != PAUSE_NONE ? p->ends - now : 0, p->stamp};
	lock_release(&p->lock);
	return state;
}

/* With a stamp of its own, so that held reads go on when a pause of all commands ends. */
struct pause_state
pause_in_effect(struct server *server)
{
	const struct pause_state state = pause_state(server);
	const uint64_t left = backup_pauses_left(server);

	if (state.mode != PAUSE_NONE || left == 0)
		return state;
	return (struct pause_state){PAUSE_WRITE, left, UINT64_MAX};
}

void
pause_describe(struct server *server, struct buffer *text)
{
	const struct pause_state state = pause_state(server);

	if (state.mode != PAUSE_NONE)
		buffer_printf(text, "%sfor up to %llu s",
		    state.mode == PAUSE_ALL ? "reads too, " : "",
		    (unsigned long long)(state.milliseconds + 999) / 1000);
	else if (backup_pauses_left(server) > 0)
		buffer_printf(text, CHECKUP_BACKUP_PAUSE);
}

/* The present millisecond has begun already, so a pause ends one later. */
static void
apply(struct server *server, struct pause_state state, bool is_command)
{
	struct client_pause *p = server->pause;
	const uint64_t now = monotonic_ms();
	uint64_t ends = now + state.milliseconds + (state.milliseconds > 0);

	ASSERT(state.mode <= PAUSE_ALL && state.milliseconds <= INT64_MAX);
	lock_take(&p->lock);
	if (is_command && state.mode != PAUSE_NONE && p->mode != PAUSE_NONE && now < p->ends) {
		state.mode = p->mode > state.mode ? p->mode : state.mode;
		ends = p->ends > ends ? p->ends : ends;
	}
	if (is_command || state.stamp > p->stamp) {
		set_mode(server, p, state.mode);
		p->ends = ends;
		p->stamp = p->stamp > state.stamp ? p->stamp : state.stamp;
	}
	lock_release(&p->lock);
	for (uint32_t i = 0; i < server->worker_count; i++)
		worker_wake(server->workers[i]);
}

void
pause_change(struct server *server, struct pause_state change)
{
	if (change.mode == PAUSE_NONE)
		backup_pauses_lapse(server, "ringctl unpause or CLIENT UNPAUSE has ended it");
	apply(server, change, true);
}

void
pause_learn(struct server *server, struct pause_state state)
{
	apply(server, state, false);
}

/* ---------------------------------------------------------------- connections */

bool
pause_stops_errors(const struct conn *c)
{
	return !c->inner && load_gate_is_closed(c->worker->server) &&
	    protocol_of(c)->waits_for_load == NULL;
}

static bool
waits_for_load(struct conn *c, struct command *cmd)
{
	if (!load_gate_is_closed(c->worker->server))
		return false;
	return protocol_of(c)->waits_for_load == NULL || protocol_of(c)->waits_for_load(c, cmd);
}

/* A pause never holds memcached's administrative commands: ringctl and probes send them. */
bool
pause_stops(struct conn *c, struct command *cmd)
{
	const unsigned flags = command_infos[cmd->op].flags;
	enum pause_mode mode;

	if (c->inner || is_importer(c->from))
		return false;
	if (waits_for_load(c, cmd))
		return true;
	mode = pause_in_effect(c->worker->server).mode;
	if (mode == PAUSE_NONE || conn_is_stranger(c))
		return false;
	if (protocol_of(c)->is_paused != NULL)
		return protocol_of(c)->is_paused(c, cmd, mode == PAUSE_ALL);
	if (conn_may_log_in(c) && text_is_login(c, cmd))
		return false;
	if (!(flags & (CMD_KEY | CMD_KEYS)))
		return flags & CMD_WRITE;
	return mode == PAUSE_ALL || ((flags & CMD_WRITE) && !command_only_reads(cmd));
}

/* What held connections wait for. During a load, the stamp changes with the mode of the pause, and
 * again when the load ends. */
static struct pause_state
cause_of_holds(struct server *server)
{
	const struct pause_state state = pause_in_effect(server);

	if (!load_gate_is_closed(server))
		return state;
	return (struct pause_state){PAUSE_ALL, CHECK_MS, UINT64_MAX - 1 - state.mode};
}

static void
set_held(struct conn *c, bool is_held)
{
	ASSERT(!c->inner);
	if (conn_is_held(c) != is_held)
		(void)add_relaxed(&c->worker->server->blocked_clients, is_held ? 1 : UINT32_MAX);
	c->met_lock = is_held;
}

/* As in Redis, the command of a Redis client that has left is dropped. A memcached client need not
 * wait for its writes (noreply). */
static void
check_held(struct conn *c, bool resumes)
{
	store_relaxed(&c->last_active, c->worker->now);
	if (c->session != NULL && conn_has_left(c)) {
		set_held(c, false);
		conn_pause(c, false);
		conn_close(c, CONN_NORMAL);
		worker_queue_turn(c->worker, c);
	} else if (resumes) {
		set_held(c, false);
		conn_wake(c);
	}
}

static void
check_later(struct worker *w, struct pause_state state)
{
	alarm_set(w, &w->pause.alarm,
	    worker_clock_ms(w) + (state.milliseconds < CHECK_MS ? state.milliseconds : CHECK_MS));
}

static void
check_all(struct alarm *alarm)
{
	struct worker *w = (void *)((char *)alarm - offsetof(struct worker, pause.alarm));
	const struct pause_state state = cause_of_holds(w->server);
	const bool resumes = state.mode == PAUSE_NONE || state.stamp != w->pause.stamp;
	struct conn *c;

	TAILQ_FOREACH(c, &w->conns, all)
		if (conn_is_held(c))
			check_held(c, resumes);
	w->pause.holds = !resumes;
	if (resumes)
		alarm_cancel(w, alarm);
	else
		check_later(w, state);
}

void
pause_hold(struct conn *c)
{
	struct worker *w = c->worker;
	struct pause_state state;

	set_held(c, true);
	conn_pause(c, true);
	if (w->pause.holds)
		return;
	state = cause_of_holds(w->server);
	w->pause.holds = true;
	w->pause.stamp = state.stamp;
	w->pause.alarm.ring = check_all;
	check_later(w, state);
}

void
pause_wake(struct worker *w)
{
	if (unlikely(w->pause.holds) && cause_of_holds(w->server).mode == PAUSE_NONE)
		check_all(&w->pause.alarm);
}

void
pause_closed(struct conn *c)
{
	set_held(c, false);
}
