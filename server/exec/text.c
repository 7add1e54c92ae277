/* server/exec/text.c: the text protocol's table of functions. Its executors are in classic.c, meta.c,
 * admin.c, crawler.c, stats.c and watch.c.
 *
 * A client logs in with a set whose value is "USER PASSWORD".
 */
#include <string.h>

#include "base/log.h"
#include "proto/classic.h"
#include "proto/meta.h"
#include "proto/reply.h"
#include "server/command/keys.h"
#include "server/command/outcome.h"
#include "server/core/listen.h"
#include "server/core/logins.h"
#include "server/exec/fast_path.h"
#include "server/exec/impl.h"
#include "server/tls/tls.h"

/* The key of a login in text where those who have not logged in may send other commands. */
#define LOGIN_KEY "auth"

/* ---------------------------------------------------------------- requests */

/* Whether ERROR is a line that only seems to be too long: it is cut, and the driver is about to bring the rest. What
 * a client sent at once is one line, whatever the pieces in which it is received. */
static bool
is_cut(const struct conn *c, const struct command *cmd, const struct parse_error *error,
    struct slice input)
{
	return error->close && c->worker->more_input && cmd->used == input.len &&
	    input.len < PROTO_LINE_WHOLE && input.ptr[input.len - 1] != '\n';
}

/* Whether C's client can only log in. */
static bool
is_stranger(const struct conn *c)
{
	return unlikely(!c->authenticated) && conn_user(c) == NULL;
}

static enum parse_result
text_parse(struct conn *c, struct slice window, struct command *cmd, struct parse_error *error)
{
	const enum parse_result result = is_stranger(c)
	    ? classic_parse_auth(window, cmd, error)
	    : classic_parse(window, &c->worker->server->limits, cmd, error);

	if (likely(result != PARSE_ERROR) || !is_cut(c, cmd, error, window))
		return result;
	cmd->used = 0;
	cmd->need = window.len + 1;
	return PARSE_MORE;
}

/* Whether C's client would need no login if the users were current. Other clients learn the cause
 * when they log in. Until then they get the usual refusal, which sends ringctl to the peer port. */
static bool
is_locked_out(const struct conn *c)
{
	const struct user_list *list;
	bool is_open;

	if (!is_stranger(c) || !user_list_is_outdated(c->worker->users))
		return false;
	list = logins_take_latest(c->worker->server->logins);
	is_open = users_anybody(&list->users) != NULL;
	logins_release(c->worker->server->logins, &list);
	return is_open;
}

/* memcached checks -F before the delay of a flush_all. */
static void
text_reject(struct conn *c, const struct command *cmd, const struct parse_error *error)
{
	const bool forbidden = slice_equal(error->reply, REPLY_BAD_EXPTIME) &&
	    cmd->op == OP_FLUSH_ALL && !load_relaxed(&c->worker->server->settings->flush_enabled);

	if (is_locked_out(c))
		exec_reply(c, SLICE_LITERAL("SERVER_ERROR " LOGINS_NOT_CURRENT "\r\n"));
	else
		exec_reply(c, forbidden ? REPLY_FLUSH_OFF : error->reply);
}

bool
text_is_login(const struct conn *c, const struct command *cmd)
{
	return cmd->op == OP_SET && slice_is(cmd->key, LOGIN_KEY) &&
	    cmd->size <= c->worker->server->limits.inline_value_max;
}

/* For a stranger, classic_parse_auth has split the login into key and value. Others log in with the
 * key LOGIN_KEY. A streamed value is no login. */
static bool
text_log_in(struct conn *c, const struct command *cmd)
{
	struct slice password = cmd->value;
	const char *space;

	if (is_stranger(c)) {
		begin_login(c, cmd, cmd->key, cmd->value);
		return true;
	}
	if (!text_is_login(c, cmd))
		return false;
	if (password.len == 0 || (space = memchr(password.ptr, ' ', password.len)) == NULL) {
		exec_reply(c, REPLY_AUTH_FORMAT);
		return true;
	}
	slice_advance(&password, (size_t)(space - password.ptr) + 1);
	begin_login(c, cmd, slice_of(cmd->value.ptr, (size_t)(space - cmd->value.ptr)), password);
	return true;
}

/* ---------------------------------------------------------------- replies */

