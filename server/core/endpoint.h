/* server/core/endpoint.h: who is at the other end of a socket, for people and log lines. */
#ifndef SERVER_CORE_ENDPOINT_H
#define SERVER_CORE_ENDPOINT_H

#include <netinet/in.h>
#include <stddef.h>
#include <stdint.h>

enum endpoint_transport { ENDPOINT_UNKNOWN, ENDPOINT_TCP, ENDPOINT_TCP6, ENDPOINT_UNIX };

struct endpoint {
	uint8_t transport; /* enum endpoint_transport */
	uint16_t port;
	uint8_t address[16]; /* of TCP the first 4 bytes; none of a Unix socket */
};

/* Asks the kernel. A descriptor that is no socket, or no more connected, is ENDPOINT_UNKNOWN. */
void endpoint_of(int fd, struct endpoint *endpoint);

/* The same for this end of the socket. */
void endpoint_local(int fd, struct endpoint *endpoint);

/* The address; empty where there is none. */
void endpoint_host(const struct endpoint *endpoint, char text[INET6_ADDRSTRLEN]);

/* As `stats conns` shows it: tcp:127.0.0.1:4711, tcp6:[::1]:4711, unix: */
#define ENDPOINT_TEXT_MAX (INET6_ADDRSTRLEN + 16)
void endpoint_text(const struct endpoint *endpoint, char text[ENDPOINT_TEXT_MAX]);

#endif
