/* t/lib/failing_disk.c: a library for LD_PRELOAD that withholds or fails I/O in one directory.
 *
 * The first byte of the file DIR.orders decides what a sync of a file in DIR does:
 *
 *	h   hangs until the byte changes
 *	e   fails with EIO
 *
 * With any other byte it succeeds. Each sync first appends a byte to DIR.syncs. For pwritev:
 *
 *	w   hangs until the byte changes
 *	f   fails with ENOSPC
 *
 * For a pread that begins after the first megabyte of a file:
 *
 *	r   hangs until the byte changes
 */
#include <errno.h>
#include <fcntl.h>
#include <limits.h>
#include <stdio.h>
#include <string.h>
#include <sys/syscall.h>
#include <sys/uio.h>
#include <unistd.h>

/* Opens the file whose path is that of the directory of FD, followed by SUFFIX. */
static int
open_beside(int fd, const char *suffix, int flags)
{
	char link[64], path[PATH_MAX] = "", *slash;

	(void)snprintf(link, sizeof(link), "/proc/self/fd/%d", fd);
	if (readlink(link, path, sizeof(path) - 16) <= 0 || (slash = strrchr(path, '/')) == NULL)
		return -1;
	memcpy(slash, suffix, strlen(suffix) + 1);
	return open(path, flags | O_CLOEXEC);
}

static void
count_sync(int fd)
{
	int syncs = open_beside(fd, ".syncs", O_WRONLY | O_APPEND);

	if (syncs < 0)
		return;
	if (write(syncs, "s", 1) != 1)
		_exit(1);
	(void)close(syncs);
}

static int
sync_as_ordered(long call, int fd)
{
	int orders = open_beside(fd, ".orders", O_RDONLY);
	char order = 0;

	if (orders >= 0) {
		count_sync(fd);
		while (pread(orders, &order, 1, 0) == 1 && order == 'h')
			(void)usleep(1000);
		(void)close(orders);
	}
	if (order != 'e')
		return (int)syscall(call, fd);
	errno = EIO;
	return -1;
}

int
fsync(int fd)
{
	return sync_as_ordered(SYS_fsync, fd);
}

int
fdatasync(int fildes)
{
	return sync_as_ordered(SYS_fdatasync, fildes);
}

ssize_t
pwritev64(int fd, const struct iovec *iovec, int count, off64_t offset)
{
	int orders = open_beside(fd, ".orders", O_RDONLY);
	char order = 0;

	if (orders >= 0) {
		while (pread(orders, &order, 1, 0) == 1 && order == 'w')
			(void)usleep(1000);
		(void)close(orders);
	}
	if (order != 'f')
		return syscall(SYS_pwritev, fd, iovec, count, offset, 0L);
	errno = ENOSPC;
	return -1;
}

/* The server calls this name or the one above, depending on _FILE_OFFSET_BITS. */
ssize_t
pwritev(int fd, const struct iovec *iovec, int count, off_t offset)
{
	return pwritev64(fd, iovec, count, offset);
}

ssize_t
pread64(int fd, void *buf, size_t nbytes, off64_t offset)
{
	int orders = offset >= 1 << 20 ? open_beside(fd, ".orders", O_RDONLY) : -1;
	char order = 0;

	if (orders >= 0) {
		while (syscall(SYS_pread64, orders, &order, 1, 0L) == 1 && order == 'r')
			(void)usleep(1000);
		(void)close(orders);
	}
	return syscall(SYS_pread64, fd, buf, nbytes, offset);
}

ssize_t
pread(int fd, void *buf, size_t nbytes, off_t offset)
{
	return pread64(fd, buf, nbytes, offset);
}
