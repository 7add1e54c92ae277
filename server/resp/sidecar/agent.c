/* server/resp/sidecar/agent.c: acts on a node for a sidecar's client. See sidecar.h.
 *
 * An agent is an inner Redis connection with this node's own idea of the user. It either executes one
 * request, and its output is the reply; or it is a subscriber, and its output is a feed.
 */
#include <endian.h>
#include <search.h>
#include <stdlib.h>

#include "base/key_name.h"
#include "base/number.h"
#include "server/command/authorize.h"
#include "server/command/await.h"
#include "server/command/flush.h"
#include "server/command/outcome.h"
#include "server/core/compat.h"
#include "server/core/logins.h"
#include "server/core/report.h"
#include "server/fanout/fanout.h"
#include "server/push/rights.h"
#include "server/push/subscriber.h"
#include "server/resp/acl/acl.h"
#include "server/resp/impl.h"
#include "server/resp/sidecar/sidecar.h"

#define AGENTS_MAX 32768u /* of one link */

/* Output stays with its agent while the link has so many bytes unsent. */
#define LINK_BUSY ((size_t)1 << 20)

struct agent {
	uint64_t number; /* of its request or feed; the first member: see number_compare_u64 */
	LIST_ENTRY(agent) entry;
	struct link *link;
	struct conn *conn;
	struct user *user;             /* NULL: this node has no users */
	struct subscriber *subscriber; /* NULL: it executes a request */
	struct key_wait turn;
	bool is_due;
};

/* ---------------------------------------------------------------- life */

static void
agent_free(struct agent *a)
{
	struct attachment *at = link_attachment(a->link);

	if (a->subscriber != NULL)
		(void)tdelete(a, &at->feeds, number_compare_u64);
	subscriber_free(&a->subscriber);
	if (a->conn != NULL)
		conn_free(&a->conn);
	key_wait_end(&a->turn);
	LIST_REMOVE(a, entry);
	at->agent_count--;
	free(a->user);
	free(a);
}

/* False if memory is out. */
static bool
set_user(struct agent *a, struct slice name)
{
	struct user *user;

	if (!link_copy_user(a->link, name, &user))
		return false;
	free(a->user);
	conn_front(a->conn)->user = a->user = user;
	return true;
}

static struct agent *
agent_new(struct link *l, uint64_t number)
{
	struct attachment *at = link_attachment(l);
	struct agent *a = at->agent_count < AGENTS_MAX ? malloc(sizeof(*a)) : NULL;

	if (a == NULL)
		return NULL;
	*a = (struct agent){
	    .number = number, .link = l, .conn = conn_inner_new(link_worker(l), PROTOCOL_RESP)};
	LIST_INSERT_HEAD(&at->agents, a, entry);
	at->agent_count++;
	if (a->conn == NULL || resp_session_of(a->conn) == NULL || !set_user(a, link_actor(l))) {
		agent_free(a);
		return NULL;
	}
	a->conn->endpoint = link_conn(l)->endpoint;
	a->conn->session->agent = a;
	conn_front(a->conn)->scripted = true;
	return a;
}

void
agents_link_closed(struct link *l)
{
	struct agent *a, *next;

	for (a = LIST_FIRST(&link_attachment(l)->agents); a != NULL; a = next) {
		next = LIST_NEXT(a, entry);
		agent_free(a);
	}
	buffer_fini(&link_attachment(l)->pieces);
}

/* ---------------------------------------------------------------- output */

/* False if some output has to wait for the link. */
static bool
send_output(struct agent *a)
{
	struct outq *out = &a->conn->out;

	while (outq_bytes(out) > 0) {
		const size_t n =
		    outq_bytes(out) < FRAME_BODY_MAX ? outq_bytes(out) : FRAME_BODY_MAX;
		char *p = link_up(a->link) && link_unsent(a->link) < LINK_BUSY
		    ? link_frame(a->link, n)
		    : NULL;

		if (p == NULL) {
			link_attachment(a->link)->is_backed_up = true;
			return false;
		}
		p = outq_take(out, &a->conn->worker->source, p, n);
		if (a->subscriber != NULL)
			link_frame_end(a->link, FRAME_SIDECAR, SIDECAR_FEED, a->number, p);
		else
			link_frame_end(a->link, FRAME_REPLY, 0, a->number, p);
	}
	return true;
}

