/* server/core/listen.h: the sockets on which the server listens for clients. accept.h accepts connections on them. */
#ifndef SERVER_CORE_LISTEN_H
#define SERVER_CORE_LISTEN_H

#include <stdbool.h>
#include <stddef.h>
#include <stdint.h>

#include "server/settings/redis_ports.h"
#include "server/settings/settings.h"
#include "server/tls/tls.h"

/* A listening socket. It lives from listen_new to listen_free; the connections that it has accepted point to it. */
struct listener {
	int fd;
	enum binding protocol; /* what its clients speak: -B, or the proto[] prefix of -l */
	bool with_resp;        /* Redis clients are accepted even if -S or -Y has forced PROTOCOL */
	bool local;            /* a Unix socket */
	uint8_t role;          /* enum port_role: what the node appears as to Redis clients */
	bool is_extra;         /* it is not a socket of -p, -l or -s, so it is in no topology */
	enum tls_mode tls;
	bool
	    trusted; /* its clients need not log in: they are parts of this process, which have asked who they act for */
	bool imports;     /* they load the store, and pass the load gate (load_gate.h) */
	bool browses;     /* they serve the key browser: they are audited, and touch no item */
	bool has_token;   /* with BROWSES: they act for the holder of a bearer token */
	const char *user; /* with BROWSES, or TRUSTED on a sidecar: for whom they act, or NULL */
	uint8_t speaks;   /* enum protocol; with BINDING_AUTO, it can be set for such clients */
	uint64_t tag;     /* up to 8 bytes of the tag[] prefix, the first one lowest; 0 = none */
	char name[128];   /* in `stats conns`: tcp:127.0.0.1:11211, tcp6:[::]:11211, unix:/path */
};

struct listen;

/* Opens the sockets that S names, which outlives them, and listens on them. Zero; or an exit status of sysexits.h after
 * it has logged the reason. The caller is the only thread: the mask of new files changes for a moment.
 * With --check-config, TCP addresses are only parsed, and their listeners have the descriptor -1. */
int listen_new(struct listen **out, const struct settings *s);

/* Whether listen_new opens TCP sockets, and not the Unix socket. */
static inline bool
listen_has_tcp(const struct settings *s)
{
	return s->unix_socket == NULL || s->keep_tcp;
}

/* With --keep-tcp, opens the Unix socket too. The result is as above. The listeners may move. */
int listen_add_unix(struct listen *listen);

/* Like listen_new, for ADDRESSES alone, which are written as for -l and outlive it; PORT is that of addresses without one. */
int listen_new_at(
    struct listen **out, const struct settings *s, const char *addresses, int32_t port);

/* Returns the port of the first TCP socket of -p or -l; 0 if there is none, or LISTEN is NULL. */
uint16_t listen_client_port(const struct listen *listen);

/* Closes the sockets and removes the file of the Unix socket, where it is still the one that listen_new made. */
void listen_free(struct listen **listen);

/* Returns the sockets, and in *COUNT how many there are: possibly none. Any thread. */
const struct listener *listen_sockets(const struct listen *listen, size_t *count);

#endif
