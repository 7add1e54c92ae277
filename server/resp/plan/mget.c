/* server/resp/plan/mget.c: an MGET whose keys have several primaries, as a GET for each key.
 *
 * The GETs are forwarded like any others. So they share the pipeline with the commands around them,
 * replicas answer them during a failover, and a long reply is fetched only as fast as the client
 * reads it.
 */
#include <stdlib.h>
#include <string.h>

#include "proto/resp/encode.h"
#include "proto/resp/write.h"
#include "server/command/await.h"
#include "server/command/command.h"
#include "server/core/report.h"
#include "server/exec/fast_path.h"
#include "server/resp/impl.h"
#include "server/resp/plan/several.h"

#define BYTES_AT_ONCE 8192u /* of GET commands */
#define GET_HEAD      SLICE_LITERAL("*2\r\n$3\r\nGET\r\n")

struct mget {
	struct conn_report report; /* the first member */
	struct slice rest;         /* of COMMANDS */
	char commands[];
};

/* Runs the first GET of REST and takes it off. False if its key is locked: C then waits. */
static bool
run_get(struct conn *c, struct slice *rest)
{
	const char *length = rest->ptr + GET_HEAD.len + 1;
	const struct slice words[] = {SLICE_LITERAL("GET"), {NULL, strtoul(length, NULL, 10)}};
	const struct slice bytes = {rest->ptr, words_size(words, 2)};
	struct stored_call get;

	if (stored_call_init(&get, c, bytes)) {
		(void)command_dispatch(
		    c, &(struct command_call){.cmd = &get.cmd, .key = &get.key, .bytes = bytes});
		resp_call_fini(&get.call);
		if (command_waits(c))
			return false;
	}
	slice_advance(rest, bytes.len);
	return true;
}

static enum report_result
mget_more(struct conn *c, struct conn_report *report)
{
	struct mget *m = (struct mget *)report;
	const uint16_t last_op = c->session->last_op;
	const uint16_t dialect = c->dialect;
	const size_t left = m->rest.len > BYTES_AT_ONCE ? m->rest.len - BYTES_AT_ONCE : 0;

	report_suspend(c);
	store_relaxed(&c->dialect, (uint16_t)(dialect | RESP_DIALECT_ELEMENT));
	while (m->rest.len > left && !conn_full(c) && !c->out.broken) {
		if (fast_path_is_open(c, FAST_INPUT, FAST_NONE) && resp_fast_path(c, &m->rest))
			continue;
		if (!run_get(c, &m->rest))
			break;
	}
	store_relaxed(&c->dialect, dialect);
	store_relaxed(&c->session->last_op, last_op);
	report_resume(c, report);
	return m->rest.len > 0 ? REPORT_MORE : REPORT_DONE;
}

static void
mget_free(struct conn_report *report)
{
	free(report);
}

void
mget_one_by_one(const struct resp_call *call)
{
	size_t size = 0;
	struct mget *m;
	char *p;

	for (uint32_t i = 1; i < call->argc; i++)
		size += GET_HEAD.len + RESP_HEAD_MAX + call->argv[i].len + 2;
	if ((m = malloc(sizeof(*m) + size)) == NULL) {
		resp_memory_error(call->conn);
		return;
	}
	p = m->commands;
	for (uint32_t i = 1; i < call->argc; i++) {
		p = resp_write_head(resp_write_raw(p, GET_HEAD), '$', call->argv[i].len);
		p = resp_write_raw(resp_write_raw(p, call->argv[i]), SLICE_LITERAL("\r\n"));
	}
	m->report = (struct conn_report){.more = mget_more, .free = mget_free};
	m->rest = slice_of(m->commands, (size_t)(p - m->commands));
	resp_array(call->conn, call->argc - 1);
	report_begin(call->conn, &m->report);
}
