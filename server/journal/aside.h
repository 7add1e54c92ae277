/* server/journal/aside.h: keeps a log whose items are dropped, and reads it for `ringctl restore`.
 *
 * A log is set aside as hard links in a subdirectory, with the place at which it ended before the
 * drop. That copies nothing, and takes space only once the live log has deleted the segments. The
 * latest such log stays, and the most valuable earlier one. Both give way to the live log.
 *
 * Any thread may call the functions that take a journal, which may be NULL. None waits for the disk. */
#ifndef SERVER_JOURNAL_ASIDE_H
#define SERVER_JOURNAL_ASIDE_H

#include "server/journal/journal.h"

#define JOURNAL_ASIDE_NAME "set-aside-%u"
#define JOURNAL_ASIDES     2u

/* The time in UTC and a random number follow. */
#define JOURNAL_RESTORE_PREFIX "set-aside-restore-"
#define JOURNAL_RESTORE_SIZE   48u

struct journal_aside {
	uint32_t number;
	uint64_t end;   /* a place in the log */
	uint64_t time;  /* Unix time */
	uint64_t items; /* that the log had */
	uint64_t lost;  /* items that were counted as lost after it was set aside */
	uint64_t bytes;
};

/* Sets the log aside as it is written now. Call it before dropping items, without a lock of the
 * store. Calls that are only seconds apart belong to one drop, and the first one counts. */
void journal_set_aside(struct journal *j);

/* So many ITEMS of the last drop have turned out to be lost. */
void journal_aside_note_lost(struct journal *j, uint64_t items);

/* Returns how many logs are set aside, and describes them in LIST, the oldest first. */
unsigned journal_asides(struct journal *j, struct journal_aside list[JOURNAL_ASIDES]);

/* The subdirectories with files that a restore has set aside (mixture.h). The server never deletes
 * them, and notices within a second that an operator has. */
struct journal_restores {
	unsigned count;
	char latest[JOURNAL_RESTORE_SIZE]; /* its name */
};
struct journal_restores journal_restores(struct journal *j);

/* Returns the absolute path of the directory that has both kinds. Only if there are any. */
const char *journal_aside_parent(const struct journal *j);

struct journal_salvage {
	struct store *store; /* the caller frees it */
	uint32_t wall;       /* Unix time of the log's end */
	bool damaged;
	bool is_in_use;    /* by a server, so the load has failed */
	uint64_t refused;  /* items for which the store had no room */
	uint64_t on_flash; /* items that are left out, because the log has only their stubs */
};

/* Loads the log in DIRECTORY into a new store, and changes no file. Items from before a damaged part
 * are loaded too, although they may be stale. The calling thread has called store_thread_join.
 * False, with a message in ERROR, if there is no log, a server uses it, or memory is out. */
bool journal_salvage(
    struct journal_salvage *out, const char *directory, char error[JOURNAL_ERROR_MAX]);

/* The same from DISK, which only reads. PROGRESS may be NULL. */
bool journal_salvage_from(struct journal_salvage *out, struct journal_disk *disk,
    const char *directory, journal_progress *progress, void *context,
    char error[JOURNAL_ERROR_MAX]);

#endif
