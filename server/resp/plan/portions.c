/* server/resp/plan/portions.c: a DEL, UNLINK, MSET, EXISTS or TOUCH with very many keys, as one
 * transaction after the other.
 *
 * A transaction routes and locks all of its keys in one turn. With a million keys, that turn would
 * outlast the node's lease.
 */
#include <stdlib.h>
#include <string.h>

#include "proto/resp/encode.h"
#include "server/resp/plan/plan.h"
#include "server/resp/plan/several.h"
#include "server/resp/plan/split_write.h"

struct portions {
	struct conn_report report; /* the first member */
	struct buffer commands;    /* counted */
	struct slice rest;
	struct resp_plan *plan;    /* of the portion that is under way */
	struct split_write *split; /* NULL: it only reads */
	int64_t sum;
	struct buffer reply; /* unless it is the sum: the first error, or OK */
};

/* False if memory is out. */
static bool
begin_portion(struct conn *c, struct portions *r)
{
	struct stored_call s;
	struct slice bytes;

	if (!slice_take_counted(&r->rest, &bytes) || !stored_call_init(&s, c, bytes))
		return false;
	r->plan = resp_plan_of(&s.call);
	resp_call_fini(&s.call);
	return r->plan != NULL;
}

/* An MSET goes on after an error, so that no key keeps its previous value. */
static void
add_reply(struct portions *r, struct slice reply)
{
	int64_t count;

	if (reply.len > 3 && reply.ptr[0] == ':' &&
	    resp_parse_integer(slice_of(reply.ptr + 1, reply.len - 3), &count)) {
		r->sum += count;
	} else if (r->reply.len == 0 || r->reply.data[0] != '-') {
		r->reply.len = 0;
		buffer_append(&r->reply, reply);
	}
}

static enum report_result
portions_more(struct conn *c, struct conn_report *report)
{
	struct portions *r = (struct portions *)report;

	if (r->split != NULL && !split_write_proceed(r->split))
		return REPORT_PAUSE;
	if (r->plan == NULL && !begin_portion(c, r))
		return REPORT_CLOSE;
	if (!resp_plan_run(r->plan))
		return REPORT_PAUSE;
	if (resp_plan_has_failed(r->plan)) {
		resp_plan_reply_failure(r->plan, r->split != NULL);
		return REPORT_DONE;
	}
	add_reply(r, resp_plan_short_reply(r->plan));
	resp_plan_free(&r->plan);
	if (r->reply.failed)
		return REPORT_CLOSE;
	if (r->rest.len > 0)
		return REPORT_MORE;
	if (r->reply.len > 0)
		resp_raw(c, buffer_bytes(&r->reply));
	else
		resp_integer(c, r->sum);
	return REPORT_DONE;
}

static void
portions_free(struct conn_report *report)
{
	struct portions *r = (struct portions *)report;

	resp_plan_free(&r->plan);
	split_write_free(&r->split);
	buffer_fini(&r->commands);
	buffer_fini(&r->reply);
	free(r);
}

/* Appends a command for each portion of CALL to COMMANDS. */
static void
divide(const struct resp_call *call, struct buffer *commands)
{
	const uint32_t most = PORTION_KEYS * (uint32_t)call->row->step;
	struct slice *words = malloc((1 + (size_t)most) * sizeof(*words));

	commands->failed = words == NULL;
	for (uint32_t at = 1; words != NULL && at < call->argc; at += most) {
		const uint32_t n = call->argc - at < most ? call->argc - at : most;
		char *p;

		words[0] = call->argv[0];
		memcpy(words + 1, call->argv + at, n * sizeof(*words));
		if ((p = buffer_extend_counted(commands, words_size(words, 1 + n))) != NULL)
			write_words(p, words, 1 + n);
	}
	free(words);
}

void
run_in_portions(const struct resp_call *call)
{
	struct buffer commands = {0};
	struct portions *r;

	divide(call, &commands);
	if (commands.failed || (r = malloc(sizeof(*r))) == NULL) {
		buffer_fini(&commands);
		resp_memory_error(call->conn);
		return;
	}
	*r = (struct portions){.report = {.more = portions_more, .free = portions_free},
	    .commands = commands,
	    .rest = buffer_bytes(&commands)};
	if ((call->row->flags & CMD_WRITE) && (r->split = split_write_new(call->conn)) == NULL) {
		portions_free(&r->report);
		resp_memory_error(call->conn);
		return;
	}
	report_begin(call->conn, &r->report);
}
