/* t/long/hung_disk.c: a library for LD_PRELOAD. While the file HOLD exists, pwritev waits. */
#include <sys/syscall.h>
#include <sys/uio.h>
#include <unistd.h>

#ifndef HOLD
#define HOLD "hold"
#endif

ssize_t
pwritev(int fd, const struct iovec *parts, int count, off_t offset)
{
	while (access(HOLD, F_OK) == 0)
		(void)usleep(1000);
	return syscall(SYS_pwritev, fd, parts, count, offset, 0);
}
