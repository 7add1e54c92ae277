/* server/exec/binary.c: the binary protocol. A quiet request (command.noreply) is not answered if it reads and finds
 * nothing, or if it changes something and succeeds. Errors are always answered.
 */
#include "proto/binary.h"

#include "base/assert.h"
#include "base/log.h"
#include "proto/reply.h"
#include "server/command/flush.h"
#include "server/command/lifetime.h"
#include "server/command/missed.h"
#include "server/command/outcome.h"
#include "server/core/region_hooks.h"
#include "server/core/worker.h"
#include "server/exec/exec.h"
#include "server/exec/impl.h"
#include "server/exec/value.h"
#include "server/exec/watch.h"
#include "server/settings/settings.h"
#include "slab/flash/stubs.h"

void
binary_status(struct conn *c, const struct command *cmd, uint16_t status, uint64_t cas)
{
	char *p = outq_reserve(&c->out, &c->worker->source, REPLY_BINARY_STATUS_MAX);

	ASSERT(c->protocol == PROTOCOL_BINARY);
	if (p != NULL)
		outq_commit(&c->out, reply_binary_status(p, cmd, status, cas));
}

void
binary_text(struct conn *c, const struct command *cmd, struct slice text)
{
	char *p = outq_reserve(&c->out, &c->worker->source, BINARY_HEADER_SIZE + text.len);

	ASSERT(c->protocol == PROTOCOL_BINARY);
	if (p != NULL)
		outq_commit(&c->out, reply_binary_text(p, cmd, text));
}

static void
reply_success(struct conn *c, const struct command *cmd, uint64_t cas)
{
	if (!cmd->noreply)
		binary_status(c, cmd, BINARY_STATUS_OK, cas);
}

/* ---------------------------------------------------------------- reading */

static ALWAYS_INLINE char *
binary_head(char *p, const void *context, const struct store_view *view)
{
	const struct command *cmd = context;

	return reply_binary_value(
	    p, &cmd->binary, cmd->key, view->flags, view->size, view->version);
}

static char *
binary_head_no_cas(char *p, const void *context, const struct store_view *view)
{
	const struct command *cmd = context;

	return reply_binary_value(p, &cmd->binary, cmd->key, view->flags, view->size, 0);
}

static ALWAYS_INLINE struct value_format
binary_format(const struct command *cmd)
{
	return (struct value_format){
	    .head = binary_head,
	    .context = cmd,
	    .head_max = REPLY_BINARY_VALUE_MAX - PROTO_KEY_MAX + cmd->key.len,
	    .tail = SLICE_LITERAL(""),
	};
}

static void
reply_miss(struct conn *c, const struct command *cmd)
{
	if (!cmd->noreply)
		binary_status(c, cmd, BINARY_STATUS_KEY_ENOENT, 0);
}

/* With -C: the answer has no token. */
static bool
get_no_cas(struct conn *c, const struct command *cmd, const struct store_key *key)
{
	struct value_format format = binary_format(cmd);

	format.head = binary_head_no_cas;
	return value_read(c, key, STORE_READ_VALUE | STORE_READ_COUNT, &format);
}

void
exec_binary_get(struct conn *c, const struct command *cmd, const struct store_key *key)
{
	struct value_format format = binary_format(cmd);
	bool hit = likely(c->worker->server->settings->cas)
	    ? value_read(c, key, STORE_READ_VALUE | STORE_READ_COUNT, &format)
	    : get_no_cas(c, cmd, key);

	count_get(c->worker, key, hit);
	note_get(c, key, hit);
	if (!hit)
		reply_miss(c, cmd);
}

