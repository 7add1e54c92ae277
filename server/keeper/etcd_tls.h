/* server/keeper/etcd_tls.h: TLS with an etcd: whom this side believes, and what it shows.
 *
 * For the thread of the event loop. */
#ifndef SERVER_KEEPER_ETCD_TLS_H
#define SERVER_KEEPER_ETCD_TLS_H

#include <openssl/ssl.h>
#include <stdbool.h>

#include "base/file_watch.h"
#include "net/tls_client.h"
#include "server/keeper/etcd_url.h"

struct etcd_tls {
	struct tls_client_options files;
	SSL_CTX *context;   /* NULL = not yet loaded */
	bool reload_failed; /* the next connection retries it */
	struct file_watch seen[3];
};

/* Returns this side of a connection to URL, for SSL_free; with the files as they are, or as they were where they have become wrong. NULL with a
 * message in ERROR. */
SSL *etcd_tls_begin(struct etcd_tls *t, const struct etcd_url *url, char error[ETCD_ERROR_MAX]);

/* Whether the files can be used. False with a message in ERROR. */
bool etcd_tls_check(const struct tls_client_options *files, char error[ETCD_ERROR_MAX]);
void etcd_tls_fini(struct etcd_tls *t);

/* Writes why SSL has failed to TEXT; CODE is OpenSSL's error, or 0. False where TLS is not the reason. */
bool etcd_tls_trouble(const SSL *ssl, unsigned long code, char *text, size_t size);

#endif
