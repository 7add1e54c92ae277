/* server/resp/dump/commands.c: see commands.h. Their replies are reports that poll the thread. */
#include "server/resp/dump/commands.h"

#include <fcntl.h>
#include <stdlib.h>
#include <unistd.h>

#include "server/core/dismiss.h"
#include "server/core/report.h"
#include "server/resp/dump/file.h"

#define POLL_MS 1u
#define SLOW_MS 20u /* between the polls after the first hundred */

#define IN_PROGRESS "ERR Background save already in progress"

enum waiter { FOR_SAVE, FOR_BGSAVE, FOR_FLUSH, FOR_STOP };

struct save_wait {
	struct conn_report report; /* the first member */
	struct alarm alarm;
	struct conn *conn;
	enum waiter waiter;
	uint64_t ticket, polls;
	struct conn_report *flush; /* replies after the save; may be NULL */
	int second_fd;             /* see close_at_exit in admin/shutdown.c; -1 = none */
};

static void
on_alarm(struct alarm *alarm)
{
	const struct save_wait *wait = (void *)((char *)alarm - offsetof(struct save_wait, alarm));

	conn_wake(wait->conn);
}

static bool
is_over(const struct save_wait *wait, struct dumps *d, enum dump_progress progress)
{
	if (wait->waiter == FOR_STOP)
		return !dumps_are_stopping(d);
	return progress >= (wait->waiter == FOR_BGSAVE ? DUMP_HAS_MOMENT : DUMP_SAVED);
}

/* As in Redis, only INFO and the log show the failure of BGSAVE and FLUSHALL. */
static enum report_result
wait_more(struct conn *c, struct conn_report *report)
{
	struct save_wait *wait = (struct save_wait *)report;
	struct worker *w = c->worker;
	struct dumps *d = dumps_of(w->server);
	int error;
	const enum dump_progress progress = dumps_progress(d, wait->ticket, &error);

	store_relaxed(&c->last_active, w->now);
	if (!is_over(wait, d, progress)) {
		alarm_set(w, &wait->alarm,
		    worker_clock_ms(w) + (++wait->polls < 100 ? POLL_MS : SLOW_MS));
		return REPORT_PAUSE;
	}
	if (wait->flush != NULL)
		return wait->flush->more(c, wait->flush);
	if (wait->waiter == FOR_STOP)
		resp_error(c, "ERR Errors trying to SHUTDOWN. Check logs.");
	else if (wait->waiter == FOR_BGSAVE)
		resp_simple(c, "Background saving started");
	else if (wait->waiter == FOR_SAVE && progress == DUMP_FAILED)
		resp_error(c, "ERR cannot save %s: %s", dumps_name(d), dump_error_text(error));
	else
		resp_ok(c);
	return REPORT_DONE;
}

static void
wait_free(struct conn_report *report)
{
	struct save_wait *wait = (struct save_wait *)report;
	struct worker *w = wait->conn->worker;

	alarm_cancel(w, &wait->alarm);
	if (wait->flush != NULL)
		report_free(&wait->flush);
	if (wait->second_fd >= 0 && !dumps_are_stopping(dumps_of(w->server)))
		(void)close(wait->second_fd);
	free(wait);
}

/* If memory is out, the connection is closed. */
static void
begin_wait(struct conn *c, enum waiter waiter, uint64_t ticket)
{
	struct save_wait *wait = malloc(sizeof(*wait));

	if (wait == NULL) {
		c->out.broken = true;
		return;
	}
	*wait = (struct save_wait){.report = {.more = wait_more, .free = wait_free},
	    .alarm.ring = on_alarm,
	    .conn = c,
	    .waiter = waiter,
	    .ticket = ticket,
	    .second_fd = waiter == FOR_STOP ? fcntl(c->fd, F_DUPFD_CLOEXEC, 0) : -1};
	if (c->state == CONN_REPORT) {
		wait->flush = c->report;
		c->report = &wait->report;
	} else {
		report_begin(c, &wait->report);
	}
	if (waiter != FOR_STOP)
		conn_owe_reply(c);
}

/* No moment lies within a transaction, so a part of one cannot wait for a save. */
static bool
is_in_transaction(const struct conn *c)
{
	return c->inner || c->session->is_amid_reply;
}

void
dump_exec_save(struct conn *c)
{
	struct dumps *d = dumps_of(c->worker->server);

	if (dumps_are_in_background(d))
		resp_error(c, IN_PROGRESS);
	else
		begin_wait(c, FOR_SAVE, dumps_request(d, DUMP_IN_FOREGROUND));
}

/* The reply waits for the moment, so that the dump lacks the client's next write. */
void
dump_exec_bgsave(struct conn *c, bool schedules)
{
	struct dumps *d = dumps_of(c->worker->server);

	if (dumps_are_in_background(d) && !schedules) {
		resp_error(c, IN_PROGRESS);
	} else if (dumps_are_in_background(d) || is_in_transaction(c)) {
		(void)dumps_request(d, DUMP_IN_BACKGROUND);
		resp_simple(c, "Background saving scheduled");
	} else {
		begin_wait(c, FOR_BGSAVE, dumps_request(d, DUMP_IN_BACKGROUND));
	}
}

void
dump_after_flushall(struct conn *c, bool has_reply)
{
	const uint64_t ticket = dumps_request(dumps_of(c->worker->server), DUMP_AFTER_FLUSH);

	if (!is_in_transaction(c) && (!has_reply || c->state == CONN_REPORT))
		begin_wait(c, FOR_FLUSH, ticket);
	else if (!has_reply)
		resp_ok(c);
}

void
dump_await_stop(struct conn *c, uint64_t ticket)
{
	begin_wait(c, FOR_STOP, ticket);
}
