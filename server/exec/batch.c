/* server/exec/batch.c: commands of any kind, in batches.
 *
 * Up to WORKER_BATCH commands are parsed ahead. Their keys are hashed together and what their look-ups will touch is
 * prefetched; then they are executed in order, and by then most of it is in the cache.
 *
 * A command after which the bytes may mean something else (administration, a multi-get that may stop half-way,
 * authentication) is the last of its batch. When the output becomes full the batch stops where it is, and what was
 * parsed ahead is parsed again later.
 */
#include "base/assert.h"
#include "proto/resp/table.h"
#include "server/command/authorize.h"
#include "server/command/await.h"
#include "server/command/needs_value.h"
#include "server/command/routes.h"
#include "server/core/input_budget.h"
#include "server/core/load_gate.h"
#include "server/core/logins.h"
#include "server/exec/fast_path.h"
#include "server/exec/impl.h"
#include "server/exec/pause.h"
#include "server/exec/step.h"
#include "server/stats/slow.h"
#include "slab/locks/holds.h"

/* A push may have to wait for a write to another node (server/forward/order.h), and the commands
 * behind it are parsed again then. So it ends a batch of this size if its client has such writes. */
#define PUSHES_BATCH 3u

/* A Redis command with more arguments ends its batch. It will probably be paced (server/resp/pace.c),
 * and then the commands behind it are parsed again, which takes long if they are like it. A cluster
 * needs the whole batch to tell which writes get receipts (server/resp/convoy/write_convoy.c). */
#define BATCHED_ARGUMENTS_MAX 64u

/* ---------------------------------------------------------------- parsing ahead */

/* Whether the bytes behind CMD should be parsed only once it has been executed. */
static bool
ends_batch(const struct conn *c, const struct command *cmd, unsigned flags)
{
	if (cmd->op >= RESP_OP_FIRST && unlikely(cmd->resp.argc > BATCHED_ARGUMENTS_MAX) &&
	    c->worker->cluster == NULL)
		return true;
	if (flags & (CMD_KEYS | CMD_UNBATCHED))
		return (flags & CMD_UNBATCHED) || cmd->rest.len > 0;
	if (flags & (CMD_KEY | CMD_VALUE))
		return unlikely(!c->authenticated) && conn_may_log_in(c);
	return true;
}

/* Whether CMD is a get of several keys that can be answered chunk by chunk from its first key on. Otherwise the
 * first key is executed as a command and the others follow: -vv shows it, and a peer is refused. Where
 * the client may not have whatever key, none is answered before all are looked at. */
static inline bool
is_multiget(const struct conn *c, const struct command *cmd, unsigned flags)
{
	return (flags & CMD_KEYS) && cmd->rest.len > 0 && !c->inner &&
	    (!worker_verbose(c->worker) || !c->authenticated);
}

/* What a batch has come to. */
struct batch {
	unsigned count;           /* commands in the worker's arrays, whose keys are prepared */
	bool multiget;            /* one more follows them: a get of several keys */
	enum parse_result result; /* of the last that was looked at */
	struct parse_error error; /* with PARSE_ERROR */
};

/* Parses what INPUT begins with into the worker's arrays. Their keys stand at the same places as their commands: one
 * without a key is the last of its batch. */
static void
batch_parse(struct conn *c, struct slice input, struct batch *batch)
{
	struct worker *w = c->worker;
	const bool forwards = c->links_written != 0;
	unsigned n = 0, keys = 0;
	size_t at = 0;

	batch->result = PARSE_COMMAND;
	while (n < WORKER_BATCH && at < input.len) {
		struct command *cmd = &w->commands[n];
		unsigned flags;

		batch->result = protocol_of(c)->parse(
		    c, slice_of(input.ptr + at, input.len - at), cmd, &batch->error);
		if (batch->result != PARSE_COMMAND)
			break;
		at += cmd->used;
		w->ends[n] = at;
		flags = command_infos[cmd->op].flags;
		if (unlikely(is_multiget(c, cmd, flags))) {
			batch->multiget = true;
			break;
		}
		n++;
		if (likely(flags & (CMD_KEY | CMD_KEYS)))
			key_set(&w->keys[keys++], cmd->key);
		if (unlikely(ends_batch(c, cmd, flags)) ||
		    (unlikely(forwards) && n >= PUSHES_BATCH && resp_is_push(cmd->op)))
			break;
	}
	w->batched = batch->count = n;
	store_prepare(w->store, w->keys, keys);
	if (unlikely(forwards))
		command_prepare_routes(w, w->keys, keys);
}

