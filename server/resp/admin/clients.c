/* server/resp/admin/clients.c: CLIENT, for Redis connections. mute.c has CLIENT REPLY.
 *
 * A connection of another worker is read under that worker's conns_lock, which keeps its session and
 * its descriptor alive. CLIENT KILL shuts its socket down, and its worker then closes it.
 *
 * LIST, KILL and UNBLOCK are a question to this node, or with --profile=redis to all nodes. A Redis
 * Cluster client asks each port itself: the replica port has its own clients, and the cluster port all
 * others of this node.
 *
 *	question   [enum action 8][the asker's id 8][size 4][its user, or nothing if it may see all]
 *	           [filter]
 *	answer     [clients 8][flags 8][the lines of LIST]
 */
#include <endian.h>
#include <inttypes.h>
#include <sys/socket.h>

#include "server/core/load_gate.h"
#include "server/core/logins.h"
#include "server/link/cluster.h"
#include "server/push/push.h"
#include "server/resp/acl/acl.h"
#include "server/resp/admin/admin.h"
#include "server/resp/admin/client_filter.h"
#include "server/resp/admin/tools.h"
#include "server/resp/blocking.h"
#include "server/resp/impl.h"
#include "server/resp/tracking.h"
#include "server/settings/settings.h"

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

/* Nodes exchange these numbers. */
enum action { ACTION_LIST, ACTION_KILL, ACTION_UNBLOCK, ACTION_UNBLOCK_WITH_ERROR };
enum { HAS_KILLED_ASKER = 1, IS_TOO_LONG = 2 };

struct question {
	uint64_t action;   /* enum action */
	uint64_t asker;    /* a client's id */
	struct slice user; /* the only name that the asker may see; empty: all */
	struct client_filter filter;
	enum port_role port; /* the asker's; other nodes take PORT_CLIENT */
};

struct result {
	uint64_t count, flags;
	struct buffer text;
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
			return CLIENT_PUBSUB;
	return CLIENT_NORMAL;
}

static uint32_t
seconds_since(const struct worker *w, uint32_t then)
{
	return w->now > then ? w->now - then : 0;
}

static bool
has_id(const struct client_filter *f, uint64_t id)
{
	uint64_t wanted;

	for (struct slice ids = f->ids; slice_take_u64(&ids, &wanted);)
		if (wanted == id)
			return true;
	return f->ids.len == 0;
}

static bool
is_chosen(const struct worker *w, const struct client_filter *f, const struct conn *c)
{
	const struct resp_session *s = c->session;
	char text[ENDPOINT_TEXT_MAX];

	return s != NULL && !is_importer(c->from) && !load_relaxed(&s->killed) &&
	    s->id != f->skipped && (f->type == CLIENT_ANY || f->type == type_of(c)) &&
	    has_id(f, s->id) && seconds_since(w, s->created) >= f->min_age &&
	    (f->user.len == 0 || slice_is(f->user, user_of(c))) &&
	    (f->address.len == 0 || slice_is(f->address, resp_address(&c->endpoint, text))) &&
	    (f->local_address.len == 0 || slice_is(f->local_address, local_address_of(c, text)));
}

/* ---------------------------------------------------------------- describing a connection */

