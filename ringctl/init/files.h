/* ringctl/init/files.h: new files, and a stage on which a command prepares all of its files.
 *
 * Every function dies if it fails. */
#ifndef RINGCTL_INIT_FILES_H
#define RINGCTL_INIT_FILES_H

#include <stdbool.h>
#include <sys/types.h>

#include "base/slice.h"

#define MODE_PRIVATE 0600
#define MODE_PUBLIC  0644
#define MODE_PROGRAM 0700

struct path {
	char text[4096];
};

/* The text of an unnamed result lives until the end of the full expression. */
struct path path_of(const char *format, ...) __attribute__((format(printf, 1, 2)));

/* A dangling link exists too. */
bool path_exists(const char *path);

/* Create and sync a file that must not exist. */
void file_create(const char *path, mode_t mode, struct slice bytes);
void file_copy(const char *path, mode_t mode, const char *source);

/* Creates the missing directories of PATH with mode 0700. Returns 0 or an errno. */
int directory_try_create(const char *path);
void directory_create(const char *path);

/* Locks DIRECTORY, and returns an empty directory inside it: the stage. An error removes the stage,
 * and after a signal or a crash the next call does. Once per process. */
const char *stage_begin(const char *directory);

/* Moves the tree on the stage into the directory, and syncs it. A file that is in the way is kept
 * below the subdirectory ARCHIVE. If ARCHIVE is NULL, no staged name may exist yet.
 * From here on, the process ignores the signals that would leave a part of the files. */
void stage_publish(const char *archive);

void stage_end(void);

#endif