/* GAT, and TOUCH, which is answered without the value. */
void
exec_binary_touch(struct conn *c, const struct command *cmd, const struct store_key *key)
{
	struct worker *w = c->worker;
	const uint32_t exptime = lifetime_exptime(w, key, (uint32_t)cmd->exptime);
	struct value_format format = binary_format(cmd);
	struct store_entry entry;
	struct store_view view;
	bool hit;

	store_enter(w->store, key, &entry);
	if (cmd->op != OP_BIN_TOUCH)
		store_entry_want_value(&entry, &exptime);
	hit = store_entry_has_string(&entry);
	if (!hit) {
		store_leave(&entry);
		missed_touch(w, key, exptime);
	} else {
		store_entry_count(&entry);
		store_entry_touch(&entry, exptime);
		view = entry.view;
		view.version = cas_shown(w, view.version);
		if (cmd->op == OP_BIN_TOUCH) {
			format.omit = true;
			view.size = 0;
		}
		value_leave(c, &entry, &view, &format);
	}
	count_touch(w, key, hit);
	note_get(c, key, hit);
	if (!hit)
		reply_miss(c, cmd);
}

/* ---------------------------------------------------------------- writing */

/* The binary protocol has no negative times. */
static struct store_head
binary_item(const struct worker *w, const struct command *cmd, const struct store_key *key)
{
	return (struct store_head){
	    .flags = cmd->client_flags,
	    .exptime = lifetime_exptime(w, key, (uint32_t)cmd->exptime),
	    .size = cmd->size,
	};
}

/* Answers that RESULT kept a value of MODE from being stored. */
static void
reply_not_stored(
    struct conn *c, const struct command *cmd, enum store_mode mode, enum store_result result)
{
	static const uint16_t statuses[] = {
	    [STORE_SET] = BINARY_STATUS_NOT_STORED,
	    [STORE_ADD] = BINARY_STATUS_KEY_EEXISTS,
	    [STORE_REPLACE] = BINARY_STATUS_KEY_ENOENT,
	    [STORE_APPEND] = BINARY_STATUS_NOT_STORED,
	    [STORE_PREPEND] = BINARY_STATUS_NOT_STORED,
	};
	bool appends = mode == STORE_APPEND || mode == STORE_PREPEND;
	uint16_t status = statuses[mode];

	if (result == STORE_EXISTS)
		status = BINARY_STATUS_KEY_EEXISTS;
	else if (result == STORE_NOT_FOUND && !appends)
		status = BINARY_STATUS_KEY_ENOENT;
	binary_status(c, cmd, status, 0);
}

/* With a CAS token, ADD and REPLACE are a SET: the token tells what must be there. */
static enum store_result
binary_put(struct conn *c, const struct command *cmd, const struct store_key *key,
    struct store_pending *pending)
{
	static const enum store_mode modes[] = {
	    [OP_BIN_SET] = STORE_SET,
	    [OP_BIN_ADD] = STORE_ADD,
	    [OP_BIN_REPLACE] = STORE_REPLACE,
	    [OP_BIN_APPEND] = STORE_APPEND,
	    [OP_BIN_PREPEND] = STORE_PREPEND,
	};
	enum store_mode mode = modes[cmd->op];
	bool appends = mode == STORE_APPEND || mode == STORE_PREPEND;
	struct store_put put = {
	    .mode = cmd->cas != 0 && !appends ? STORE_SET : mode,
	    .compare = cmd->cas != 0,
	    .compare_to = cas_asked(c->worker, cmd->cas),
	};
	uint64_t version = 0;
	enum store_result result = store_put(c->worker->store, key, pending, &put, &version);

	if (put.compare && !appends)
		count_cas(c->worker, result);
	if (result == STORE_OK)
		reply_success(c, cmd, cas_shown(c->worker, version));
	else if (result != STORE_NO_MEMORY)
		reply_not_stored(c, cmd, mode, result);
	return result;
}

static void
binary_refuse(struct conn *c, const struct command *cmd, bool too_large)
{
	binary_status(c, cmd, too_large ? BINARY_STATUS_E2BIG : BINARY_STATUS_ENOMEM, 0);
}

const struct storage binary_storage = {binary_item, binary_put, binary_refuse};

