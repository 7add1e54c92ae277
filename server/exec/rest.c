/* server/exec/rest.c: the REST API's table of functions (proto/rest.h). Most executors are those of
 * meta.c, which write their replies with rest_reply_meta. */
#include "proto/rest.h"

#include "cluster/frame.h"
#include "proto/reply.h"
#include "server/command/flush.h"
#include "server/command/outcome.h"
#include "server/exec/impl.h"

char *
rest_reply_meta(char *p, enum meta_code code, const struct meta_facts *facts)
{
	static const enum rest_status statuses[] = {
	    [META_HD] = REST_OK,
	    [META_VA] = REST_OK,
	    [META_EN] = REST_NOT_FOUND,
	    [META_NS] = REST_NOT_STORED,
	    [META_EX] = REST_CHANGED,
	    [META_NF] = REST_NOT_FOUND,
	};

	if (facts == NULL)
		return rest_write_reply(p, (struct rest_reply){.status = statuses[code]});
	return rest_write_reply(p,
	    (struct rest_reply){statuses[code], code == META_VA ? facts->size : 0, facts->flags,
		facts->ttl < 0 ? REST_NO_TTL : (uint32_t)facts->ttl, facts->cas});
}

/* Does not count as a read of the item. */
void
exec_rest_exists(struct conn *c, const struct command *cmd UNUSED, const struct store_key *key)
{
	char reply[REST_HEAD];
	struct store_entry entry;

	counter_add(c->worker, cmd_meta, 1);
	note_lookup(c, key);
	store_enter(c->worker->store, key, &entry);
	(void)rest_reply_meta(reply, store_entry_has_string(&entry) ? META_HD : META_EN, NULL);
	store_leave(&entry);
	exec_reply(c, slice_of(reply, REST_HEAD));
}

/* The HTTP thread has looked at -F. */
void
exec_rest_flush_prefix(
    struct conn *c, const struct command *cmd, const struct store_key *key UNUSED)
{
	const struct flush_request request = {.by_mark = true, .prefix = cmd->key};
	const enum flush_result result = command_flush(c, command_reply_to(cmd), &request);

	if (result != FLUSH_ANSWERED)
		outcome_reply(c, command_reply_to(cmd),
		    (struct outcome){
			.kind = result == FLUSH_DONE ? OUTCOME_OK : OUTCOME_NOT_PERMITTED});
}

static char *
write_failure(char *p, enum rest_status status, struct slice message)
{
	p = rest_write_reply(
	    p, (struct rest_reply){.status = status, .size = (uint32_t)message.len});
	return reply_slice(p, message);
}

void
rest_refuse(struct conn *c, const struct command *cmd UNUSED, bool too_large)
{
	char reply[OUTCOME_REPLY_MAX];
	const char *end = write_failure(reply, too_large ? REST_TOO_LARGE : REST_FAILED,
	    SLICE_LITERAL("out of memory storing object"));

	exec_reply(c, slice_of(reply, (size_t)(end - reply)));
}

static enum parse_result
parse(struct conn *c, struct slice window, struct command *cmd, struct parse_error *error)
{
	return rest_parse(window, &c->worker->server->limits, cmd, error);
}

static void
reject(struct conn *c, const struct command *cmd, const struct parse_error *error)
{
	if (error->too_large)
		rest_refuse(c, cmd, true);
}

static char *
write_outcome(char *p, const struct reply_to *to UNUSED, const struct outcome *outcome)
{
	char text[OUTCOME_TEXT_MAX];

	if (outcome->kind == OUTCOME_OK)
		return rest_write_reply(p, (struct rest_reply){.status = REST_OK});
	if (outcome->kind == OUTCOME_NOT_PERMITTED)
		return write_failure(p, REST_FORBIDDEN, outcome_text(outcome, text));
	return write_failure(p,
	    outcome->kind == OUTCOME_PEER_TOO_OLD ? REST_PEER_TOO_OLD : REST_FAILED,
	    outcome_text(outcome, text));
}

static enum get_result
get_result(unsigned op, struct slice reply)
{
	uint32_t status;

	if (op != OP_REST_GET || reply.len < REST_HEAD)
		return GET_RESULT_NONE;
	status = rest_read_reply(reply.ptr).status;
	if (status == REST_NOT_FOUND)
		return GET_RESULT_MISS;
	return status == REST_OK ? GET_RESULT_HIT : GET_RESULT_NONE;
}

static exec_function *const executors[OP_COUNT] = {
#define COMMAND(symbol, surface, name, arguments, grammar, executor, ...)                          \
	[OP_##symbol] = exec_##executor,
#include "proto/tbl/rest_commands.h"
#undef COMMAND
};

const struct protocol_ops rest_protocol = {
    .name = "rest",
    .parse = parse,
    .reject = reject,
    .run = command_run,
    .executors = executors,
    .store = storage_end,
    .write_outcome = write_outcome,
    .get_result = get_result,
    .log_request = binary_log_request,
    .log_invalid = binary_log_invalid,
    .log_reply = binary_log_reply,
    .frame_version = FRAME_VERSION_ORIGIN,
    .latency = LATENCY_TEXT,
};
