/* t/membership/whole_journal.c: the journal of a simulated node (whole.h), on a simulated disk. The
 * steps of its three threads run between the worker's turns, and a sync takes a few milliseconds. */
#include <sys/param.h>

#include "server/journal/impl.h"
#include "t/membership/whole.h"

/* Small, so that a round has several segments and snapshots. */
#define BUFFER_SIZE  (1u << 20)
#define SEGMENT_SIZE (256u << 10)

#define SYNC_MS_MAX 6u
#define STEPS_MAX   10000u

static void
set_clocks(struct whole_node *n)
{
	n->disk.now_us = (n->boot + world->now) / 1000;
	n->disk.wall_step += (int64_t)time(NULL) - n->disk.calls.wall(&n->disk.calls);
}

bool
whole_journal_open(struct whole_node *n)
{
	const struct journal_options options = {.directory = n->name,
	    .sync = n->m.settings.sync,
	    .clustered = true,
	    .durable = n->m.settings.durable,
	    .ends_durable = n->all->options.turns_off,
	    .buffer_size = BUFFER_SIZE,
	    .segment_size = SEGMENT_SIZE,
	    .disk = &n->disk.calls};
	char error[JOURNAL_ERROR_MAX];

	if (!n->all->options.journal)
		return false;
	set_clocks(n);
	sim_disk_allow_marker(&n->disk);
	if ((n->m.server.journal = journal_open(&options, error)) == NULL)
		panic("cannot open the journal: %s", error);
	n->journal_due = 0;
	return journal_exists(n->m.server.journal);
}

void
whole_journal_close(struct whole_node *n, bool cleanly)
{
	if (n->m.server.journal == NULL)
		return;
	set_clocks(n);
	n->disk.dead = !cleanly;
	journal_close(&n->m.server.journal);
	sim_disk_restart(&n->disk, false);
}

static bool
is_rung(const struct journal *j)
{
	return j->writer_bell.word == BELL_RUNG || j->syncer_bell.word == BELL_RUNG ||
	    j->saver_bell.word == BELL_RUNG;
}

uint64_t
whole_journal_due(const struct whole_node *n)
{
	const struct journal *j = n->m.server.journal;

	if (j == NULL)
		return NEVER;
	return is_rung(j) ? n->disk_busy : MAX(n->journal_due, n->disk_busy);
}

/* The syncer goes first, so what the writer writes stays unsynced until the next run. */
void
whole_journal_run(struct whole_node *n)
{
	struct journal *j = n->m.server.journal;
	unsigned steps = 0;

	world->current = n;
	set_clocks(n);
	j->writer_bell = j->syncer_bell = j->saver_bell = (struct bell){BELL_SILENT};
	j->writer_asleep = false;
	while (syncer_step(j))
		ASSERT(steps++ < STEPS_MAX);
	while (writer_step(j) || saver_step(j))
		ASSERT(steps++ < STEPS_MAX);
	n->journal_due =
	    world->now + 1000 * MIN(writer_rest(j), MIN(syncer_rest(j), saver_rest(j)));
	n->disk_busy = world->now + random_below(&world->r, SYNC_MS_MAX) * MILLISECOND;
}
