/* server/core/report.c: see conn_report.h. */
#include "server/core/report.h"

#include "base/assert.h"
#include "server/core/conn.h"
#include "server/core/dismiss.h"
#include "server/core/finish.h"
#include "server/core/protocol.h"

void
report_begin(struct conn *c, struct conn_report *report)
{
	c->report = report;
	conn_set_state(c, CONN_REPORT);
}

static void
end_report(struct conn *c)
{
	report_free(&c->report);
	conn_set_state(c, CONN_COMMANDS);
	c->owes_reply = false;
	if (c->session != NULL)
		protocol_of(c)->report_ended(c);
	if (unlikely(conn_is_dismissed(c)))
		conn_close(c, CONN_NORMAL);
}

/* Without output, C has no reply that depends on the lease (lease.h). Whatever this node executes for
 * it later is checked on its own, so the end of the lease need not drop the reply of another node. */
static void
pause_report(struct conn *c)
{
	c->paused = true;
	if (c->owes_reply && !c->inner && outq_bytes(&c->out) == 0)
		conn_note_executed(c, false);
}

bool
report_step(struct conn *c, struct slice *input)
{
	switch (c->report->more(c, c->report)) {
	case REPORT_DONE:
		end_report(c);
		return true;
	case REPORT_MORE:
		return true;
	case REPORT_PAUSE:
		pause_report(c);
		return false;
	case REPORT_WAIT:
		slice_advance(input, input->len);
		return false;
	case REPORT_CLOSE:
		conn_abort(c, CONN_NORMAL);
		return true;
	}
	panic("no such result of a report");
}

void
report_advance(struct conn *v)
{
	struct slice none = SLICE_LITERAL("");

	ASSERT(v->inner && v->state == CONN_REPORT);
	v->paused = false;
	(void)report_step(v, &none);
}

void
report_free(struct conn_report **report)
{
	(*report)->free(*report);
	*report = NULL;
}
