/* server/resp/pubsub.c: the commands of pub/sub. server/push keeps the subscriptions, and in a
 * cluster server/fanout takes them and the messages to the other nodes.
 */
#include "server/resp/pubsub.h"

#include <assert.h>
#include <stdlib.h>

#include "base/buffer.h"
#include "proto/resp/write.h"
#include "server/command/authorize.h"
#include "server/core/report.h"
#include "server/fanout/fanout.h"
#include "server/link/cluster.h"
#include "server/push/notify.h"
#include "server/push/push.h"
#include "server/push/rights.h"
#include "server/push/subscriber.h"
#include "server/resp/impl.h"
#include "server/resp/sidecar/sidecar.h"
#include "server/resp/slots/local.h"
#include "server/resp/tracking.h"
#include "server/settings/settings.h"

static_assert(FANOUT_REPLY_MAX >= RESP_HEAD_MAX, "the reply to PUBLISH is an integer");

static const struct {
	const char *subscribe, *unsubscribe, *message;
} words[PUSH_KINDS] = {
    [PUSH_CHANNEL] = {"subscribe", "unsubscribe", "message"},
    [PUSH_PATTERN] = {"psubscribe", "punsubscribe", "pmessage"},
    [PUSH_SHARD] = {"ssubscribe", "sunsubscribe", "smessage"},
};

/* A command changes so many subscriptions at a time. */
#define NAMES_AT_ONCE FEED_NAMES_MAX

static enum report_result change_more(struct conn *c, struct conn_report *report);

bool
pubsub_may_use(const struct resp_call *call, enum push_kind kind, uint32_t from, uint32_t to)
{
	for (uint32_t i = from; i < to; i++) {
		if (push_may_use(call->conn, kind, call->argv[i]))
			continue;
		authorize_note_denial(call->conn, call->row->name, call->argv[i],
		    (struct denial){.reason = DENIED_CHANNEL, .object = call->argv[i]});
		resp_error(call->conn, "NOPERM No permissions to access a channel");
		return false;
	}
	return true;
}

void
pubsub_refuse_length(struct conn *c, enum push_kind kind)
{
	if (kind == PUSH_PATTERN)
		resp_error(c, "ERR pattern is longer than %zu bytes", PUSH_PATTERN_MAX);
	else
		resp_error(c, "ERR channel name is longer than %zu bytes", PUSH_CHANNEL_MAX);
}

/* A sidecar has no peers: a node subscribes and publishes for its clients. */
static bool
has_peers(const struct worker *w)
{
	return w->cluster != NULL && !w->server->settings->sidecar;
}

/* In a cluster, what C outputs between these two waits until the other nodes know its changes. */
static struct fanout_request *
begin_change(struct conn *c, uint16_t op)
{
	return has_peers(c->worker) ? fanout_begin(c, op) : NULL;
}

static void
end_change(struct conn *c, struct fanout_request *request)
{
	if (has_peers(c->worker))
		fanout_end(c->worker, request);
}

/* ---------------------------------------------------------------- subscribers */

static void
write_message(
    struct conn *c, enum push_kind kind, struct slice pattern, const struct push_message *m)
{
	resp_push(c, kind == PUSH_PATTERN ? 4 : 3);
	resp_bulk_string(c, words[kind].message);
	if (kind == PUSH_PATTERN)
		resp_bulk(c, pattern);
	resp_bulk(c, m->channel);
	resp_bulk(c, m->payload);
}

static void
note_change(struct worker *w, enum push_kind kind, struct slice name, uint32_t count)
{
	if (has_peers(w))
		fanout_note(w, kind, name, count);
}

static void
send_changes(struct worker *w)
{
	if (has_peers(w))
		fanout_end(w, NULL);
}

/* Each confirmation of a long SUBSCRIBE is a reply of its own. */
static bool
is_ready(const struct conn *c)
{
	return resp_can_push(c) ||
	    (c->state == CONN_REPORT && c->report->more == change_more &&
		!c->session->drops_output);
}

static const struct subscriber_ops subscriber_ops = {
    is_ready, write_message, note_change, send_changes};