/* noreply hides errors too, but the meta flag q does not. */
static char *
text_write_outcome(char *p, const struct reply_to *to, const struct outcome *outcome)
{
	char text[OUTCOME_TEXT_MAX];

	if (to->noreply && command_infos[to->op].surface != SURFACE_META)
		return p;
	if (outcome->kind == OUTCOME_NO_MEMORY && (command_infos[to->op].flags & CMD_VALUE))
		return reply_slice(p, REPLY_NO_MEMORY);
	switch (outcome->kind) {
	case OUTCOME_OK:
		return reply_slice(p, REPLY_OK);
	case OUTCOME_REPLICAS:
		return reply_number(reply_slice(p, SLICE_LITERAL("WAIT ")), outcome->replicas);
	case OUTCOME_NOT_PERMITTED:
		return reply_slice(p, REPLY_NOT_PERMITTED);
	default:
		p = reply_slice(p, SLICE_LITERAL("SERVER_ERROR "));
		return reply_line_end(reply_slice(p, outcome_text(outcome, text)));
	}
}

static void
text_plan_keys(const struct conn *c, struct key_plan *plan)
{
	const bool is_fast = plan->op == OP_GET && fast_path_is_open(c, FAST_READS, FAST_NONE);

	plan->runs = is_fast ? &exec_key_runs : NULL;
	plan->form = plan->ends ? READ_GET : READ_KEY;
}

static void
text_share_reply(char *reply, size_t len, const struct reply_to *to)
{
	if (to->op == OP_MG)
		reply_meta_lose(reply, len);
}

/* "EN" and "VA" also begin END and VALUE. */
static enum get_result
text_get_result(unsigned op, struct slice reply)
{
	if (op != OP_ME && (reply.len == 0 || slice_has_prefix(reply, "EN")))
		return GET_RESULT_MISS;
	if (slice_has_prefix(reply, "VA") || slice_has_prefix(reply, "HD"))
		return GET_RESULT_HIT;
	return GET_RESULT_NONE;
}

/* The reply is a VALUE line that names the key, or END alone. */
static bool
text_is_key_reply(struct slice key, bool ends, size_t size, size_t at, struct slice bytes)
{
	const struct slice value = SLICE_LITERAL("VALUE ");
	const size_t head_len = value.len + key.len + 1;
	char head[sizeof("VALUE ") + STORE_KEY_MAX];

	if (size == REPLY_END.len)
		return ends && bytes.len <= size - at &&
		    memcmp(bytes.ptr, REPLY_END.ptr + at, bytes.len) == 0;
	if (at >= head_len)
		return true;
	if (size <= head_len)
		return false;
	if (likely(at == 0 && bytes.len >= head_len))
		return memcmp(bytes.ptr, value.ptr, value.len) == 0 &&
		    bytes.ptr[head_len - 1] == ' ' &&
		    memcmp(bytes.ptr + value.len, key.ptr, key.len) == 0;
	*reply_slice(reply_slice(head, value), key) = ' ';
	return memcmp(bytes.ptr, head + at,
		   bytes.len < head_len - at ? bytes.len : head_len - at) == 0;
}

/* ---------------------------------------------------------------- the log of -vv, which looks like memcached's */

/* Bytes of a line that are shown. */
#define SHOWN_MAX 512

/* Returns how many bytes of the first line of BYTES to show. */
static int
shown(struct slice bytes)
{
	const char *end = memchr(bytes.ptr, '\n', bytes.len);
	size_t n = end != NULL ? (size_t)(end - bytes.ptr) : bytes.len;

	if (n > 0 && bytes.ptr[n - 1] == '\r')
		n--;
	return (int)(n < SHOWN_MAX ? n : SHOWN_MAX);
}

static void
text_log_request(const struct conn *c, const struct command *cmd, struct slice bytes)
{
	if (cmd->op == OP_USERS_EDIT) /* it may have password hashes */
		bytes = SLICE_LITERAL("users edit");
	log_debug("<%d %.*s", c->fd, shown(bytes), bytes.ptr);
}

static void
text_log_reply(const struct conn *c, struct slice bytes)
{
	if (bytes.ptr[0] >= '0' && bytes.ptr[0] <= '9') /* the value after incr or decr */
		log_debug(">%d (number)", c->fd);
	else if (slice_has_prefix(bytes, "USER "))
		log_debug(">%d (users)", c->fd);
	else
		log_debug(">%d %.*s", c->fd, shown(bytes), bytes.ptr);
}

