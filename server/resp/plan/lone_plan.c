/* server/resp/plan/lone_plan.c: a client's command as a transaction of its own: see several.h. */
#include <stddef.h>
#include <stdlib.h>

#include "server/core/alarm.h"
#include "server/core/input_budget.h"
#include "server/core/report.h"
#include "server/resp/plan/plan.h"
#include "server/resp/plan/several.h"
#include "server/txn/budget.h"

/* A long read outwaits the clients that hoard the budget, which are closed (stall.c). */
#define PATIENCE_MS (3000u * INPUT_STALL_SECONDS)
#define POLL_MS     10u

struct lone_plan {
	struct conn_report report; /* the first member */
	struct conn *conn;
	struct resp_plan *plan;
	struct alarm alarm;
	uint64_t patience_ends; /* as worker_clock_ms; 0 = it needs no budget to start */
};

static void
on_alarm(struct alarm *alarm)
{
	conn_wake(((struct lone_plan *)(void *)((char *)alarm - offsetof(struct lone_plan, alarm)))
		      ->conn);
}

static bool
awaits_budget(struct lone_plan *l)
{
	struct worker *w = l->conn->worker;

	if (txn_budget_has_room(w->server) || worker_clock_ms(w) >= l->patience_ends)
		l->patience_ends = 0;
	if (l->patience_ends == 0)
		return false;
	txn_budget_note_shortage(w->server);
	alarm_set(w, &l->alarm, worker_clock_ms(w) + POLL_MS);
	return true;
}

static enum report_result
lone_more(struct conn *c UNUSED, struct conn_report *report)
{
	struct lone_plan *l = (struct lone_plan *)report;

	return l->patience_ends != 0 && awaits_budget(l) ? REPORT_PAUSE : resp_plan_report(l->plan);
}

static void
lone_free(struct conn_report *report)
{
	struct lone_plan *l = (struct lone_plan *)report;

	alarm_cancel(l->conn->worker, &l->alarm);
	resp_plan_free(&l->plan);
	free(l);
}

static void
begin(const struct resp_call *call, uint64_t patience_ends)
{
	struct conn *c = call->conn;
	struct lone_plan *l = malloc(sizeof(*l));
	struct resp_plan *plan = l != NULL ? resp_plan_of(call) : NULL;

	if (plan == NULL) {
		free(l);
		resp_memory_error(c);
		return;
	}
	*l = (struct lone_plan){.report = {.more = lone_more, .free = lone_free},
	    .conn = c,
	    .plan = plan,
	    .alarm.ring = on_alarm,
	    .patience_ends = patience_ends};
	report_begin(c, &l->report);
}

void
run_as_plan(const struct resp_call *call)
{
	begin(call, 0);
}

void
run_long_read(const struct resp_call *call)
{
	begin(call, worker_clock_ms(call->conn->worker) + PATIENCE_MS);
}
