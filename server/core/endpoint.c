/* server/core/endpoint.c: see peer.h. */
#include "server/core/endpoint.h"

#include <arpa/inet.h>
#include <stdbool.h>
#include <stdio.h>
#include <string.h>
#include <sys/socket.h>

static void
ask_kernel(int fd, bool local, struct endpoint *endpoint)
{
	union {
		struct sockaddr any;
		struct sockaddr_in v4;
		struct sockaddr_in6 v6;
		struct sockaddr_storage room;
	} address = {0};
	socklen_t len = sizeof(address);

	*endpoint = (struct endpoint){.transport = ENDPOINT_UNKNOWN};
	if (fd < 0 ||
	    (local ? getsockname(fd, &address.any, &len) : getpeername(fd, &address.any, &len)) !=
		0)
		return;
	if (address.any.sa_family == AF_INET) {
		endpoint->transport = ENDPOINT_TCP;
		endpoint->port = ntohs(address.v4.sin_port);
		memcpy(endpoint->address, &address.v4.sin_addr, sizeof(address.v4.sin_addr));
	} else if (address.any.sa_family == AF_INET6) {
		endpoint->transport = ENDPOINT_TCP6;
		endpoint->port = ntohs(address.v6.sin6_port);
		memcpy(endpoint->address, &address.v6.sin6_addr, sizeof(address.v6.sin6_addr));
	} else if (address.any.sa_family == AF_UNIX) {
		endpoint->transport = ENDPOINT_UNIX;
	}
}

void
endpoint_of(int fd, struct endpoint *endpoint)
{
	ask_kernel(fd, false, endpoint);
}

void
endpoint_local(int fd, struct endpoint *endpoint)
{
	ask_kernel(fd, true, endpoint);
}

void
endpoint_host(const struct endpoint *endpoint, char text[INET6_ADDRSTRLEN])
{
	text[0] = '\0';
	if (endpoint->transport == ENDPOINT_TCP || endpoint->transport == ENDPOINT_TCP6)
		(void)inet_ntop(endpoint->transport == ENDPOINT_TCP ? AF_INET : AF_INET6,
		    endpoint->address, text, INET6_ADDRSTRLEN);
}

void
endpoint_text(const struct endpoint *endpoint, char text[ENDPOINT_TEXT_MAX])
{
	char host[INET6_ADDRSTRLEN];

	endpoint_host(endpoint, host);
	switch ((enum endpoint_transport)endpoint->transport) {
	case ENDPOINT_TCP:
		(void)snprintf(text, ENDPOINT_TEXT_MAX, "tcp:%s:%u", host, endpoint->port);
		return;
	case ENDPOINT_TCP6:
		(void)snprintf(text, ENDPOINT_TEXT_MAX, "tcp6:[%s]:%u", host, endpoint->port);
		return;
	case ENDPOINT_UNIX:
		(void)snprintf(text, ENDPOINT_TEXT_MAX, "unix:");
		return;
	case ENDPOINT_UNKNOWN:
		break;
	}
	(void)snprintf(text, ENDPOINT_TEXT_MAX, "(unknown)");
}
