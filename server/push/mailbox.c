/* server/push/mailbox.c: how messages get from any thread to a worker, in order.
 *
 * Publishers wait while a mailbox is congested, so only keyspace notifications, which never slow a
 * write down, are likely to fill one. What does not fit is lost, and the worker closes the
 * subscribers that it may have been for.
 */
#include <stdlib.h>

#include "server/push/impl.h"

/* In bytes of push_message_weight. */
#define CONGESTED_ABOVE ((size_t)1 << 20)
#define MAILBOX_MAX     ((size_t)64 << 20)

void
mailbox_init(struct mailbox *box)
{
	lock_init(&box->lock, LOCK_MAILBOX);
	STAILQ_INIT(&box->mail);
}

void
mailbox_fini(struct mailbox *box)
{
	mail_free_all(&box->mail);
	lock_fini(&box->lock);
}

void
mail_free_all(struct mail_queue *queue)
{
	struct mail *mail, *next;

	for (mail = STAILQ_FIRST(queue); mail != NULL; mail = next) {
		next = STAILQ_NEXT(mail, entry);
		push_message_release(&mail->message);
		free(mail);
	}
	STAILQ_INIT(queue);
}

/* ---------------------------------------------------------------- any thread */

/* The lock keeps the worker from being freed. */
void
push_wake(struct push *push, uint32_t id)
{
	struct mailbox *box = &push->workers[id].box;

	lock_take(&box->lock);
	if (box->worker != NULL && !box->woken) {
		box->woken = true;
		worker_wake(box->worker);
	}
	lock_release(&box->lock);
}

static uint64_t
later(uint64_t a, uint64_t b)
{
	return a > b ? a : b;
}

void
mailbox_report(struct push *push, uint32_t id, const struct losses *lost)
{
	struct mailbox *box = &push->workers[id].box;

	lock_take(&box->lock);
	box->lost.message = later(box->lost.message, lost->message);
	box->lost.event = later(box->lost.event, lost->event);
	box->lost.foreign_event = later(box->lost.foreign_event, lost->foreign_event);
	box->lost.relay = later(box->lost.relay, lost->relay);
	store_relaxed(&box->has_news, true);
	lock_release(&box->lock);
	push_wake(push, id);
}

/* Appends MAIL, with a reference to its message. False if BOX is full. */
static bool
append(struct push *push, struct mailbox *box, struct mail *mail)
{
	bool fits;

	lock_take(&box->lock);
	fits = box->weight < MAILBOX_MAX;
	if (fits) {
		box->weight += push_message_weight(push_message_hold(mail->message));
		STAILQ_INSERT_TAIL(&box->mail, mail, entry);
		store_relaxed(&box->has_news, true);
	}
	if (box->weight > CONGESTED_ABOVE && !box->congested) {
		box->congested = true;
		(void)add_relaxed(&push->congested, 1);
	}
	lock_release(&box->lock);
	return fits;
}

void
mailbox_post(struct push *push, uint32_t id, struct push_message *m, unsigned how)
{
	const bool relays = how & MAILBOX_RELAY;
	struct mail *mail = malloc(sizeof(*mail));

	if (mail != NULL)
		*mail = (struct mail){.message = m, .relays = relays};
	if (mail == NULL || !append(push, &push->workers[id].box, mail)) {
		free(mail);
		mailbox_report(push, id,
		    &(struct losses){.message = m->is_event ? 0 : m->at,
			.event = m->is_event ? m->at : 0,
			.relay = relays ? m->at : 0});
	} else if (how & MAILBOX_WAKE) {
		push_wake(push, id);
	}
}

/* ---------------------------------------------------------------- the worker */

