/* base/replace_file.c: see replace_file.h. */
#include "base/replace_file.h"

#include <errno.h>
#include <fcntl.h>
#include <libgen.h>
#include <limits.h>
#include <stdio.h>
#include <stdlib.h>
#include <unistd.h>

int
write_small_file(const char *path, int flags, struct slice bytes, bool sync)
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
	if (error == 0 && sync && fsync(fd) != 0)
		error = errno;
	if (close(fd) != 0 && error == 0)
		error = errno;
	return error;
}

int
replace_file_with(const char *path, int creation, struct slice bytes)
{
	char fresh[PATH_MAX];
	int error;

	if (snprintf(fresh, sizeof(fresh), "%s.new", path) >= (int)sizeof(fresh))
		return ENAMETOOLONG;
	if (creation == O_EXCL)
		(void)unlink(fresh);
	error = write_small_file(fresh, O_WRONLY | O_CREAT | creation, bytes, true);
	if (error != 0)
		return error;
	if (rename(fresh, path) != 0)
		return errno;
	return write_small_file(dirname(fresh), O_RDONLY | O_DIRECTORY, SLICE_LITERAL(""), true);
}

int
replace_file(const char *path, struct slice bytes)
{
	return replace_file_with(path, O_EXCL, bytes);
}

/* Some file systems lack O_TMPFILE. */
int
open_unnamed_file(const char *directory)
{
	char path[PATH_MAX + sizeof("/unnamed-XXXXXX")];
	int fd = open(directory, O_TMPFILE | O_RDWR | O_CLOEXEC, 0600);

	if (fd >= 0)
		return fd;
	(void)snprintf(path, sizeof(path), "%s/unnamed-XXXXXX", directory);
	if ((fd = mkostemp(path, O_CLOEXEC)) >= 0)
		(void)unlink(path);
	return fd;
}
