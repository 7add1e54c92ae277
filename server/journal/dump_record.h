/* server/journal/dump_record.h: remembers the content of dump.rdb, to notice a file that replaces it.
 *
 * The record lies beside the journal. It has the digest of the present dump, and during a save also
 * that of the next one, so both are known after a crash. server/main/redis_data/README.md has the
 * rules. The functions block, so no worker may call them. An int result is 0 or an errno. */
#ifndef SERVER_JOURNAL_DUMP_RECORD_H
#define SERVER_JOURNAL_DUMP_RECORD_H

#include <stdbool.h>
#include <stdint.h>

#define DUMP_RECORD_NAME "dump-record"

struct dump_record;

/* ---------------------------------------------------------------- the main thread */

enum dump_change {
	DUMP_ABSENT,     /* there is no file, and none is expected */
	DUMP_DELETED,    /* the recorded file is gone */
	DUMP_UNREADABLE, /* its content is unknown */
	DUMP_UNRECORDED, /* there is no record yet, as after an upgrade */
	DUMP_SAME,
	DUMP_REWRITTEN, /* like DUMP_SAME, but someone has put the file there again */
	DUMP_DOUBTFUL,  /* it differs, but the journal may be what the operator wants */
	DUMP_REPLACED,  /* it differs, and has come after the server's end */
};

struct dump_finding {
	enum dump_change change;
	const char *reason; /* a clause, for DUMP_UNREADABLE and DUMP_DOUBTFUL */
	uint64_t written;   /* Unix time of the file */

	bool is_new; /* for DUMP_UNREADABLE: it has come after the server's end */

	/* For DUMP_SAME and DUMP_REWRITTEN. */
	bool is_own; /* this server has saved the file */
	bool
	    is_ahead; /* a run without a journal has saved or chosen it, and no journal has run since */
	bool is_chosen; /* that run has begun with the operator's file */
};

/* DIRECTORY is the server's own, and need not exist. PATH is the dump's. Touches no file.
 * Returns NULL if memory is out. */
struct dump_record *dump_record_new(const char *directory, const char *path, bool has_journal);

/* Calls dump_record_stop if necessary. *R may be NULL. */
void dump_record_free(struct dump_record **r);

/* Compares the dump with the record, and changes no file. Call it before journal_open. */
struct dump_finding dump_record_examine(struct dump_record *r);

/* Notes that the examined file may have keys that the journal has lost, so that a save keeps it. */
void dump_record_disown(struct dump_record *r);

/* Notes that the examined file was loaded in place of the recorded one. */
void dump_record_choose(struct dump_record *r);

/* Records that the server runs beside the examined file. Call it after all loads, and before the first
 * write of a client. */
int dump_record_start(struct dump_record *r);

/* Records the file that lies there at the stop. Call it after the last save. */
void dump_record_stop(struct dump_record *r);

/* ---------------------------------------------------------------- the thread that saves
 *
 * A save calls the three in this order, and renames its temporary file between the last two. */

/* Whether a file lies at the dump's path that this server has not saved: Redis' original, or one from
 * an operator. It reads the file only if that has changed since the last look. */
bool dump_record_is_foreign(struct dump_record *r);

/* Reads the finished temporary file FD, and enters its digest on the disk. After an error, the file
 * must not be renamed. EBUSY: the server has not finished its start, so the dump may be the only full copy. */
int dump_record_prepare(struct dump_record *r, int fd);

/* Makes the prepared digest the present one. Call it after the rename and the sync of the directory;
 * if the rename fails, call nothing. */
void dump_record_commit(struct dump_record *r);

#endif
