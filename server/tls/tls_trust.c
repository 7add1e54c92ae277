/* server/tls/tls_trust.c: see tls_trust.h. */
#include "server/tls/tls_trust.h"

#include <openssl/err.h>
#include <openssl/x509v3.h>
#include <stdio.h>
#include <string.h>
#include <time.h>

#include "base/host_port.h"
#include "base/log.h"

/* The longest DNS name (RFC 1035, section 2.3.4). */
#define HOST_MAX 255u

/* OpenSSL 3.3 added these forms, which use time_t, and 3.4 deprecated the older ones. */
#if !OPENSSL_VERSION_PREREQ(3, 3)
#define SSL_SESSION_get_time_ex SSL_SESSION_get_time
#define SSL_SESSION_set_time_ex SSL_SESSION_set_time
#endif

uint64_t
tls_unix_time(const ASN1_TIME *time)
{
	struct tm parts = {0};
	time_t seconds;

	if (ASN1_TIME_to_tm(time, &parts) != 1)
		return 0;
	seconds = timegm(&parts);
	return seconds > 0 ? (uint64_t)seconds : 0;
}

/* ---------------------------------------------------------------- the files */

static bool
read_cas(struct pem *cas, const char *path, char error[TLS_ERROR_MAX])
{
	char cause[PEM_ERROR_MAX];

	if (path == NULL || pem_init(cas, path, cause))
		return true;
	(void)snprintf(error, TLS_ERROR_MAX, "cannot load the CA certificates %s: %s", path, cause);
	return false;
}

static bool
hash_cas(EVP_MD_CTX *hash, const struct pem *cas)
{
	unsigned char one[SHA256_DIGEST_LENGTH];
	bool good = EVP_DigestUpdate(hash, "/", 1) == 1;

	for (int i = 0; good && i < sk_X509_num(cas->certificates); i++)
		good = X509_digest(sk_X509_value(cas->certificates, i), EVP_sha256(), one, NULL) &&
		    EVP_DigestUpdate(hash, one, sizeof(one));
	for (int i = 0; good && i < sk_X509_CRL_num(cas->crls); i++)
		good = X509_CRL_digest(sk_X509_CRL_value(cas->crls, i), EVP_sha256(), one, NULL) &&
		    EVP_DigestUpdate(hash, one, sizeof(one));
	return good;
}

static bool
set_digest(struct tls_trust *trust)
{
	EVP_MD_CTX *hash = EVP_MD_CTX_new();
	const bool good = hash != NULL && EVP_DigestInit_ex(hash, EVP_sha256(), NULL) == 1 &&
	    hash_cas(hash, &trust->client_cas) && hash_cas(hash, &trust->node_cas) &&
	    EVP_DigestFinal_ex(hash, trust->digest, NULL) == 1;

	EVP_MD_CTX_free(hash);
	return good;
}

/* A CA for nodes is often an intermediate. Trusting its root instead would admit everyone else. */
static bool
make_anchors(const struct pem *cas)
{
	for (int i = 0; i < sk_X509_num(cas->certificates); i++)
		if (X509_add1_trust_object(sk_X509_value(cas->certificates, i),
			OBJ_nid2obj(NID_anyExtendedKeyUsage)) != 1)
			return false;
	return true;
}

bool
tls_trust_init(struct tls_trust *trust, const struct settings *s, char error[TLS_ERROR_MAX])
{
	*trust = (struct tls_trust){0};
	if (!read_cas(&trust->client_cas, s->ssl_ca_cert, error) ||
	    !read_cas(&trust->node_cas, s->peer_ca, error))
		return false;
	if (set_digest(trust) && make_anchors(&trust->node_cas))
		return true;
	(void)snprintf(error, TLS_ERROR_MAX, "cannot load the CA certificates: out of memory");
	return false;
}

void
tls_trust_fini(struct tls_trust *trust)
{
	pem_fini(&trust->client_cas);
	pem_fini(&trust->node_cas);
}

static bool
contains(const struct pem *cas, const X509 *certificate)
{
	for (int i = 0; i < sk_X509_num(cas->certificates); i++)
		if (X509_cmp(sk_X509_value(cas->certificates, i), certificate) == 0)
			return true;
	return false;
}