static void
end_reply(struct link *l, uint64_t id, struct slice bytes)
{
	if (!link_write(l, FRAME_REPLY, FRAME_LAST, id, bytes) && link_up(l))
		link_break(l, "no buffer space to reply to a sidecar");
}

/* Does for A what a driver does for a client. It may free A. */
static void
serve(struct agent *a)
{
	struct slice input = SLICE_LITERAL("");
	struct conn *c = a->conn;

	ASSERT(worker_is_own(c->worker));
	if (c->state == CONN_REPORT && !c->paused && LIST_EMPTY(&c->forwards))
		(void)report_step(c, &input);
	if (c->out.broken || c->state == CONN_CLOSING) {
		if (a->subscriber != NULL)
			link_end_feed(a->link, a->number);
		else if (link_up(a->link))
			link_break(a->link, "out of memory for a sidecar's request");
		agent_free(a);
		return;
	}
	if (c->paused || !LIST_EMPTY(&c->forwards) || !send_output(a))
		return;
	if (c->state == CONN_REPORT) {
		agent_wake(a);
	} else if (a->subscriber == NULL) {
		end_reply(a->link, a->number, input);
		agent_free(a);
	}
}

static void
on_turn(struct key_wait *wait)
{
	struct agent *a = (void *)((char *)wait - offsetof(struct agent, turn));

	a->is_due = false;
	serve(a);
}

void
agent_wake(struct agent *a)
{
	if (a->is_due)
		return;
	a->is_due = true;
	a->turn.granted = on_turn;
	if (a->turn.worker != NULL || key_wait_begin(link_worker(a->link), &a->turn))
		key_wait_yield(&a->turn);
}

void
agents_tick(struct link *l)
{
	struct attachment *at = link_attachment(l);
	const bool has_new_users = at->users != link_worker(l)->users;
	struct agent *a;

	if (!has_new_users && (!at->is_backed_up || link_unsent(l) >= LINK_BUSY))
		return;
	at->users = link_worker(l)->users;
	at->is_backed_up = false;
	LIST_FOREACH(a, &at->agents, entry) {
		if (has_new_users && !set_user(a, a->user->name))
			a->conn->out.broken = true;
		agent_wake(a);
	}
}

/* ---------------------------------------------------------------- subscribers */

static bool
is_ready(const struct conn *c UNUSED)
{
	return true;
}

static void
write_size(struct conn *c, size_t size)
{
	const uint32_t bytes = htole32((uint32_t)size);

	resp_raw(c, slice_of((const char *)&bytes, sizeof(bytes)));
}

static void
write_message(
    struct conn *c, enum push_kind kind, struct slice pattern, const struct push_message *m)
{
	const struct slice rest = {m->bytes, m->channel.len + m->payload.len};
	const uint64_t head = htole64(kind);

	write_size(c, sizeof(head) + 2 * sizeof(uint32_t) + pattern.len + rest.len);
	resp_raw(c, slice_of((const char *)&head, sizeof(head)));
	write_size(c, pattern.len);
	resp_raw(c, pattern);
	write_size(c, m->channel.len);
	resp_raw(c, rest);
}

static void
send_changes(struct worker *w)
{
	fanout_end(w, NULL);
}

static struct agent *
find_feed(struct link *l, uint64_t number)
{
	struct agent **found = tfind(&number, &link_attachment(l)->feeds, number_compare_u64);

	return found != NULL ? *found : NULL;
}

/* Returns the agent of a feed, which is made if necessary. NULL if memory is out. */
static struct agent *
make_feed(struct link *l, uint64_t number)
{
	static const struct subscriber_ops ops = {.is_ready = is_ready,
	    .write = write_message,
	    .changed = fanout_note,
	    .freed = send_changes};
	struct agent *a = find_feed(l, number);

	if (a != NULL)
		return set_user(a, link_actor(l)) ? a : NULL;
	if ((a = agent_new(l, number)) == NULL)
		return NULL;
	if ((a->subscriber = subscriber_new(a->conn, PORT_CLIENT, true, &ops)) != NULL &&
	    tsearch(a, &link_attachment(l)->feeds, number_compare_u64) != NULL)
		return a;
	agent_free(a);
	return NULL;
}