/* Deletes the item if it has VERSION; otherwise STORE_EXISTS. */
static enum store_result
delete_version(struct worker *w, const struct store_key *key, uint64_t version)
{
	enum store_result result = STORE_OK;
	struct store_entry entry;

	store_enter(w->store, key, &entry);
	if (!entry.found)
		result = STORE_NOT_FOUND;
	else if (!cas_is(w, &entry.view, version))
		result = STORE_EXISTS;
	else
		store_entry_delete(&entry);
	store_leave(&entry);
	if (result == STORE_NOT_FOUND)
		command_remove_in_regions(w, key);
	return result;
}

void
exec_binary_delete(struct conn *c, const struct command *cmd, const struct store_key *key)
{
	struct worker *w = c->worker;
	enum store_result result;
	struct watch_item item;

	note_lookup(c, key);
	note_item(c, key, &item);
	result = cmd->cas == 0 ? command_remove(w, key) : delete_version(w, key, cmd->cas);
	if (result != STORE_EXISTS)
		count_delete(w, result == STORE_OK);
	note_delete(c, cmd, key, result == STORE_OK, &item);
	if (result == STORE_OK)
		reply_success(c, cmd, 0);
	else
		binary_status(c, cmd,
		    result == STORE_EXISTS ? BINARY_STATUS_KEY_EEXISTS : BINARY_STATUS_KEY_ENOENT,
		    0);
}

void
exec_binary_arithmetic(struct conn *c, const struct command *cmd, const struct store_key *key)
{
	static const uint16_t statuses[] = {
	    [DELTA_NOT_FOUND] = BINARY_STATUS_KEY_ENOENT,
	    [DELTA_NOT_NUMERIC] = BINARY_STATUS_DELTA_BADVAL,
	    [DELTA_EXISTS] = BINARY_STATUS_KEY_EEXISTS,
	    [DELTA_NO_MEMORY] = BINARY_STATUS_ENOMEM,
	};
	struct worker *w = c->worker;
	struct delta delta = {
	    .decrement = cmd->op == OP_BIN_DECREMENT,
	    .amount = cmd->delta,
	    .compare = cmd->cas != 0,
	    .compare_to = cmd->cas,
	    .create = cmd->exptime != -1,
	    .initial = cmd->initial,
	    .create_exptime = lifetime_exptime(w, key, (uint32_t)cmd->exptime),
	};
	enum delta_result result;
	char *p;

	result = delta_apply(c, key, &delta);
	if (result != DELTA_OK) {
		binary_status(c, cmd, statuses[result], 0);
		return;
	}
	if (cmd->noreply)
		return;
	if ((p = outq_reserve(&c->out, &w->source, REPLY_BINARY_NUMBER_MAX)) != NULL)
		outq_commit(&c->out, reply_binary_number(p, cmd, delta.number, delta.cas));
}

/* ---------------------------------------------------------------- without a key */

void
exec_binary_flush(struct conn *c, const struct command *cmd, const struct store_key *key UNUSED)
{
	int64_t delay = cmd->binary.has_extras ? (uint32_t)cmd->exptime : 0;
	enum flush_result result =
	    command_flush(c, command_reply_to(cmd), &(struct flush_request){.delay = delay});

	if (result == FLUSH_REFUSED)
		binary_status(c, cmd, BINARY_STATUS_AUTH_ERROR, 0);
	else if (result == FLUSH_DONE)
		reply_success(c, cmd, 0);
}

void
exec_binary_quit(struct conn *c, const struct command *cmd, const struct store_key *key UNUSED)
{
	reply_success(c, cmd, 0);
	conn_close(c, CONN_NORMAL);
}

void
exec_binary_noop(struct conn *c, const struct command *cmd, const struct store_key *key UNUSED)
{
	binary_status(c, cmd, BINARY_STATUS_OK, 0);
}

void
exec_binary_version(struct conn *c, const struct command *cmd, const struct store_key *key UNUSED)
{
	binary_text(c, cmd, SLICE_LITERAL(SERVER_VERSION));
}

/* ---------------------------------------------------------------- the table of functions */