/* During a pause or a load, a batch is one command, because that command decides how the next is judged.
 * Returns whether it has to wait. A set that is too large still deletes the previous value. */
static __attribute__((noinline)) bool
batch_is_paused(struct conn *c, struct batch *batch)
{
	if (is_importer(c->from))
		return false;
	if (batch->count > 0 && !c->inner) {
		*batch = (struct batch){.count = 1, .result = PARSE_COMMAND};
		c->worker->batched = 1;
	}
	if (batch->result == PARSE_MORE)
		return false;
	if (batch->result == PARSE_ERROR && !batch->error.drop_key) {
		if (!pause_stops_errors(c))
			return false;
	} else if (!pause_stops(c, &c->worker->commands[0])) {
		return false;
	}
	pause_hold(c);
	return true;
}

/* ---------------------------------------------------------------- executing */

/* Runs command I of the batch, which begins BEGIN bytes into INPUT. Returns how far into INPUT it is
 * done. */
static ALWAYS_INLINE size_t
execute(struct conn *c, unsigned i, struct slice input, size_t begin)
{
	struct worker *w = c->worker;
	const struct command *cmd = &w->commands[i];
	const struct command_call call = {
	    .cmd = cmd,
	    .key = &w->keys[i],
	    .bytes = {input.ptr + begin, w->ends[i] - begin},
	    .more_keys = (command_infos[cmd->op].flags & CMD_KEYS) && cmd->rest.len > 0,
	};

	if (protocol_of(c)->run(c, &call) && unlikely(call.more_keys))
		return multiget_begin_at(c, cmd, input, cmd->rest.ptr, w->ends[i]);
	return w->ends[i];
}

/* The same with -vv. */
static size_t
execute_logged(struct conn *c, unsigned i, struct slice input, size_t begin)
{
	struct worker *w = c->worker;
	const char *block = c->out.block, *from = c->out.at;
	size_t done;

	protocol_of(c)->log_request(
	    c, &w->commands[i], slice_of(input.ptr + begin, w->ends[i] - begin));
	done = execute(c, i, input, begin);
	if (c->out.block != block || block == NULL)
		from = c->out.open;
	if (c->out.at > from)
		protocol_of(c)->log_reply(c, slice_of(from, (size_t)(c->out.at - from)));
	return done;
}

/* The same with -vv or after a reported loss. A client that repeats its write may change nothing,
 * so the command counts, and not its effect. */
static __attribute__((noinline)) size_t
execute_observed(struct conn *c, unsigned i, struct slice input, size_t begin)
{
	if (command_infos[c->worker->commands[i].op].flags & CMD_WRITE)
		conn_forget_reported_loss(c);
	if (worker_verbose(c->worker))
		return execute_logged(c, i, input, begin);
	return execute(c, i, input, begin);
}

/* Command I of N waits. The cached copies of the writes behind it are invalidated meanwhile, or each
 * would take a round trip of its own. */
static __attribute__((noinline)) void
recall_ahead(const struct conn *c, unsigned i, unsigned n)
{
	const struct worker *w = c->worker;

	while (++i < n && fast_path_is_open(c, FAST_INPUT, FAST_NONE)) {
		const unsigned flags = command_infos[w->commands[i].op].flags;

		if ((flags & (CMD_KEY | CMD_READ | CMD_WRITE)) == (CMD_KEY | CMD_WRITE))
			store_recall_holds(w->store, w->keys[i].hash);
	}
}

/* Likewise, the values of the commands behind it are loaded from flash meanwhile. */
static __attribute__((noinline)) void
load_ahead(const struct conn *c, unsigned i, unsigned n)
{
	struct worker *w = c->worker;

	while (w->flash != NULL && ++i < n) {
		const struct command *cmd = &w->commands[i];

		if ((command_infos[cmd->op].flags & (CMD_KEY | CMD_KEYS)) &&
		    command_needs_value(cmd) && !flash_load_ahead(w, &w->keys[i]))
			return;
	}
}

/* Executes the first N commands of the batch, or as many as there is room for. Returns how far into INPUT they are
 * done; *ALL becomes false where the bytes behind them are not to be looked at yet. */
