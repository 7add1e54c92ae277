/* server/txn/wake/queue.c: the queues at a key's primary, which all workers share.
 *
 * No wake-up is lost. A queue counts the changes of its key, and a ticket notes that count before
 * its condition is tested. Each change of the count, the order or a state ends in offer_turn, so
 * the first ticket never rests with an old count.
 *
 * From a write until no ticket is due or called, the key is reserved for the called commands.
 */
#include <search.h>
#include <stdlib.h>

#include "server/command/await.h"
#include "server/settings/settings.h"
#include "server/txn/wake/impl.h"
#include "slab/locks/keylock.h"

/* How long a called ticket holds up its queue. This is halved for each overdue ticket, so any number
 * of tickets from a hung node take twice as long as one. */
#define GRACE_MS         128u
#define GRACE_SIDECAR_MS 48u

/* A call that takes so long may be in a deadlock. That is checked again whenever its age doubles. */
#define SLOW_MS 2u

/* After this time, other commands no longer wait for a long row of sleepers. */
#define RESERVED_MS_MAX 256u

#define TESTS_AT_ONCE 256u

struct wake_queue {
	struct store_interest interest; /* the first member */
	struct store_reservation reservation;
	bool frees_empty_key; /* a sleeper leaves only after its pop is synced, which takes long */
	struct wake_node *node;
	struct wake_target target; /* points into BYTES */
	struct store_key key;
	uint32_t length; /* under wake_node.table_lock */

	/* Under wake_node.lock. */
	TAILQ_HEAD(ticket_list, ticket) tickets;
	uint64_t changes;
	bool is_plain; /* since the key was last empty, no writer has had other keys too */
	uint32_t overdue;
	uint32_t active;  /* tickets that are due or called */
	bool may_reserve; /* all workers look for locks */
	struct serving {
		bool is_on, is_late;
		uint64_t since; /* the first call, as worker_clock_ms */
	} serving;

	char bytes[];
};

bool
wake_init(struct server *server, wake_test *test)
{
	const size_t n = server->settings->threads;
	struct wake_node *node = calloc(1, sizeof(*node) + n * sizeof(node->workers[0]));

	if (node == NULL)
		return false;
	node->test = test;
	lock_init(&node->table_lock, LOCK_WAKE_TABLE);
	lock_init(&node->lock, LOCK_WAKE);
	for (size_t i = 0; i < n; i++) {
		TAILQ_INIT(&node->workers[i].due);
		TAILQ_INIT(&node->workers[i].sleepers);
	}
	server->wake = node;
	return true;
}

void
wake_fini(struct server *server)
{
	if (server->wake == NULL)
		return;
	ASSERT(server->wake->queues == NULL);
	lock_fini(&server->wake->lock);
	lock_fini(&server->wake->table_lock);
	free(server->wake);
	server->wake = NULL;
}

/* Pairs with the exchanges in wake_serve. Tests play workers that have no eventfd. */
void
wake_signal(struct worker *w, bool *flag) /* NOLINT(readability-non-const-parameter) */
{
	if (!__atomic_exchange_n(flag, true, __ATOMIC_ACQ_REL))
		worker_wake(w);
}

/* ---------------------------------------------------------------- with wake_node.lock */

static void
set_state(struct ticket *t, enum ticket_state state)
{
	struct wake_worker *ww = wake_worker_of(t->worker);

	if (t->state == TICKET_DUE)
		TAILQ_REMOVE(&ww->due, t, in_due);
	t->queue->overdue -= t->state == TICKET_OVERDUE;
	t->queue->overdue += state == TICKET_OVERDUE;
	t->queue->active -= t->state == TICKET_DUE || t->state == TICKET_CALLED;
	t->queue->active += state == TICKET_DUE || state == TICKET_CALLED;
	t->state = state;
	if (state != TICKET_DUE)
		return;
	TAILQ_INSERT_TAIL(&ww->due, t, in_due);
	wake_signal(t->worker, &ww->has_due);
}

static struct ticket *
first_in_line(const struct wake_queue *q)
{
	struct ticket *t = TAILQ_FIRST(&q->tickets);

	while (t != NULL && (t->state == TICKET_SERVED || t->state == TICKET_OVERDUE))
		t = TAILQ_NEXT(t, in_queue);
	return t;
}

/* If others are in line, they and the next push need not wait until a pop's LEAVE arrives. */
static void
note_empty_key(struct wake_queue *q)
{
	struct ticket *t = first_in_line(q);
	const bool is_served = t != NULL && t->state == TICKET_CALLED && t->use == WAKE_POPS &&
	    TAILQ_NEXT(t, in_queue) != NULL;

	if (is_served)
		set_state(t, TICKET_SERVED);
	if (is_served || q->frees_empty_key)
		q->serving = (struct serving){0};
}

