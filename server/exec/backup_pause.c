/* server/exec/backup_pause.c: see backup_pause.h. doc/dev/statistics-and-json.md describes the replies.
 *
 * A QUIET reply ends a *check*, in which each worker has found, between two commands, that it had
 * no write under way. A check begins after the connection's previous QUIET.
 */
#include "server/exec/backup_pause.h"

#include <inttypes.h>
#include <stdio.h>
#include <stdlib.h>

#include "base/key_name.h"
#include "base/monotonic.h"
#include "server/command/authorize.h"
#include "server/command/outcome.h"
#include "server/command/routes.h"
#include "server/core/actions.h"
#include "server/core/barrier.h"
#include "server/core/logins.h"
#include "server/exec/impl.h"
#include "server/exec/moment/split.h"
#include "server/exec/pause.h"

#define LEASE_MS 3000u

/* Writes that are only expected delay a check until nothing has changed for so long. Sidecars
 * follow a pause within that time. */
#define SETTLE_MS 100u

struct backup_pause {
	LIST_ENTRY(backup_pause) entry;
	const struct conn *conn;
	const char *lapse; /* why it has lapsed, or NULL */
	uint64_t ends;     /* as monotonic_ms */
	uint64_t changes;  /* at the last renewal */
	uint64_t settles;  /* as monotonic_ms */
	bool is_checking;
	bool is_quiet[]; /* by worker, in the present check */
};

struct backup_pauses {
	struct lock lock; /* also guards the members of ALL */
	LIST_HEAD(, backup_pause) all GUARDED_BY(lock);
	uint32_t count;   /* atomic: the length of ALL */
	uint64_t changes; /* atomic. A worker's additions precede its next use of the lock */
	struct split_writes *splits;
};

_Thread_local bool backup_pause_ignores_change;

struct backup_pauses *
backup_pauses_new(void)
{
	struct backup_pauses *pauses = calloc(1, sizeof(*pauses));

	if (pauses == NULL)
		return NULL;
	lock_init(&pauses->lock, LOCK_PAUSE);
	if ((pauses->splits = split_writes_new()) == NULL)
		backup_pauses_free(&pauses);
	return pauses;
}

void
backup_pauses_free(struct backup_pauses **pauses)
{
	if (*pauses == NULL)
		return;
	split_writes_free(&(*pauses)->splits);
	lock_fini(&(*pauses)->lock);
	free(*pauses);
	*pauses = NULL;
}

struct split_writes *
backup_split_writes(struct server *server)
{
	return server->backup_pauses->splits;
}

/* ---------------------------------------------------------------- counting changes */

/* Expiry, eviction and replication go on. A flush counts at every node that it reaches. */
static bool
is_change(const struct store_mutation *m)
{
	if (m->key == NULL)
		return m->event == STORE_EVENT_FLUSH || m->event == STORE_EVENT_FLUSH_MARK;
	if (m->event == STORE_EVENT_EXPIRE || m->event == STORE_EVENT_EVICT)
		return false;
	if (m->event == STORE_EVENT_MARK && m->change == NULL)
		return false; /* a read can win an invalidated item */
	return m->origin == STORE_FROM_CLIENT && !backup_pause_ignores_change &&
	    !key_name_is_hidden(slice_of(m->key->data, m->key->len));
}

static void
observe(void *context, const struct store_mutation *m)
{
	struct backup_pauses *pauses = context;

	if (is_change(m))
		(void)add_relaxed(&pauses->changes, 1);
}

/* ---------------------------------------------------------------- the state of the node */

static bool
is_paused(const struct server *server)
{
	return load_relaxed(&server->watched) & WATCHED_BY_BACKUP;
}

static void
set_paused(struct server *server, struct backup_pauses *pauses, bool is_on) REQUIRES(pauses->lock)
{
	if (is_on == is_paused(server))
		return;
	if (is_on) {
		store_observe(server->store, observe, pauses);
		(void)__atomic_fetch_or(&server->watched, WATCHED_BY_BACKUP, __ATOMIC_RELAXED);
	} else {
		(void)__atomic_fetch_and(&server->watched, ~WATCHED_BY_BACKUP, __ATOMIC_RELAXED);
		store_unobserve(server->store, observe, pauses);
	}
}

