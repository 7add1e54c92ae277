/* t/lib/source_address.c: for LD_PRELOAD. IPv4 connections come from $SOURCE_ADDRESS, so that
 * routing rules can tell the nodes on the loopback interface apart. */
#include <arpa/inet.h>
#include <stdlib.h>
#include <sys/socket.h>
#include <sys/syscall.h>
#include <unistd.h>

int
connect(int fd, __CONST_SOCKADDR_ARG to, socklen_t len)
{
	const char *address = getenv("SOURCE_ADDRESS");
	struct sockaddr_in from = {.sin_family = AF_INET};

	if (to.__sockaddr__->sa_family == AF_INET && address != NULL &&
	    inet_pton(AF_INET, address, &from.sin_addr) == 1)
		(void)bind(fd, (const struct sockaddr *)&from, sizeof(from));
	return (int)syscall(SYS_connect, fd, to.__sockaddr__, len);
}
