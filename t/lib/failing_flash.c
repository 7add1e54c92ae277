/* t/lib/failing_flash.c: a library for LD_PRELOAD that withholds, fails or loses the I/O of a flash
 * file. t/lib/flash_disks.py gives the orders.
 *
 * The first byte of FILE.orders applies to reads of FILE, and the second to its writes and syncs:
 *
 *	h   hangs until the byte changes
 *	e   fails with EIO
 *	l   a write, except of the header, succeeds without reaching the file
 *	p   a read cannot use asynchronous I/O
 *	s   succeeds at 25 MB/s, one call of the process at a time
 *	a   as on btrfs, statx reports no alignment. A read that btrfs would serve through the page cache
 *	    succeeds, but counts like a hang
 *
 * With any other byte the call succeeds. A call that begins to hang appends a byte to FILE.hangs.
 */
#undef _FILE_OFFSET_BITS
#include <dlfcn.h>
#include <errno.h>
#include <fcntl.h>
#include <limits.h>
#include <linux/aio_abi.h>
#include <pthread.h>
#include <stdarg.h>
#include <stdbool.h>
#include <stdint.h>
#include <stdio.h>
#include <string.h>
#include <sys/mman.h>
#include <sys/stat.h>
#include <sys/syscall.h>
#include <unistd.h>

#define NO_ORDER '-'

enum direction { READS, WRITES };

static long (*next_syscall)(long, ...);

/* The constructor of another library can call syscall first. */
__attribute__((constructor)) static void
find_next(void)
{
	if (next_syscall == NULL)
		*(void **)&next_syscall = dlsym(RTLD_NEXT, "syscall");
}

/* Opens the file whose path is that of FD, followed by SUFFIX. */
static int
open_beside(int fd, const char *suffix, int flags)
{
	char link[64], path[PATH_MAX];
	ssize_t n;

	(void)snprintf(link, sizeof(link), "/proc/self/fd/%d", fd);
	if ((n = readlink(link, path, sizeof(path) - 16)) <= 0)
		return -1;
	memcpy(path + n, suffix, strlen(suffix) + 1);
	return open(path, flags | O_CLOEXEC);
}

static char
present_order(int fd, enum direction direction)
{
	const int orders = open_beside(fd, ".orders", O_RDONLY);
	char bytes[] = {NO_ORDER, NO_ORDER};

	if (orders < 0)
		return NO_ORDER;
	if (read(orders, bytes, sizeof(bytes)) < 0)
		_exit(1);
	(void)close(orders);
	return bytes[direction];
}

static void
count_hang(int fd)
{
	const int hangs = open_beside(fd, ".hangs", O_WRONLY | O_APPEND);

	if (hangs < 0)
		return;
	if (write(hangs, "h", 1) != 1)
		_exit(1);
	(void)close(hangs);
}

/* Returns the first order that is not to hang. */
static char
await_order(int fd, enum direction direction)
{
	char order = present_order(fd, direction);

	if (order == 'h')
		count_hang(fd);
	for (; order == 'h'; order = present_order(fd, direction))
		(void)usleep(2000);
	return order;
}

static void
pace(size_t bytes)
{
	static pthread_mutex_t disk = PTHREAD_MUTEX_INITIALIZER;

	(void)pthread_mutex_lock(&disk);
	(void)usleep((useconds_t)(bytes / 25));
	(void)pthread_mutex_unlock(&disk);
}

static bool
is_direct_on_btrfs(char *buffer, size_t size, off64_t offset)
{
	const size_t page = (size_t)sysconf(_SC_PAGESIZE);
	unsigned char is_resident = 1;

	if (((uintptr_t)buffer | size | (size_t)offset) % 4096 != 0)
		return false;
	for (char *at = buffer; at < buffer + size && (is_resident & 1); at += page)
		(void)mincore(at - (uintptr_t)at % page, 1, &is_resident);
	return is_resident & 1;
}

static int
fail(int error)
{
	errno = error;
	return -1;
}

/* While reads have an order, io_submit refuses them. The server then calls pread, which obeys. */
long
syscall(long sysno, ...)
{
	va_list list;
	long a[6];

	va_start(list, sysno);
	for (unsigned i = 0; i < 6; i++)
		a[i] = va_arg(list, long);
	va_end(list);
	find_next();
	if (sysno == SYS_io_submit && a[1] > 0 &&
	    present_order((int)(*(struct iocb **)a[2])->aio_fildes, READS) != NO_ORDER)
		return fail(EAGAIN);
	return next_syscall(sysno, a[0], a[1], a[2], a[3], a[4], a[5]);
}

ssize_t
pread64(int fd, void *buf, size_t nbytes, off64_t offset)
{
	const char order = await_order(fd, READS);

	if (order == 'e')
		return fail(EIO);
	if (order == 'a' && !is_direct_on_btrfs(buf, nbytes, offset))
		count_hang(fd);
	if (order == 's')
		pace(nbytes);
	return syscall(SYS_pread64, fd, buf, nbytes, offset);
}

ssize_t
pwrite64(int fd, const void *buf, size_t n, off64_t offset)
{
	const char order = await_order(fd, WRITES);

	if (order == 'e')
		return fail(EIO);
	if (order == 'l' && offset > 0)
		return (ssize_t)n;
	if (order == 's')
		pace(n);
	return syscall(SYS_pwrite64, fd, buf, n, offset);
}

int
statx(int dirfd, const char *restrict path, int flags, unsigned mask, struct statx *restrict buf)
{
	const int result = (int)syscall(SYS_statx, dirfd, path, flags, mask, buf);

	if (result == 0 && present_order(dirfd, READS) == 'a')
		buf->stx_mask &= ~STATX_DIOALIGN;
	return result;
}

int
fdatasync(int fildes)
{
	if (await_order(fildes, WRITES) == 'e')
		return fail(EIO);
	return (int)syscall(SYS_fdatasync, fildes);
}

/* The server calls these names or those above, depending on _FILE_OFFSET_BITS. */
ssize_t
pread(int fd, void *buf, size_t nbytes, off_t offset)
{
	return pread64(fd, buf, nbytes, offset);
}

ssize_t
pwrite(int fd, const void *buf, size_t n, off_t offset)
{
	return pwrite64(fd, buf, n, offset);
}
