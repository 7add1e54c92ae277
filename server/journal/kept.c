/* server/journal/kept.c: see kept.h. */
#include "server/journal/kept.h"

#include "server/journal/impl.h"

bool
journal_keeps_values(const struct journal *j)
{
	return j != NULL && j->options.scope == JOURNAL_ALL;
}

/* Whether only a snapshot can bring some items back into the log. */
static bool
lacks_items(const struct journal *j) REQUIRES(j->lock)
{
	return j->broken || j->filling_holes || load_relaxed(&j->has_holes) ||
	    load_relaxed(&j->dropped_segments) != j->drops_repaired;
}

/* The saver skips a value that has been overwritten, so later values count too. */
static bool
owes_values(const struct journal *j) REQUIRES(j->lock)
{
	return !STAILQ_EMPTY(&j->deferred) || j->synced.firm < j->deferred_end ||
	    j->stage == SNAPSHOT_WRITTEN;
}

bool
journal_has_kept(struct journal *j, uint64_t position)
{
	bool has_kept = journal_synced(j) >= position, needs_snapshot;

	if (!has_kept || journal_is_strict(j))
		return has_kept;
	lock_take(&j->lock);
	has_kept = j->synced.firm >= position && !lacks_items(j) && !owes_values(j);
	needs_snapshot = lacks_items(j) && j->stage == SNAPSHOT_NONE && !j->no_space;
	lock_release(&j->lock);
	if (needs_snapshot)
		journal_snapshot(j);
	else if (!has_kept)
		journal_hurry(j);
	return has_kept;
}

bool
journal_is_saving(const struct journal *j)
{
	return j != NULL && journal_state(j) <= JOURNAL_BEHIND &&
	    journal_now(j) < load_relaxed(&j->saving_until);
}

bool
journal_is_copying(const struct journal *j)
{
	return j != NULL && journal_now(j) < load_relaxed(&j->copying_until);
}

/* With --journal=keys, only a snapshot has values. */
bool
journal_has_values(struct journal *j, uint64_t position)
{
	struct journal_stats stats;

	journal_hurry(j);
	if (journal_keeps_values(j))
		return journal_has_kept(j, position);
	journal_stats(j, &stats);
	return !stats.snapshot_wanted && !stats.snapshot_running;
}
