/* server/membership/epochs/blocker.c: see blocker.h. */
#include "server/membership/epochs/blocker.h"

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

/* After giving up, the node releases nothing for so long: the request may have been repeated already. */
#define SHOWN_MS 1500u

/* The voters pause for at most eight leases between attempts. */
#define FORGOTTEN_MS 8000u

static struct lock blocker_lock = LOCK_INITIALIZER(BLOCKER);

static void
show(struct blocker *b, const char *what, const char *name, uint64_t until)
{
	lock_take(&blocker_lock);
	(void)snprintf(b->text, sizeof(b->text), "%s %s", what, name);
	b->shown_until = until;
	lock_release(&blocker_lock);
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

void
blocker_end(struct membership_thread *t)
{
	if (t->blocker.since == 0)
		return;
	t->blocker.since = 0;
	store_relaxed(&t->cluster->transactions_held_until, UINT64_C(0));
	show(&t->blocker, "", "", 0);
}

static void
give_up(struct membership_thread *t, const char *name)
{
	log_warn(
	    "gave up a topology change after waiting %u s for %s. Repeat the change when that has ended, or stop a script with SCRIPT KILL FORCE",
	    BLOCKER_WAIT_MS / 1000, name);
	blocker_end(t);
	show(&t->blocker, "was given up because of", name, monotonic_ms() + SHOWN_MS);
	if (load_relaxed(&t->leave.begun) == 0)
		withdraw(t);
}

void
blocker_note(struct membership_thread *t, const struct topology *next, const char *name)
{
	struct blocker *b = &t->blocker;
	uint64_t *held_until = &t->cluster->transactions_held_until;
	const uint64_t now = monotonic_ms();

	ASSERT(membership_thread_is_own(t));
	b->refused_at = now;
	if (b->since == 0) {
		b->since = now;
		log_notice("a topology change waits for %s, which has written", name);
	}
	if (now - b->since >= BLOCKER_WAIT_MS && !changes_fail_back(t->cluster->topology, next)) {
		give_up(t, name);
		return;
	}
	/* A switch would wait for the transactions that are held here. */
	if (now >= *held_until + OPEN_MS && !topology_is_switch(t->cluster->topology, next))
		store_relaxed(held_until, now + HOLD_MS);
	show(b, "waits for", name, UINT64_MAX);
}

bool
blocker_is_fresh(const struct membership_thread *t)
{
	const struct blocker *b = &t->blocker;
	const uint64_t now = monotonic_ms();

	return b->since != 0 ? now - b->refused_at < TXN_DRAIN_MS : now < b->shown_until;
}

void
blocker_tick(struct membership_thread *t)
{
	if (t->blocker.since != 0 && monotonic_ms() - t->blocker.refused_at >= FORGOTTEN_MS)
		blocker_end(t);
}

bool
blocker_delays(const struct membership_thread *t)
{
	return t->blocker.since != 0 && monotonic_ms() - t->blocker.since < BLOCKER_WAIT_MS;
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