/* Copies the subscriber's counts into the session, where CLIENT LIST reads them. */
static void
update_counts(struct resp_session *s)
{
	uint32_t total = 0;

	for (unsigned kind = 0; kind < PUSH_KINDS; kind++) {
		const uint32_t n =
		    s->subscriber != NULL ? subscriber_count(s->subscriber, kind) : 0;

		store_relaxed(&s->subscribed[kind], n);
		total += n;
	}
	store_relaxed(&s->subscriptions, total);
}

/* A reply counts shard channels apart from channels and patterns. */
static void
write_count(struct conn *c, enum push_kind kind)
{
	struct resp_session *s = c->session;

	update_counts(s);
	resp_integer(c,
	    kind == PUSH_SHARD ? s->subscribed[PUSH_SHARD]
			       : s->subscriptions - s->subscribed[PUSH_SHARD]);
}

bool
resp_is_subscribed(const struct conn *c)
{
	return c->session->subscriptions > 0;
}

void
resp_check_subscriptions(struct conn *c)
{
	if (c->session->subscriber != NULL)
		subscriber_check_rights(c->session->subscriber);
}

/* In RESP3, messages can be left from an EXEC that has ended the last subscription. */
void
resp_catch_up(struct conn *c)
{
	if (c->session->tracker != NULL)
		tracking_catch_up(c);
	if (c->session->subscriber == NULL || (!resp_is_subscribed(c) && !resp_is_3(c)))
		return;
	push_deliver(c->worker);
	subscriber_catch_up(c->session->subscriber);
}

void
resp_unsubscribe_all(struct conn *c)
{
	if (c->session->subscriber == NULL)
		return;
	feed_close(c);
	subscriber_free(&c->session->subscriber);
	update_counts(c->session);
}

/* ---------------------------------------------------------------- subscribing */

static bool
is_within_limits(struct conn *c, enum push_kind kind, const struct slice *names, size_t n)
{
	switch (subscriber_check(c->session->subscriber, kind, names, n)) {
	case SUBSCRIBER_FITS:
		return true;
	case SUBSCRIBER_NAME_LENGTH:
		pubsub_refuse_length(c, kind);
		break;
	case SUBSCRIBER_OWN_LIMIT:
		resp_error(c, "ERR a connection can have at most %u subscriptions",
		    SUBSCRIBER_SUBSCRIPTIONS_MAX);
		break;
	case SUBSCRIBER_CLUSTER_LIMIT:
		resp_error(c, "ERR all clients together can have at most %u subscriptions",
		    REGISTRY_SUBSCRIPTIONS_MAX);
		break;
	case SUBSCRIBER_NAME_BYTES:
		resp_error(c, "ERR the names of all subscribed channels can take at most %u MiB",
		    (unsigned)(REGISTRY_NAME_BYTES_MAX >> 20));
		break;
	case SUBSCRIBER_PATTERNS:
		resp_error(c, "ERR all clients together can subscribe to at most %u patterns",
		    REGISTRY_PATTERNS_MAX);
		break;
	}
	return false;
}

/* Whether CALL can subscribe to all of its arguments. If not, replies. */
static bool
can_subscribe(const struct resp_call *call, enum push_kind kind)
{
	struct resp_session *s = call->session;
	struct conn *c = call->conn;

	if (!pubsub_may_use(call, kind, 1, call->argc))
		return false;
	if (has_peers(c->worker) && !fanout_receives(c->worker)) {
		resp_error(
		    c, "ERR this node is not a member of the cluster: subscribe on another node");
		return false;
	}
	if (s->subscriber == NULL &&
	    (s->subscriber = subscriber_new(
		 c, local_port(c), local_has_all_events(c), &subscriber_ops)) == NULL) {
		resp_memory_error(c);
		return false;
	}
	return is_within_limits(c, kind, call->argv + 1, call->argc - 1) && feed_open(c);
}

static void
subscribe_one(struct conn *c, enum push_kind kind, const struct slice *name)
{
	if (!subscriber_add(c->session->subscriber, kind, *name)) {
		resp_memory_error(c);
		return;
	}
	resp_push(c, 3);
	resp_bulk_string(c, words[kind].subscribe);
	resp_bulk(c, *name);
	write_count(c, kind);
}

