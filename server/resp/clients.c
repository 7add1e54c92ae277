/* server/resp/clients.c: CLIENT, for the Redis connections of this node. mute.c has CLIENT REPLY.
 *
 * A connection of another worker is read under that worker's conns_lock, which keeps its session and
 * its descriptor alive. CLIENT KILL shuts its socket down, and its worker then closes it.
 */
#include <inttypes.h>
#include <sys/socket.h>

#include "server/core/logins.h"
#include "server/push/push.h"
#include "server/resp/blocking.h"
#include "server/resp/impl.h"
#include "server/resp/tools.h"
#include "server/resp/tracking.h"

/* ---------------------------------------------------------------- this connection */

void
resp_exec_client_id(const struct resp_call *call)
{
	resp_integer(call->conn, (int64_t)call->session->id);
}

void
resp_exec_client_getname(const struct resp_call *call)
{
	if (call->session->name == NULL)
		resp_null(call->conn);
	else
		resp_bulk_string(call->conn, call->session->name);
}

static void
set_string(struct conn *c, char **field, struct slice text)
{
	if (resp_session_set(c, field, text))
		resp_ok(c);
	else
		resp_memory_error(c);
}

void
resp_exec_client_setname(const struct resp_call *call)
{
	if (resp_name_is_valid(call->conn, call->argv[2]))
		set_string(call->conn, &call->session->name, call->argv[2]);
}

void
resp_exec_client_setinfo(const struct resp_call *call)
{
	const struct slice option = call->argv[2], value = call->argv[3];
	const bool is_name = resp_word_is(option, "lib-name");
	struct resp_session *s = call->session;
	struct conn *c = call->conn;

	if (!is_name && !resp_word_is(option, "lib-ver"))
		resp_error(c, "ERR Unrecognized option '%.*s'", resp_shown(option), option.ptr);
	else if (value.len > RESP_NAME_MAX)
		resp_error(c, "ERR %.*s cannot be longer than %u bytes.", (int)option.len,
		    option.ptr, RESP_NAME_MAX);
	else if (!resp_is_one_word(value))
		resp_error(c, "ERR %.*s cannot contain spaces, newlines or special characters.",
		    (int)option.len, option.ptr);
	else
		set_string(c, is_name ? &s->library : &s->library_version, value);
}

/* Reads the first argument, ON or OFF. If it is neither, replies and returns false. */
static bool
parse_switch(const struct resp_call *call, bool *on)
{
	*on = resp_word_is(call->argv[2], "on");
	if (*on || resp_word_is(call->argv[2], "off"))
		return true;
	resp_syntax_error(call->conn);
	return false;
}

void
resp_exec_client_no_evict(const struct resp_call *call)
{
	bool on;

	if (!parse_switch(call, &on))
		return;
	store_relaxed(&call->session->no_evict, on);
	resp_ok(call->conn);
}

void
resp_exec_client_no_touch(const struct resp_call *call)
{
	bool on;

	if (!parse_switch(call, &on))
		return;
	resp_set_no_touch(call->conn, on);
	resp_ok(call->conn);
}

/* ---------------------------------------------------------------- choosing connections */

enum client_type { TYPE_ANY, TYPE_NORMAL, TYPE_PUBSUB, TYPE_REPLICATION };

/* A slice whose ptr is NULL matches all. */
struct filter {
	enum client_type type;
	const struct slice *ids; /* valid integers */
	uint32_t id_count;
	struct slice address, local_address, user;
	const struct conn *skipped;
};

static const char *
or_empty(const char *text)
{
	return text != NULL ? text : "";
}

static const char *
local_address_of(const struct conn *c, char text[ENDPOINT_TEXT_MAX])
{
	struct endpoint local;

	endpoint_local(c->fd, &local);
	return resp_address(&local, text);
}

static const char *
user_of(const struct conn *c)
{
	return c->session->user != NULL ? c->session->user : "default";
}

