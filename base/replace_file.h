/* base/replace_file.h: replaces a small file, so that a crash leaves the old or the new bytes. */
#ifndef BASE_REPLACE_FILE_H
#define BASE_REPLACE_FILE_H

#include "base/slice.h"

/* Writes BYTES to PATH.new with mode 0600, renames that to PATH, and syncs file and directory. Returns
 * 0 or an errno. It blocks, so no worker may call it. */
int replace_file(const char *path, struct slice bytes);

/* The same. CREATION is O_EXCL to delete a leftover PATH.new, as above, or O_TRUNC to reuse it. */
int replace_file_with(const char *path, int creation, struct slice bytes);

/* Opens PATH with FLAGS and mode 0600, writes BYTES, and closes it. Returns 0 or an errno. */
int write_small_file(const char *path, int flags, struct slice bytes, bool sync);

/* Creates a file without a name in DIRECTORY. Returns the descriptor, or -1 with errno. */
int open_unnamed_file(const char *directory);

#endif
