/* t/lib/refused_port.c: for LD_PRELOAD. IPv4 connections to the port $REFUSED_PORT fail, so that one
 * process is partitioned from a server that all others reach. While the file $REFUSES_ALL exists,
 * they fail for every port. */
#include <arpa/inet.h>
#include <errno.h>
#include <stdlib.h>
#include <sys/socket.h>
#include <sys/syscall.h>
#include <unistd.h>

static int
is_refused(unsigned port)
{
	const char *refused = getenv("REFUSED_PORT"), *file = getenv("REFUSES_ALL");

	if (file != NULL && access(file, F_OK) == 0)
		return 1;
	return refused != NULL && port == strtoul(refused, NULL, 10);
}

int
connect(int fd, __CONST_SOCKADDR_ARG to, socklen_t len)
{
	if (to.__sockaddr__->sa_family == AF_INET &&
	    is_refused(ntohs(to.__sockaddr_in__->sin_port))) {
		errno = ECONNREFUSED;
		return -1;
	}
	return (int)syscall(SYS_connect, fd, to.__sockaddr__, len);
}