static enum client_type
type_of(const struct conn *c)
{
	for (unsigned kind = 0; kind < PUSH_KINDS; kind++)
		if (load_relaxed(&c->session->subscribed[kind]) > 0)
			return TYPE_PUBSUB;
	return TYPE_NORMAL;
}

static bool
has_id(const struct filter *f, uint64_t id)
{
	int64_t wanted;

	for (uint32_t i = 0; i < f->id_count; i++)
		if (resp_parse_integer(f->ids[i], &wanted) && (uint64_t)wanted == id)
			return true;
	return f->id_count == 0;
}

static bool
is_chosen(const struct filter *f, const struct conn *c)
{
	char text[ENDPOINT_TEXT_MAX];

	return c->session != NULL && !load_relaxed(&c->session->killed) && c != f->skipped &&
	    (f->type == TYPE_ANY || f->type == type_of(c)) && has_id(f, c->session->id) &&
	    (f->user.ptr == NULL || slice_is(f->user, user_of(c))) &&
	    (f->address.ptr == NULL || slice_is(f->address, resp_address(&c->endpoint, text))) &&
	    (f->local_address.ptr == NULL || slice_is(f->local_address, local_address_of(c, text)));
}

/* Calls VISIT for each connection that F chooses, with its worker's conns_lock held. */
static void
visit_clients(const struct server *server, const struct filter *f,
    void (*visit)(void *context, struct conn *c), void *context)
{
	for (uint32_t i = 0; i < server->worker_count; i++) {
		struct worker *w = server->workers[i];
		struct conn *c;

		lock_take(&w->conns_lock);
		TAILQ_FOREACH(c, &w->conns, all)
			if (is_chosen(f, c))
				visit(context, c);
		lock_release(&w->conns_lock);
	}
}

/* False if the client has an error. */
static bool
parse_type(struct conn *c, struct slice word, enum client_type *type)
{
	if (resp_word_is(word, "normal"))
		*type = TYPE_NORMAL;
	else if (resp_word_is(word, "pubsub"))
		*type = TYPE_PUBSUB;
	else if (resp_word_is(word, "master") || resp_word_is(word, "replica") ||
	    resp_word_is(word, "slave"))
		*type = TYPE_REPLICATION;
	else {
		resp_error(c, "ERR Unknown client type '%.*s'", resp_shown(word), word.ptr);
		return false;
	}
	return true;
}

/* ---------------------------------------------------------------- CLIENT LIST and INFO */

struct list {
	struct buffer text;
	const struct conn *asker;
};

static const char *
flags_of(const struct conn *c, char text[16])
{
	const unsigned tracking = load_relaxed(&c->session->tracking);
	char *p = text;

	if (type_of(c) == TYPE_PUBSUB)
		*p++ = 'P';
	if (load_relaxed(&c->session->queued) > 0)
		*p++ = 'x';
	if (load_relaxed(&c->session->blocked) != BLOCKED_NOT)
		*p++ = 'b';
	if (tracking & TRACKING_ON)
		*p++ = 't';
	if (tracking & TRACKING_BROKEN)
		*p++ = 'R';
	if (tracking & TRACKING_BCAST)
		*p++ = 'B';
	if (c->endpoint.transport == ENDPOINT_UNIX)
		*p++ = 'U';
	if (load_relaxed(&c->session->no_evict))
		*p++ = 'e';
	if (resp_is_no_touch(c))
		*p++ = 'T';
	*p = '\0';
	return p > text ? text : "N";
}

/* `stats conns` shows addresses to anybody, but no command shows the names of other users. */
static const char *
shown_user(const struct conn *c, const struct conn *asker)
{
	if (resp_has_permission(asker, USER_ADMINISTER) || strcmp(user_of(c), user_of(asker)) == 0)
		return user_of(c);
	return "";
}