/* Flushes and subscriptions arrive without the name that the client has used. */
static bool
knows_name(const struct agent *a, unsigned op)
{
	return !link_lacks_name(
	    a->link, op == OP_RESP_FLUSH_PREFIX ? "flush_prefix flushdb" : resp_row(op)->name);
}

/* Whether Redis' ACL rules, if the user has any, permit OP with one ARGUMENT. */
static bool
rules_permit(const struct agent *a, unsigned op, struct slice argument)
{
	const struct slice words[] = {slice_of_string(resp_row(op)->name), argument};
	const struct acl_request request = {.op = op,
	    .argc = 2,
	    .argv = words,
	    .db = resp_db(a->conn),
	    .has_any_name = knows_name(a, op)};

	return a->user == NULL || a->user->rules.len == 0 ||
	    resp_acl_check(a->user, &request).kind == AUTH_PERMITTED;
}

static bool
subscribe(struct agent *feed, enum push_kind kind, const struct slice *names, size_t n)
{
	static const unsigned ops[PUSH_KINDS] = {[PUSH_CHANNEL] = OP_RESP_SUBSCRIBE,
	    [PUSH_PATTERN] = OP_RESP_PSUBSCRIBE,
	    [PUSH_SHARD] = OP_RESP_SSUBSCRIBE};

	if (!fanout_receives(feed->conn->worker) ||
	    subscriber_check(feed->subscriber, kind, names, n) != SUBSCRIBER_FITS)
		return false;
	for (size_t i = 0; i < n; i++) {
		if (!resp_has_permission(feed->conn, USER_READ) ||
		    !rules_permit(feed, ops[kind], names[i]) ||
		    !push_may_use(feed->conn, kind, names[i])) {
			authorize_note_refusal(feed->conn, "subscribe", names[i]);
			return false;
		}
		if (!subscriber_add(feed->subscriber, kind, names[i]))
			return false;
	}
	return true;
}

static bool
unsubscribe(struct agent *feed, enum push_kind kind, const struct slice *names, size_t n)
{
	struct subscriber *s = feed->subscriber;

	for (size_t i = 0; i < n; i++)
		subscriber_remove(s, kind, names[i]);
	for (size_t i = 0; n == 0 && i < FEED_NAMES_MAX && subscriber_count(s, kind) > 0; i++)
		subscriber_remove(s, kind, subscriber_first(s, kind));
	return true;
}

/* ---------------------------------------------------------------- requests; false if malformed */

static bool
run_subscribe(struct agent *a, struct slice body)
{
	struct slice names[FEED_NAMES_MAX];
	uint64_t number, kind, subscribes;
	struct fanout_request *request;
	struct agent *feed;
	size_t n = 0;

	if (!slice_take_u64(&body, &number) || !slice_take_u64(&body, &kind) ||
	    kind >= PUSH_KINDS || !slice_take_u64(&body, &subscribes))
		return false;
	while (body.len > 0)
		if (n == FEED_NAMES_MAX || !slice_take_counted(&body, &names[n++]))
			return false;
	feed = make_feed(a->link, number);
	request = fanout_begin(a->conn, OP_RESP_SUBSCRIBE);
	if (feed == NULL ||
	    !(subscribes ? subscribe : unsubscribe)(feed, (enum push_kind)kind, names, n))
		resp_error(a->conn, "ERR the node refuses this subscription");
	fanout_end(a->conn->worker, request);
	return true;
}

static bool
may_flush(const struct agent *a, const struct flush_request *request)
{
	const struct user *user = conn_user(a->conn);
	const struct slice *prefix = &request->prefix;
	const unsigned op = request->by_mark ? OP_RESP_FLUSHDB : OP_RESP_FLUSHALL;
	const struct acl_request whole = {.op = op,
	    .db = request->database,
	    .has_any_name = knows_name(a, op),
	    .has_any_argument = true};
	const bool has_keys =
	    authorize_client(a->conn, demand_of_key(USER_FLUSH, prefix)).kind == AUTH_PERMITTED;

	if (user == NULL || user->rules.len == 0)
		return has_keys;
	/* The sidecar's client may also speak a memcached protocol. */
	if (has_keys && user_shares(user, USER_FLUSH))
		return true;
	if (prefix->len > 0)
		return rules_permit(a, OP_RESP_FLUSH_PREFIX, *prefix);
	return resp_acl_may_run_there(user, &whole);
}

