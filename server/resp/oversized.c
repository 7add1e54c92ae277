/* server/resp/oversized.c: refuses a command that is too large while it is still arriving.
 *
 * The parser's own limit is that of Redis, and closes the connection. Below it, a command that
 * cannot succeed here gets an error, and its arguments are dropped as they come. Each of them is a
 * parse error without a reply, whose data is swallowed.
 */
#include <sys/param.h>

#include "base/machine.h"
#include "base/number.h"
#include "server/core/input_budget.h"
#include "server/core/worker.h"
#include "server/link/link.h"
#include "server/resp/impl.h"
#include "server/stats/process.h"
#include "slab/item_limit.h"

/* A payload or an element lies in the input, in its plan and in the plan's step while the item is
 * built. */
#define PLAN_COPIES 4u

/* These bytes of a command contain its name and its key. */
#define HEAD_BYTES       ((size_t)128 << 10)
#define USUAL_HEAD_BYTES ((size_t)2 << 10)

/* How long a command waits for evictions, which pinned values can hold up. */
#define CRAMPED_SECONDS 5u

size_t
resp_command_max(const struct conn *c, unsigned op)
{
	const size_t most = MAX(INPUT_MAX, c->worker->server->limits.item_size_max + INPUT_SLACK);
	const size_t memory = store_limit(c->worker->store);

	return op == OP_RESP_RESTORE ? MAX(most, MIN(memory, CONN_PAYLOAD_MAX)) : most;
}

static unsigned
op_of(struct slice window, size_t head)
{
	unsigned op = OP_RESP_INVALID;
	struct slice key;

	(void)resp_parse_head(slice_of(window.ptr, MIN(window.len, head)), &op, &key);
	return op;
}

/* Only a single string outside a transaction goes from the input straight to its item. A container's
 * margin has room for the copies of a usual command. */
static size_t
footprint_of(const struct conn *c, struct slice window, size_t size)
{
	const struct resp_row *row;

	if (size <= INPUT_SLACK)
		return size;
	row = resp_row(op_of(window, USUAL_HEAD_BYTES));
	if (row->group == RESP_GROUP_STRING && row->last == 1 && c->session->divert == NULL)
		return size;
	return size + (PLAN_COPIES - 1) * (size - INPUT_SLACK);
}

/* A full server must still read the usual commands that free memory. */
static bool
exceeds_container(const struct conn *c, struct slice window, size_t size)
{
	const enum input_room room = input_budget_room(c, c->session->footprint);
	const uint32_t since = c->session->cramped_since;

	if (room == INPUT_ROOM_SOON)
		return since != 0 && c->worker->now - since > CRAMPED_SECONDS;
	return room == INPUT_ROOM_NONE &&
	    (size > INPUT_SLACK || resp_adds_data(op_of(window, HEAD_BYTES)));
}

/* Returns the error for a command of at least SIZE bytes, of which WINDOW has arrived, or NULL. */
static const char *
refusal_of(const struct conn *c, struct slice window, size_t size)
{
	struct worker *w = c->worker;
	const unsigned op = op_of(window, HEAD_BYTES);
	const bool restores = op == OP_RESP_RESTORE;

	/* No link comes up when the last older node is removed. */
	store_restrict_item_size(w->store, links_have_older(w, FRAME_VERSION_0_5, true));
	if (size > resp_command_max(c, op))
		return restores ? "-OOM the payload is larger than 'maxmemory' (--memory-limit)\r\n"
				: "-ERR the command exceeds 64 MiB and --max-item-size\r\n";
	if (size > store_item_max(c->worker->store) + INPUT_SLACK &&
	    links_have_older(c->worker, FRAME_VERSION_0_5, true))
		return "-ERR a command of this size needs release 0.5.0 on every node\r\n";
	if (process_resident() + (restores ? PLAN_COPIES : 1) * size - window.len >
	    machine_memory_at_start())
		return "-OOM the machine has too little memory left for a command of this size\r\n";
	return NULL;
}

/* A client that expects no reply could only take the error for that of another command. */
enum parse_result
resp_check_size(struct conn *c, struct slice window, struct command *cmd, struct parse_error *error)
{
	struct slice count;
	const char *refusal;
	uint64_t argc;

	if (cmd->need <= INPUT_CLAIMING_BYTES || c->inner)
		return PARSE_MORE;
	c->session->footprint = footprint_of(c, window, cmd->need);
	if (resp_is_inline(window))
		return PARSE_MORE;
	refusal = cmd->need > INPUT_MAX ? refusal_of(c, window, cmd->need) : NULL;
	if (refusal == NULL && exceeds_container(c, window, cmd->need))
		refusal =
		    "-OOM the container has too little memory left for a command of this size\r\n";
	if (refusal == NULL)
		return PARSE_MORE;
	slice_advance(&window, 1);
	count = slice_take_until(&window, '\r');
	if (!number_parse_u64(count, &argc))
		panic("an array parses in two ways");
	cmd->used = count.len + sizeof("*\r\n") - 1;
	cmd->resp.argc = (uint32_t)argc;
	*error = (struct parse_error){
	    .reply = slice_of_string(refusal), .oversized = true, .close = c->session->mutes != 0};
	return PARSE_ERROR;
}

enum parse_result
resp_drop_argument(const struct conn *c, struct command *cmd, struct parse_error *error)
{
	struct slice line = cmd->resp.bytes;
	uint64_t len;

	ASSERT(c->session->dropped > 0);
	cmd->resp.argc = c->session->dropped - 1;
	if (slice_take_prefix(&line, "$") &&
	    number_parse_u64(slice_take_until(&line, '\r'), &len) && len <= INT32_MAX)
		*error = (struct parse_error){.reply = SLICE_LITERAL(""), .swallow = len + 2};
	else
		*error = (struct parse_error){
		    .reply = SLICE_LITERAL("-ERR Protocol error: invalid bulk length\r\n"),
		    .close = true};
	return PARSE_ERROR;
}

void
resp_reject(struct conn *c, const struct command *cmd, const struct parse_error *error)
{
	resp_raw(c, error->reply);
	if (error->close)
		return;
	c->session->dropped = cmd->resp.argc;
	c->session->refused = true;
	c->session->progress = (struct resp_progress){0};
	resp_upload_end(c);
}