static uint32_t
seconds_since(const struct list *list, uint32_t then)
{
	const uint32_t now = list->asker->worker->now;

	return now > then ? now - then : 0;
}

/* Parsers in clients expect the fields about buffers, which only the connection's own worker could
 * read. */
static void
describe(void *context, struct conn *c)
{
	const struct resp_session *s = c->session;
	const unsigned op = load_relaxed(&s->last_op);
	char address[ENDPOINT_TEXT_MAX], local[ENDPOINT_TEXT_MAX], flags[16];
	struct list *list = context;

	buffer_printf(&list->text,
	    "id=%" PRIu64 " addr=%s laddr=%s fd=%d name=%s age=%" PRIu32 " idle=%" PRIu32
	    " flags=%s db=%u",
	    s->id, resp_address(&c->endpoint, address), local_address_of(c, local), c->fd,
	    or_empty(s->name), seconds_since(list, s->created),
	    seconds_since(list, load_relaxed(&c->last_active)), flags_of(c, flags), resp_db(c));
	buffer_printf(&list->text,
	    " sub=%" PRIu32 " psub=%" PRIu32 " ssub=%" PRIu32 " multi=%" PRId64,
	    load_relaxed(&s->subscribed[PUSH_CHANNEL]), load_relaxed(&s->subscribed[PUSH_PATTERN]),
	    load_relaxed(&s->subscribed[PUSH_SHARD]), (int64_t)load_relaxed(&s->queued) - 1);
	buffer_printf(&list->text,
	    " qbuf=0 qbuf-free=0 argv-mem=0 multi-mem=0 rbs=0 rbp=0 obl=0 oll=0 omem=0 tot-mem=0"
	    " events=r cmd=%s user=%s redir=%" PRId64 " resp=%d lib-name=%s lib-ver=%s\n",
	    op >= RESP_OP_FIRST ? resp_row(op)->name : "NULL", shown_user(c, list->asker),
	    resp_redirect_of(s), resp_is_3(c) ? 3 : 2, or_empty(s->library),
	    or_empty(s->library_version));
}

void
resp_exec_client_info(const struct resp_call *call)
{
	struct list list = {.asker = call->conn};

	describe(&list, call->conn);
	resp_reply_text(call->conn, &list.text);
}

/* False if the client has an error. */
static bool
parse_list_filter(const struct resp_call *call, struct filter *f)
{
	int64_t id;

	if (call->argc == 2)
		return true;
	if (call->argc == 4 && resp_word_is(call->argv[2], "type"))
		return parse_type(call->conn, call->argv[3], &f->type);
	if (call->argc < 4 || !resp_word_is(call->argv[2], "id")) {
		resp_syntax_error(call->conn);
		return false;
	}
	f->ids = &call->argv[3];
	while (f->id_count < call->argc - 3 && resp_parse_integer(f->ids[f->id_count], &id))
		f->id_count++;
	if (f->id_count < call->argc - 3)
		resp_error(call->conn, "ERR Invalid client ID");
	return f->id_count == call->argc - 3;
}

void
resp_exec_client_list(const struct resp_call *call)
{
	struct list list = {.asker = call->conn};
	struct filter filter = {0};

	if (!resp_has_few_arguments(call) || !parse_list_filter(call, &filter))
		return;
	visit_clients(call->conn->worker->server, &filter, describe, &list);
	resp_reply_text(call->conn, &list.text);
}

/* ---------------------------------------------------------------- CLIENT KILL */

struct kill {
	const struct conn *asker;
	int64_t count;
	bool has_asker;
};

static void
kill_one(void *context, struct conn *c)
{
	struct kill *kill = context;

	kill->count++;
	store_relaxed(&c->session->killed, true);
	if (c == kill->asker)
		kill->has_asker = true;
	else
		(void)shutdown(c->fd, SHUT_RDWR);
}

