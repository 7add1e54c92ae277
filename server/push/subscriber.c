/* server/push/subscriber.c: see subscriber.h. */
#include <search.h>
#include <stdlib.h>

#include "base/log.h"
#include "base/monotonic.h"
#include "server/core/dismiss.h"
#include "server/core/logins.h"
#include "server/push/impl.h"
#include "server/push/rights.h"
#include "server/settings/settings.h"

/* A worker logs a closed subscriber at most so often, in nanoseconds. */
#define WARN_EVERY UINT64_C(10000000000)

struct subscription {
	struct holder *holder;
	struct subscriber *subscriber;
	uint64_t since;
	LIST_ENTRY(subscription) of_holder;
	TAILQ_ENTRY(subscription) of_subscriber;
};

struct subscriber {
	struct conn *conn; /* NULL: an orphan, whose subscriptions are being ended */
	struct worker *worker;
	struct push *push;
	struct push_worker *home;
	enum port_role port;
	bool has_all_events;
	const struct subscriber_ops *ops; /* NULL once the worker has gone */
	LIST_ENTRY(subscriber) entry;     /* in one of HOME's lists */

	void *by_holder; /* tsearch(3): all subscriptions */
	TAILQ_HEAD(, subscription) subscriptions[PUSH_KINDS];
	uint32_t counts[PUSH_KINDS], total;
	uint32_t listeners;   /* those for which push_covers_events */
	uint64_t first, last; /* when TOTAL last rose from 0, and when it last rose at all */

	struct mail_queue held; /* while the connection is not ready, or S is due */
	size_t held_weight;
	bool is_due;
	LIST_ENTRY(subscriber) of_due;
	size_t backlog; /* bytes that waited for the client when they were last counted */
};

/* ---------------------------------------------------------------- subscriptions */

static int
compare_holders(const void *left, const void *right)
{
	const uintptr_t a = (uintptr_t)((const struct subscription *)left)->holder;
	const uintptr_t b = (uintptr_t)((const struct subscription *)right)->holder;

	return (a > b) - (a < b);
}

/* Returns the subscription of S under H, which may be NULL. */
static struct subscription *
subscription_of(const struct subscriber *s, struct holder *h)
{
	const struct subscription key = {.holder = h};
	struct subscription **found = tfind(&key, &s->by_holder, compare_holders);

	return found != NULL ? *found : NULL;
}

static struct holder *
holder_of(const struct subscriber *s, enum push_kind kind, struct slice name)
{
	return registry_find(s->push->registry, &s->home->owner, kind, name);
}

/* S has gained (CHANGE is 1) or lost (-1) a subscription under H. */
static void
count_subscription(struct subscriber *s, const struct holder *h, int change)
{
	const struct topic *t = h->topic;
	struct push_worker *pw = s->home;
	const uint32_t step = (uint32_t)change, had = s->total > 0;

	registry_count_port(s->push->registry, h, s->port, change);
	s->counts[t->kind] += step;
	s->total += step;
	bump_relaxed(&pw->clients, (s->total > 0) - had);
	if (t->kind == PUSH_PATTERN)
		pw->pattern_subscriptions += step;
	if (push_covers_events(t->kind, t->name)) {
		s->listeners += step;
		bump_relaxed(&pw->listeners, step);
	}
}

/* Gives S a subscription under H, which counts it already. False if memory is out. */
static bool
subscription_add(struct subscriber *s, struct holder *h)
{
	struct subscription *sub = malloc(sizeof(*sub));

	if (sub == NULL)
		return false;
	*sub = (struct subscription){.holder = h, .subscriber = s, .since = monotonic_ns()};
	if (tsearch(sub, &s->by_holder, compare_holders) == NULL) {
		free(sub);
		return false;
	}
	LIST_INSERT_HEAD(&h->subscriptions, sub, of_holder);
	TAILQ_INSERT_TAIL(&s->subscriptions[h->topic->kind], sub, of_subscriber);
	s->last = sub->since;
	if (s->total == 0)
		s->first = sub->since;
	count_subscription(s, h, 1);
	return true;
}

