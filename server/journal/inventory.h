/* server/journal/inventory.h: the segments of a real directory, with their heads, their ends and the
 * times at which they arrived there. It is the evidence for mixture.h, and changes no file. */
#ifndef SERVER_JOURNAL_INVENTORY_H
#define SERVER_JOURNAL_INVENTORY_H

#include "server/journal/reader.h"

/* Nanoseconds since 1970. No tool that copies files can preserve CHANGED or BORN. */
struct file_times {
	int64_t changed, modified;
	int64_t born; /* 0 = unknown */
};

struct inventory_file {
	uint32_t number;
	uint64_t size;
	struct file_times times;
	bool has_head;
	struct logfile_head head;

	bool is_bypassed; /* see inventory_follow */

	/* See inventory_end. */
	bool has_end;
	uint32_t end;              /* the offset behind LAST */
	struct logfile_block last; /* without its payload */
};

struct inventory {
	struct journal_disk *disk;
	struct reader reader;
	struct inventory_file *files; /* by number */
	size_t count;
};

/* Returns 0, or the errno of a listing or a file; EPROTO if a later release wrote one. An I/O error
 * is like a damaged head. Call inventory_fini in any case. */
int inventory_init(struct inventory *v, struct journal_disk *disk);
void inventory_fini(struct inventory *v);

/* Returns the segment NUMBER, or NULL. */
struct inventory_file *inventory_find(const struct inventory *v, uint32_t number);

/* Returns the last segment of the log ID with a number up to LIMIT and a valid head, or NULL. */
struct inventory_file *inventory_last(const struct inventory *v, uint64_t id, uint32_t limit);

/* Returns the segment that F continues, or NULL unless that is there and long enough. */
struct inventory_file *inventory_previous(
    const struct inventory *v, const struct inventory_file *f);

/* Follows the links back from TOP, and marks the segments that one of them skips. Returns the segment
 * at which the links end. */
struct inventory_file *inventory_follow(struct inventory *v, struct inventory_file *top);

/* Reads the end of F, which has a head, and returns its last block. Without one, only the wall is set. */
const struct logfile_block *inventory_end(struct inventory *v, struct inventory_file *f);

/* The first segment that a load up to the end of F needs; 0 = unknown. */
uint32_t inventory_base(struct inventory *v, struct inventory_file *f);

/* Whether the log up to TOP shows that its writer had deleted the segment NUMBER, which is below its base. */
bool inventory_was_trimmed(struct inventory *v, struct inventory_file *top, uint32_t number);

/* All zeros if the file is missing. With an empty NAME, AT is the file itself. */
struct file_times file_times_of(int at, const char *name);

/* Whether A was put into the directory after the last write of B. A change of owner renews CHANGED of
 * all files in any order, but not BORN. */
bool file_is_later(const struct file_times *a, const struct file_times *b);

#endif