static bool
parse_user(struct conn *c, struct slice name, struct filter *f)
{
	const struct user_list *list = c->worker->users;

	f->user = name;
	if (slice_is(name, "default") || (list != NULL && users_find(&list->users, name) != NULL))
		return true;
	resp_error(c, "ERR No such user '%.*s'", resp_shown(name), name.ptr);
	return false;
}

/* Reads the option at I, and its value. False if the client has an error. */
static bool
parse_kill_option(const struct resp_call *call, uint32_t i, struct filter *f)
{
	const struct slice option = i + 1 < call->argc ? call->argv[i] : SLICE_LITERAL("");
	const struct slice *value = &call->argv[i + 1];
	int64_t id;

	if (resp_word_is(option, "type"))
		return parse_type(call->conn, *value, &f->type);
	if (resp_word_is(option, "id")) {
		f->ids = value;
		f->id_count = resp_parse_integer(*value, &id) && id > 0;
		if (f->id_count == 0)
			resp_error(call->conn, "ERR client-id should be greater than 0");
		return f->id_count > 0;
	}
	if (resp_word_is(option, "user"))
		return parse_user(call->conn, *value, f);
	if (resp_word_is(option, "addr"))
		f->address = *value;
	else if (resp_word_is(option, "laddr"))
		f->local_address = *value;
	else if (resp_word_is(option, "skipme") &&
	    (resp_word_is(*value, "yes") || resp_word_is(*value, "no")))
		f->skipped = resp_word_is(*value, "yes") ? call->conn : NULL;
	else {
		resp_syntax_error(call->conn);
		return false;
	}
	return true;
}

/* Within EXEC the reply is not complete yet, so only the input ends. */
static void
close_after_reply(const struct resp_call *call)
{
	if (call->session->last_op == OP_RESP_CLIENT_KILL)
		conn_close(call->conn, CONN_NORMAL);
	else
		(void)shutdown(call->conn->fd, SHUT_RD);
}

void
resp_exec_client_kill(const struct resp_call *call)
{
	struct conn *c = call->conn;
	const bool has_options = call->argc > 3;
	struct filter filter = {.skipped = c};
	struct kill kill = {.asker = c};

	if (!has_options)
		filter = (struct filter){.address = call->argv[2]};
	for (uint32_t i = 2; has_options && i < call->argc; i += 2)
		if (!parse_kill_option(call, i, &filter))
			return;
	visit_clients(c->worker->server, &filter, kill_one, &kill);
	if (has_options)
		resp_integer(c, kill.count);
	else if (kill.count > 0)
		resp_ok(c);
	else
		resp_error(c, "ERR No such client");
	if (kill.has_asker)
		close_after_reply(call);
}

/* ---------------------------------------------------------------- CLIENT UNBLOCK */

struct unblock {
	bool with_error, was_blocked;
};

static void
unblock_one(void *context, struct conn *c)
{
	struct unblock *unblock = context;

	unblock->was_blocked = blocking_interrupt(c, unblock->with_error);
}

void
resp_exec_client_unblock(const struct resp_call *call)
{
	const struct slice reason = call->argc > 3 ? call->argv[3] : SLICE_LITERAL("timeout");
	const struct filter filter = {.ids = &call->argv[2], .id_count = 1};
	struct unblock unblock = {.with_error = resp_word_is(reason, "error")};
	int64_t id;

	if (call->argc > 4) {
		resp_error(call->conn,
		    "ERR unknown subcommand or wrong number of arguments for '%.*s'. Try CLIENT HELP.",
		    resp_shown(call->argv[1]), call->argv[1].ptr);
	} else if (!unblock.with_error && !resp_word_is(reason, "timeout")) {
		resp_error(call->conn, "ERR CLIENT UNBLOCK reason should be TIMEOUT or ERROR");
	} else if (resp_integer_arg(call, 2, &id)) {
		visit_clients(call->conn->worker->server, &filter, unblock_one, &unblock);
		resp_integer(call->conn, unblock.was_blocked);
	}
}