static bool
contains_issuer(const struct pem *cas, X509 *certificate)
{
	bool found = false;

	for (int i = 0; !found && i < sk_X509_num(cas->certificates); i++) {
		EVP_PKEY *key = X509_get0_pubkey(sk_X509_value(cas->certificates, i));

		found = key != NULL && X509_verify(certificate, key) == 1;
	}
	ERR_clear_error();
	return found;
}

bool
tls_trust_has_node_ca(const struct tls_trust *trust)
{
	const STACK_OF(X509) *clients = trust->client_cas.certificates;
	bool separate = clients == NULL;

	if (trust->node_cas.certificates == NULL)
		return false;
	for (int i = 0; i < sk_X509_num(clients); i++) {
		X509 *ca = sk_X509_value(clients, i);

		if (contains(&trust->node_cas, ca))
			continue;
		/* The peer port would accept this CA as an intermediate. */
		if (contains_issuer(&trust->node_cas, ca))
			return false;
		separate = true;
	}
	return separate;
}

/* ---------------------------------------------------------------- CRLs */

static uint64_t
count_revoked(const struct pem *cas)
{
	uint64_t count = 0;

	for (int i = 0; i < sk_X509_CRL_num(cas->crls); i++) {
		const int entries =
		    sk_X509_REVOKED_num(X509_CRL_get_REVOKED(sk_X509_CRL_value(cas->crls, i)));

		count += entries > 0 ? (uint64_t)entries : 0;
	}
	return count;
}

uint64_t
tls_trust_revoked(const struct tls_trust *trust)
{
	return count_revoked(&trust->client_cas) + count_revoked(&trust->node_cas);
}

static void
warn_overdue(const struct pem *cas, const char *path)
{
	for (int i = 0; i < sk_X509_CRL_num(cas->crls); i++) {
		const ASN1_TIME *next = X509_CRL_get0_nextUpdate(sk_X509_CRL_value(cas->crls, i));

		if (next != NULL && X509_cmp_current_time(next) < 0)
			log_warn(
			    "CRL %d in %s has expired; its entries still apply, but newer revocations are missing. Install a current CRL",
			    i + 1, path);
	}
}

void
tls_trust_warn(const struct tls_trust *trust, const struct settings *s)
{
	warn_overdue(&trust->client_cas, s->ssl_ca_cert);
	warn_overdue(&trust->node_cas, s->peer_ca);
}

bool
tls_trust_revokes(SSL_CTX *context, X509 *certificate, const STACK_OF(X509) * chain)
{
	X509_STORE_CTX *verify;
	bool revoked;

	if (certificate == NULL)
		return false;
	verify = X509_STORE_CTX_new();
	revoked = verify == NULL ||
	    X509_STORE_CTX_init(verify, SSL_CTX_get_cert_store(context), NULL, NULL) != 1 ||
	    pem_is_revoked(verify, certificate);
	for (int i = 1; !revoked && i < sk_X509_num(chain); i++)
		revoked = pem_is_revoked(verify, sk_X509_value(chain, i));
	X509_STORE_CTX_free(verify);
	return revoked;
}

static bool
add_crls(X509_STORE *store, const struct tls_trust *trust)
{
	return pem_add_crls(store, &trust->client_cas) && pem_add_crls(store, &trust->node_cas);
}

/* ---------------------------------------------------------------- clients */

static uint64_t
first_expiry(const STACK_OF(X509) * chain)
{
	uint64_t first = UINT64_MAX;

	for (int i = 0; i < sk_X509_num(chain); i++) {
		const uint64_t end = tls_unix_time(X509_get0_notAfter(sk_X509_value(chain, i)));

		first = end < first ? end : first;
	}
	return first;
}

/* The timeout ends a session in the server's cache. Tickets carry the expiry time as well, because
 * TLS 1.3 restarts the timeout with each resumption. */
static bool
end_session_at(SSL_SESSION *session, uint64_t end)
{
	uint64_t left;

	/* OpenSSL fails the handshake if it has to put a timeout of 0 into a ticket. */
	if ((uint64_t)SSL_SESSION_get_time_ex(session) + 2 > end)
		(void)SSL_SESSION_set_time_ex(session, (time_t)end - 2);
	left = end - (uint64_t)SSL_SESSION_get_time_ex(session) - 1;
	if (left < (uint64_t)SSL_SESSION_get_timeout(session))
		(void)SSL_SESSION_set_timeout(session, (long)left);
	return SSL_SESSION_set1_ticket_appdata(session, &end, sizeof(end)) == 1;
}

