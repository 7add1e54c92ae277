/* server/journal/disk.h: all that the journal asks of the system: segment files and the time.
 *
 * disk.c is the real thing. Tests bring a disk that tears writes, fails and crashes. Segments are
 * known by their number. An int result is 0 or a descriptor, or a negative errno. */
#ifndef SERVER_JOURNAL_DISK_H
#define SERVER_JOURNAL_DISK_H

#include <dirent.h>
#include <stdbool.h>
#include <stddef.h>
#include <stdint.h>
#include <sys/types.h>

#include "base/slice.h"

#define SEGMENT_NAME  "journal-%010u.log"
#define MARKER_NAME   "durable"
#define RETAINED_NAME "retained"

/* Leaves numbers for 64 PB. */
#define SEGMENT_NUMBER_MAX (UINT32_MAX - (1u << 30))

struct logfile_block;

/* Returns 0 to continue, or the result for `list`. */
typedef int segment_visitor(void *context, uint32_t number);

struct journal_disk {
	int (*list)(struct journal_disk *d, segment_visitor *visit, void *context);
	int (*open)(struct journal_disk *d, uint32_t number, uint64_t *size);
	int (*create)(struct journal_disk *d, uint32_t number);
	int (*remove)(struct journal_disk *d, uint32_t number);
	int (*sync_directory)(struct journal_disk *d);

	/* Reserves space for SIZE bytes without changing the size of the file. Fails unless SIZE
	 * bytes are free, even if the file has them already. */
	int (*allocate)(struct journal_disk *d, int fd, uint64_t size);

	/* Gives unused reserved space back, and returns the size of the file. */
	uint64_t (*shrink)(struct journal_disk *d, int fd);

	/* Returns fewer than N bytes only at the end of the file. */
	ssize_t (*read)(struct journal_disk *d, int fd, char *to, size_t n, uint64_t offset);

	/* Writes HEAD and then BODY. After an error, any part of them may be in the file. Only the
	 * head of a segment is overwritten whole or not at all. */
	int (*write)(
	    struct journal_disk *d, int fd, struct slice head, struct slice body, uint64_t offset);

	int (*sync)(struct journal_disk *d, int fd);

	/* The first SIZE bytes are synced and will not be read again. */
	void (*forget)(struct journal_disk *d, int fd, uint64_t size);

	void (*close)(struct journal_disk *d, int fd);

	uint64_t (*now_us)(struct journal_disk *d); /* monotonic */
	uint32_t (*wall)(struct journal_disk *d);   /* Unix time */

	/* Starts reading N bytes into the cache. NULL if only one thread may call this disk. */
	void (*prefetch)(struct journal_disk *d, int fd, uint64_t offset, size_t n);

	/* The file MARKER_NAME; all NULL if this disk has none. The first returns -ENOENT if it is
	 * missing. The second creates or deletes it, and syncs the directory. */
	ssize_t (*read_marker)(struct journal_disk *d, char *to, size_t n);
	int (*set_marker)(struct journal_disk *d, bool exists);
	int (*write_marker)(struct journal_disk *d, struct slice bytes, bool syncs);

	/* The subdirectory RETAINED_NAME, which may be missing. `open` finds its segments too, and
	 * `sync_directory` covers `retain`. That call moves a live segment there, and dates it: LEFT_AT
	 * is its Unix time. A disk that is only read may lack these and `space`. */
	int (*list_retained)(struct journal_disk *d, segment_visitor *visit, void *context);
	int (*stat_retained)(
	    struct journal_disk *d, uint32_t number, uint64_t *size, uint32_t *left_at);
	int (*retain)(struct journal_disk *d, uint32_t number);
	int (*remove_retained)(struct journal_disk *d, uint32_t number);

	/* The bytes of the file system. False if they are unknown. */
	bool (*space)(struct journal_disk *d, uint64_t *available, uint64_t *total);

	/* May change each valid BLOCK that a reader finds, but not its length. Returns whether it has
	 * changed the records, which are at PAYLOAD. NULL unless the disk shows the past. */
	bool (*amend)(struct journal_disk *d, struct logfile_block *block, char *payload);
};

/* Creates PATH if it is missing and locks it. Returns 0, -EWOULDBLOCK if another process holds the
 * lock, or another negative errno. */
int journal_disk_new(struct journal_disk **out, const char *path);
void journal_disk_free(struct journal_disk **disk);

/* The same for a log that is only read. The segment in the upper half of END seems to end at the
 * offset in its lower half. */
int journal_disk_new_read_only(struct journal_disk **out, const char *path, uint64_t end);

/* Returns the descriptor of the directory of D, which one of the functions above has made. */
int journal_disk_descriptor(const struct journal_disk *d);

/* opendir, relative to the descriptor AT. */
DIR *journal_disk_open_directory(int at, const char *name);

/* Returns the number of the segment with the file name NAME, or 0 for any other name. */
uint32_t journal_disk_number_of(const char *name);

/* `read` for any real file. D may be NULL. */
ssize_t journal_disk_read(struct journal_disk *d, int fd, char *to, size_t n, uint64_t offset);

#endif
