/* t/lib/refused_port.c: for LD_PRELOAD. IPv4 connections to the port $REFUSED_PORT fail, so that one
 * process is partitioned from a server that all others reach. */
#include <arpa/inet.h>
#include <errno.h>
#include <stdlib.h>
#include <sys/socket.h>
#include <sys/syscall.h>
#include <unistd.h>

int
connect(int fd, __CONST_SOCKADDR_ARG to, socklen_t len)
{
	const char *port = getenv("REFUSED_PORT");

	if (to.__sockaddr__->sa_family == AF_INET && port != NULL &&
	    ntohs(to.__sockaddr_in__->sin_port) == strtoul(port, NULL, 10)) {
		errno = ECONNREFUSED;
		return -1;
	}
	return (int)syscall(SYS_connect, fd, to.__sockaddr__, len);
}
