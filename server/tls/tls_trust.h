/* server/tls/tls_trust.h: which certificates the server accepts, and for how long.
 *
 * Client ports trust the CAs of ssl_ca_cert and of --peer-ca. The peer port trusts --peer-ca alone
 * if it is set, and ssl_ca_cert otherwise. A CRL in either file applies to every port.
 *
 * A client that resumes a session presents no certificate. So a session ends when the first
 * certificate of its chain expires, and tls.c ties it to its port and to the digest of the CA files.
 */
#ifndef SERVER_TLS_TLS_TRUST_H
#define SERVER_TLS_TLS_TRUST_H

#include <openssl/sha.h>
#include <openssl/ssl.h>

#include "net/pem.h"
#include "server/tls/tls.h"

struct tls_trust {
	struct pem client_cas, node_cas;            /* empty if the option is not set */
	unsigned char digest[SHA256_DIGEST_LENGTH]; /* of the certificates and CRLs in both */
};

/* Reads the CA files of SETTINGS. TRUST needs tls_trust_fini in either case. */
bool tls_trust_init(
    struct tls_trust *trust, const struct settings *settings, char error[TLS_ERROR_MAX]);
void tls_trust_fini(struct tls_trust *trust);

/* Make CONTEXT verify clients, or peers. Return false if out of memory. */
bool tls_trust_clients(SSL_CTX *context, const struct tls_trust *trust);
bool tls_trust_peers(SSL_CTX *context, const struct tls_trust *trust);

/* Whether --peer-ca tells nodes from clients: it is set, and is neither the clients' CA nor the
 * issuer of a CA of theirs. */
bool tls_trust_has_node_ca(const struct tls_trust *trust);

/* Returns the number of entries in all CRLs. */
uint64_t tls_trust_revoked(const struct tls_trust *trust);

/* Logs a warning for each CRL whose next update is overdue. */
void tls_trust_warn(const struct tls_trust *trust, const struct settings *settings);

/* Whether a CRL of CONTEXT lists CERTIFICATE, or a CA of its verified CHAIN. Both may be NULL; a
 * resumed session has no chain. */
bool tls_trust_revokes(SSL_CTX *context, X509 *certificate, const STACK_OF(X509) * chain);

/* Checks that peers with the same settings accept CHAIN, this node's certificate. PEERS is the
 * context of the peer port. If IN_USE, expiry and revocation are ignored: they must not keep a new
 * CRL from being loaded. */
bool tls_trust_check_node(SSL_CTX *peers, const struct pem *chain, const struct settings *settings,
    bool in_use, char error[TLS_ERROR_MAX]);

/* A callback for SSL_set_verify(3): a peer's certificate must not be revoked, and must allow server
 * authentication even if the peer is the one that connects. */
int tls_trust_verify_peer(int good, X509_STORE_CTX *verify);

/* Whether a subject alternative name of CERTIFICATE matches an entry of NAMES (--peer-names). */
bool tls_trust_names_match(X509 *certificate, const char *names);

/* Whether CERTIFICATE is valid for HOST, a name or an address, as a client would check it. */
bool tls_trust_covers_host(X509 *certificate, struct slice host);

/* Returns TIME as Unix time; 0 if it is invalid or before 1970. */
uint64_t tls_unix_time(const ASN1_TIME *time);

#endif