static void
offer_turn(struct wake_queue *q)
{
	struct ticket *t = first_in_line(q);

	if (t != NULL && t->state == TICKET_RESTS && t->tested != q->changes)
		set_state(t, TICKET_DUE);
	if (q->active == 0)
		q->serving = (struct serving){0};
}

static void
insert_by_age(struct wake_queue *q, struct ticket *t)
{
	struct ticket *before = TAILQ_LAST(&q->tickets, ticket_list);

	while (before != NULL && before->since > t->since)
		before = TAILQ_PREV(before, ticket_list, in_queue);
	if (before != NULL)
		TAILQ_INSERT_AFTER(&q->tickets, before, t, in_queue);
	else
		TAILQ_INSERT_HEAD(&q->tickets, t, in_queue);
}

/* ---------------------------------------------------------------- queues */

/* Any thread. */
static void
on_changed(struct store_interest *interest, enum store_event event)
{
	struct wake_queue *q = (struct wake_queue *)interest;

	lock_take(&q->node->lock);
	q->changes++;
	if (event == STORE_EVENT_DELETE)
		q->is_plain = true;
	else
		q->is_plain &= !store_claim_has_several();
	if (event == STORE_EVENT_SET)
		q->serving.is_on = true;
	else if (event == STORE_EVENT_DELETE)
		note_empty_key(q);
	offer_turn(q);
	lock_release(&q->node->lock);
}

/* Any thread. */
static bool
wants_key(struct store_reservation *reservation)
{
	const struct wake_queue *q =
	    (void *)((char *)reservation - offsetof(struct wake_queue, reservation));
	bool wants;

	lock_take(&q->node->lock);
	wants = q->may_reserve && q->serving.is_on && !q->serving.is_late;
	lock_release(&q->node->lock);
	return wants;
}

static void
update_reservation(const struct ticket *t)
{
	store_reservation_update(t->worker->store, &t->queue->interest);
}

static int
compare_bytes(struct slice a, struct slice b)
{
	return a.len != b.len ? (a.len < b.len ? -1 : 1) : memcmp(a.ptr, b.ptr, a.len);
}

static int
compare_queues(const void *left, const void *right)
{
	const struct wake_queue *a = left, *b = right;
	const int order = compare_bytes(a->target.name, b->target.name);

	return order != 0 ? order : compare_bytes(a->target.condition, b->target.condition);
}

/* A reader takes nothing from others, so it has a queue of its own, outside the table. */
static struct wake_queue *
queue_find(struct wake_node *node, const struct wake_target *target)
{
	const struct wake_queue wanted = {.target = *target};
	void **found =
	    target->use == WAKE_READS ? NULL : tfind(&wanted, &node->queues, compare_queues);

	return found != NULL ? *found : NULL;
}

static struct wake_queue *
queue_new(struct worker *w, const struct wake_target *target)
{
	const struct slice name = target->name, condition = target->condition;
	struct wake_queue *q = malloc(sizeof(*q) + name.len + condition.len);

	if (q == NULL)
		return NULL;
	*q = (struct wake_queue){.interest.changed = on_changed,
	    .interest.reservation = target->use == WAKE_READS ? NULL : &q->reservation,
	    .reservation.is_wanted = wants_key,
	    .frees_empty_key = w->holds_writes,
	    .node = w->server->wake,
	    .target = *target,
	    .changes = 1};
	q->target.name.ptr = memcpy(q->bytes, name.ptr, name.len);
	q->target.condition.ptr = memcpy(q->bytes + name.len, condition.ptr, condition.len);
	q->key = store_key(w->store, q->bytes, name.len);
	TAILQ_INIT(&q->tickets);
	if (target->use != WAKE_READS && tsearch(q, &q->node->queues, compare_queues) == NULL) {
		free(q);
		return NULL;
	}
	store_interest_add(w->store, &q->key, &q->interest);
	return q;
}

static void
queue_free(struct worker *w, struct wake_queue *q)
{
	store_interest_remove(w->store, &q->interest);
	if (q->target.use != WAKE_READS)
		(void)tdelete(q, &q->node->queues, compare_queues);
	free(q);
}

uint32_t
wake_queue_length(struct worker *w, const struct wake_target *target)
{
	struct wake_node *node = w->server->wake;
	const struct wake_queue *q;
	uint32_t length;

	lock_take(&node->table_lock);
	q = queue_find(node, target);
	length = q != NULL ? q->length : 0;
	lock_release(&node->table_lock);
	return length;
}