bool
subscriber_add(struct subscriber *s, enum push_kind kind, struct slice name)
{
	struct holder *h = holder_of(s, kind, name);

	if (subscription_of(s, h) != NULL)
		return true;
	if (h != NULL)
		registry_change(s->push->registry, h, h->count + 1);
	else if ((h = registry_add(s->push->registry, &s->home->owner, kind, name, 1)) == NULL)
		return false;
	if (!subscription_add(s, h)) {
		registry_change(s->push->registry, h, h->count - 1);
		return false;
	}
	s->ops->changed(s->worker, kind, name, h->count);
	return true;
}

static void
subscription_end(struct subscriber *s, struct subscription *sub)
{
	struct holder *h = sub->holder;

	(void)tdelete(sub, &s->by_holder, compare_holders);
	LIST_REMOVE(sub, of_holder);
	TAILQ_REMOVE(&s->subscriptions[h->topic->kind], sub, of_subscriber);
	free(sub);
	count_subscription(s, h, -1);
	if (s->ops != NULL)
		s->ops->changed(s->worker, h->topic->kind, h->topic->name, h->count - 1);
	registry_change(s->push->registry, h, h->count - 1);
}

void
subscriber_remove(struct subscriber *s, enum push_kind kind, struct slice name)
{
	struct subscription *sub = subscription_of(s, holder_of(s, kind, name));

	if (sub != NULL)
		subscription_end(s, sub);
}

struct slice
subscriber_first(const struct subscriber *s, enum push_kind kind)
{
	return TAILQ_FIRST(&s->subscriptions[kind])->holder->topic->name;
}

uint32_t
subscriber_count(const struct subscriber *s, enum push_kind kind)
{
	return s->counts[kind];
}

static enum subscriber_limit
limit_of(const struct registry_totals *totals, uint32_t own)
{
	if (own > SUBSCRIBER_SUBSCRIPTIONS_MAX)
		return SUBSCRIBER_OWN_LIMIT;
	if (totals->subscriptions > REGISTRY_SUBSCRIPTIONS_MAX)
		return SUBSCRIBER_CLUSTER_LIMIT;
	if (totals->name_bytes > REGISTRY_NAME_BYTES_MAX)
		return SUBSCRIBER_NAME_BYTES;
	return totals->topics[PUSH_PATTERN] > REGISTRY_PATTERNS_MAX ? SUBSCRIBER_PATTERNS
								    : SUBSCRIBER_FITS;
}

/* With EXACTLY false, all NAMES are taken to be new, which needs no lookup. */
static enum subscriber_limit
check_names(const struct subscriber *s, enum push_kind kind, const struct slice *names, size_t n,
    bool exactly)
{
	struct registry_totals totals = registry_totals(s->push->registry);
	enum subscriber_limit limit = SUBSCRIBER_FITS;
	uint32_t own = s->total;

	/* Only what this command adds can exceed a limit. */
	if (kind != PUSH_PATTERN)
		totals.topics[PUSH_PATTERN] = 0;
	for (size_t i = 0; i < n && limit == SUBSCRIBER_FITS; i++) {
		if (names[i].len > (kind == PUSH_PATTERN ? PUSH_PATTERN_MAX : PUSH_CHANNEL_MAX))
			return SUBSCRIBER_NAME_LENGTH;
		if (exactly && subscription_of(s, holder_of(s, kind, names[i])) != NULL)
			continue;
		if (!exactly ||
		    registry_count(s->push->registry, PORT_CLIENT, kind, names[i]) == 0) {
			totals.topics[kind]++;
			totals.name_bytes += names[i].len;
		}
		totals.subscriptions++;
		limit = limit_of(&totals, ++own);
	}
	return limit;
}

