/* server/core/tls_conn.h: connections over TLS, for drivers.
 *
 * The driver watches the socket, and calls tls_serve when it is ready or C has another turn; that does all else: handshake, receiving,
 * executing, sending. Where the kernel does TLS (ssl_kernel_tls), OpenSSL hands it the keys, and the same calls pass through.
 *
 * The thread of the worker that owns the connection makes all calls.
 */
#ifndef SERVER_CORE_TLS_CONN_H
#define SERVER_CORE_TLS_CONN_H

#include <stdbool.h>
#include <stddef.h>

#include "server/core/conn.h"
#include "server/core/listen.h"

/* Whether C speaks TLS. */
static inline bool
conn_is_secure(const struct conn *c)
{
	return c->from != NULL && c->from->tls != TLS_OFF;
}

/* Bytes that a connection over TLS has behind the driver's part. */
size_t tls_conn_size(const struct worker *w);

/* Begins TLS on C, which was accepted at a socket that wants it. False where memory is out. */
bool tls_begin(struct conn *c);

/* Tells the client of C that no more output follows. C can still be read. */
void tls_end_output(struct conn *c);

/* What connections with other nodes over TLS come from, for conn_new. */
extern const struct listener tls_peers;

/* C, which comes from tls_peers, goes on with SSL, which has shaken hands and is C's from then on. */
void tls_take(struct conn *c, SSL *ssl);

/* Tells the client that C ends, if it takes that at once, and frees what C has of OpenSSL. For conn_free. */
void tls_end(struct conn *c);

/* Logs C's client in by its certificate again, if its handshake is complete. */
void tls_log_in(struct conn *c);

/* Does what can be done. Returns what to watch the socket for, as bits of enum conn_want: CONN_WANT_INPUT and CONN_WANT_OUTPUT; with
 * CONN_WANT_TURN C goes on in the next turn whatever comes; CONN_WANT_CLOSE: close it. */
unsigned tls_serve(struct conn *c);

/* Whether C uses TLS with a certificate that a reloaded CRL lists. The caller then closes C. */
bool tls_conn_is_revoked(struct conn *c);

/* To be called each second for C, which has no turn coming: frees what it does not need while it is idle. True where its client takes too long for
 * the handshake. That has failed then, and the caller closes C. */
bool tls_sweep(struct conn *c);

#endif
