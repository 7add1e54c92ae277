/* ringctl/outfile.h: the file or pipe of a backup or an export. Any failure ends the program.
 *
 * A regular file is written under a temporary name beside it, which only its owner may read. It
 * replaces the previous file only when it is complete and synced. A failure or a signal removes the
 * temporary file. A program has one outfile, and one thread at a time uses it.
 */
#ifndef RINGCTL_OUTFILE_H
#define RINGCTL_OUTFILE_H

#include <stdbool.h>
#include <stdint.h>
#include <zstd.h>

#include "base/slice.h"

#define OUTFILE_HEAD    ((size_t)512 << 10) /* holds the longest key in JSON */
#define OUTFILE_PARTIAL ".partial-XXXXXX"   /* ends the temporary name */

struct outfile_kind {
	const char *noun;        /* "backup" */
	const char *description; /* of the files that IS_OWN accepts */
	bool is_text;            /* it may go to a terminal */

	/* Whether a file may be replaced that begins with HEAD, of at most OUTFILE_HEAD bytes. */
	bool (*is_own)(struct slice head);
};

struct outfile {
	const struct outfile_kind *kind;
	const char *name;       /* for messages */
	char *path;             /* the file to replace; NULL for a pipe or a device */
	int fd;                 /* -1 after outfile_close */
	uint64_t position;      /* bytes that the caller has written */
	uint64_t size, flushed; /* bytes after compression, and those on their way to the disk */
	ZSTD_CCtx *encoder;     /* NULL without compression */

	struct {               /* see outfile_hold */
		int fd;        /* -1 = nothing is held back */
		uint64_t room; /* bytes */
		uint64_t sent; /* of SIZE */
	} held;
};

/* Opens PATH. For "-" it takes over standard output, and what the program prints afterwards goes to
 * standard error. Without FORCE it refuses to replace a file of another KIND. */
void outfile_init(
    struct outfile *out, const struct outfile_kind *kind, const char *path, bool force);

/* Makes the output a zstd stream. Call it before the first write. */
void outfile_compress(struct outfile *out);

void outfile_write(struct outfile *out, struct slice bytes);

/* Overwrites the first bytes of the file, which must have a PATH and no compression. */
void outfile_rewrite_head(struct outfile *out, struct slice bytes);

/* Holds the output for a pipe back in the empty file FD, which it takes over, so that it can restart.
 * If FD runs out of room, all goes to the pipe after all. Call it before the first write. */
void outfile_hold(struct outfile *out, int fd);

/* Sends the next piece of what is held back, and returns its size. Repeat until that is 0. */
size_t outfile_release(struct outfile *out);

/* Discards all that was written. Returns false if it has already gone to a pipe or a device. */
bool outfile_restart(struct outfile *out);
bool outfile_can_restart(const struct outfile *out);

/* Completes and syncs the output. Returns the temporary name, or NULL without a PATH. */
const char *outfile_close(struct outfile *out);

/* Closes the file if it is still open, puts it in place, and frees what OUT holds. */
void outfile_finish(struct outfile *out);

#endif