/* NAME is NULL if the client has no subscription to end. It may be the subscription's own. */
static void
unsubscribe_one(struct conn *c, enum push_kind kind, const struct slice *name)
{
	resp_push(c, 3);
	resp_bulk_string(c, words[kind].unsubscribe);
	if (name != NULL)
		resp_bulk(c, *name);
	else
		resp_null(c);
	if (name != NULL && c->session->subscriber != NULL)
		subscriber_remove(c->session->subscriber, kind, *name);
	write_count(c, kind);
}

/* What is left of a command. Only one that does not fit into NAMES_AT_ONCE becomes a report. */
struct change {
	struct conn_report report;
	uint16_t op;
	enum push_kind kind;
	bool subscribes;
	bool ends_all;       /* it has no names */
	struct buffer names; /* counted */
	struct slice rest;   /* of NAMES */
};

static void
change_some(struct conn *c, const struct change *change, const struct slice *names, size_t n)
{
	const struct resp_session *s = c->session;
	const enum push_kind kind = change->kind;
	const bool has_effect = change->subscribes || s->subscribed[kind] > 0;
	struct fanout_request *request = has_effect ? begin_change(c, change->op) : NULL;

	if (has_effect)
		feed_change(c, change->op, kind, change->subscribes, names, n);
	for (size_t i = 0; i < n; i++)
		(change->subscribes ? subscribe_one : unsubscribe_one)(c, kind, &names[i]);
	for (size_t i = 0; change->ends_all && i < NAMES_AT_ONCE && s->subscribed[kind] > 0; i++) {
		const struct slice name = subscriber_first(s->subscriber, kind);

		unsubscribe_one(c, kind, &name);
	}
	end_change(c, request);
}

/* Other clients may have taken the room since the command began. An error then ends it. */
static enum report_result
change_more(struct conn *c, struct conn_report *report)
{
	struct change *change = (void *)report;
	struct slice names[NAMES_AT_ONCE];
	size_t n = 0;

	if (c->session->subscriber != NULL)
		subscriber_catch_up(c->session->subscriber);
	while (n < NAMES_AT_ONCE && slice_take_counted(&change->rest, &names[n]))
		n++;
	if (change->subscribes && !is_within_limits(c, change->kind, names, n))
		return REPORT_DONE;
	change_some(c, change, names, n);
	if (change->ends_all)
		return c->session->subscribed[change->kind] > 0 ? REPORT_MORE : REPORT_DONE;
	return change->rest.len > 0 ? REPORT_MORE : REPORT_DONE;
}

static void
change_free(struct conn_report *report)
{
	buffer_fini(&((struct change *)report)->names);
	free(report);
}

static void
change_in_slices(const struct resp_call *call, struct change *change)
{
	struct change *copy;

	for (uint32_t i = 1; i < call->argc; i++)
		buffer_append_counted(&change->names, call->argv[i]);
	if (change->names.failed || (copy = malloc(sizeof(*copy))) == NULL) {
		buffer_fini(&change->names);
		resp_memory_error(call->conn);
		return;
	}
	*copy = *change;
	copy->rest = buffer_bytes(&copy->names);
	copy->report = (struct conn_report){.more = change_more, .free = change_free};
	report_begin(call->conn, &copy->report);
}

static void
run_change(const struct resp_call *call, enum push_kind kind, bool subscribes)
{
	struct change change = {.op = call->cmd->op,
	    .kind = kind,
	    .subscribes = subscribes,
	    .ends_all = call->argc == 1};
	const uint32_t n = change.ends_all ? call->session->subscribed[kind] : call->argc - 1;

	if (n == 0)
		unsubscribe_one(call->conn, kind, NULL);
	else if (n <= NAMES_AT_ONCE)
		change_some(call->conn, &change, call->argv + 1, call->argc - 1);
	else
		change_in_slices(call, &change);
}

static void
subscribe(const struct resp_call *call, enum push_kind kind)
{
	if (can_subscribe(call, kind))
		run_change(call, kind, true);
}

static void
unsubscribe(const struct resp_call *call, enum push_kind kind)
{
	run_change(call, kind, false);
}

void
resp_exec_subscribe(const struct resp_call *call)
{
	subscribe(call, PUSH_CHANNEL);
}

void
resp_exec_psubscribe(const struct resp_call *call)
{
	subscribe(call, PUSH_PATTERN);
}

