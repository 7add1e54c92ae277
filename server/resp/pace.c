/* server/resp/pace.c: makes an expensive command count as many of a turn's steps (-R).
 *
 * A turn otherwise ends after a number of batches, or when the output is full. Neither stops a
 * pipeline of short commands with short replies that each work through a large value. Forwarded
 * commands are paced by link_input.
 */
#include <stdlib.h>

#include "server/command/await.h"
#include "server/core/report.h"
#include "server/resp/impl.h"

/* More than a turn has by default. */
#define STEPS_MAX 32u

struct pace {
	struct conn_report report; /* the first member */
	uint64_t steps;
};

static enum report_result
pace_more(struct conn *c UNUSED, struct conn_report *report)
{
	return --((struct pace *)report)->steps > 0 ? REPORT_MORE : REPORT_DONE;
}

static void
pace_free(struct conn_report *report)
{
	free(report);
}

void
resp_pace(struct conn *c, uint64_t effort)
{
	const uint64_t steps = effort / WORKER_STEP_WORK;
	struct pace *pace;

	ASSERT(steps > 0);
	if (c->inner || c->state != CONN_COMMANDS || command_waits(c) ||
	    (pace = malloc(sizeof(*pace))) == NULL)
		return;
	*pace = (struct pace){
	    {.more = pace_more, .free = pace_free}, steps < STEPS_MAX ? steps : STEPS_MAX};
	report_begin(c, &pace->report);
}