static int
verify_client(int good, X509_STORE_CTX *verify)
{
	const SSL *ssl = X509_STORE_CTX_get_ex_data(verify, SSL_get_ex_data_X509_STORE_CTX_idx());

	good = pem_reject_revoked(good, verify);
	if (good != 1 || X509_STORE_CTX_get_error_depth(verify) > 0)
		return good;
	return end_session_at(
	    SSL_get_session(ssl), first_expiry(X509_STORE_CTX_get0_chain(verify)));
}

static bool
has_expired(SSL_SESSION *session)
{
	uint64_t end;
	void *data;
	size_t len;

	if (SSL_SESSION_get0_ticket_appdata(session, &data, &len) != 1 || len != sizeof(end))
		return SSL_SESSION_get0_peer(session) != NULL;
	memcpy(&end, data, sizeof(end));
	return (uint64_t)time(NULL) >= end;
}

/* An ignored ticket leads to a full handshake: see SSL_CTX_set_session_ticket_cb(3). */
static SSL_TICKET_RETURN
check_ticket(SSL *ssl, SSL_SESSION *session, const unsigned char *key_name, size_t key_name_len,
    SSL_TICKET_STATUS status, void *context)
{
	(void)ssl;
	(void)key_name;
	(void)key_name_len;
	(void)context;
	if ((status != SSL_TICKET_SUCCESS && status != SSL_TICKET_SUCCESS_RENEW) ||
	    has_expired(session))
		return SSL_TICKET_RETURN_IGNORE_RENEW;
	return status == SSL_TICKET_SUCCESS ? SSL_TICKET_RETURN_USE : SSL_TICKET_RETURN_USE_RENEW;
}

/* Trusts CAS, and names them in the request for a client certificate. */
static bool
add_client_cas(SSL_CTX *context, const struct pem *cas)
{
	for (int i = 0; i < sk_X509_num(cas->certificates); i++)
		if (SSL_CTX_add_client_CA(context, sk_X509_value(cas->certificates, i)) != 1)
			return false;
	return pem_add_certificates(SSL_CTX_get_cert_store(context), cas);
}

bool
tls_trust_clients(SSL_CTX *context, const struct tls_trust *trust)
{
	SSL_CTX_set_verify(context, SSL_CTX_get_verify_mode(context), verify_client);
	return SSL_CTX_set_session_ticket_cb(context, NULL, check_ticket, NULL) == 1 &&
	    add_client_cas(context, &trust->node_cas) &&
	    add_client_cas(context, &trust->client_cas) &&
	    add_crls(SSL_CTX_get_cert_store(context), trust);
}

/* ---------------------------------------------------------------- names */

static bool
has_name(X509 *certificate, const char *name, unsigned flags)
{
	const int as_address = X509_check_ip_asc(certificate, name, 0);

	/* -2 means that NAME is not an address. */
	return as_address == 1 ||
	    (as_address == -2 && X509_check_host(certificate, name, 0, flags, NULL) == 1);
}

bool
tls_trust_covers_host(X509 *certificate, struct slice host)
{
	char name[HOST_MAX + 1];

	return host.len > 0 && host_copy(name, sizeof(name), host) &&
	    has_name(certificate, name, 0);
}

bool
tls_trust_names_match(X509 *certificate, const char *names)
{
	/* The common name is a user's name. A wildcard certificate must not match a single host. */
	const unsigned flags = X509_CHECK_FLAG_NEVER_CHECK_SUBJECT | X509_CHECK_FLAG_NO_WILDCARDS |
	    X509_CHECK_FLAG_SINGLE_LABEL_SUBDOMAINS;
	char name[HOST_MAX + 1];

	while (names[0] != '\0') {
		const size_t len = strcspn(names, ", \t");

		/* X509_check_host(3) spells "*.example.org" as ".example.org". */
		if (len > 0 && host_copy(name, sizeof(name), slice_of(names, len)) &&
		    has_name(certificate, name + (strncmp(name, "*.", 2) == 0), flags))
			return true;
		names += len + (names[len] != '\0');
	}
	return false;
}

/* ---------------------------------------------------------------- peers */

