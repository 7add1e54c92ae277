/* server/resp/call.c: see call.h. */
#include "server/resp/call.h"

#include "server/command/outcome.h"
#include "server/core/protocol.h"
#include "server/core/worker.h"
#include "server/resp/plan/plan.h"

/* Loops over arguments report no progress, so a command with MANY_ARGUMENTS states the CPU time
 * that they can need (server/core/busy.h). */
#define MANY_ARGUMENTS   65536u
#define ARGUMENTS_PER_MS 200u

/* Returns room for the arguments of CALL, and in *TEXT for their bytes if the command is inline. */
static struct slice *
make_room(struct resp_call *call, char **text)
{
	const struct slice bytes = call->cmd->resp.bytes;
	const size_t size = call->argc * sizeof(struct slice);
	const bool is_inline = resp_is_inline(bytes);

	*text = NULL;
	if (likely(call->argc <= RESP_CALL_WORDS && !is_inline))
		return call->words;
	call->memory = pool_take(
	    &call->conn->worker->pool, size + (is_inline ? bytes.len : 0), &call->capacity);
	if (call->memory != NULL && is_inline)
		*text = call->memory + size;
	return (void *)call->memory;
}

/* For a command of which the parser has not kept all arguments. NULL if memory is out. */
static __attribute__((noinline)) const struct slice *
read_arguments(struct resp_call *call)
{
	char *text;
	struct slice *argv = make_room(call, &text);
	struct resp_reader reader = resp_reader_of(call->cmd->resp.bytes, text);

	if (argv == NULL)
		return NULL;
	if (unlikely(call->argc >= MANY_ARGUMENTS))
		busy_expect(call->conn->worker, call->argc / ARGUMENTS_PER_MS);
	resp_read_all(reader, argv, call->argc);
	return argv;
}

bool
resp_call_init_hashed(
    struct resp_call *call, struct conn *c, struct command *cmd, struct store_key *key)
{
	call->conn = c;
	call->session = c->session;
	call->row = resp_row(cmd->op);
	call->cmd = cmd;
	call->argc = cmd->resp.argc;
	call->memory = NULL;
	call->prepared = NULL;
	call->argv = likely(call->argc == cmd->resp.kept) ? cmd->resp.words : read_arguments(call);
	if (call->argv == NULL) {
		resp_memory_error(c);
		return false;
	}
	call->keys = resp_row_keys(call->row, call->argv, call->argc);
	call->key = (call->row->flags & CMD_KEY) && call->keys.count > 0 ? key : NULL;
	cmd->resp.call = call;
	return true;
}

bool
resp_call_init(struct resp_call *call, struct conn *c, struct command *cmd, struct store_key *key)
{
	if (resp_row(cmd->op)->flags & CMD_KEY)
		*key = store_key(c->worker->store, cmd->key.ptr, cmd->key.len);
	if (c->session->frame == NULL) /* a program has the time of its transaction */
		(void)worker_clock_ms(c->worker);
	return resp_call_init_hashed(call, c, cmd, key);
}

static __attribute__((noinline)) void
release_arguments(struct resp_call *call)
{
	pool_release(&call->conn->worker->pool, call->memory, call->capacity);
	if (call->argc >= MANY_ARGUMENTS)
		busy_expect(call->conn->worker, 0);
}

void
resp_call_fini(struct resp_call *call)
{
	call->cmd->resp.call = NULL;
	if (unlikely(call->memory != NULL))
		release_arguments(call);
}

bool
stored_call_init(struct stored_call *s, struct conn *c, struct slice bytes)
{
	struct parse_error error;

	if (bytes.len > 0 && protocol_of(c)->parse(c, bytes, &s->cmd, &error) == PARSE_COMMAND &&
	    s->cmd.op >= RESP_OP_FIRST)
		return resp_call_init(&s->call, c, &s->cmd, &s->key);
	if (bytes.len > 0 && c->session == NULL) /* other steps of the command may still run */
		resp_reply_interrupted(c, &(struct outcome){.kind = OUTCOME_NO_MEMORY});
	else
		resp_error(c, "ERR the command of this transaction cannot be parsed here");
	return false;
}

bool
has_whole_pairs(const struct resp_call *call)
{
	const struct resp_row *row = call->row;

	return row->last != -1 || (call->argc - (uint32_t)row->first) % (uint32_t)row->step == 0;
}

void
resp_key_init(struct resp_key *k, const struct conn *c, struct slice key)
{
	const struct slice name = key_encode(k->name, resp_db(c), key);

	k->key = store_key(c->worker->store, name.ptr, name.len);
}

bool
resp_integer_arg(const struct resp_call *call, uint32_t i, int64_t *out)
{
	ASSERT(i < call->argc);
	if (resp_parse_integer(call->argv[i], out))
		return true;
	resp_error(call->conn, RESP_NOT_AN_INTEGER);
	return false;
}

void
resp_arity_error(const struct resp_call *call)
{
	resp_error(call->conn, "ERR wrong number of arguments for '%s' command",
	    resp_row(call->cmd->resp.named)->name);
}
