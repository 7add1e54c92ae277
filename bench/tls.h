/* bench/tls.h: the sending and the receiving of bytes over TLS, for the generator and for the floor.
 *
 * OpenSSL reads and writes the socket itself. The calls answer as those of sockets that do not block.
 */
#ifndef BENCH_TLS_H
#define BENCH_TLS_H

#include <openssl/types.h>
#include <sys/types.h>

/* Returns what connections to servers begin with: TLS 1.3. The file CA has the authorities of which one has signed the certificate of the
 * server; NULL: any certificate is taken. NULL after a message on stderr. */
SSL_CTX *tls_client(const char *ca);

/* Returns what connections of clients begin with. FILE has the certificate and its private key, as PEM. NULL after a message on stderr. */
SSL_CTX *tls_server(const char *file);

/* As send: the number of bytes sent, which is LEN; -1 with errno. After EAGAIN the same bytes have to be sent again, with more behind them or not. */
ssize_t tls_send(SSL *ssl, const char *bytes, size_t len);

/* As recv: the number of bytes received, 0 where the other side has ended, -1 with errno. */
ssize_t tls_receive(SSL *ssl, char *to, size_t room);

#endif