/* ---------------------------------------------------------------- tickets */

static void
set_alarm(struct ticket *t, uint64_t at)
{
	const bool is_sooner = t->worker->cluster != NULL && at < t->overdue_at;

	alarm_set(t->worker, &t->grace, is_sooner ? at : t->overdue_at);
}

static void
on_alarm(struct alarm *alarm)
{
	struct ticket *t = (struct ticket *)alarm;
	struct wake_node *node = t->queue->node;
	const uint64_t now = worker_clock_ms(t->worker);

	if (now < t->overdue_at) {
		if (t->use != WAKE_READS)
			deadlock_suspect(t->worker);
		set_alarm(t, now + (now - t->called_at));
		return;
	}
	lock_take(&node->lock);
	set_state(t, TICKET_OVERDUE);
	offer_turn(t->queue);
	lock_release(&node->lock);
	update_reservation(t);
}

bool
ticket_join(struct ticket *t, const struct wake_target *target, uint64_t waited_ms)
{
	struct wake_node *node = t->worker->server->wake;
	struct wake_queue *q;

	ASSERT(t->queue == NULL && t->state == TICKET_RESTS);
	t->grace.ring = on_alarm;
	t->use = target->use;
	t->since = (int64_t)(worker_clock_ms(t->worker) - waited_ms);
	t->tested = 0;
	lock_take(&node->table_lock);
	if ((q = queue_find(node, target)) != NULL || (q = queue_new(t->worker, target)) != NULL)
		q->length++;
	lock_release(&node->table_lock);
	if (q == NULL)
		return false;
	lock_take(&node->lock);
	t->queue = q;
	q->may_reserve |= await_prepare(t->worker);
	insert_by_age(q, t);
	offer_turn(q);
	lock_release(&node->lock);
	return true;
}

void
ticket_leave(struct ticket *t)
{
	struct wake_queue *q = t->queue;
	struct wake_node *node = q->node;

	alarm_cancel(t->worker, &t->grace);
	lock_take(&node->lock);
	set_state(t, TICKET_RESTS);
	TAILQ_REMOVE(&q->tickets, t, in_queue);
	offer_turn(q);
	lock_release(&node->lock);
	update_reservation(t);
	t->queue = NULL;
	lock_take(&node->table_lock);
	if (--q->length == 0)
		queue_free(t->worker, q);
	lock_release(&node->table_lock);
}

void
ticket_rest(struct ticket *t, bool retest)
{
	struct wake_node *node = t->queue->node;

	alarm_cancel(t->worker, &t->grace);
	lock_take(&node->lock);
	if (retest)
		t->tested = 0;
	set_state(t, TICKET_RESTS);
	offer_turn(t->queue);
	lock_release(&node->lock);
	update_reservation(t);
}

/* The key may have been written before T joined. */
static void
serve(struct ticket *t, uint32_t grace_ms)
{
	const uint64_t now = worker_clock_ms(t->worker);
	struct wake_queue *q = t->queue;

	lock_take(&q->node->lock);
	if (q->serving.since == 0)
		q->serving.since = now;
	q->serving.is_on = true;
	q->serving.is_late = now >= q->serving.since + RESERVED_MS_MAX;
	lock_release(&q->node->lock);
	update_reservation(t);
	t->called_at = now;
	t->overdue_at = now + grace_ms;
	set_alarm(t, now + SLOW_MS);
	t->call(t);
}

static struct ticket *
take_due(struct worker *w, uint32_t *grace_ms)
{
	struct wake_node *node = w->server->wake;
	struct ticket *t;

	lock_take(&node->lock);
	if ((t = TAILQ_FIRST(&wake_worker_of(w)->due)) != NULL) {
		set_state(t, TICKET_CALLED);
		t->tested = t->queue->changes;
		t->is_plain = t->queue->is_plain;
		*grace_ms = t->of_sidecar ? GRACE_SIDECAR_MS : GRACE_MS;
		*grace_ms = t->queue->overdue < 32 ? *grace_ms >> t->queue->overdue : 0;
	}
	lock_release(&node->lock);
	return t;
}

void
tickets_serve(struct worker *w)
{
	for (unsigned i = 0; i < TESTS_AT_ONCE; i++) {
		uint32_t grace_ms = 0;
		struct ticket *t = take_due(w, &grace_ms);

		if (t == NULL)
			return;
		if (w->server->wake->test(w, &t->queue->key, t->queue->target.condition))
			serve(t, grace_ms);
		else
			ticket_rest(t, false);
	}
	wake_signal(w, &wake_worker_of(w)->has_due);
}