static bool
run_flush(struct agent *a, struct slice body)
{
	const struct reply_to to = {.op = OP_RESP_FLUSHALL};
	const struct command cmd = {.op = OP_RESP_FLUSHALL};
	uint64_t by_mark, database, delay, slices;
	struct flush_request request;

	if (!slice_take_u64(&body, &by_mark) || !slice_take_u64(&body, &database) ||
	    !slice_take_u64(&body, &delay) || !slice_take_u64(&body, &slices) ||
	    database >= KEY_DATABASES ||
	    (by_mark ? delay > 0 || body.len > STORE_PREFIX_MAX : body.len > 0))
		return false;
	request = (struct flush_request){.by_mark = by_mark != 0,
	    .database = (unsigned)database,
	    .prefix = body,
	    .delay = delay < UINT32_MAX ? (int64_t)delay : UINT32_MAX,
	    .slices = (unsigned)slices};
	a->conn->dialect = resp_dialect_of_db(request.database);
	if (!may_flush(a, &request)) {
		authorize_note_refusal(a->conn, "flush", body);
		outcome_reply(a->conn, to, (struct outcome){.kind = OUTCOME_NOT_PERMITTED});
		return true;
	}
	authorize_note_admin(a->conn, &cmd, "flush", body);
	if (command_flush(a->conn, to, &request) == FLUSH_REFUSED)
		resp_error(a->conn, "ERR flushing is disabled in this cluster (-F)");
	return true;
}

static bool
is_for_home(const struct resp_call *call)
{
	const unsigned op = call->cmd->op;

	if (call->row->group == RESP_GROUP_PUBSUB)
		return !(call->row->flags & RESP_SUBSCRIBED);
	return op == OP_RESP_ACL_SETUSER || op == OP_RESP_ACL_DELUSER || op == OP_RESP_ACL_SAVE;
}

static bool
run_command(struct agent *a, struct slice body)
{
	char why[COMPAT_WHY_MAX];
	struct stored_call s;
	uint64_t dialect;
	bool is_valid;

	if (!slice_take_u64(&body, &dialect) || dialect >= CONN_DIALECTS)
		return false;
	a->conn->dialect = (uint16_t)dialect;
	if (!stored_call_init(&s, a->conn, body))
		return true;
	is_valid = is_for_home(&s.call);
	if (!compat_permits(a->conn->worker, COMPAT_READS, why))
		resp_error(a->conn, "ERR %s", why);
	else if (is_valid && resp_requires(&s.call, command_groups(&s.cmd)))
		resp_execute_quietly(&s.call);
	resp_call_fini(&s.call);
	return is_valid;
}

static bool
run_request(struct link *l, const struct frame *frame, struct slice body)
{
	struct agent *a = agent_new(l, frame->id);

	if (a == NULL) {
		end_reply(
		    l, frame->id, SLICE_LITERAL("-ERR the node has no room for this request\r\n"));
		return true;
	}
	if (a->user != NULL && a->user->groups == 0)
		resp_error(a->conn, "NOPERM not permitted");
	else if (frame->flags == SIDECAR_RUN
		? !run_command(a, body)
		: !(frame->flags == SIDECAR_FLUSH ? run_flush : run_subscribe)(a, body))
		return false;
	serve(a);
	return true;
}

bool
agent_on_frame(struct link *l, const struct frame *frame)
{
	struct buffer *pieces = &link_attachment(l)->pieces;
	struct agent *feed;
	bool is_valid;

	ASSERT(frame->flags >= SIDECAR_PIECE && frame->flags <= SIDECAR_FEED_END);
	if (frame->flags == SIDECAR_FEED_END) {
		if ((feed = find_feed(l, frame->id)) != NULL)
			agent_free(feed);
		return true;
	}
	buffer_append(pieces, frame->body);
	if (frame->flags == SIDECAR_PIECE)
		return pieces->len <= SIDECAR_REQUEST_MAX;
	is_valid = !pieces->failed && run_request(l, frame, buffer_bytes(pieces));
	buffer_clear(pieces);
	return is_valid;
}
