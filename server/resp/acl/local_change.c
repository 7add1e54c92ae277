/* server/resp/acl/local_change.c: see local_change.h.
 *
 * The connection owes its reply, so it gets that even if the change removes its own user. */
#include "server/resp/acl/local_change.h"

#include <stdlib.h>

#include "server/core/dismiss.h"
#include "server/core/logins.h"
#include "server/core/report.h"
#include "server/resp/impl.h"

/* The thread can outlive the connection, but not USERS. */
struct request {
	struct local_users *users;
	enum local_change change;
	bool is_done;
	struct users_edit_result result;
	size_t len;
	char argument[];
};

struct waiter {
	struct conn_report report;
	struct login *task; /* with a struct request */
	void (*then)(struct conn *c);
	struct conn_report *next; /* the report that THEN has begun */
};

static void
run(void *request)
{
	struct request *r = request;

	r->is_done =
	    local_users_change(r->users, r->change, slice_of(r->argument, r->len), &r->result);
}

/* The next report runs within that of W. */
static void
call_then(struct conn *c, struct waiter *w)
{
	struct conn_report *outer = c->report;

	conn_set_state(c, CONN_COMMANDS);
	w->then(c);
	if (c->state == CONN_REPORT) {
		w->next = c->report;
		c->report = outer;
	} else {
		report_begin(c, outer);
	}
}

static enum report_result
waiter_more(struct conn *c, struct conn_report *report)
{
	struct waiter *w = (struct waiter *)report;
	const struct request *r;

	if (w->next != NULL)
		return w->next->more(c, w->next);
	if (!login_is_over(w->task))
		return REPORT_PAUSE;
	r = login_task_request(w->task);
	if (!r->is_done) {
		resp_error(c, "ERR %s", r->result.problem);
	} else if (w->then != NULL) {
		call_then(c, w);
	} else if (r->change == LOCAL_DELUSER) {
		resp_integer(c, r->result.removed);
	} else {
		resp_ok(c);
	}
	return w->next != NULL ? REPORT_MORE : REPORT_DONE;
}

static void
waiter_free(struct conn_report *report)
{
	struct waiter *w = (struct waiter *)report;

	if (w->next != NULL)
		report_free(&w->next);
	(void)login_end(&w->task);
	free(w);
}

void
local_change_begin(
    struct conn *c, enum local_change change, struct slice argument, void (*then)(struct conn *c))
{
	const struct server *server = c->worker->server;
	struct waiter *w;
	struct request *r;

	ASSERT(server->local_users != NULL && !c->inner);
	if (!logins_need_thread(server->logins)) {
		resp_error(c, "ERR cannot change users: the server is stopping, or out of threads");
		return;
	}
	w = calloc(1, sizeof(*w));
	if (w == NULL || (w->task = login_task_new(c, sizeof(*r) + argument.len)) == NULL) {
		free(w);
		resp_memory_error(c);
		return;
	}
	r = login_task_request(w->task);
	r->users = server->local_users;
	r->change = change;
	r->result =
	    (struct users_edit_result){.problem = "the server is stopping"}; /* unless it runs */
	r->len = argument.len;
	bytes_copy(r->argument, argument.ptr, argument.len);
	w->report = (struct conn_report){.more = waiter_more, .free = waiter_free};
	w->then = then;
	report_begin(c, &w->report);
	conn_owe_reply(c);
	login_task_start(w->task, run);
}
