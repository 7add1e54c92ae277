/* server/stats/stats_losses.c: `stats losses`: lost items by reason, journals that are set aside,
 * and whether the RDB file is stale. */
#include <limits.h>
#include <stdio.h>

#include "base/losses.h"
#include "server/core/stale_rdb.h"
#include "server/core/worker.h"
#include "server/journal/aside.h"
#include "server/stats/impl.h"

static void
tell_reason(struct stats_sink *sink, enum loss_reason reason)
{
	const struct stats_label *label =
	    &(struct stats_label){"reason", slice_of_string(loss_name(reason))};
	const struct loss loss = losses_read(reason);

	STAT(lost_items, COUNTER, "items", loss.items,
	    "items dropped other than by eviction, expiry or a client's command");
	STAT(uncounted, COUNTER, "events", loss.uncounted, "losses of an unknown number of items");
	STAT(last_timestamp, GAUGE, "seconds", loss.last,
	    "Unix time of the last loss; 0 if there was none");
}

static void
tell_aside(
    struct stats_sink *sink, const char *parent, unsigned index, const struct journal_aside *log)
{
	char number[NUMBER_U64_MAX_LEN], path[PATH_MAX];
	const struct stats_label journal = stats_label_number("journal", index, number),
				 *label = &journal;

	(void)snprintf(path, sizeof(path), "%s/" JOURNAL_ASIDE_NAME, parent, log->number);
	STAT_TEXT(aside_path, TEXT, "", slice_of_string(path),
	    "directory of a journal that is set aside");
	STAT(aside_timestamp, GAUGE, "seconds", log->time,
	    "Unix time at which the journal was set aside");
	STAT(aside_items, GAUGE, "items", log->items, "items in the journal that is set aside");
	STAT(aside_lost, GAUGE, "items", log->lost,
	    "items of that journal that this node counted as lost");
	STAT(aside_bytes, GAUGE, "bytes", log->bytes, "size of the journal that is set aside");
}

static void
tell_restores(struct stats_sink *sink, struct journal *journal)
{
	const struct journal_restores restores = journal_restores(journal);
	const struct stats_label *label = NULL;
	char path[PATH_MAX];

	STAT(restore_asides, GAUGE, "directories", restores.count,
	    "directories in --data-dir with files that a restore has set aside");
	if (restores.count == 0)
		return;
	(void)snprintf(path, sizeof(path), "%s/%s", journal_aside_parent(journal), restores.latest);
	STAT_TEXT(restore_aside_path, TEXT, "", slice_of_string(path),
	    "latest directory with files that a restore has set aside");
}

static void
tell_stale_rdb(struct stats_sink *sink, const char *path)
{
	const struct stats_label *label = NULL;
	uint64_t written;

	if (!stale_rdb_exists(path, &written))
		return;
	STAT_TEXT(stale_rdb_path, TEXT, "", slice_of_string(path),
	    "RDB file of Redis that this server never updates");
	STAT(stale_rdb_timestamp, GAUGE, "seconds", written,
	    "Unix time at which the stale RDB file was last written");
}

static void
tell_dumps(struct stats_sink *sink, const struct dump_stats *dumps)
{
	const struct stats_label *label = NULL;

	if (!load_relaxed(&dumps->is_on))
		return;
	STAT(rdb_saves, COUNTER, "files", load_relaxed(&dumps->saves), "saves of dump.rdb");
	STAT(rdb_failures, COUNTER, "events", load_relaxed(&dumps->failures),
	    "saves of dump.rdb that failed");
	STAT(rdb_failing, GAUGE, "", load_relaxed(&dumps->has_failed),
	    "1 if the last save of dump.rdb failed, so that the file is stale");
	STAT(rdb_timestamp, GAUGE, "seconds", load_relaxed(&dumps->saved_at),
	    "Unix time of the last save of dump.rdb, or of the start");
	STAT(rdb_bytes, GAUGE, "bytes", load_relaxed(&dumps->bytes),
	    "size of dump.rdb at the last save; 0 if there was none");
}

void
stats_losses(struct conn *c, struct stats_sink *sink)
{
	struct journal *journal = c->worker->server->journal;
	struct journal_aside logs[JOURNAL_ASIDES];
	const unsigned count = journal_asides(journal, logs);
	const struct stats_label *label = NULL;

	for (enum loss_reason reason = 0; reason < LOSS_REASONS; reason++)
		tell_reason(sink, reason);
	STAT(aside_journals, GAUGE, "journals", count, "journals that are set aside in --data-dir");
	for (unsigned i = 0; i < count; i++)
		tell_aside(sink, journal_aside_parent(journal), i, &logs[i]);
	tell_restores(sink, journal);
	tell_stale_rdb(sink, c->worker->server->stale_rdb);
	tell_dumps(sink, &c->worker->server->dump_stats);
}