enum subscriber_limit
subscriber_check(
    const struct subscriber *s, enum push_kind kind, const struct slice *names, size_t n)
{
	if (n > SUBSCRIBER_SUBSCRIPTIONS_MAX)
		return SUBSCRIBER_OWN_LIMIT;
	if (check_names(s, kind, names, n, false) == SUBSCRIBER_FITS)
		return SUBSCRIBER_FITS;
	return check_names(s, kind, names, n, true);
}

/* ---------------------------------------------------------------- life */

struct subscriber *
subscriber_new(
    struct conn *c, enum port_role port, bool has_all_events, const struct subscriber_ops *ops)
{
	struct subscriber *s = malloc(sizeof(*s));

	if (s == NULL)
		return NULL;
	*s = (struct subscriber){.conn = c,
	    .worker = c->worker,
	    .push = c->worker->server->push,
	    .home = push_worker_of(c->worker),
	    .port = port,
	    .has_all_events = has_all_events,
	    .ops = ops};
	for (unsigned kind = 0; kind < PUSH_KINDS; kind++)
		TAILQ_INIT(&s->subscriptions[kind]);
	STAILQ_INIT(&s->held);
	LIST_INSERT_HEAD(&s->home->subscribers, s, entry);
	return s;
}

/* Ends up to MOST subscriptions of the orphan S, and frees S if those were the last. */
static bool
reap(struct subscriber *s, size_t most)
{
	struct subscription *sub, *next;

	for (unsigned kind = 0; kind < PUSH_KINDS; kind++)
		for (sub = TAILQ_FIRST(&s->subscriptions[kind]); sub != NULL && most > 0;
		     sub = next, most--) {
			next = TAILQ_NEXT(sub, of_subscriber);
			subscription_end(s, sub);
		}
	if (s->ops != NULL)
		s->ops->freed(s->worker);
	if (s->total > 0)
		return false;
	LIST_REMOVE(s, entry);
	free(s);
	return true;
}

void
subscribers_reap(struct push_worker *pw, bool all)
{
	struct subscriber *s, *next;

	for (s = LIST_FIRST(&pw->orphans); s != NULL; s = next) {
		next = LIST_NEXT(s, entry);
		if (all)
			s->ops = NULL;
		if (!reap(s, all ? SIZE_MAX : PUSH_FREED_AT_ONCE))
			return;
	}
}

static void
set_due(struct subscriber *s, bool is_due)
{
	if (is_due && !s->is_due)
		LIST_INSERT_HEAD(&s->home->due, s, of_due);
	else if (!is_due && s->is_due)
		LIST_REMOVE(s, of_due);
	s->is_due = is_due;
}

void
subscriber_free(struct subscriber **subscriber)
{
	struct subscriber *s = *subscriber;

	*subscriber = NULL;
	if (s == NULL)
		return;
	s->conn = NULL;
	set_due(s, false);
	mail_free_all(&s->held);
	s->home->backlog -= s->backlog;
	LIST_REMOVE(s, entry);
	LIST_INSERT_HEAD(&s->home->orphans, s, entry);
	if (s->total > PUSH_FREED_AT_ONCE)
		push_deliver_soon(s->worker);
	else
		(void)reap(s, PUSH_FREED_AT_ONCE);
}

/* ---------------------------------------------------------------- closing */

static bool
is_closing(const struct subscriber *s)
{
	return s->conn == NULL || conn_is_ending(s->conn);
}

/* The subscribers that are due share one message, and have had no chance to read it. */
static void
count_backlog(struct subscriber *s)
{
	const size_t held = s->is_due ? 0 : s->held_weight;
	const size_t backlog = s->conn->out.broken ? 0 : outq_bytes(&s->conn->out) + held;

	s->home->backlog += backlog - s->backlog;
	s->backlog = backlog;
}

static void
warn_closed(const struct subscriber *s, const char *why)
{
	struct push_worker *pw = s->home;
	const uint64_t now = monotonic_ns();
	char client[ENDPOINT_TEXT_MAX];

	if (pw->warned != 0 && now - pw->warned < WARN_EVERY)
		return;
	pw->warned = now;
	endpoint_text(&s->conn->endpoint, client);
	log_warn(
	    "disconnected subscriber %s: %s; \"stats pubsub\" counts such clients", client, why);
}

