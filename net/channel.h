/* net/channel.h: a blocking client connection, with or without TLS.
 *
 * One thread at a time may use a channel. A program that uses TLS must ignore SIGPIPE, because
 * OpenSSL writes to the socket with write(2).
 */
#ifndef NET_CHANNEL_H
#define NET_CHANNEL_H

#include <openssl/types.h>
#include <stdbool.h>
#include <sys/socket.h>

#include "base/slice.h"

struct channel {
	int fd;                  /* -1: closed */
	SSL *ssl;                /* NULL: plaintext */
	unsigned long tls_error; /* OpenSSL's code for the last call that failed, or 0 */
};

/* Connects to ADDRESS. This call and each later one fail after MILLISECONDS without progress; 0
 * means no limit. On failure, sets errno (EINPROGRESS for a timeout) and leaves C closed. */
bool channel_connect(
    struct channel *c, const struct sockaddr *address, socklen_t len, int milliseconds);

/* Changes the timeout for receiving. */
bool channel_set_timeout(struct channel *c, int milliseconds);

/* The same for both sending and receiving. */
bool channel_set_timeouts(struct channel *c, int milliseconds);

/* Completes a TLS handshake with HOST (see tls_client_begin). On failure C stays open, so that the
 * caller can read the cause from it. */
bool channel_start_tls(struct channel *c, SSL_CTX *context, const char *host);

/* Sends all of BYTES. Returns false on an error or a timeout. */
bool channel_send(struct channel *c, struct slice bytes);

/* Receives up to SIZE bytes, like recv(2), but never fails with EINTR. */
ssize_t channel_receive(struct channel *c, void *to, size_t size);

/* Does nothing if C is closed. */
void channel_close(struct channel *c);

#endif
