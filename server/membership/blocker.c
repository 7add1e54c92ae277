/* server/membership/blocker.c: see blocker.h. */
#include "server/membership/blocker.h"

#include <stdio.h>
#include <stdlib.h>

#include "base/lock.h"
#include "base/log.h"
#include "cluster/changes.h"
#include "server/core/server.h"
#include "server/core/worker.h"
#include "server/membership/impl.h"

/* New transactions wait so long after a refusal, or a client that repeats its script would always
 * have one running. They then get at least OPEN_MS, and the sum is below their own deadline. */
#define HOLD_MS 1500u
#define OPEN_MS 500u

#define SHOWN_MS 3000u

static struct lock blocker_lock = LOCK_INITIALIZER(BLOCKER);

static void
show(struct blocker *b, const char *what, const char *name, uint64_t until)
{
	lock_take(&blocker_lock);
	(void)snprintf(b->text, sizeof(b->text), "%s %s", what, name);
	b->shown_until = until;
	lock_release(&blocker_lock);
}

void
blocker_note(struct membership_thread *t, const struct topology *next, const char *name)
{
	struct blocker *b = &t->blocker;
	uint64_t *held_until = &t->cluster->transactions_held_until;

	ASSERT(membership_thread_is_own(t));
	b->refused_at = monotonic_ms();
	if (b->refused_at >= *held_until + OPEN_MS)
		store_relaxed(held_until, b->refused_at + HOLD_MS);
	if (b->epoch != topology_epoch(next)) {
		b->epoch = topology_epoch(next);
		b->since = b->refused_at;
		log_notice("a topology change waits for %s, which has written", name);
	}
	b->fails_back = changes_fail_back(t->cluster->topology, next);
	(void)snprintf(b->name, sizeof(b->name), "%s", name);
	show(b, "waits for", name, UINT64_MAX);
}

/* Any other topology of the next epoch ends an operator's request. */
static void
withdraw(struct membership_thread *t)
{
	const struct topology *present = t->cluster->topology;
	struct topology *same = NULL;
	enum map_job_state state;
	char request[32], *goal;
	const uint64_t job = job_board_read(&t->cluster->job, &state, &goal);

	free(goal);
	if (state == MAP_JOB_RUNS) {
		(void)snprintf(request, sizeof(request), "cancel %llu", (unsigned long long)job);
		votes_ask_for_job(t, slice_of_string(request));
	} else if (topology_renew(&same, present, topology_epoch(present) + 1) == TOPOLOGY_OK) {
		votes_wish(t, same);
	}
	topology_free(&same);
}

static bool
is_any_running(const struct server *server)
{
	for (uint32_t i = 0; i < server->worker_count; i++)
		if (load_relaxed(&server->workers[i]->unfinished) > 0)
			return true;
	return false;
}

void
blocker_tick(struct membership_thread *t)
{
	struct blocker *b = &t->blocker;
	const uint64_t now = monotonic_ms();

	if (b->epoch == 0)
		return;
	if (b->epoch <= topology_epoch(t->cluster->topology) ||
	    now - b->refused_at >= BLOCKER_WAIT_MS) {
		store_relaxed(&t->cluster->transactions_held_until, UINT64_C(0));
		show(b, "", "", 0);
		b->epoch = 0;
	} else if (now - b->since >= BLOCKER_WAIT_MS && !b->fails_back &&
	    is_any_running(t->cluster->server)) {
		log_warn(
		    "gave up a topology change after waiting %u s for %s. Repeat the change when that has ended, or stop a script with SCRIPT KILL FORCE",
		    BLOCKER_WAIT_MS / 1000, b->name);
		show(b, "was given up because of", b->name, now + SHOWN_MS);
		b->epoch = 0;
		if (load_relaxed(&t->leave.begun) == 0)
			withdraw(t);
	}
}

bool
blocker_delays(const struct membership_thread *t)
{
	return t->blocker.epoch != 0 && monotonic_ms() - t->blocker.since < BLOCKER_WAIT_MS;
}

size_t
blocker_write_figures(const struct cluster *cl, char *text, size_t size)
{
	int len = 0;

	if (cl->thread == NULL)
		return 0;
	lock_take(&blocker_lock);
	if (monotonic_ms() < cl->thread->blocker.shown_until)
		len = snprintf(text, size, "change_blocked %s\n", cl->thread->blocker.text);
	lock_release(&blocker_lock);
	return (size_t)len;
}
