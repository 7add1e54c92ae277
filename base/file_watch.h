/* base/file_watch.h: detects that a file has changed and should be reloaded.
 *
 * A watch compares the results of stat(2). It follows symbolic links, so it sees the link swap by
 * which Kubernetes updates a volume. Deleting the file is a change. So is a new owner or mode,
 * because that can make the file readable. Timestamps are compared to the nanosecond, but two
 * writes of the same size within one tick of the file system's clock look like one.
 *
 * A zeroed watch represents a missing file, and so does a NULL path. The caller serializes calls.
 */
#ifndef BASE_FILE_WATCH_H
#define BASE_FILE_WATCH_H

#include <stdbool.h>
#include <sys/stat.h>

struct file_watch {
	struct stat status; /* at the last call; zeroed if stat failed */
	bool exists;        /* stat succeeded */
	bool unsettled;     /* file_watch_settled has a change to report */
};

/* Forgets all changes so far. Call it before reading the file, so that no write is missed. */
void file_watch_reset(struct file_watch *w, const char *path);

/* Whether the file has changed since the last call. */
bool file_watch_changed(struct file_watch *w, const char *path);

/* Returns true once per change, at the first call that finds no further change. If the calls are
 * periodic, a file that an editor writes in pieces is not read half-written. */
bool file_watch_settled(struct file_watch *w, const char *path);

#endif
