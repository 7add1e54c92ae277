/* server/core/alarm.c: see alarm.h. The alarms form a pairing heap (Fredman, Sedgewick, Sleator and
 * Tarjan, 1986), which needs no memory of its own, so setting an alarm cannot fail. */
#include "server/core/alarm.h"

#include "base/monotonic.h"
#include "server/core/worker.h"

/* io_uring keeps a timer that an earlier one has replaced, so timers are short. */
#define ARMED_MS_MAX 999u

static void
put(struct alarm **place, struct alarm *alarm)
{
	*place = alarm;
	if (alarm != NULL)
		alarm->place = place;
}

static struct alarm *
meld(struct alarm *a, struct alarm *b)
{
	struct alarm *root, *child;

	if (a == NULL || b == NULL)
		return a != NULL ? a : b;
	root = a->at <= b->at ? a : b;
	child = root == a ? b : a;
	put(&child->next, root->child);
	put(&root->child, child);
	return root;
}

static struct alarm *
meld_siblings(struct alarm *first)
{
	struct alarm *pairs = NULL, *root = NULL, *rest;

	for (; first != NULL; first = rest) {
		rest = first->next != NULL ? first->next->next : NULL;
		first = meld(first, first->next);
		first->next = pairs;
		pairs = first;
	}
	for (; pairs != NULL; pairs = rest) {
		rest = pairs->next;
		pairs->next = NULL;
		root = meld(root, pairs);
	}
	return root;
}

/* Tests play workers that have no eventfd, and call alarms_ring in each turn. */
static void
arm(struct worker *w)
{
	struct worker_alarms *all = &w->alarms;
	uint64_t ms, now_us;

	if (all->first == NULL || w->wake_fd < 0)
		return;
	ms = all->first->at > worker_clock_ms(w) ? all->first->at - w->now_ms : 0;
	ms = ms < ARMED_MS_MAX ? ms : ARMED_MS_MAX;
	now_us = monotonic_us();
	if (all->armed_us > now_us && all->armed_us <= now_us + (ms + 1) * 1000)
		return;
	if (w->driver->alarm(w, (uint32_t)ms))
		all->armed_us = now_us + ms * 1000;
	else
		worker_wake(w);
}

void
alarm_cancel(struct worker *w, struct alarm *alarm)
{
	if (alarm->place == NULL)
		return;
	put(alarm->place, alarm->next);
	put(&w->alarms.first, meld(w->alarms.first, meld_siblings(alarm->child)));
	*alarm = (struct alarm){.ring = alarm->ring};
}

void
alarm_set(struct worker *w, struct alarm *alarm, uint64_t at)
{
	alarm_cancel(w, alarm);
	alarm->at = at;
	put(&w->alarms.first, meld(w->alarms.first, alarm));
	if (w->alarms.first == alarm)
		arm(w);
}

void
alarms_ring(struct worker *w)
{
	struct alarm *alarm;

	while ((alarm = w->alarms.first) != NULL && alarm->at <= worker_clock_ms(w)) {
		alarm_cancel(w, alarm);
		alarm->ring(alarm);
	}
	arm(w);
}