/* Lets pauses lapse whose time is up. Returns backup_pauses_left. */
static uint64_t
update(struct server *server, struct backup_pauses *pauses) REQUIRES(pauses->lock)
{
	const uint64_t now = monotonic_ms();
	struct backup_pause *p;
	uint64_t last = now;

	LIST_FOREACH(p, &pauses->all, entry) {
		if (p->lapse == NULL && now >= p->ends)
			p->lapse = "it was not renewed in time";
		if (p->lapse == NULL && p->ends > last)
			last = p->ends;
	}
	set_paused(server, pauses, last > now);
	return last - now;
}

static void
wake_workers(struct server *server)
{
	for (uint32_t i = 0; i < server->worker_count; i++)
		worker_wake(server->workers[i]);
}

uint64_t
backup_pauses_left(struct server *server)
{
	struct backup_pauses *pauses = server->backup_pauses;
	uint64_t left;

	if (likely(!is_paused(server)))
		return 0;
	lock_take(&pauses->lock);
	left = update(server, pauses);
	lock_release(&pauses->lock);
	return left;
}

void
backup_pauses_lapse(struct server *server, const char *why)
{
	struct backup_pauses *pauses = server->backup_pauses;
	struct backup_pause *p;

	lock_take(&pauses->lock);
	LIST_FOREACH(p, &pauses->all, entry)
		if (p->lapse == NULL)
			p->lapse = why;
	(void)update(server, pauses);
	lock_release(&pauses->lock);
	wake_workers(server);
}

static struct backup_pause *
find(struct backup_pauses *pauses, const struct conn *c) REQUIRES(pauses->lock)
{
	struct backup_pause *p;

	LIST_FOREACH(p, &pauses->all, entry)
		if (p->conn == c)
			return p;
	return NULL;
}

void
backup_pause_closed(struct conn *c)
{
	struct server *server = c->worker->server;
	struct backup_pauses *pauses = server->backup_pauses;
	struct backup_pause *p;

	if (likely(load_relaxed(&pauses->count) == 0))
		return;
	lock_take(&pauses->lock);
	if ((p = find(pauses, c)) != NULL) {
		LIST_REMOVE(p, entry);
		(void)sub_relaxed(&pauses->count, 1);
		(void)update(server, pauses);
	}
	lock_release(&pauses->lock);
	if (p != NULL)
		wake_workers(server);
	free(p);
}

/* ---------------------------------------------------------------- checks */

static enum pending_writes
pending_writes(struct worker *w)
{
	const struct conn *c;

	if (load_relaxed(&w->unfinished) > 0 || barrier_half_done(w->server) > 0)
		return WRITES_BEGUN;
	if (w->cluster != NULL)
		return w->server->cluster_hooks->pending_writes(w);
	TAILQ_FOREACH(c, &w->conns, all)
		if (c->session != NULL && c->state == CONN_REPORT && !conn_is_blocked(c))
			return WRITES_EXPECTED;
	return WRITES_NONE;
}

/* After taking the lock, W sees the pause and the observer. */
void
backup_pauses_wake(struct worker *w)
{
	struct backup_pauses *pauses = w->server->backup_pauses;
	struct backup_pause *p;

	if (likely(!is_paused(w->server)))
		return;
	ASSERT(worker_is_own(w) && w->id < w->server->worker_count);
	lock_take(&pauses->lock);
	LIST_FOREACH(p, &pauses->all, entry) {
		enum pending_writes writes;

		if (p->lapse != NULL || !p->is_checking || p->is_quiet[w->id])
			continue;
		writes = pending_writes(w);
		if (writes == WRITES_UNSTOPPABLE)
			p->lapse = "a sidecar runs a release before 0.4.0; upgrade or stop it";
		else if (writes == WRITES_EXPECTED)
			p->is_quiet[w->id] = monotonic_ms() >= p->settles;
		else
			p->is_quiet[w->id] = writes == WRITES_NONE;
	}
	lock_release(&pauses->lock);
}

