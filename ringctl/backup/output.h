/* ringctl/backup/output.h: writes the blocks of a backup. Any failure ends the program. */
#ifndef RINGCTL_BACKUP_OUTPUT_H
#define RINGCTL_BACKUP_OUTPUT_H

#include <pthread.h>

#include "cluster/backup_reader.h"
#include "ringctl/buffer.h"
#include "ringctl/outfile.h"

struct output {
	uint64_t id;
	uint32_t created;           /* Unix time */
	bool allows_high_databases; /* the caller may set it before output_begin */
	enum backup_kind kind;      /* and this before output_finish */

	pthread_mutex_t lock;
	struct outfile file;
	struct backup_totals totals;
};

/* Items that one thread has collected for the next block. A zeroed one is empty. */
struct output_batch {
	struct buffer records;
	struct backup_totals totals;
};

/* Opens PATH, as outfile_init does. */
void output_init(struct output *out, const char *path, bool force);

/* Writes the head of the file. ITEMS is an estimate. */
void output_begin(struct output *out, uint64_t items);

/* Any thread may call these two, each with a batch of its own. Flushing frees the batch. */
void output_add(struct output *out, struct output_batch *batch, const struct logfile_record *item);
void output_flush(struct output *out, struct output_batch *batch);

/* Goes back to before output_begin. All batches are flushed. False if a pipe has got bytes. */
bool output_restart(struct output *out);

/* Whether that would succeed now. Any thread may ask. */
bool output_can_restart(struct output *out);

/* Writes the end of the backup. The caller then finishes FILE. */
void output_finish(struct output *out);

#endif