/* Losses come first, so that no subscriber sees a message that follows one that it has missed. */
static void
take_news(struct worker *w, struct push_worker *pw)
{
	struct losses lost;

	lock_take(&pw->box.lock);
	STAILQ_CONCAT(&pw->taken, &pw->box.mail);
	lost = pw->box.lost;
	pw->box.lost = (struct losses){0};
	store_relaxed(&pw->box.has_news, false);
	lock_release(&pw->box.lock);
	if (lost.message != 0 || lost.event != 0 || lost.foreign_event != 0)
		subscribers_lose(w, &lost);
	if (lost.relay != 0)
		w->server->push->relay->lost(w, lost.relay);
}

/* Delivers the oldest mail, and returns its weight. */
static size_t
deliver_next(struct worker *w, struct push_worker *pw)
{
	struct mail *mail = STAILQ_FIRST(&pw->taken);
	const size_t weight = push_message_weight(mail->message);

	STAILQ_REMOVE_HEAD(&pw->taken, entry);
	subscribers_deliver(w, mail->message);
	if (mail->relays)
		w->server->push->relay->send(w, mail->message);
	push_message_release(&mail->message);
	free(mail);
	return weight;
}

/* Takes WEIGHT off BOX. If that ends the last congestion, wakes all workers for their waiters. */
static void
lighten(struct push *push, struct mailbox *box, size_t weight)
{
	bool relieved;

	lock_take(&box->lock);
	box->weight -= weight;
	relieved = box->congested && box->weight <= CONGESTED_ABOVE / 2;
	box->congested &= !relieved;
	lock_release(&box->lock);
	if (relieved && sub_relaxed(&push->congested, 1) == 1)
		for (uint32_t id = 0; id < push->server->worker_count; id++)
			push_wake(push, id);
}

void
push_deliver(struct worker *w)
{
	struct push_worker *pw = push_worker_of(w);
	size_t weight = 0;

	if (load_relaxed(&pw->box.has_news))
		take_news(w, pw);
	subscribers_serve_due(pw);
	while (!STAILQ_EMPTY(&pw->taken) && pw->work + weight < PUSH_PASS_WORK)
		weight += deliver_next(w, pw);
	if (weight > 0)
		lighten(w->server->push, &pw->box, weight);
	if (!STAILQ_EMPTY(&pw->taken) || !LIST_EMPTY(&pw->due))
		push_deliver_soon(w);
}

void
push_deliver_soon(struct worker *w)
{
	push_wake(w->server->push, w->id);
}

void
push_worker_runs(struct worker *w, bool runs)
{
	struct mailbox *box = &push_worker_of(w)->box;

	lock_take(&box->lock);
	box->worker = runs ? w : NULL;
	lock_release(&box->lock);
	if (load_relaxed(&box->has_news))
		push_deliver_soon(w);
}

void
push_woken(struct worker *w)
{
	struct push_worker *pw = push_worker_of(w);
	struct push_waiter *waiter;

	lock_take(&pw->box.lock);
	pw->box.woken = false;
	lock_release(&pw->box.lock);
	pw->work = 0;
	push_deliver(w);
	push_reap(w);
	while (!push_is_congested(w) && (waiter = LIST_FIRST(&pw->waiters)) != NULL) {
		push_cancel_wait(waiter);
		waiter->resume(waiter);
	}
	if (pw->work >= PUSH_PASS_WORK)
		push_deliver_soon(w);
}

/* ---------------------------------------------------------------- waiting publishers */

bool
push_is_congested(const struct worker *w)
{
	return load_relaxed(&w->server->push->congested) > 0 ||
	    push_worker_of(w)->work >= PUSH_PASS_WORK;
}

void
push_wait(struct worker *w, struct push_waiter *waiter)
{
	ASSERT(!waiter->waits);
	waiter->waits = true;
	LIST_INSERT_HEAD(&push_worker_of(w)->waiters, waiter, entry);
	if (push_worker_of(w)->work >= PUSH_PASS_WORK)
		push_deliver_soon(w);
}

void
push_cancel_wait(struct push_waiter *waiter)
{
	if (waiter->waits)
		LIST_REMOVE(waiter, entry);
	waiter->waits = false;
}
