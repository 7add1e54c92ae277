/* server/stats/stats_journal.c: `stats journal`, which exists only with --data-dir. */
#include <string.h>

#include "server/core/worker.h"
#include "server/journal/journal.h"
#include "server/stats/impl.h"

void
stats_journal(struct conn *c, struct stats_sink *sink)
{
	struct journal *journal = c->worker->server->journal;
	const struct journal_loaded *loaded = journal_loaded(journal);
	const struct commit_stats *commits = &c->worker->server->commits;
	const struct stats_label *label = NULL;
	struct journal_stats s;

	journal_stats(journal, &s);
#include "server/stats/tbl/stats_journal.h"
}

void
stats_journal_state(struct journal *journal, struct stats_sink *sink)
{
	const struct stats_label *label = NULL;
	struct journal_stats s;

	if (journal == NULL)
		return;
	journal_stats(journal, &s);
	STAT_TEXT(journal_state, TEXT, "", slice_of_string(journal_state_name(s.state)),
	    "state of the journal: ok, behind, full or failed");
}
