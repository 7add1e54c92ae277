/* server/core/commit.c: see commit.h.
 *
 * No wake-up is lost. A worker sets WAITS and then reads the synced position; the journal
 * moves the position and then clears WAITS. Both change WAITS by an acquire-release exchange, so
 * the later of the two sees what the other has done.
 */
#include "server/core/commit.h"

#include "base/assert.h"
#include "server/core/worker.h"
#include "server/settings/settings.h"

bool
commit_is_on(const struct server *server)
{
	return server->journal != NULL &&
	    (server->settings->sync == JOURNAL_SYNC_ALWAYS || server->settings->durable);
}

uint64_t
commit_position(struct worker *w)
{
	return w->commit.journal != NULL ? commit_demand(w) : 0;
}

uint64_t
commit_demand(struct worker *w)
{
	struct commit_worker *cw = &w->commit;
	uint64_t position;

	ASSERT(worker_is_own(w));
	position = journal_position_with_flushes(w->server->journal, &cw->flushes);
	if (position > cw->needed) {
		cw->needed = position;
		cw->due = true;
		w->wait_us = 0; /* so that worker_turn_end looks at DUE */
	}
	return position;
}

bool
commit_is_synced(const struct worker *w, uint64_t position)
{
	return position <= w->commit.seen || position <= journal_synced(w->server->journal);
}

/* Has W woken as soon as the synced position is past the one that it has seen. */
static void
await_sync(struct worker *w)
{
	struct commit_worker *cw = &w->commit;

	(void)__atomic_exchange_n(&cw->waits, true, __ATOMIC_ACQ_REL);
	if (journal_synced(w->server->journal) > cw->seen)
		worker_wake(w);
}

void
commit_turn_end(struct worker *w)
{
	struct commit_worker *cw = &w->commit;

	ASSERT(worker_is_own(w) && cw->due);
	cw->due = false;
	if (w->cluster == NULL)
		w->wait_us = WORKER_WAITS;
	if (!commit_is_synced(w, cw->needed))
		journal_hurry(w->server->journal);
	await_sync(w);
}

static bool
depends_on_disk(const struct worker *w)
{
	return commit_is_pending(&w->commit) || w->commit.behind_since != 0 ||
	    (w->cluster == NULL && !TAILQ_EMPTY(&w->awaits.delayed) && commit_is_on(w->server));
}

void
commit_check(struct worker *w)
{
	struct commit_worker *cw = &w->commit;

	ASSERT(worker_is_own(w));
	if (!depends_on_disk(w))
		return;
	cw->seen = journal_synced(w->server->journal);
	for (struct commit_watch *watch = LIST_FIRST(&cw->watches), *next; watch != NULL;
	     watch = next) {
		next = LIST_NEXT(watch, entry);
		watch->check(watch);
	}
	if (w->cluster != NULL)
		w->server->cluster_hooks->synced(w);
	else
		w->server->front->synced(w);
	if (depends_on_disk(w))
		await_sync(w);
}

static void
wake_workers(void *context)
{
	const struct server *server = context;

	for (uint32_t i = 0; i < server->worker_count; i++) {
		struct worker *w = server->workers[i];

		if (__atomic_exchange_n(&w->commit.waits, false, __ATOMIC_ACQ_REL))
			worker_wake(w);
	}
}

void
commit_start(struct server *server)
{
	if (server->journal != NULL)
		journal_listen(server->journal, wake_workers, server);
}

void
commit_stop(struct server *server)
{
	if (server->journal != NULL)
		journal_listen(server->journal, NULL, NULL);
}
