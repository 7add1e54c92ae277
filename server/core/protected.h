/* server/core/protected.h: --protected-mode. While a client needs no password, only those on this
 * machine are served. The peer port has its own secret, and is not affected. Any thread. */
#ifndef SERVER_CORE_PROTECTED_H
#define SERVER_CORE_PROTECTED_H

#include <stdbool.h>

struct listener;
struct server;

#define PROTECTED_ERROR                                                                            \
	"DENIED Ringcache is running in protected mode: it has no password, so it serves only "    \
	"clients on loopback addresses. Restart it with --users, or with requirepass in the "      \
	"file of --redis-conf; a standalone redis-server also accepts CONFIG SET requirepass. "    \
	"If the network is trusted, pass --no-protected-mode"

/* Whether SERVER refuses the client at FD, a connected socket. */
bool protected_refuses(const struct server *server, int fd);

/* If SERVER refuses that client, which has come to FROM: sends the error, closes FD, and returns
 * true. */
bool protected_turn_away(const struct server *server, int fd, const struct listener *from);

#endif
