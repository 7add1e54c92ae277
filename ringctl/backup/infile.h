/* ringctl/backup/infile.h: reads a backup from a file or a pipe, plain or compressed with zstd.
 *
 * A fault of the input does not end the program: the caller checks STATUS, and knows what the fault
 * means for its work. One thread at a time uses an infile. It points into itself, so do not copy it.
 */
#ifndef RINGCTL_BACKUP_INFILE_H
#define RINGCTL_BACKUP_INFILE_H

#include <sys/types.h>

#include "cluster/backup_reader.h"
#include "ringctl/parsers/unzstd.h"

#define INFILE_FAULT_MAX 200u

struct infile {
	const char *name;            /* for messages */
	bool can_rewind;             /* it is a regular file */
	enum backup_status status;   /* BACKUP_OK; BACKUP_END after an intact backup; or a fault */
	struct backup_reader reader; /* has the head, and the totals so far */

	/* The infile's own. */
	int fd, error;         /* ERROR is the errno of a failed read */
	off_t start;           /* of the backup in a regular file */
	uint64_t size, offset; /* bytes of a regular file; bytes read so far */
	struct slice head;     /* what the caller has read of FD, until it is passed on */
	struct unzstd stream;
};

/* Opens PATH, or standard input for "-", and sets its *NAME. Dies if PATH cannot be opened or is a
 * terminal. */
int infile_open(const char *path, const char **name);

/* Reads the head from FD, at its current offset. IN closes FD. NAME must outlive IN. */
void infile_init_fd(struct infile *in, int fd, const char *name);

/* The same if the caller has read the first few bytes, HEAD. */
void infile_init_after(struct infile *in, int fd, const char *name, struct slice head);
void infile_fini(struct infile *in);

/* Starts a progress display for one pass over IN. The caller calls progress_end. */
void infile_begin_pass(const struct infile *in, const char *label);

/* Fills CHUNK, and adds it to the progress display. Returns false at the end or after a fault. */
bool infile_read(struct infile *in, struct backup_chunk *chunk);

/* Reads the rest, with a progress display. Returns whether the backup is intact. */
bool infile_check(struct infile *in);

/* Instead of any read: returns the totals of the backup, or of its part before a fault. Of a plain
 * file with an intact end, it reads only that end. */
struct backup_totals infile_totals(struct infile *in);

/* Goes back to the start, and reads the head again. Requires CAN_REWIND. */
void infile_rewind(struct infile *in);

/* Returns the fault as words that follow NAME, such as "is empty". They may be in TEXT. */
const char *infile_fault(const struct infile *in, char text[INFILE_FAULT_MAX]);

#endif
