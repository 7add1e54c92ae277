/* ringctl/backup/journal_source.h: the items of journals, in the form that a backup has.
 *
 * A journal is a log of changes, so the server's own code replays it into a store in this process.
 * One thread calls all functions. Any failure ends the program. */
#ifndef RINGCTL_BACKUP_JOURNAL_SOURCE_H
#define RINGCTL_BACKUP_JOURNAL_SOURCE_H

#include "cluster/logfile.h"
#include "ringctl/ringctl.h"

struct journal_source {
	uint64_t created; /* the Unix time of the state */
	uint64_t items;   /* an estimate */
	bool damaged;

	struct journal_states *states;
	uint64_t on_flash; /* items that are left out, with their replicas */
};

/* Whether the arguments of `restore` must be journals: with --until, or if there are several. */
bool journal_source_is_wanted(const struct options *o, const struct arguments *a);

/* Loads the directories in A, as they were at --until. It dies if they do not have that state
 * exactly, except with --salvage. One directory without --until or --replace yields all that its
 * journal has. */
void journal_source_init(
    struct journal_source *source, const struct options *o, const struct arguments *a);
void journal_source_fini(struct journal_source *source);

/* Visits each item once, except the server's hidden ones. One item can have the type
 * LOGFILE_FUNCTIONS. ITEM is valid during the call. The function may be called repeatedly. */
typedef void journal_source_visitor(void *context, const struct logfile_record *item);
void journal_source_each(
    const struct journal_source *source, journal_source_visitor *visit, void *context);

/* Adds the covered times and the flushes to the RESULT of a command. */
void journal_source_report(const struct journal_source *source, json_t *result);

/* Prints them, if RESULT has any. */
void journal_source_print(json_t *result);

#endif