static enum parse_result
parse(struct conn *c, struct slice window, struct command *cmd, struct parse_error *error)
{
	return binary_parse(window, &c->worker->server->limits, cmd, error);
}

static void
reject(struct conn *c, const struct command *cmd, const struct parse_error *error)
{
	if (error->status != 0)
		binary_status(c, cmd, error->status, 0);
}

static char *
write_outcome(char *p, const struct reply_to *to, const struct outcome *outcome)
{
	const struct command asked = {.op = to->op, .binary = to->binary};
	char text[OUTCOME_TEXT_MAX];

	if (outcome->kind == OUTCOME_OK)
		return to->noreply ? p : reply_binary_status(p, &asked, BINARY_STATUS_OK, 0);
	if (outcome->kind == OUTCOME_NOT_PERMITTED)
		return reply_binary_status(p, &asked, BINARY_STATUS_AUTH_ERROR, 0);
	if (outcome->kind == OUTCOME_NO_MEMORY && (command_infos[to->op].flags & CMD_VALUE))
		return reply_binary_status(p, &asked, BINARY_STATUS_ENOMEM, 0);
	return reply_binary_failure(
	    p, &to->binary, BINARY_STATUS_TEMPORARY, outcome_text(outcome, text));
}

void
binary_log_request(const struct conn *c, const struct command *cmd, struct slice bytes UNUSED)
{
	log_debug(
	    "<%d %s %.*s", c->fd, command_infos[cmd->op].name, (int)cmd->key.len, cmd->key.ptr);
}

void
binary_log_invalid(
    const struct conn *c, struct slice bytes UNUSED, const struct parse_error *error UNUSED)
{
	log_debug("<%d invalid request", c->fd);
}

void
binary_log_reply(const struct conn *c, struct slice bytes)
{
	log_debug(">%d Writing %zu bytes", c->fd, bytes.len);
}

static exec_function *const executors[OP_COUNT] = {
#define COMMAND(symbol, surface, name, arguments, grammar, executor, ...)                          \
	[OP_##symbol] = exec_##executor,
#include "proto/tbl/binary_commands.h"
#undef COMMAND
};

/* Bytes 3 and 4 of the header are the lengths of the key and the extras. */
static struct slice
guess_key(struct slice command)
{
	const uint8_t *header = (const uint8_t *)command.ptr;

	if (command.len < BINARY_HEADER_SIZE ||
	    command.len - BINARY_HEADER_SIZE < (size_t)header[3] + header[4])
		return SLICE_LITERAL("");
	return slice_of(command.ptr + BINARY_HEADER_SIZE + header[4], header[3]);
}

/* Where the opaque value lies in the header of a request and of a reply. */
#define OPAQUE_AT 12u

static void
share_reply(char *reply, size_t len, const struct reply_to *to)
{
	const uint32_t opaque = htobe32(to->binary.opaque);

	if (len >= BINARY_HEADER_SIZE)
		memcpy(reply + OPAQUE_AT, &opaque, sizeof(opaque));
}

/* The low byte of a reply's status. */
#define STATUS_AT 7u

/* A quiet miss has no reply. */
static enum get_result
get_result(unsigned op UNUSED, struct slice reply)
{
	if (reply.len < BINARY_HEADER_SIZE || reply.ptr[STATUS_AT] == BINARY_STATUS_KEY_ENOENT)
		return GET_RESULT_MISS;
	return reply.ptr[STATUS_AT] == BINARY_STATUS_OK ? GET_RESULT_HIT : GET_RESULT_NONE;
}

const struct protocol_ops binary_protocol = {
    .name = "binary",
    .guess_key = guess_key,
    .parse = parse,
    .reject = reject,
    .run = command_run,
    .executors = executors,
    .store = storage_end,
    .write_outcome = write_outcome,
    .log_request = binary_log_request,
    .log_invalid = binary_log_invalid,
    .log_reply = binary_log_reply,
    .share_reply = share_reply,
    .get_result = get_result,
    .tag_at = OPAQUE_AT,
    .latency = LATENCY_BINARY,
};
