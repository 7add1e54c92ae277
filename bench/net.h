/* bench/net.h: the server's address, and connections to it. */
#ifndef BENCH_NET_H
#define BENCH_NET_H

#include <openssl/types.h>
#include <stdbool.h>
#include <sys/socket.h>
#include <sys/types.h>

#include "auth/login_file.h"
#include "bench/wire.h"
#include "net/channel.h"

struct address {
	struct sockaddr_storage sockaddr;
	socklen_t len;
	char host[256]; /* as it was given */
	SSL_CTX *tls;   /* borrowed; NULL: in clear text */

	const struct login_file *login; /* borrowed; NULL: no login */
	enum wire wire;                 /* the protocol of the login */
};

/* Resolves "HOST:PORT", or with UNIX_PATH that path instead. False after a message on stderr. */
bool address_init(struct address *a, const char *server, const char *unix_path);

/* Connects, without Nagle's delay, shakes hands where A has TLS, and logs in; blocks meanwhile. False after a message on stderr.
 * Afterwards the socket does not block: use the functions below, and channel_close. */
bool link_open(struct channel *l, const struct address *a);

/* As send and recv, errno included. After a send that would block the same bytes have to be sent again, with more behind them or not. */
ssize_t link_send(struct channel *l, const char *bytes, size_t len);
ssize_t link_receive(struct channel *l, char *to, size_t room);

#endif
