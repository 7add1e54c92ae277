/* server/grant/worker.c: what a worker does for its sessions in each turn. */
#include <stdlib.h>
#include <unistd.h>

#include "base/assert.h"
#include "server/grant/impl.h"

#define OLDEST_AT_ONCE 256u /* copies that are freed or invalidated in one turn without a write */

void
grant_init(struct cluster *cl)
{
	lock_init(&cl->grant.lock, LOCK_HOLDERS);
}

/* The alarm only has to cause a turn. */
static void
on_alarm(struct alarm *alarm UNUSED)
{
}

struct grant_worker *
grant_worker_of(struct worker *w)
{
	struct grant_worker *gw = w->cluster->grant;

	if (gw != NULL || (gw = calloc(1, sizeof(*gw))) == NULL)
		return gw;
	gw->worker = w;
	gw->alarm.ring = on_alarm;
	return w->cluster->grant = gw;
}

static void
follow_all(struct grant_worker *gw)
{
	struct grant_session *s;

	gw->barrier = load_relaxed(&grant_node_of(gw->worker)->barriers);
	gw->users = (uintptr_t)gw->worker->users;
	LIST_FOREACH(s, &gw->sessions, of_worker) {
		grant_session_follow(s);
		grant_session_flush(s);
		grant_session_attend(s);
	}
}

/* Returns when S needs the next turn. UINT64_MAX if it needs none: then it may have been freed. */
static uint64_t
advance(struct grant_session *s, uint64_t now, unsigned *budget)
{
	uint64_t next = granted_settle(s, now, budget) ? now : UINT64_MAX;

	grant_session_flush(s);
	if (read_grant_is_settled(&s->grant, s->reset, now))
		grant_barrier_note_reset(s);
	else if (s->reset.deadline < next)
		next = s->reset.deadline;
	if (s->sent.first != NULL && s->sent.first->wait.deadline < next)
		next = s->sent.first->wait.deadline;
	if (next != UINT64_MAX)
		return next;
	LIST_REMOVE(s, of_busy);
	s->is_busy = false;
	if (s->link == NULL && TAILQ_EMPTY(&s->live))
		grant_session_free(&s);
	return next;
}

/* Returns the nanoseconds until the next call is due, or UINT64_MAX. */
static uint64_t
advance_all(struct grant_worker *gw, uint64_t now)
{
	uint64_t wait = granted_send_recalls(gw, now) ? 0 : UINT64_MAX;
	struct grant_session *s = LIST_FIRST(&gw->busy), *after;
	unsigned budget = OLDEST_AT_ONCE;

	for (; s != NULL; s = after) {
		uint64_t next;

		after = LIST_NEXT(s, of_busy);
		if ((next = advance(s, now, &budget)) <= now)
			wait = 0;
		else if (next != UINT64_MAX && next - now < wait)
			wait = next - now;
	}
	return wait;
}

void
grant_turn_end(struct worker *w)
{
	struct grant_worker *gw = w->cluster->grant;
	uint64_t wait;

	ASSERT(worker_is_own(w));
	if (gw->barrier != load_relaxed(&grant_node_of(w)->barriers) ||
	    gw->users != (uintptr_t)w->users)
		follow_all(gw);
	if (LIST_EMPTY(&gw->busy) && gw->recalled == NULL && load_relaxed(&gw->inbox) == NULL)
		return;
	if ((wait = advance_all(gw, answer_clock())) == 0)
		worker_wake(w);
	else if (wait != UINT64_MAX)
		alarm_set(w, &gw->alarm, worker_clock_ms(w) + wait / NS_PER_MS + 1);
}

void
grant_tick(struct worker *w)
{
	struct grant_worker *gw = w->cluster->grant;

	if (gw == NULL)
		return;
	follow_all(gw);
	meters_expire(gw, false);
}

/* Other workers may still write, so the holds stay until their leases are over. */
void
grant_worker_fini(struct worker *w)
{
	struct grant_worker *gw = w->cluster->grant;

	if (gw == NULL)
		return;
	for (uint64_t now = answer_clock(); !LIST_EMPTY(&gw->sessions);) {
		ASSERT(LIST_FIRST(&gw->sessions)->link == NULL);
		if (advance_all(gw, now) > 0 && !LIST_EMPTY(&gw->sessions) && usleep(1000) == 0)
			now += NS_PER_MS;
	}
	meters_expire(gw, true);
	alarm_cancel(w, &gw->alarm);
	free(gw);
	w->cluster->grant = NULL;
}