/* Begins or continues a check. Returns whether it has ended. */
static bool
check(struct server *server, struct backup_pause *p)
{
	if (!p->is_checking)
		memset(p->is_quiet, 0, server->worker_count * sizeof(p->is_quiet[0]));
	p->is_checking = false;
	for (uint32_t i = 0; i < server->worker_count; i++) {
		if (p->is_quiet[i])
			continue;
		p->is_checking = true;
		worker_wake(server->workers[i]);
	}
	return !p->is_checking;
}

/* ---------------------------------------------------------------- the commands */

/* Redis' rules can grant what `administer` stands for, and yet withhold CLIENT PAUSE. */
static bool
may_pause(struct conn *c, const struct command *cmd)
{
	const struct user *user = conn_user(c);

	if (c->inner || (user != NULL && user->rules.len > 0 && !(user->shared & USER_PAUSE))) {
		outcome_reply(
		    c, command_reply_to(cmd), (struct outcome){.kind = OUTCOME_NOT_PERMITTED});
		authorize_note_refusal(c, command_infos[cmd->op].name, SLICE_LITERAL(""));
		return false;
	}
	if (!load_relaxed(&c->worker->server->settings->dump_enabled)) {
		exec_reply(c, REPLY_BACKUP_OFF);
		return false;
	}
	return true;
}

/* NULL if memory is out. */
static struct backup_pause *
begin(struct backup_pauses *pauses, const struct conn *c) REQUIRES(pauses->lock)
{
	const uint32_t workers = c->worker->server->worker_count;
	struct backup_pause *p = calloc(1, sizeof(*p) + workers * sizeof(p->is_quiet[0]));

	if (p == NULL)
		return NULL;
	p->conn = c;
	p->ends = monotonic_ms() + LEASE_MS;
	p->settles = monotonic_ms() + SETTLE_MS;
	LIST_INSERT_HEAD(&pauses->all, p, entry);
	(void)add_relaxed(&pauses->count, 1);
	return p;
}

static void
renew(struct backup_pauses *pauses, struct backup_pause *p) REQUIRES(pauses->lock)
{
	const uint64_t now = monotonic_ms(), changes = load_relaxed(&pauses->changes);

	ASSERT(p->lapse == NULL);
	p->ends = now + LEASE_MS;
	if (changes != p->changes)
		p->settles = now + SETTLE_MS;
	p->changes = changes;
}

void
exec_backup_pause(struct conn *c, const struct command *cmd, const struct store_key *key UNUSED)
{
	struct worker *w = c->worker;
	struct backup_pauses *pauses = w->server->backup_pauses;
	const uint64_t epoch = w->cluster != NULL ? command_routes(w)->view(w).epoch : 0;
	const bool has_tickets = split_writes_remote(w->server) > 0;
	struct backup_pause *p;
	char line[256];

	if (!may_pause(c, cmd))
		return;
	lock_take(&pauses->lock);
	if ((p = find(pauses, c)) == NULL && cmd->op == OP_BACKUP_PAUSE) {
		p = begin(pauses, c);
		actions_note(&(struct action){.kind = ACTION_PAUSE,
		    .user = conn_actor(c),
		    .detail = SLICE_LITERAL("writes, for a backup")});
	}
	(void)update(w->server, pauses);
	if (p == NULL) {
		(void)snprintf(line, sizeof(line), "NONE %" PRIu64 " 0\r\n", epoch);
	} else if (p->lapse != NULL) {
		(void)snprintf(line, sizeof(line), "LAPSED %s\r\n", p->lapse);
	} else {
		renew(pauses, p);
		(void)snprintf(line, sizeof(line), "%s %" PRIu64 " %" PRIu64 "\r\n",
		    !has_tickets && check(w->server, p) ? "QUIET" : "BUSY", epoch, p->changes);
	}
	lock_release(&pauses->lock);
	if (p == NULL && cmd->op == OP_BACKUP_PAUSE)
		exec_reply(c, REPLY_NO_MEMORY_OTHER);
	else
		exec_reply(c, slice_of_string(line));
}
