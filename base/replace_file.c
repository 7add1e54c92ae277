/* base/replace_file.c: see replace_file.h. */
#include "base/replace_file.h"

#include <errno.h>
#include <fcntl.h>
#include <libgen.h>
#include <limits.h>
#include <stdio.h>
#include <unistd.h>

/* Opens PATH, writes BYTES, of which a directory gets none, and syncs it. */
static int
write_synced(const char *path, int flags, struct slice bytes)
{
	int fd = open(path, flags | O_CLOEXEC, 0600), error = 0;

	if (fd < 0)
		return errno;
	while (bytes.len > 0 && error == 0) {
		const ssize_t n = write(fd, bytes.ptr, bytes.len);

		if (n > 0)
			slice_advance(&bytes, (size_t)n);
		else
			error = n < 0 ? errno : EIO;
	}
	if (error == 0 && fsync(fd) != 0)
		error = errno;
	(void)close(fd);
	return error;
}

int
replace_file(const char *path, struct slice bytes)
{
	char fresh[PATH_MAX];
	int error;

	if (snprintf(fresh, sizeof(fresh), "%s.new", path) >= (int)sizeof(fresh))
		return ENAMETOOLONG;
	(void)unlink(fresh);
	error = write_synced(fresh, O_WRONLY | O_CREAT | O_EXCL, bytes);
	if (error != 0)
		return error;
	if (rename(fresh, path) != 0)
		return errno;
	return write_synced(dirname(fresh), O_RDONLY | O_DIRECTORY, SLICE_LITERAL(""));
}
