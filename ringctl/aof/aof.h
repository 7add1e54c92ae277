/* ringctl/aof/aof.h: imports the append-only files of Redis 5 to 8 and Valkey. */
#ifndef RINGCTL_AOF_AOF_H
#define RINGCTL_AOF_AOF_H

#include "ringctl/import/file.h"

/* Whether PATH is a directory, which only an AOF can be. */
bool aof_is_directory(const char *path);

/* Whether IN, which was opened at PATH, is a manifest or an append-only file. */
bool aof_is_file(const char *path, const struct file_input *in);

/* Imports PATH, and returns the result of `import`. IN is NULL for a directory. */
json_t *aof_import(
    const struct options *o, const char *path, const struct file_input *in, enum status *status);

#endif
