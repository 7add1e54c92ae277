/* t/journal/slow_read.c: a library for LD_PRELOAD. While the file HOLD exists, pread waits unless it
 * reads from the start of a file. */
#include <sys/syscall.h>
#include <unistd.h>

#ifndef HOLD
#define HOLD "hold"
#endif

ssize_t
pread(int fd, void *to, size_t n, off_t offset)
{
	while (offset > 0 && access(HOLD, F_OK) == 0)
		(void)usleep(1000);
	return syscall(SYS_pread64, fd, to, n, offset);
}
