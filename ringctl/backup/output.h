/* ringctl/backup/output.h: writes a backup to a file or a pipe. Any failure ends the program.
 *
 * A regular file is written under a temporary name beside it, and replaces the previous file only
 * when it is complete and synced. A failure or a signal removes the temporary file.
 */
#ifndef RINGCTL_BACKUP_OUTPUT_H
#define RINGCTL_BACKUP_OUTPUT_H

#include <pthread.h>

#include "cluster/backup_reader.h"
#include "ringctl/buffer.h"

struct output {
	const char *name; /* for messages */
	char *path;       /* the file to replace; NULL for a pipe or a device */
	int fd;
	uint64_t id;
	uint32_t created; /* Unix time */

	bool has_functions; /* atomic: a node has sent them */

	pthread_mutex_t lock;
	uint64_t position, flushed; /* bytes written, and those on their way to the disk */
	struct backup_totals totals;
};

/* Items that one thread has collected for the next block. A zeroed one is empty. */
struct output_batch {
	struct buffer records;
	struct backup_totals totals;
};

/* Opens PATH. For "-" it takes over standard output, and what the program prints afterwards goes to
 * standard error. Without FORCE it refuses to replace a file that is not a backup. */
void output_init(struct output *out, const char *path, bool force);

/* Writes the head of the file. ITEMS is an estimate. */
void output_begin(struct output *out, uint64_t items);

/* Any thread may call these two, each with a batch of its own. Flushing frees the batch. */
void output_add(struct output *out, struct output_batch *batch, const struct logfile_record *item);
void output_flush(struct output *out, struct output_batch *batch);

/* Writes the end of the backup, puts the file in place, and frees what OUT holds. */
void output_finish(struct output *out);

#endif
