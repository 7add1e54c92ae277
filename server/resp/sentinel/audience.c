/* server/resp/sentinel/audience.c: the subscribers of the sentinel port, and their events.
 *
 * A worker with subscribers keeps the view that they last heard of. When that view is out of date,
 * the worker appends the events to a log, which each subscriber follows at its own pace. Nothing is
 * shared between workers, or with the applications' channels in server/push.
 */
#include <stdlib.h>
#include <sys/queue.h>

#include "base/glob.h"
#include "server/core/worker.h"
#include "server/resp/sentinel/impl.h"
#include "server/settings/settings.h"

/* Redis' sentinels have about 50 channels. */
#define SUBSCRIPTIONS_MAX 256u
#define CHANNEL_BYTES_MAX 256u

/* In one tick, a worker compares about so many events with subscriptions. */
#define WORK_AT_ONCE 20000u

struct subscription {
	TAILQ_ENTRY(subscription) entry;
	enum push_kind kind; /* PUSH_CHANNEL or PUSH_PATTERN */
	unsigned events;     /* a bit for each enum sentinel_event that it matches */
	size_t len;
	char name[];
};

struct sentinel_subscriber {
	struct conn *conn;
	LIST_ENTRY(sentinel_subscriber) entry;
	TAILQ_HEAD(, subscription) subscriptions;
	size_t position; /* in the log */
};

struct audience {
	LIST_HEAD(, sentinel_subscriber) subscribers; /* never empty */
	struct view *view;
	struct buffer log; /* empty once all subscribers have reached its end */
};

static struct audience **
audience_of(const struct worker *w)
{
	ASSERT(worker_is_own(w) && w->id < SENTINEL_WORKERS_MAX);
	return &w->server->resp->sentinel->audiences[w->id];
}

static struct slice
name_of(const struct subscription *sub)
{
	return slice_of(sub->name, sub->len);
}

/* ---------------------------------------------------------------- delivery */

static void
write_event(const struct sentinel_subscriber *s, unsigned event, struct slice message)
{
	const struct subscription *sub;
	struct conn *c = s->conn;

	TAILQ_FOREACH(sub, &s->subscriptions, entry) {
		if (!(sub->events & 1u << event))
			continue;
		resp_push(c, sub->kind == PUSH_PATTERN ? 4 : 3);
		resp_bulk_string(c, sub->kind == PUSH_PATTERN ? "pmessage" : "message");
		if (sub->kind == PUSH_PATTERN)
			resp_bulk(c, name_of(sub));
		resp_bulk_string(c, sentinel_channels[event]);
		resp_bulk(c, message);
		worker_queue_turn(c->worker, c);
	}
}

/* Writes events to S until *WORK is used up. Returns whether S is done with LOG. A client that would
 * miss an event is disconnected, so that it asks for the master again. */
static bool
deliver(struct sentinel_subscriber *s, const struct buffer *log, size_t *work)
{
	struct conn *c = s->conn;
	const size_t limit = load_relaxed(&c->worker->server->settings->subscriber_buffer);
	struct slice rest = buffer_bytes(log), event;

	slice_advance(&rest, s->position);
	if (log->failed || (rest.len > 0 && outq_bytes(&c->out) + rest.len > limit)) {
		c->out.broken = true;
		worker_queue_turn(c->worker, c);
	}
	if (c->out.broken || c->state == CONN_CLOSING)
		return true;
	while (*work < WORK_AT_ONCE && resp_can_push(c) && slice_take_counted(&rest, &event)) {
		write_event(s, (unsigned char)event.ptr[0], slice_of(event.ptr + 1, event.len - 1));
		*work += c->session->subscriptions;
	}
	s->position = log->len - rest.len;
	return rest.len == 0;
}

/* If memory is out, the next tick tries again. */
static void
follow_cluster(struct audience *a, struct worker *w)
{
	struct view *v;

	if (view_is_current(a->view, w) ||
	    (v = view_new(LIST_FIRST(&a->subscribers)->conn)) == NULL)
		return;
	sentinel_compare(a->view, v, &a->log);
	free(a->view);
	a->view = v;
}

void
sentinel_tick(struct worker *w)
{
	struct audience *a = w->server->resp != NULL ? *audience_of(w) : NULL;
	struct sentinel_subscriber *s;
	bool are_done = true;
	size_t work = 0;

	sentinel_role_tick(w);
	if (a == NULL)
		return;
	follow_cluster(a, w);
	if (a->log.len == 0 && !a->log.failed)
		return;
	LIST_FOREACH(s, &a->subscribers, entry)
		are_done &= deliver(s, &a->log, &work);
	if (!are_done)
		return;
	buffer_fini(&a->log);
	LIST_FOREACH(s, &a->subscribers, entry)
		s->position = 0;
}

/* ---------------------------------------------------------------- subscribers */

static struct audience *
audience_new(const struct conn *c)
{
	struct audience *a = calloc(1, sizeof(*a));

	if (a != NULL && (a->view = view_new(c)) != NULL)
		return a;
	free(a);
	return NULL;
}

/* Returns C's subscriber, which it makes if necessary. NULL if memory is out. */
static struct sentinel_subscriber *
subscriber_of(struct conn *c)
{
	struct sentinel_subscriber *s = c->session->sentinel_subscriber;
	struct audience **a = audience_of(c->worker);

	if (s != NULL || (s = malloc(sizeof(*s))) == NULL)
		return s;
	if (*a == NULL && (*a = audience_new(c)) == NULL) {
		free(s);
		return NULL;
	}
	*s = (struct sentinel_subscriber){.conn = c, .position = (*a)->log.len};
	TAILQ_INIT(&s->subscriptions);
	LIST_INSERT_HEAD(&(*a)->subscribers, s, entry);
	c->session->sentinel_subscriber = s;
	return s;
}

