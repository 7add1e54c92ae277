/* ringctl/import/file.h: imports a JSON Lines file, as a stream. */
#ifndef RINGCTL_IMPORT_FILE_H
#define RINGCTL_IMPORT_FILE_H

#include "ringctl/import/sink.h"

/* Opens PATH, or returns standard input for "-". Dies if that fails. */
int file_open(const char *path);

/* Reads FD to its end and closes it. Invalid lines are reported to SINK and skipped; a file that
 * starts with ten of them is given up. */
void file_import(int fd, const char *path, struct sink *sink);

#endif
