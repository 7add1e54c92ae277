/* server/region/stream/socket.h: an outgoing connection that does not block, with or without TLS.
 *
 * The thread of its event loop calls all functions. A zeroed one is closed.
 */
#ifndef SERVER_REGION_STREAM_SOCKET_H
#define SERVER_REGION_STREAM_SOCKET_H

#include <event2/event.h>
#include <openssl/types.h>

#include "base/buffer.h"
#include "net/resolve.h"

struct tap_socket {
	struct buffer out; /* the owner appends, and calls tap_socket_flush */
	bool is_connected;

	/* Once it has failed it does nothing more. Without a cause, the other side has closed it. */
	bool has_failed;
	int error;               /* an errno */
	unsigned long tls_error; /* from OpenSSL's queue */
	SSL *ssl;                /* NULL: plaintext */

	/* For socket.c only. */
	int fd;
	bool is_open;
	struct event *readable, *writable;
	struct buffer in;
	size_t taken; /* bytes of IN */
};

/* Begins to connect, and takes over SSL. The loop calls READY with CONTEXT when tap_socket_run has
 * work. S needs tap_socket_close even if it has failed at once. */
void tap_socket_open(struct tap_socket *s, struct event_base *base,
    const struct resolved_address *to, SSL *ssl, event_callback_fn ready, void *context);
void tap_socket_close(struct tap_socket *s);

/* Sends what it can. */
void tap_socket_flush(struct tap_socket *s);

/* The same, and receives a bounded amount. Returns how many bytes have arrived. */
size_t tap_socket_run(struct tap_socket *s);

/* Whether arriving bytes call READY. */
void tap_socket_listen(struct tap_socket *s, bool listens);

/* The bytes that have arrived, until the next tap_socket_run. The owner reports what it has LEFT of them. */
struct slice tap_socket_input(const struct tap_socket *s);
void tap_socket_leave(struct tap_socket *s, struct slice left);

#endif
