/* t/lib/slow_reads.c: for LD_PRELOAD. While the file $SLOW_READS_FILE exists, pread takes a
 * microsecond for each byte. */
#include <stdlib.h>
#include <sys/syscall.h>
#include <unistd.h>

#define STEP 10000

ssize_t
pread(int fd, void *to, size_t n, off_t offset)
{
	const ssize_t got = syscall(SYS_pread64, fd, to, n, offset);
	const char *path = getenv("SLOW_READS_FILE");

	for (ssize_t left = got; left >= STEP && path != NULL && access(path, F_OK) == 0;
	     left -= STEP)
		(void)usleep(STEP);
	return got;
}
