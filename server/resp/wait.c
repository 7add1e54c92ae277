/* server/resp/wait.c: WAIT and WAITAOF.
 *
 * In a cluster, WAITAOF is a series of waits (server/replicate/wait.h), which ends when the counts
 * are high enough or a wait fails:
 *
 *	PRIMARIES   they sync: the local count
 *	REPLICAS    as WAIT. In a durable cluster that is the count of replicas
 *	BARRIER     otherwise, all nodes sync (server/replicate/wait_disk.h)
 */
#include <poll.h>
#include <stddef.h>
#include <stdlib.h>
#include <sys/param.h>

#include "server/core/alarm.h"
#include "server/core/durable.h"
#include "server/core/report.h"
#include "server/core/worker.h"
#include "server/journal/kept.h"
#include "server/link/cluster.h"
#include "server/link/link.h"
#include "server/link/write_tracking.h"
#include "server/replicate/replicate.h"
#include "server/replicate/wait.h"
#include "server/replicate/wait_disk.h"
#include "server/resp/admin/tools.h"
#include "server/resp/impl.h"

#define POLL_MS 20u  /* a standalone server looks at its journal at least this often */
#define ASK_MS  100u /* for a round of questions to other nodes */

/* ---------------------------------------------------------------- WAIT */

/* The timeout is the last argument, and 0 means none. */
static bool
parse_timeout(const struct resp_call *call, uint64_t *milliseconds)
{
	int64_t n;

	if (!resp_parse_integer(call->argv[call->argc - 1], &n)) {
		resp_error(call->conn, "ERR timeout is not an integer or out of range");
	} else if (n < 0) {
		resp_error(call->conn, "ERR timeout is negative");
	} else {
		*milliseconds = n == 0 || n > UINT32_MAX ? UINT32_MAX : (uint64_t)n;
		return true;
	}
	return false;
}

/* More replicas than each key has would never come, so unlike Redis this waits only for those that
 * exist. */
static unsigned
existing(const struct worker *w, int64_t replicas)
{
	const int64_t most = w->cluster != NULL ? replicate_copies(w->cluster->replicate) : 0;

	return replicas > 0 ? (unsigned)MIN(replicas, most) : 0;
}

/* A number that changes when a node restarts, and so may have lost what it had not synced. */
static uint64_t
processes_of(struct worker *w)
{
	uint64_t sum = 0;

	for (unsigned i = 0; i < topology_count(w->cluster->topology); i++)
		sum += link_to(w, i) != NULL ? link_incarnation(link_to(w, i)) : 0;
	return sum << 1 | 1;
}

/* In a durable cluster, WAIT and flushes sync. */
void
resp_note_untracked(struct conn *c)
{
	const struct cluster_worker *cw = c->worker->cluster;

	if (cw != NULL && c->session->untracked == 0 && !DURABLE_TOPOLOGY(WAIT_SYNCS, cw->topology))
		c->session->untracked = processes_of(c->worker);
}

void
resp_exec_wait(const struct resp_call *call)
{
	struct conn *c = call->conn;
	uint64_t milliseconds;
	int64_t replicas;

	if (!resp_integer_arg(call, 1, &replicas) || !parse_timeout(call, &milliseconds))
		return;
	if (c->worker->cluster == NULL) {
		resp_integer(c, 0);
		return;
	}
	resp_note_untracked(c);
	c->worker->server->cluster_hooks->wait(
	    c, command_reply_to(call->cmd), existing(c->worker, replicas), milliseconds);
}

/* ---------------------------------------------------------------- WAITAOF */

struct waitaof {
	struct conn_report report; /* the first member */
	struct conn *conn;
	uint64_t deadline; /* as worker_clock_ms */
	unsigned need;
	bool local;
	unsigned replicas;

	/* On a standalone server. */
	struct wait_disk disk;
	struct commit_watch watch;
	struct alarm alarm;

	/* In a cluster. */
	enum { STEP_PRIMARIES, STEP_REPLICAS, STEP_BARRIER } step;
	struct waiter *waiter;
	unsigned in_memory; /* replicas, before the barrier */
};

static enum report_result
reply_counts(struct conn *c, bool local, unsigned replicas)
{
	resp_array(c, 2);
	resp_integer(c, local);
	resp_integer(c, replicas);
	return REPORT_DONE;
}

static uint64_t
time_left(const struct waitaof *a)
{
	const uint64_t now = worker_clock_ms(a->conn->worker);

	return a->deadline > now ? a->deadline - now : 0;
}

static void
waitaof_free(struct conn_report *report)
{
	struct waitaof *a = (struct waitaof *)report;

	if (a->watch.check != NULL)
		LIST_REMOVE(&a->watch, entry);
	alarm_cancel(a->conn->worker, &a->alarm);
	wait_free(&a->waiter);
	free(a);
}

static void
on_synced(struct commit_watch *watch)
{
	const struct waitaof *a = (void *)((char *)watch - offsetof(struct waitaof, watch));

	conn_wake(a->conn);
}

/* The connection is not read meanwhile, and would outlive a client that has given up. */
static void
on_alarm(struct alarm *alarm)
{
	struct waitaof *a = (void *)((char *)alarm - offsetof(struct waitaof, alarm));

	if (poll(&(struct pollfd){.fd = a->conn->fd, .events = POLLRDHUP}, 1, 0) > 0)
		a->deadline = MIN(a->deadline, worker_clock_ms(a->conn->worker) + 1000);
	conn_wake(a->conn);
}