int
tls_trust_verify_peer(int good, X509_STORE_CTX *verify)
{
	good = pem_reject_revoked(good, verify);
	if (good != 1 || X509_STORE_CTX_get_error_depth(verify) > 0 ||
	    X509_check_purpose(X509_STORE_CTX_get0_cert(verify), X509_PURPOSE_SSL_SERVER, 0) == 1)
		return good;
	X509_STORE_CTX_set_error(verify, X509_V_ERR_INVALID_PURPOSE);
	return 0;
}

bool
tls_trust_peers(SSL_CTX *context, const struct tls_trust *trust)
{
	X509_STORE *store = SSL_CTX_get_cert_store(context);

	SSL_CTX_set_verify(
	    context, SSL_VERIFY_PEER | SSL_VERIFY_FAIL_IF_NO_PEER_CERT, tls_trust_verify_peer);
	return add_crls(store, trust) &&
	    pem_add_certificates(store,
		trust->node_cas.certificates != NULL ? &trust->node_cas : &trust->client_cas);
}

/* A certificate that is not valid yet needs no action: the clocks catch up. */
static int
verify_own(int good, X509_STORE_CTX *verify)
{
	return X509_STORE_CTX_get_error(verify) == X509_V_ERR_CERT_NOT_YET_VALID && good != 1
	    ? 1
	    : pem_reject_revoked(good, verify);
}

/* Verifies CHAIN as a peer would. USE is "ssl_server" or "ssl_client". Returns an X509_V_ code. */
static int
verify_for(SSL_CTX *peers, const struct pem *chain, const char *use, bool in_use)
{
	X509_STORE_CTX *verify = X509_STORE_CTX_new();
	int result = X509_V_ERR_OUT_OF_MEM;

	if (verify != NULL &&
	    X509_STORE_CTX_init(verify, SSL_CTX_get_cert_store(peers),
		sk_X509_value(chain->certificates, 0), chain->certificates) == 1 &&
	    X509_STORE_CTX_set_default(verify, use) == 1) {
		if (in_use)
			X509_STORE_CTX_set_flags(verify, X509_V_FLAG_NO_CHECK_TIME);
		else
			X509_STORE_CTX_set_verify_cb(verify, verify_own);
		result =
		    X509_verify_cert(verify) == 1 ? X509_V_OK : X509_STORE_CTX_get_error(verify);
	}
	X509_STORE_CTX_free(verify);
	ERR_clear_error();
	return result;
}

/* Writes why the certificate failed verification for USE, "server" or "client". */
static bool
reject_node(const struct settings *s, int result, const char *use, char error[TLS_ERROR_MAX])
{
	const char *cas = s->peer_ca != NULL ? s->peer_ca : s->ssl_ca_cert;

	if (result == X509_V_ERR_INVALID_PURPOSE)
		(void)snprintf(error, TLS_ERROR_MAX,
		    "--peer-tls cannot use the certificate %s: it or its CA does not allow %s authentication. Nodes need both serverAuth and clientAuth, which usually takes a private CA (ringctl certs)",
		    s->ssl_chain_cert, use);
	else if (result == X509_V_ERR_UNABLE_TO_GET_ISSUER_CERT)
		(void)snprintf(error, TLS_ERROR_MAX,
		    "--peer-tls cannot verify the certificate %s: %s has an intermediate CA without its root. Add the root, or pass the intermediate as --peer-ca",
		    s->ssl_chain_cert, cas);
	else
		(void)snprintf(error, TLS_ERROR_MAX,
		    "--peer-tls cannot verify the certificate %s with the CAs in %s: %s",
		    s->ssl_chain_cert, cas, X509_verify_cert_error_string(result));
	return false;
}

bool
tls_trust_check_node(SSL_CTX *peers, const struct pem *chain, const struct settings *s, bool in_use,
    char error[TLS_ERROR_MAX])
{
	int result;

	if ((result = verify_for(peers, chain, "ssl_server", in_use)) != X509_V_OK)
		return reject_node(s, result, "server", error);
	if ((result = verify_for(peers, chain, "ssl_client", in_use)) != X509_V_OK)
		return reject_node(s, result, "client", error);
	if (s->peer_names == NULL ||
	    tls_trust_names_match(sk_X509_value(chain->certificates, 0), s->peer_names))
		return true;
	(void)snprintf(error, TLS_ERROR_MAX,
	    "--peer-tls cannot use the certificate %s: none of its subject alternative names matches --peer-names=%s",
	    s->ssl_chain_cert, s->peer_names);
	return false;
}
