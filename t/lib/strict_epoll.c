/* t/lib/strict_epoll.c: a library for LD_PRELOAD that aborts if epoll_ctl gets a closed descriptor.
 * libevent ignores that error, although another thread may reuse the number at any time. */
#include <errno.h>
#include <stdio.h>
#include <stdlib.h>
#include <sys/epoll.h>
#include <sys/syscall.h>
#include <unistd.h>

int
epoll_ctl(int epoll_fd, int op, int fd, struct epoll_event *event)
{
	const int result = (int)syscall(SYS_epoll_ctl, epoll_fd, op, fd, event);

	if (result < 0 && errno == EBADF) {
		(void)fprintf(stderr, "epoll_ctl on the closed descriptor %d\n", fd);
		abort();
	}
	return result;
}