static size_t
batch_execute(struct conn *c, unsigned n, struct slice input, bool *all)
{
	const bool is_observed = worker_verbose(c->worker) || c->reported;
	size_t done = 0;

	for (unsigned i = 0; i < n; i++) {
		done = unlikely(is_observed) ? execute_observed(c, i, input, done)
					     : execute(c, i, input, done);
		if (c->state != CONN_COMMANDS || unlikely(conn_full(c))) {
			if (await_take_stay(c) || command_waits(c)) {
				recall_ahead(c, i, n);
				load_ahead(c, i, n);
				*all = false;
				done = i > 0 ? c->worker->ends[i - 1] : 0;
				slow_note_waiting(c, input.ptr + done);
				return done;
			}
			if (c->state == CONN_RELAY)
				done = (i > 0 ? c->worker->ends[i - 1] : 0) + COMMAND_HEAD_MAX;
			*all = i + 1 == n && c->state == CONN_COMMANDS;
			return done;
		}
	}
	return done;
}

/* ---------------------------------------------------------------- what ends a batch */

/* Begins command I of the batch, a get of several keys, if the client may ask for it. It begins BEGIN bytes into INPUT. Returns how far into INPUT
 * it is done. */
static size_t
begin_multiget(struct conn *c, unsigned i, struct slice input, size_t begin)
{
	const struct command *cmd = &c->worker->commands[i];
	size_t end = c->worker->ends[i];

	if (unlikely(worker_verbose(c->worker)))
		protocol_of(c)->log_request(c, cmd, slice_of(input.ptr + begin, end - begin));
	return authorize(c, cmd) ? multiget_begin_at(c, cmd, input, cmd->key.ptr, end) : end;
}

/* Answers the request at the front of INPUT, which the parser refuses, and drops its bytes. */
static void
refuse(
    struct conn *c, const struct command *cmd, const struct parse_error *error, struct slice *input)
{
	if (worker_verbose(c->worker))
		protocol_of(c)->log_invalid(c, slice_of(input->ptr, cmd->used), error);
	exec_error(c, cmd, error);
	slice_advance(input, cmd->used);
	if (error->close)
		conn_close(c, CONN_ERROR);
	else
		conn_swallow(c, error->swallow);
	if (error->oversized)
		input_budget_note_refusal(c, error->reply);
}

/* Has the connection wait until its input has NEED bytes; 0 = until a line end comes. */
static bool
wait_for(struct conn *c, size_t held, size_t need)
{
	if (unlikely(need > WORKER_RECEIVE / 2) && protocol_of(c)->incomplete != NULL)
		need = protocol_of(c)->incomplete(c, held, need);
	store_relaxed(&c->in.need, (uint32_t)need);
	return false;
}

static void
begin_stream(struct conn *c, const struct command *cmd, struct slice *input)
{
	struct store_key key = store_key(c->worker->store, cmd->key.ptr, cmd->key.len);
	const struct command_call call = {
	    .cmd = cmd, .key = &key, .bytes = {input->ptr, cmd->used}};

	slice_advance(input, cmd->used);
	conn_forget_reported_loss(c);
	if (command_begin_value(c, &call))
		stream_begin(c, call.bytes);
}

/* Not inlined: exec_step_commands must stay small for the fast path. */
__attribute__((noinline)) bool
batch_step(struct conn *c, struct slice *input)
{
	struct worker *w = c->worker;
	struct batch batch = {0};
	const struct command *last;
	bool all = true;
	size_t done;

	ASSERT(worker_is_own(w) && c->state == CONN_COMMANDS && input->len > 0);
	batch_parse(c, *input, &batch);
	if (pause_is_likely(w) && batch_is_paused(c, &batch))
		return false;
	last = &w->commands[batch.count];
	done = batch_execute(c, batch.count, *input, &all);
	if (batch.multiget && all)
		done = begin_multiget(c, batch.count, *input, done);
	slice_advance(input, done);
	if (!all || batch.result == PARSE_COMMAND || batch.count == WORKER_BATCH)
		return true;
	if (batch.result == PARSE_MORE)
		return wait_for(c, input->len, last->need);
	if (batch.result == PARSE_STREAM)
		begin_stream(c, last, input);
	else
		refuse(c, last, &batch.error, input);
	return true;
}