static enum report_result
standalone_more(struct conn *c, struct conn_report *report)
{
	struct waitaof *a = (struct waitaof *)report;
	struct worker *w = c->worker;
	const uint64_t left = time_left(a);

	if (wait_disk_is_over(w, &a->disk, WAIT_SYNCED, 0) || left == 0) {
		a->local = a->disk.state == WAIT_DISK_SYNCED && !c->unconfirmed;
		c->unconfirmed = false;
		return reply_counts(c, a->local, 0);
	}
	if (a->watch.check == NULL)
		LIST_INSERT_HEAD(&w->commit.watches, &a->watch, entry);
	a->watch.check = on_synced;
	a->alarm.ring = on_alarm;
	alarm_set(w, &a->alarm, worker_clock_ms(w) + MIN(left, POLL_MS));
	return REPORT_PAUSE;
}

static struct waiter *
begin_step(const struct waitaof *a)
{
	struct conn *c = a->conn;
	const bool is_durable = DURABLE_TOPOLOGY(WAIT_SYNCS, c->worker->cluster->topology);
	const uint64_t left = time_left(a);

	if (a->step == STEP_PRIMARIES)
		return wait_new(c, WAIT_SYNCED | (c->session->untracked != 0 ? WAIT_EVERYWHERE : 0),
		    is_durable, left);
	if (a->step == STEP_REPLICAS)
		return wait_new(c, 0, a->need,
		    a->need > 1 && !is_durable ? left - MIN(left / 2, ASK_MS) : left);
	return wait_new(
	    c, WAIT_SYNCED | WAIT_BARRIER | WAIT_EVERYWHERE, MIN(a->need, a->in_memory), left);
}

/* Whether the primaries have synced, and no node has restarted since resp_note_untracked. A restart
 * is reported once, also by a wait that fails for another reason. */
static bool
settle_untracked(struct conn *c, bool is_synced)
{
	const uint64_t before = c->session->untracked;
	const bool has_restarted = before != 0 && before != processes_of(c->worker);

	if (is_synced) {
		c->session->untracked = 0;
	} else if (has_restarted) {
		c->session->untracked = processes_of(c->worker);
		write_tracking_lose(c);
	}
	return is_synced && !has_restarted;
}

/* Takes the result of a step. Returns whether another step follows. */
static bool
end_step(struct waitaof *a, unsigned replicas, bool is_synced)
{
	const struct worker *w = a->conn->worker;

	if (a->step == STEP_PRIMARIES)
		a->local = settle_untracked(a->conn, is_synced);
	if (!a->local)
		return false;
	if (a->step == STEP_BARRIER) {
		a->replicas = is_synced ? MIN(a->in_memory, wait_disk_replicas(w)) : 0;
		return false;
	}
	a->in_memory = replicas;
	if (DURABLE_TOPOLOGY(WAIT_SYNCS, w->cluster->topology))
		a->replicas = MAX(a->replicas, replicas);
	a->step = a->step == STEP_PRIMARIES && replicas < a->need ? STEP_REPLICAS : STEP_BARRIER;
	return a->replicas < a->need && (a->step == STEP_REPLICAS || a->replicas < replicas);
}

static enum report_result
cluster_more(struct conn *c, struct conn_report *report)
{
	struct waitaof *a = (struct waitaof *)report;
	unsigned replicas;
	bool is_synced;

	while (a->waiter != NULL || (a->waiter = begin_step(a)) != NULL) {
		if (!wait_poll(a->waiter, &replicas, &is_synced))
			return REPORT_PAUSE;
		wait_free(&a->waiter);
		if (!end_step(a, replicas, is_synced))
			break;
	}
	write_tracking_settle(c, a->local && a->in_memory == existing(c->worker, INT64_MAX));
	return reply_counts(c, a->local, a->replicas);
}

static bool
parse_counts(const struct resp_call *call, int64_t *local, int64_t *replicas)
{
	if (!resp_integer_arg(call, 1, local))
		return false;
	if (*local < 0 || *local > 1)
		resp_error(call->conn, "ERR value is out of range, value must between 0 and 1");
	else if (!resp_parse_integer(call->argv[2], replicas) || *replicas < 0)
		resp_error(call->conn, "ERR value is out of range, must be positive");
	else
		return true;
	return false;
}

/* In MULTI it only asks for the counts. The writes of a script are logged when the script ends. */
void
resp_exec_waitaof(const struct resp_call *call)
{
	struct conn *c = call->conn;
	struct worker *w = c->worker;
	int64_t local, replicas;
	uint64_t milliseconds;
	struct waitaof *a;

	if (!parse_counts(call, &local, &replicas) || !parse_timeout(call, &milliseconds))
		return;
	if (call->session->is_amid_reply || (local == 0 && existing(w, replicas) == 0))
		milliseconds = w->cluster != NULL ? MIN(milliseconds, ASK_MS) : 0;
	if (local != 0 && wait_disk_matters(w) && !journal_keeps_values(w->server->journal)) {
		resp_error(c,
		    "ERR WAITAOF cannot be used when numlocal is set but appendonly is disabled.");
	} else if (c->inner) {
		(void)reply_counts(c, false, 0);
	} else if ((a = malloc(sizeof(*a))) == NULL) {
		resp_memory_error(c);
	} else {
		*a = (struct waitaof){
		    .report = {.more = w->cluster != NULL ? cluster_more : standalone_more,
			.free = waitaof_free},
		    .conn = c,
		    .deadline = worker_clock_ms(w) + milliseconds,
		    .need = existing(w, replicas)};
		report_begin(c, &a->report);
	}
}