/* CLIENT LIST reads the counts from other threads. */
static void
count(struct resp_session *session, enum push_kind kind, int change)
{
	bump_relaxed(&session->subscribed[kind], (uint32_t)change);
	bump_relaxed(&session->subscriptions, (uint32_t)change);
}

static void
end_subscription(struct sentinel_subscriber *s, struct subscription *sub)
{
	count(s->conn->session, sub->kind, -1);
	TAILQ_REMOVE(&s->subscriptions, sub, entry);
	free(sub);
}

void
sentinel_unsubscribe_all(struct conn *c)
{
	struct sentinel_subscriber *s = c->session->sentinel_subscriber;
	struct subscription *sub, *next;
	struct audience **a;

	if (s == NULL)
		return;
	for (sub = TAILQ_FIRST(&s->subscriptions); sub != NULL; sub = next) {
		next = TAILQ_NEXT(sub, entry);
		end_subscription(s, sub);
	}
	LIST_REMOVE(s, entry);
	free(s);
	c->session->sentinel_subscriber = NULL;
	a = audience_of(c->worker);
	if (!LIST_EMPTY(&(*a)->subscribers))
		return;
	buffer_fini(&(*a)->log);
	free((*a)->view);
	free(*a);
	*a = NULL;
}

/* ---------------------------------------------------------------- the commands */

static enum push_kind
kind_of(const struct resp_call *call)
{
	return call->cmd->op == OP_RESP_PSUBSCRIBE || call->cmd->op == OP_RESP_PUNSUBSCRIBE
	    ? PUSH_PATTERN
	    : PUSH_CHANNEL;
}

/* Finds a subscription of the kind of CALL. With NAME NULL, any will do. */
static struct subscription *
find(const struct resp_call *call, const struct slice *name)
{
	const struct sentinel_subscriber *s = call->session->sentinel_subscriber;
	struct subscription *sub;

	if (s == NULL)
		return NULL;
	TAILQ_FOREACH(sub, &s->subscriptions, entry)
		if (sub->kind == kind_of(call) &&
		    (name == NULL || slice_equal(name_of(sub), *name)))
			break;
	return sub;
}

static void
confirm(const struct resp_call *call, const struct slice *name, uint32_t subscriptions)
{
	resp_push(call->conn, 3);
	resp_bulk_string(call->conn, call->row->name);
	if (name != NULL)
		resp_bulk(call->conn, *name);
	else
		resp_null(call->conn);
	resp_integer(call->conn, subscriptions);
}

/* Whether CALL, which ADDS that many subscriptions, is within the limits. If not, replies. */
static bool
is_within_limits(const struct resp_call *call, uint32_t adds)
{
	bool fits = call->argc - 1 <= SUBSCRIPTIONS_MAX &&
	    call->session->subscriptions + adds <= SUBSCRIPTIONS_MAX;

	for (uint32_t i = 1; fits && i < call->argc; i++)
		fits = call->argv[i].len <= CHANNEL_BYTES_MAX;
	if (!fits)
		resp_error(call->conn,
		    "ERR the sentinel port accepts at most %u channels and patterns of %u bytes each",
		    SUBSCRIPTIONS_MAX, CHANNEL_BYTES_MAX);
	return fits;
}

/* False if memory is out. */
static bool
add_subscription(const struct resp_call *call, struct slice name)
{
	struct sentinel_subscriber *s = subscriber_of(call->conn);
	struct subscription *sub = s != NULL ? malloc(sizeof(*sub) + name.len) : NULL;

	if (sub == NULL)
		return false;
	*sub = (struct subscription){.kind = kind_of(call), .len = name.len};
	bytes_copy(sub->name, name.ptr, name.len);
	for (unsigned event = 0; event < SENTINEL_EVENTS; event++)
		if ((sub->kind == PUSH_PATTERN ? glob_match : slice_equal)(
			name, slice_of_string(sentinel_channels[event])))
			sub->events |= 1u << event;
	TAILQ_INSERT_TAIL(&s->subscriptions, sub, entry);
	count(call->session, sub->kind, 1);
	return true;
}

void
sentinel_exec_subscribe(const struct resp_call *call)
{
	uint32_t adds = 0;

	if (!is_within_limits(call, 0))
		return;
	for (uint32_t i = 1; i < call->argc; i++)
		adds += find(call, &call->argv[i]) == NULL;
	if (!is_within_limits(call, adds))
		return;
	for (uint32_t i = 1; i < call->argc; i++) {
		if (find(call, &call->argv[i]) != NULL || add_subscription(call, call->argv[i]))
			confirm(call, &call->argv[i], call->session->subscriptions);
		else
			resp_memory_error(call->conn);
	}
}

/* SUB is NULL if the client has no such subscription. NAME may point into it. */
static void
unsubscribe(const struct resp_call *call, struct subscription *sub, const struct slice *name)
{
	confirm(call, name, call->session->subscriptions - (sub != NULL));
	if (sub != NULL)
		end_subscription(call->session->sentinel_subscriber, sub);
}

void
sentinel_exec_unsubscribe(const struct resp_call *call)
{
	struct subscription *sub;

	if (!is_within_limits(call, 0))
		return;
	if (call->argc == 1 && find(call, NULL) == NULL)
		unsubscribe(call, NULL, NULL);
	while (call->argc == 1 && (sub = find(call, NULL)) != NULL) {
		const struct slice name = name_of(sub);

		unsubscribe(call, sub, &name);
	}
	for (uint32_t i = 1; i < call->argc; i++)
		unsubscribe(call, find(call, &call->argv[i]), &call->argv[i]);
	if (call->session->subscriptions == 0)
		sentinel_unsubscribe_all(call->conn);
}
