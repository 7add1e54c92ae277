/* net/pem.h: certificates, CRLs and private keys in PEM files (RFC 7468).
 *
 * A file may be indented, in UTF-16, and have any line ends. OpenSSL parses it after pem_normalize.
 *
 * A certificate is revoked if any CRL of its issuer lists it. CRLs come from the CA file, so they
 * are as trusted as the CAs. Unlike X509_V_FLAG_CRL_CHECK, this rule does not reject every client
 * if a CRL is overdue or a CA has none.
 *
 * Any thread. Each ERROR gets the cause without the file name, which the caller adds.
 */
#ifndef NET_PEM_H
#define NET_PEM_H

#include <openssl/x509.h>
#include <stdbool.h>

#include "base/slice.h"

#define PEM_ERROR_MAX 200u
#define PEM_FILE_MAX  ((size_t)64 << 20)

struct pem {
	STACK_OF(X509) * certificates; /* in the order of the file */
	STACK_OF(X509_CRL) * crls;
};

/* Size of the buffer that pem_normalize needs for LEN bytes. */
#define PEM_NORMALIZED_MAX(len) (2 * (len) + 2)

/* Writes TEXT to OUT as unindented ASCII lines that end with LF, and sets *LEN. Returns 0, or the
 * number of the first line that has binary data. */
unsigned pem_normalize(struct slice text, char *out, size_t *len);

/* Reads the certificates and CRLs of PATH, which must have at least one certificate. P needs
 * pem_fini in either case. A zeroed struct pem is valid and empty. */
bool pem_init(struct pem *p, const char *path, char error[PEM_ERROR_MAX]);
void pem_fini(struct pem *p);

enum pem_key_flags {
	PEM_KEY_DER = 1,    /* the file is DER */
	PEM_KEY_PROMPT = 2, /* ask for a passphrase if standard input is a terminal */
};

/* Returns the private key in PATH, for EVP_PKEY_free, or NULL. */
EVP_PKEY *pem_read_key(const char *path, unsigned flags, char error[PEM_ERROR_MAX]);

/* Make CONTEXT present the certificates of CHAIN, and sign with KEY. Set the chain first. */
bool pem_use_chain(SSL_CTX *context, const struct pem *chain, char error[PEM_ERROR_MAX]);
bool pem_use_key(SSL_CTX *context, EVP_PKEY *key, char error[PEM_ERROR_MAX]);

/* Add the certificates or the CRLs of P to STORE. Return false if out of memory. */
bool pem_add_certificates(X509_STORE *store, const struct pem *p);
bool pem_add_crls(X509_STORE *store, const struct pem *p);

/* Read a file and apply it to CONTEXT, for clients that do not keep the contents. */
bool pem_load_chain(SSL_CTX *context, const char *path, char error[PEM_ERROR_MAX]);
bool pem_load_key(SSL_CTX *context, const char *path, unsigned flags, char error[PEM_ERROR_MAX]);
bool pem_load_cas(SSL_CTX *context, const char *path, char error[PEM_ERROR_MAX]);

/* Whether a CRL in the store of VERIFY lists CERTIFICATE. */
bool pem_is_revoked(X509_STORE_CTX *verify, X509 *certificate);

/* A callback for SSL_set_verify(3) that rejects a chain with a revoked certificate. */
int pem_reject_revoked(int good, X509_STORE_CTX *verify);

#endif
