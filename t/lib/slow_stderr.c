/* t/lib/slow_stderr.c: for LD_PRELOAD. Each write to stderr takes 5 ms, as on a busy disk. */
#include <sys/syscall.h>
#include <unistd.h>

ssize_t
write(int fd, const void *bytes, size_t len)
{
	if (fd == STDERR_FILENO)
		(void)usleep(5000);
	return syscall(SYS_write, fd, bytes, len);
}