/* A line that is no command may be a data block or a password. So may any bad line of a client that
 * has not logged in. */
static void
text_log_invalid(const struct conn *c, struct slice bytes, const struct parse_error *error)
{
	if (slice_equal(error->reply, REPLY_ERROR) || error->close || conn_may_log_in(c))
		log_debug("<%d invalid request", c->fd);
	else
		log_debug("<%d %.*s", c->fd, shown(bytes), bytes.ptr);
	if (!error->silent && error->reply.len > 0)
		text_log_reply(c, error->reply);
}

/* ---------------------------------------------------------------- the tables */

static exec_function *const executors[OP_COUNT] = {
#define COMMAND(symbol, surface, name, arguments, grammar, executor, ...)                          \
	[OP_##symbol] = exec_##executor,
#include "proto/tbl/text_commands.h"
#undef COMMAND
};

/* The second word. */
static struct slice
guess_key(struct slice command)
{
	const char *space = memchr(command.ptr, ' ', command.len);

	if (space == NULL)
		return SLICE_LITERAL("");
	slice_advance(&command, (size_t)(space + 1 - command.ptr));
	if ((space = memchr(command.ptr, ' ', command.len)) != NULL)
		return slice_of(command.ptr, (size_t)(space - command.ptr));
	return slice_of(command.ptr, command.len > 2 ? command.len - 2 : 0);
}

const struct protocol_ops text_protocol = {
    .name = "memcached",
    .guess_key = guess_key,
    .parse = text_parse,
    .reject = text_reject,
    .run = command_run,
    .executors = executors,
    .store = storage_end,
    .write_outcome = text_write_outcome,
    .log_request = text_log_request,
    .log_invalid = text_log_invalid,
    .log_reply = text_log_reply,
    .log_in = text_log_in,
    .replicas = meta_replicas,
    .plan_keys = text_plan_keys,
    .end_keys = exec_keys_end,
    .is_key_reply = text_is_key_reply,
    .share_reply = text_share_reply,
    .get_result = text_get_result,
    .trailer = {"\r\n", 2},
    .latency = LATENCY_TEXT,
};

/* Whether WINDOW is the beginning of RESP, on a port that accepts RESP. */
static enum recognition
recognise_resp(const struct conn *c, struct slice window)
{
	const struct protocol_ops *resp = c->worker->server->protocols[PROTOCOL_RESP];

	if (resp == NULL || (c->from != NULL && c->from->protocol == BINDING_MEMCACHED))
		return RECOGNITION_NO;
	return resp->recognise(c, window);
}

/* The first bytes of a connection decide its protocol. A TLS client hello is refused, in text. */
static enum parse_result
recognise(struct conn *c, struct slice window, struct command *cmd, struct parse_error *error)
{
	const unsigned char *p = (const unsigned char *)window.ptr;
	const enum binding port = c->from != NULL ? c->from->protocol : BINDING_AUTO;
	const enum recognition is_resp = recognise_resp(c, window);
	const bool is_forced = port == BINDING_ASCII || port == BINDING_BINARY;
	char name[ENDPOINT_TEXT_MAX];

	if (is_resp == RECOGNITION_UNDECIDED)
		return parse_need_more(cmd, window.len + 1);
	if (!is_forced && window.len > 5 && p[0] == 0x16 && p[1] == 3 && p[5] == 1) {
		endpoint_text(&c->endpoint, name);
		tls_note_stray(name);
		cmd->used = window.len;
		*error = (struct parse_error){.reply = REPLY_ERROR, .close = true};
		return PARSE_ERROR;
	}
	if (is_resp == RECOGNITION_YES)
		c->protocol = PROTOCOL_RESP;
	else if (is_forced ? port == BINDING_BINARY : p[0] == PROTO_BINARY_MAGIC)
		c->protocol = PROTOCOL_BINARY;
	else
		c->protocol = PROTOCOL_TEXT;
	conn_keep_admission(c);
	return protocol_of(c)->parse(c, window, cmd, error);
}

const struct protocol_ops unknown_protocol = {
    .parse = recognise, .reject = text_reject, .log_invalid = text_log_invalid};
