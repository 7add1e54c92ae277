/* server/tls/tls.h: TLS 1.2 and 1.3 with OpenSSL: certificates and keys, as the settings ssl_* name them. core/tls_conn.h has the connections.
 *
 * A connection begins with the certificate that is loaded at that moment, and keeps it. Loading another one disturbs nobody, and where its
 * files are wrong the present one stays.
 */
#ifndef SERVER_TLS_TLS_H
#define SERVER_TLS_TLS_H

#include <openssl/types.h>
#include <stdbool.h>
#include <stdint.h>

#include "base/slice.h"
#include "server/settings/settings.h"

struct tls;

/* What a socket speaks: the prefixes of -l. */
enum tls_mode {
	TLS_OFF,    /* notls: */
	TLS_ON,     /* as ssl_verify_mode says of certificates of clients */
	TLS_BASIC,  /* btls: clients are asked for none */
	TLS_MUTUAL, /* mtls: clients have to have one */
};

/* How the nodes of a cluster speak to each other (--peer-tls). */
struct node_tls {
	struct tls *tls; /* NULL: in clear text */
	enum peer_tls mode;
};

#define TLS_ERROR_MAX 1024u

/* Makes *OUT of SETTINGS, which outlive it. False with a sentence in ERROR. */
bool tls_new(struct tls **out, const struct settings *settings, char error[TLS_ERROR_MAX]);
void tls_free(struct tls **tls);

/* Returns what ssl_verify_mode MODE means, as SSL_set_verify(3) has it. */
int tls_verify_flags(uint32_t mode);

/* Return what SETTINGS, with which there is a struct tls, choose: the format of the private key (1 is PEM, 2 DER), and the oldest version, as
 * memcached names them. */
int tls_key_format(const struct settings *settings);
const char *tls_min_version(const struct settings *settings);

/* ---------------------------------------------------------------- any thread */

/* Reloads the certificate, its key and the CA files. On failure, writes ERROR and keeps the current
 * certificate; valid CA files take effect even then. Never prompts for a passphrase. */
bool tls_load(struct tls *tls, char error[TLS_ERROR_MAX]);

/* The same, with the result in the log. */
void tls_reload(struct tls *tls);

/* Call every second: reloads if a file has changed, and retries a failed reload. */
void tls_follow_files(struct tls *tls);

/* Whether --peer-ca is a CA for nodes only, and whether the server's certificate covers HOST. */
bool tls_has_node_ca(struct tls *tls);
bool tls_covers_host(struct tls *tls, struct slice host);

/* Returns the server's side of a connection to a port with MODE, for SSL_free; NULL if out of
 * memory. PORT identifies the listener: a session resumes only where it began. If FD is -1, the
 * caller sets the descriptor. */
SSL *tls_accept(struct tls *tls, uintptr_t port, enum tls_mode mode, int fd);

/* The same for a connection between nodes. The peer's certificate must be valid for HOST. If HOST
 * is NULL, the peer has connected, and the caller must check that it is a node. */
SSL *tls_between(struct tls *tls, const char *host, int fd);

/* Returns the current context for connections between nodes, or NULL. It stays valid until the
 * caller's SSL_CTX_free, even after tls_free. */
SSL_CTX *tls_hold_peer_context(struct tls *tls);

/* Whether a CRL lists the certificate of SSL's other end. *CHECKED, initially 0, records the CRLs
 * that SSL has passed, so the call is cheap until they change. */
bool tls_is_revoked(struct tls *tls, const SSL *ssl, uint32_t *checked);

/* The same for a verified CHAIN, a STACK_OF(X509), that has outlived its connection. */
struct stack_st_X509;
bool tls_is_chain_revoked(struct tls *tls, const struct stack_st_X509 *chain, uint32_t *checked);

/* Writes the common name of the certificate of SSL's other end, which was checked, to TEXT of SIZE bytes. Returns it; empty where there is none,
 * or it is longer. */
struct slice tls_client_name(const SSL *ssl, char *text, size_t size);

/* Returns why the handshake of SSL has failed, from OpenSSL's error queue; NULL if unknown. */
const char *tls_failure_reason(const SSL *ssl);

/* The handshake of SSL with NAME, such as "client 10.0.0.1:4711", has failed, for the reason that OpenSSL's queue has; without one the other side
 * did not go on. Counts it, and logs it where a client has sent anything: those that only connect look whether the port is there. */
void tls_note_failure(struct tls *tls, const SSL *ssl, const char *name);

/* Counts the completed handshake of a client, unless it resumed a session. */
void tls_note_handshake(struct tls *tls, const SSL *ssl);

/* NAME begins TLS where none is spoken: logs that. Of these lines and those of tls_note_failure there is one a second. */
void tls_note_stray(const char *name);

struct tls_figures {
	uint64_t failures; /* handshakes that failed */
	uint64_t sessions; /* new ones */
	uint64_t loaded;   /* seconds since the certificate was loaded */
	uint64_t ends;     /* when it ends, as Unix time */
	uint64_t revoked;  /* entries in the CRLs */
	bool reload_failed;
};
void tls_figures(struct tls *tls, struct tls_figures *f);

#endif
