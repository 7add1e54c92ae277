/* ringctl/backup/journal_source.h: the items of a journal, in the form that a backup has.
 *
 * A journal is a log of changes, so the server's own code replays it into a store in this process.
 * One thread calls all functions. Any failure ends the program. */
#ifndef RINGCTL_BACKUP_JOURNAL_SOURCE_H
#define RINGCTL_BACKUP_JOURNAL_SOURCE_H

#include "cluster/logfile.h"

struct store;

struct journal_source {
	uint64_t created; /* Unix time of the journal's end */
	uint64_t items;   /* an estimate */
	bool damaged;

	struct store *store;
	int64_t epoch_ms; /* the Unix time at which the store's clock was 0 */
};

void journal_source_init(struct journal_source *source, const char *directory);
void journal_source_fini(struct journal_source *source);

/* Visits each item once, except the server's hidden ones. ITEM is valid during the call. */
typedef void journal_source_visitor(void *context, const struct logfile_record *item);
void journal_source_each(
    const struct journal_source *source, journal_source_visitor *visit, void *context);

#endif