/* The connection may be in use further up the stack, so its next turn closes it. */
static void
disconnect(struct subscriber *s)
{
	s->conn->out.broken = true;
	count_backlog(s);
	worker_queue_turn(s->worker, s->conn);
}

static void
close_slow(struct subscriber *s)
{
	bump_relaxed(&s->home->closed_slow, 1);
	warn_closed(s, "it reads too slowly for --subscriber-buffer");
	disconnect(s);
}

void
subscriber_miss(struct subscriber *s)
{
	if (is_closing(s))
		return;
	bump_relaxed(&s->home->closed_missed, 1);
	warn_closed(s, "it may have missed a message");
	disconnect(s);
}

void
subscribers_lose(struct worker *w, const struct losses *lost)
{
	struct subscriber *s;

	LIST_FOREACH(s, &push_worker_of(w)->subscribers, entry)
		if ((s->total > 0 && s->first <= lost->message) ||
		    (s->listeners > 0 && s->first <= lost->event) ||
		    (s->listeners > 0 && s->first <= lost->foreign_event && s->has_all_events))
			subscriber_miss(s);
}

void
push_close_newer(struct worker *w, uint64_t since)
{
	struct subscriber *s;

	LIST_FOREACH(s, &push_worker_of(w)->subscribers, entry)
		if (s->total > 0 && s->last >= since)
			subscriber_miss(s);
}

/* Closes the subscribers with the largest backlogs, until all together have at most GOAL bytes. No
 * single one has more than LIMIT. */
static void
shed(struct push_worker *pw, size_t limit, size_t goal)
{
	struct subscriber *s;

	LIST_FOREACH(s, &pw->subscribers, entry)
		count_backlog(s);
	for (size_t above = limit / 2; pw->backlog > goal && above > 0; above /= 2)
		LIST_FOREACH(s, &pw->subscribers, entry)
			if (s->backlog > above && pw->backlog > goal)
				close_slow(s);
}

/* S has got another message. The other backlogs are upper bounds, and are counted again only when
 * their sum is too large. The margin of shed keeps that rare. */
static void
limit_backlog(struct subscriber *s)
{
	const size_t limit = load_relaxed(&s->worker->server->settings->subscriber_buffer);
	struct push_worker *pw = s->home;

	count_backlog(s);
	if (s->backlog + (s->is_due ? s->held_weight : 0) > limit)
		close_slow(s);
	else if (pw->backlog > SUBSCRIBER_SHARE * limit)
		shed(pw, limit, (SUBSCRIBER_SHARE - 1) * limit);
}

/* ---------------------------------------------------------------- delivery */

static void
write_message(
    struct subscriber *s, enum push_kind kind, struct slice pattern, const struct push_message *m)
{
	struct push_worker *pw = s->home;

	s->ops->write(s->conn, kind, pattern, m);
	pw->work += pattern.len + push_message_weight(m);
	bump_relaxed(&pw->delivered, 1);
	worker_queue_turn(s->worker, s->conn);
}

static void
hold_back(struct subscriber *s, enum push_kind kind, struct slice pattern, struct push_message *m)
{
	struct mail *mail = malloc(sizeof(*mail) + pattern.len);

	if (mail == NULL) {
		subscriber_miss(s);
		return;
	}
	*mail = (struct mail){
	    .message = push_message_hold(m), .kind = kind, .pattern_len = pattern.len};
	bytes_copy(mail->pattern, pattern.ptr, pattern.len);
	STAILQ_INSERT_TAIL(&s->held, mail, entry);
	s->held_weight += pattern.len + push_message_weight(m);
}

void
subscriber_catch_up(struct subscriber *s)
{
	const struct mail *mail;

	if (STAILQ_EMPTY(&s->held) || !s->ops->is_ready(s->conn))
		return;
	STAILQ_FOREACH(mail, &s->held, entry)
		write_message(
		    s, mail->kind, slice_of(mail->pattern, mail->pattern_len), mail->message);
	mail_free_all(&s->held);
	s->held_weight = 0;
}