void
resp_exec_ssubscribe(const struct resp_call *call)
{
	subscribe(call, PUSH_SHARD);
}

void
resp_exec_unsubscribe(const struct resp_call *call)
{
	unsubscribe(call, PUSH_CHANNEL);
}

void
resp_exec_punsubscribe(const struct resp_call *call)
{
	unsubscribe(call, PUSH_PATTERN);
}

void
resp_exec_sunsubscribe(const struct resp_call *call)
{
	unsubscribe(call, PUSH_SHARD);
}

/* ---------------------------------------------------------------- publishing */

/* A publisher's connection executes nothing while a worker is behind with its messages. */
struct pause {
	struct conn_report report;
	struct push_waiter waiter;
	struct conn *conn;
};

static void
pause_resume(struct push_waiter *waiter)
{
	const struct pause *pause = (void *)((char *)waiter - offsetof(struct pause, waiter));

	conn_wake(pause->conn);
}

static enum report_result
pause_more(struct conn *c UNUSED, struct conn_report *report)
{
	return ((struct pause *)report)->waiter.waits ? REPORT_PAUSE : REPORT_DONE;
}

static void
pause_free(struct conn_report *report)
{
	push_cancel_wait(&((struct pause *)report)->waiter);
	free(report);
}

static void
pause_if_congested(struct conn *c)
{
	struct pause *pause;

	if (!push_is_congested(c->worker) || (pause = malloc(sizeof(*pause))) == NULL)
		return;
	*pause = (struct pause){.report = {.more = pause_more, .free = pause_free},
	    .waiter.resume = pause_resume,
	    .conn = c};
	push_wait(c->worker, &pause->waiter);
	report_begin(c, &pause->report);
}

static char *
write_receivers(char *p, uint64_t receivers)
{
	return resp_write_head(p, ':', receivers);
}

/* Returns the message of CALL, or replies why there is none. */
static struct push_message *
message_of(const struct resp_call *call, enum push_kind kind)
{
	struct push_message *m = NULL;

	if (!pubsub_may_use(call, kind, 1, 2))
		return NULL;
	if (call->argv[1].len > PUSH_CHANNEL_MAX)
		pubsub_refuse_length(call->conn, kind);
	else if (call->argv[2].len > PUSH_PAYLOAD_MAX)
		resp_error(call->conn, "ERR message is longer than %zu bytes", PUSH_PAYLOAD_MAX);
	else if ((m = push_message_new(kind, call->argv[1], call->argv[2])) == NULL)
		resp_memory_error(call->conn);
	if (m != NULL && !push_can_match(call->conn->worker, m)) {
		push_message_release(&m);
		resp_error(call->conn,
		    "ERR comparing this channel with the subscribed patterns takes too long");
	}
	return m;
}

/* As in Redis 7.2, a publisher that is also a subscriber gets its reply before the message. */
static void
publish(const struct resp_call *call, enum push_kind kind)
{
	struct push_message *m = message_of(call, kind);
	struct conn *c = call->conn;

	if (m == NULL)
		return;
	push_count_published(c->worker);
	if (has_peers(c->worker))
		fanout_publish(c, call->cmd->op, m, write_receivers);
	else if (!delegate_call(call))
		resp_integer(c, (int64_t)push_publish(c->worker, m, NULL));
	push_message_release(&m);
	push_deliver(c->worker);
	pause_if_congested(c);
}

void
resp_exec_publish(const struct resp_call *call)
{
	publish(call, PUSH_CHANNEL);
}

void
resp_exec_spublish(const struct resp_call *call)
{
	publish(call, PUSH_SHARD);
}

/* ---------------------------------------------------------------- notify-keyspace-events */

bool
resp_may_set_notify_flags(const struct resp_call *call)
{
	if (push_may_watch(call->conn))
		return true;
	authorize_note_refusal(call->conn, call->row->name, SLICE_LITERAL(""));
	resp_error(call->conn,
	    "NOPERM keyspace notifications require the watch permission, and a server without -W");
	return false;
}

void
resp_announce_settings(const struct resp_call *call)
{
	struct fanout_request *request = begin_change(call->conn, call->cmd->op);

	resp_ok(call->conn);
	end_change(call->conn, request);
}
