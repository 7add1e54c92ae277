/* ringctl/import/file.h: opens a file to import, and imports JSON Lines as a stream. */
#ifndef RINGCTL_IMPORT_FILE_H
#define RINGCTL_IMPORT_FILE_H

#include "ringctl/import/sink.h"

/* A file or pipe, and its first bytes, which tell its format. */
struct file_input {
	int fd;         /* positioned after the head */
	json_t *name;   /* printable */
	uint64_t size;  /* 0 unless it is a regular file */
	bool is_rdb;    /* by its head; or by its name, if the head is of no other format */
	bool is_backup; /* only with TAKES_BACKUPS */
	size_t head_len;
	char head[9];
};

/* Opens PATH, or standard input for "-". Dies if that fails, or if the file is compressed and
 * no backup. */
void file_input_init(struct file_input *in, const char *path, bool takes_backups);
void file_input_fini(struct file_input *in);

static inline struct slice
file_head(const struct file_input *in)
{
	return slice_of(in->head, in->head_len);
}

/* Like read(2), but it waits even if FD does not block. */
ssize_t file_read(int fd, char *to, size_t most);

/* Reads IN to its end. Invalid lines are reported to SINK and skipped; a file that starts with ten of
 * them is given up. */
void file_import(const struct file_input *in, struct sink *sink);

#endif
