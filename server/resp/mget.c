/* server/resp/mget.c: an MGET whose keys have several primaries, as a GET for each key.
 *
 * The GETs are forwarded like any others. So they share the pipeline with the commands around them,
 * replicas answer them during a failover, and a long reply is fetched only as fast as the client
 * reads it.
 */
#include <stdlib.h>

#include "server/command/await.h"
#include "server/command/command.h"
#include "server/core/report.h"
#include "server/resp/several.h"

#define KEYS_AT_ONCE 256u

struct mget {
	struct conn_report report; /* the first member */
	struct buffer commands;    /* counted */
	struct slice rest;
};

/* False if the key is locked: C then waits, and tries again. */
static bool
run_get(struct conn *c, struct slice bytes)
{
	const uint8_t dialect = c->dialect;
	struct stored_call get;

	if (!stored_call_init(&get, c, bytes))
		return true;
	store_relaxed(&c->dialect, (uint8_t)(dialect | RESP_DIALECT_ELEMENT));
	(void)command_dispatch(
	    c, &(struct command_call){.cmd = &get.cmd, .key = &get.key, .bytes = bytes});
	store_relaxed(&c->dialect, dialect);
	resp_call_fini(&get.call);
	return !command_waits(c);
}

static enum report_result
mget_more(struct conn *c, struct conn_report *report)
{
	struct mget *m = (struct mget *)report;
	struct slice rest = m->rest, get;

	report_suspend(c);
	for (unsigned i = 0; i < KEYS_AT_ONCE && !conn_full(c) && !c->out.broken &&
	     slice_take_counted(&rest, &get) && run_get(c, get);
	     i++)
		m->rest = rest;
	report_resume(c, report);
	return m->rest.len > 0 ? REPORT_MORE : REPORT_DONE;
}

static void
mget_free(struct conn_report *report)
{
	buffer_fini(&((struct mget *)report)->commands);
	free(report);
}

void
mget_one_by_one(const struct resp_call *call)
{
	struct buffer commands = {0};
	struct mget *m;

	for (uint32_t i = 1; i < call->argc; i++) {
		const struct slice words[] = {SLICE_LITERAL("GET"), call->argv[i]};
		char *p = buffer_extend_counted(&commands, words_size(words, 2));

		if (p != NULL)
			write_words(p, words, 2);
	}
	if (commands.failed || (m = malloc(sizeof(*m))) == NULL) {
		buffer_fini(&commands);
		resp_memory_error(call->conn);
		return;
	}
	*m = (struct mget){.report = {.more = mget_more, .free = mget_free},
	    .commands = commands,
	    .rest = buffer_bytes(&commands)};
	resp_array(call->conn, call->argc - 1);
	report_begin(call->conn, &m->report);
}
