/* server/journal/retain.h: the journal's history (--journal-retain), for `ringctl restore --until`.
 *
 * A segment that leaves the live log moves to a subdirectory instead of being deleted. A load at any
 * moment needs only the segments that were live then. So every second of the last DURATION can be
 * rebuilt if each segment stays for DURATION after it has left. The file's modification time records
 * when that was. Without the option nothing expires: only an explicit 0 deletes the history.
 *
 * The history is expendable: no load uses it, it is deleted whenever the live log needs its space,
 * and none of its errors fails the journal. Only the syncer calls these, except where noted. */
#ifndef SERVER_JOURNAL_RETAIN_H
#define SERVER_JOURNAL_RETAIN_H

#include "server/journal/journal.h"

struct retained_segment {
	uint32_t number;
	uint32_t left_at; /* Unix time */
	uint64_t size;
};

struct retention {
	/* The syncer's. COUNT entries from FIRST on are in use, in the order of LEFT_AT. */
	struct retained_segment *list;
	size_t first, room;
	uint32_t highest;      /* no entry has a higher number */
	uint32_t wanted_below; /* later segments were created without the option */
	uint64_t excess;       /* bytes to delete, to restore the disk's free space */
	uint64_t check_at, warn_at;

	/* Atomic. */
	size_t count;
	uint64_t bytes, early_deletions;
	uint32_t seconds;  /* --journal-retain */
	uint32_t since;    /* the first Unix time that the files cover */
	bool deletes_all;  /* the option is an explicit 0 */
	bool writer_waits; /* for space, which the history has */
};

/* Finds the history, after the load and before the first run. It changes no file. */
void retain_init(struct journal *j);
void retain_fini(struct journal *j);

/* Moves the oldest live segment to the history. False if the caller has to delete it. */
bool retain_oldest(struct journal *j);

/* Deletes the oldest segment of the history, to gain space. False if there is none. */
bool retain_give_way(struct journal *j);

/* Deletes at most one segment, so that no sync waits for long. With NEEDS_SPACE it checks the disk's
 * free space at once, and otherwise once a second. Returns whether it did something. */
bool retain_step(struct journal *j, bool needs_space);

/* Fills in the history's fields. Any thread. */
void retain_stats(const struct journal *j, struct journal_stats *stats);

#endif