/* A client that has lost the right to T is closed, as in Redis. */
static bool
check_topic(struct subscriber *s, const struct topic *t)
{
	const struct user *user = conn_user(s->conn);

	if ((user == NULL || user_has(user, USER_READ)) && push_may_use(s->conn, t->kind, t->name))
		return true;
	conn_audit(s->conn, LOG_LEVEL_WARN, "disconnected: a subscription is no longer permitted");
	disconnect(s);
	return false;
}

/* Whether S may receive M through T. */
static bool
check_rights(struct subscriber *s, const struct topic *t, const struct push_message *m)
{
	return check_topic(s, t) &&
	    (t->kind != PUSH_PATTERN || push_may_use(s->conn, PUSH_CHANNEL, m->channel));
}

void
subscriber_check_rights(struct subscriber *s)
{
	const struct subscription *sub;

	for (unsigned kind = 0; kind < PUSH_KINDS; kind++) {
		TAILQ_FOREACH(sub, &s->subscriptions[kind], of_subscriber) {
			if (is_closing(s) || !check_topic(s, sub->holder->topic))
				return;
		}
	}
}

/* A Redis Cluster client subscribes on every node, and must get each event once. */
static bool
is_reported_elsewhere(const struct subscriber *s, const struct push_message *m)
{
	const struct push_relay *relay;

	if (s->has_all_events || !m->is_event)
		return false;
	relay = load_relaxed(&s->push->relay);
	return m->is_foreign || (relay != NULL && !relay->reports(s->worker));
}

static void
deliver(const struct subscription *sub, struct push_message *m)
{
	struct subscriber *s = sub->subscriber;
	const struct topic *t = sub->holder->topic;
	const struct slice pattern =
	    slice_of(t->name.ptr, t->kind == PUSH_PATTERN ? t->name.len : 0);

	if (sub->since > m->at || is_closing(s) || is_reported_elsewhere(s, m) ||
	    !check_rights(s, t, m))
		return;
	set_due(s, s->home->work >= PUSH_PASS_WORK);
	if (!s->is_due && s->ops->is_ready(s->conn)) {
		subscriber_catch_up(s);
		write_message(s, t->kind, pattern, m);
	} else {
		hold_back(s, t->kind, pattern, m);
	}
	limit_backlog(s);
}

void
subscriber_take(
    struct subscriber *s, enum push_kind kind, struct slice name, struct push_message *m)
{
	const struct subscription *sub = subscription_of(s, holder_of(s, kind, name));

	if (sub != NULL)
		deliver(sub, m);
	if (s->is_due)
		push_deliver_soon(s->worker);
}

void
subscribers_serve_due(struct push_worker *pw)
{
	struct subscriber *s;

	while (pw->work < PUSH_PASS_WORK && (s = LIST_FIRST(&pw->due)) != NULL) {
		set_due(s, false);
		if (is_closing(s))
			continue;
		subscriber_catch_up(s);
		limit_backlog(s);
	}
}

struct delivery {
	struct worker *worker;
	struct push_message *message;
};

static void
deliver_topic(void *context, enum push_kind kind, struct slice name)
{
	const struct delivery *d = context;
	const struct holder *h =
	    registry_find(d->worker->server->push->registry, push_owner(d->worker), kind, name);
	const struct subscription *sub;

	if (h != NULL)
		LIST_FOREACH(sub, &h->subscriptions, of_holder)
			deliver(sub, d->message);
}

void
subscribers_deliver(struct worker *w, struct push_message *m)
{
	struct delivery delivery = {w, m};

	if (push_worker_of(w)->pattern_subscriptions == 0)
		deliver_topic(&delivery, m->kind, m->channel);
	else if (!match_topics(w, m, deliver_topic, &delivery))
		subscribers_lose(
		    w, &(struct losses){.message = m->is_event ? 0 : m->at, .event = m->at});
}
