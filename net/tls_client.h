/* net/tls_client.h: sets up the client side of TLS. Any thread.
 *
 * A server is accepted if a trusted CA has signed its certificate, no CRL in the CA file lists its
 * chain, and the certificate is valid for the host that the client asked for.
 */
#ifndef NET_TLS_CLIENT_H
#define NET_TLS_CLIENT_H

#include <openssl/types.h>
#include <stdbool.h>
#include <stddef.h>

/* Paths of PEM files, or NULL. */
struct tls_client_options {
	const char *ca;   /* CAs and CRLs; NULL: the system trust store */
	const char *cert; /* the client certificate and its intermediates */
	const char *key;  /* NULL: CERT contains the key */
	bool may_prompt;  /* for the key's passphrase */
	bool insecure;    /* accept any certificate, and ignore CA */
};

/* Returns a context for TLS 1.2 or later, for SSL_CTX_free. On failure, returns NULL and writes the
 * rest of the sentence "cannot load the ..." to ERROR, which has SIZE bytes. */
SSL_CTX *tls_client_context(const struct tls_client_options *options, char *error, size_t size);

/* Returns a connection that accepts only certificates for HOST, a name or an IP address. The caller
 * attaches a socket and calls SSL_free. Returns NULL if out of memory or if HOST is empty. */
SSL *tls_client_begin(SSL_CTX *context, const char *host);

/* Returns the text of CODE, from OpenSSL's error queue, or OTHERWISE if it has none. */
const char *tls_error_text(unsigned long code, const char *otherwise);

#endif