static const char *
flags_of(const struct conn *c, char text[16])
{
	const unsigned tracking = load_relaxed(&c->session->tracking);
	char *p = text;

	if (load_relaxed(&c->session->monitor) != NULL)
		*p++ = 'O';
	if (type_of(c) == CLIENT_PUBSUB)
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
static struct slice
visible_user(const struct conn *asker)
{
	const struct user *user = conn_user(asker);

	if (user != NULL ? resp_acl_has_for(user, OP_RESP_CLIENT_LIST, USER_ADMINISTER)
			 : asker->authenticated)
		return SLICE_LITERAL("");
	return slice_of_string(user_of(asker));
}

/* Parsers in clients expect the fields about buffers, which only the connection's own worker could
 * read. */
static void
describe(const struct worker *w, const struct conn *c, struct slice visible, struct buffer *text)
{
	const struct resp_session *s = c->session;
	const unsigned op = load_relaxed(&s->last_op);
	char address[ENDPOINT_TEXT_MAX], local[ENDPOINT_TEXT_MAX], flags[16];
	const char *user = visible.len == 0 || slice_is(visible, user_of(c)) ? user_of(c) : "";

	buffer_printf(text,
	    "id=%" PRIu64 " addr=%s laddr=%s fd=%d name=%s age=%" PRIu32 " idle=%" PRIu32
	    " flags=%s db=%u",
	    s->id, resp_address(&c->endpoint, address), local_address_of(c, local), c->fd,
	    or_empty(s->name), seconds_since(w, s->created),
	    seconds_since(w, load_relaxed(&c->last_active)), flags_of(c, flags), resp_db(c));
	buffer_printf(text, " sub=%" PRIu32 " psub=%" PRIu32 " ssub=%" PRIu32 " multi=%" PRId64,
	    load_relaxed(&s->subscribed[PUSH_CHANNEL]), load_relaxed(&s->subscribed[PUSH_PATTERN]),
	    load_relaxed(&s->subscribed[PUSH_SHARD]), (int64_t)load_relaxed(&s->queued) - 1);
	buffer_printf(text,
	    " qbuf=0 qbuf-free=0 argv-mem=0 multi-mem=0 rbs=0 rbp=0 obl=0 oll=0 omem=0 tot-mem=0"
	    " events=r cmd=%s user=%s redir=%" PRId64 " resp=%d lib-name=%s lib-ver=%s\n",
	    op >= RESP_OP_FIRST ? resp_row(op)->name : "NULL", user, resp_redirect_of(s),
	    resp_is_3(c) ? 3 : 2, or_empty(s->library), or_empty(s->library_version));
}

const char *
resp_describe_client(const struct conn *c, struct buffer *text)
{
	describe(c->worker, c, SLICE_LITERAL(""), text);
	return resp_row(c->session->last_op)->name;
}

void
resp_exec_client_info(const struct resp_call *call)
{
	struct buffer text = {0};

	describe(call->conn->worker, call->conn, SLICE_LITERAL(""), &text);
	resp_reply_text(call->conn, &text);
}

/* ---------------------------------------------------------------- at each node */

static void
act_on(const struct worker *w, const struct question *q, struct conn *c, struct result *r)
{
	if (q->action == ACTION_LIST) {
		describe(w, c, q->user, &r->text);
	} else if (q->action != ACTION_KILL) {
		r->count += blocking_interrupt(c, q->action == ACTION_UNBLOCK_WITH_ERROR);
	} else {
		r->count++;
		store_relaxed(&c->session->killed, true);
		if (c->session->id == q->asker)
			r->flags |= HAS_KILLED_ASKER;
		else
			(void)shutdown(c->fd, SHUT_RDWR);
	}
}

static bool
is_seen_from(enum port_role port, const struct conn *c)
{
	if (port == PORT_SENTINEL)
		return c->session->port == PORT_SENTINEL;
	return port == PORT_CLIENT || (port == PORT_REPLICA) == (c->session->port == PORT_REPLICA);
}

static void
act(const struct worker *w, const struct question *q, struct result *r)
{
	for (uint32_t i = 0; i < w->server->worker_count; i++) {
		struct worker *owner = w->server->workers[i];
		struct conn *c;

		lock_take(&owner->conns_lock);
		TAILQ_FOREACH(c, &owner->conns, all)
			if (is_chosen(w, &q->filter, c) && is_seen_from(q->port, c))
				act_on(w, q, c, r);
		lock_release(&owner->conns_lock);
	}
}

static bool
answer_question(struct worker *w, struct slice bytes, struct buffer *answer)
{
	struct result r = {0};
	struct question q = {.port = PORT_CLIENT};

	if (!slice_take_u64(&bytes, &q.action) || q.action > ACTION_UNBLOCK_WITH_ERROR ||
	    !slice_take_u64(&bytes, &q.asker) || !slice_take_counted(&bytes, &q.user) ||
	    !client_filter_take(&bytes, &q.filter))
		return false;
	act(w, &q, &r);
	if (r.text.failed || r.text.len > SURVEY_ANSWER_MAX - 2 * sizeof(uint64_t))
		r.flags |= IS_TOO_LONG;
	buffer_append_u64(answer, r.count);
	buffer_append_u64(answer, r.flags);
	if (!(r.flags & IS_TOO_LONG))
		buffer_append(answer, buffer_bytes(&r.text));
	buffer_fini(&r.text);
	return true;
}

const struct survey_topic clients_topic = {SURVEY_CLIENTS, answer_question};

/* ---------------------------------------------------------------- at the asker's node */

enum reply_form { REPLY_TEXT, REPLY_COUNT, REPLY_OK_IF_ANY };

struct clients_survey {
	struct survey survey; /* the first member */
	struct buffer question;
	struct result result;
	enum reply_form form;
	bool has_asked;
};

/* Within a report the reply may not be complete yet, so only the input ends. */
static void
reply(struct conn *c, enum reply_form form, struct result *r)
{
	if (r->flags & IS_TOO_LONG)
		resp_error(c, "ERR the list of a node is too long: narrow it with TYPE or USER");
	else if (form == REPLY_TEXT)
		resp_reply_text(c, &r->text);
	else if (form == REPLY_COUNT)
		resp_integer(c, (int64_t)r->count);
	else if (r->count > 0)
		resp_ok(c);
	else
		resp_error(c, "ERR No such client");
	if (!(r->flags & HAS_KILLED_ASKER))
		return;
	if (c->session->last_op == OP_RESP_CLIENT_KILL && c->state != CONN_REPORT)
		conn_close(c, CONN_NORMAL);
	else
		(void)shutdown(c->fd, SHUT_RD);
}

static bool
merge(struct survey *survey, struct slice answer)
{
	struct result *r = &((struct clients_survey *)survey)->result;
	uint64_t count, flags;

	if (!slice_take_u64(&answer, &count) || !slice_take_u64(&answer, &flags))
		return false;
	r->count += count;
	r->flags |= flags;
	buffer_append(&r->text, answer);
	return true;
}

static bool
step(struct survey *survey)
{
	struct clients_survey *s = (struct clients_survey *)survey;

	if (s->has_asked) {
		reply(survey->conn, s->form, &s->result);
		return false;
	}
	s->has_asked = true;
	survey_ask(survey, &clients_topic, buffer_bytes(&s->question), SURVEY_EVERY_NODE,
	    s->form == REPLY_TEXT ? SURVEY_RESPONSIVE : SURVEY_REACHABLE);
	return true;
}

static void
fini(struct survey *survey)
{
	buffer_fini(&((struct clients_survey *)survey)->question);
	buffer_fini(&((struct clients_survey *)survey)->result.text);
}

static void
ask_all_nodes(const struct resp_call *call, const struct question *q, enum reply_form form)
{
	static const struct survey_ops ops = {step, merge, fini};
	struct clients_survey *s =
	    survey_begin(call->conn, command_reply_to(call->cmd), &ops, sizeof(*s));

	if (s == NULL)
		return;
	s->form = form;
	buffer_append_u64(&s->question, q->action);
	buffer_append_u64(&s->question, q->asker);
	buffer_append_counted(&s->question, q->user);
	client_filter_append(&s->question, &q->filter);
	if (s->question.failed)
		survey_fail(&s->survey, OUTCOME_NO_MEMORY);
}

/* A sidecar, or a node that is not a member, would not be asked itself. */
static bool
covers_all_nodes(const struct worker *w)
{
	return settings_replace_redis(w->server->settings) && w->cluster != NULL &&
	    w->cluster->self != CLUSTER_NOT_LISTED;
}

static void
ask(const struct resp_call *call, enum action action, const struct client_filter *f,
    enum reply_form form)
{
	struct conn *c = call->conn;
	const struct question q = {
	    action, call->session->id, visible_user(c), *f, (enum port_role)call->session->port};
	struct result r = {0};

	if (q.port == PORT_CLIENT && covers_all_nodes(c->worker)) {
		ask_all_nodes(call, &q, form);
		return;
	}
	act(c->worker, &q, &r);
	reply(c, form, &r);
}

static void
ask_with_options(const struct resp_call *call, enum action action, enum reply_form form)
{
	struct client_filter filter;
	struct buffer ids = {0};

	if (client_filter_parse(call, &filter, &ids))
		ask(call, action, &filter, form);
	buffer_fini(&ids);
}

void
resp_exec_client_list(const struct resp_call *call)
{
	if (resp_has_few_arguments(call))
		ask_with_options(call, ACTION_LIST, REPLY_TEXT);
}

void
resp_exec_client_kill(const struct resp_call *call)
{
	ask_with_options(call, ACTION_KILL, call->argc > 3 ? REPLY_COUNT : REPLY_OK_IF_ANY);
}

void
resp_exec_client_unblock(const struct resp_call *call)
{
	const struct slice reason = call->argc > 3 ? call->argv[3] : SLICE_LITERAL("timeout");
	const bool with_error = resp_word_is(reason, "error");
	int64_t id;

	if (call->argc > 4) {
		resp_subcommand_error(call);
	} else if (!with_error && !resp_word_is(reason, "timeout")) {
		resp_error(call->conn, "ERR CLIENT UNBLOCK reason should be TIMEOUT or ERROR");
	} else if (resp_integer_arg(call, 2, &id)) {
		const uint64_t ids = htole64((uint64_t)id);

		ask(call, with_error ? ACTION_UNBLOCK_WITH_ERROR : ACTION_UNBLOCK,
		    &(struct client_filter){.ids = {(const char *)&ids, sizeof(ids)}}, REPLY_COUNT);
	}
}
