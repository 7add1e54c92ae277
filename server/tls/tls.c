/* server/tls/tls.c: see tls.h.
 *
 * Client ports share one SSL_CTX, and the peer port has another, which never resumes a session. A
 * context does not change after it is made: a reload makes new ones, and each connection keeps the
 * context that it began with (SSL_new(3)). Ticket keys pass to the new context unless the CA files
 * have changed. */
#include "server/tls/tls.h"

#include <openssl/err.h>
#include <openssl/ssl.h>
#include <openssl/x509.h>
#include <stdlib.h>
#include <string.h>
#include <time.h>

#include "base/assert.h"
#include "base/atomics.h"
#include "base/file_watch.h"
#include "base/lock.h"
#include "base/log.h"
#include "base/monotonic.h"
#include "net/pem.h"
#include "net/tls_client.h"
#include "server/settings/settings.h"
#include "server/tls/tls_options.h"
#include "server/tls/tls_trust.h"

/* A failed reload is retried after this time, even if no file has changed. */
#define RETRY_MS 3000u

enum { CERTIFICATE, KEY, CLIENT_CAS, NODE_CAS, FILES };

/* The server's certificate chain and its key. */
struct identity {
	struct pem chain;
	EVP_PKEY *key;
};

/* What new connections begin with. */
struct contexts {
	SSL_CTX *clients;
	SSL_CTX *peers; /* NULL without --peer-tls */
	unsigned char trust_digest[SHA256_DIGEST_LENGTH];
	bool has_node_ca;
	uint64_t revoked;
};

struct tls {
	const struct settings *settings;

	struct lock reload_lock;
	struct identity identity GUARDED_BY(reload_lock);
	struct file_watch files[FILES] GUARDED_BY(reload_lock);
	uint64_t tried GUARDED_BY(reload_lock);             /* monotonic_ms */
	char logged[TLS_ERROR_MAX] GUARDED_BY(reload_lock); /* a retry does not repeat this error */

	struct lock lock;
	struct contexts contexts GUARDED_BY(lock);
	uint64_t loaded GUARDED_BY(lock); /* monotonic_ms */

	bool reload_failed;   /* atomic */
	uint32_t crl_version; /* atomic; changes under the lock, with the contexts */
	uint64_t failures;    /* atomic */
	uint64_t sessions;    /* atomic */
};

/* ---------------------------------------------------------------- errors */

/* Writes WHAT, the file and OpenSSL's reason. Returns false. */
static bool
refuse(char error[TLS_ERROR_MAX], const char *what, const char *file)
{
	const char *reason = tls_error_text(ERR_peek_error(), NULL);

	(void)snprintf(error, TLS_ERROR_MAX, "%s%s%s%s%s", what, file != NULL ? " " : "",
	    file != NULL ? file : "", reason != NULL ? ": " : "", reason != NULL ? reason : "");
	ERR_clear_error();
	return false;
}

static bool
refuse_file(char error[TLS_ERROR_MAX], const char *what, const char *file, const char *cause)
{
	(void)snprintf(error, TLS_ERROR_MAX, "cannot load the %s %s: %s", what, file, cause);
	return false;
}

/* ---------------------------------------------------------------- settings */

int
tls_verify_flags(uint32_t mode)
{
	static const int flags[] = {SSL_VERIFY_NONE, SSL_VERIFY_PEER,
	    SSL_VERIFY_PEER | SSL_VERIFY_FAIL_IF_NO_PEER_CERT,
	    SSL_VERIFY_PEER | SSL_VERIFY_FAIL_IF_NO_PEER_CERT | SSL_VERIFY_CLIENT_ONCE};

	ASSERT(mode < sizeof(flags) / sizeof(flags[0]));
	return flags[mode];
}

static const char *
key_file(const struct settings *s)
{
	return s->ssl_key != NULL ? s->ssl_key : s->ssl_chain_cert;
}

/* ---------------------------------------------------------------- the certificate */

static X509 *
leaf_of(const struct identity *identity)
{
	return sk_X509_value(identity->chain.certificates, 0);
}

/* IDENTITY, which is zeroed, needs identity_fini in either case. */
static bool
identity_init(
    struct identity *identity, const struct settings *s, bool may_prompt, char error[TLS_ERROR_MAX])
{
	const int format = tls_key_format(s);
	const unsigned flags =
	    (format == SSL_FILETYPE_ASN1 ? PEM_KEY_DER : 0u) | (may_prompt ? PEM_KEY_PROMPT : 0u);
	char cause[PEM_ERROR_MAX];

	if (!tls_check_key_format(s, error))
		return false;
	if (!pem_init(&identity->chain, s->ssl_chain_cert, cause))
		return refuse_file(error, "certificate", s->ssl_chain_cert, cause);
	identity->key = pem_read_key(key_file(s), flags, cause);
	return identity->key != NULL || refuse_file(error, "private key", key_file(s), cause);
}

static void
identity_fini(struct identity *identity)
{
	pem_fini(&identity->chain);
	EVP_PKEY_free(identity->key);
	identity->key = NULL;
}

/* Whether CERTIFICATE is valid now. If not, writes why. */
static bool
is_current(const X509 *certificate, char cause[PEM_ERROR_MAX])
{
	const bool expired = X509_cmp_current_time(X509_get0_notAfter(certificate)) < 0;
	const ASN1_TIME *start = X509_get0_notBefore(certificate);
	struct tm parts = {0};
	char when[32] = "";

	if (!expired && X509_cmp_current_time(start) <= 0)
		return true;
	if (ASN1_TIME_to_tm(expired ? X509_get0_notAfter(certificate) : start, &parts) == 1)
		(void)strftime(when, sizeof(when), "%Y-%m-%d %H:%M:%S UTC", &parts);
	(void)snprintf(cause, PEM_ERROR_MAX, "%s %s",
	    expired ? "it expired on" : "it is not valid before", when);
	return false;
}

/* ---------------------------------------------------------------- contexts */

/* Makes *OUT with what all ports have in common. The caller frees it in either case. */
static bool
context_init(SSL_CTX **out, const struct settings *s, const struct identity *identity,
    char error[TLS_ERROR_MAX])
{
	char cause[PEM_ERROR_MAX];

	if ((*out = SSL_CTX_new(TLS_method())) == NULL)
		return refuse(error, "cannot initialize OpenSSL", NULL);
	if (!tls_set_options(*out, s, error))
		return false;
	if (!pem_use_chain(*out, &identity->chain, cause))
		return refuse_file(error, "certificate", s->ssl_chain_cert, cause);
	return pem_use_key(*out, identity->key, cause) ||
	    refuse_file(error, "private key", key_file(s), cause);
}

static bool
serve_clients(SSL_CTX *context, const struct settings *s, const struct tls_trust *trust,
    char error[TLS_ERROR_MAX])
{
	SSL_CTX_set_read_ahead(context, 1);
	SSL_CTX_set_verify(context, tls_verify_flags(s->ssl_verify_mode), NULL);
	(void)SSL_CTX_set_session_cache_mode(
	    context, s->ssl_session_cache ? SSL_SESS_CACHE_SERVER : SSL_SESS_CACHE_OFF);
	return tls_trust_clients(context, trust) ||
	    refuse(error, "cannot initialize OpenSSL", NULL);
}

/* Read-ahead stays off: the keeper, another process, may read what follows the handshake. */
static bool
serve_peers(SSL_CTX *context, const struct tls_trust *trust, char error[TLS_ERROR_MAX])
{
	static const unsigned char id[] = "peers";

	(void)SSL_CTX_set_options(context, SSL_OP_NO_TICKET);
	(void)SSL_CTX_set_num_tickets(context, 0);
	(void)SSL_CTX_set_session_cache_mode(context, SSL_SESS_CACHE_OFF);
	(void)SSL_CTX_set_session_id_context(context, id, sizeof(id));
	return tls_trust_peers(context, trust) || refuse(error, "cannot initialize OpenSSL", NULL);
}

/* C needs contexts_fini in either case. IN_USE: see tls_trust_check_node. */
static bool
contexts_init(struct contexts *c, const struct settings *s, const struct identity *identity,
    const struct tls_trust *trust, bool in_use, char error[TLS_ERROR_MAX])
{
	*c = (struct contexts){
	    .has_node_ca = tls_trust_has_node_ca(trust), .revoked = tls_trust_revoked(trust)};
	memcpy(c->trust_digest, trust->digest, sizeof(c->trust_digest));
	if (!context_init(&c->clients, s, identity, error) ||
	    !serve_clients(c->clients, s, trust, error))
		return false;
	if (s->peer_tls == PEER_TLS_OFF || (s->peers == NULL && s->join == NULL))
		return true;
	return context_init(&c->peers, s, identity, error) && serve_peers(c->peers, trust, error) &&
	    tls_trust_check_node(c->peers, &identity->chain, s, in_use, error);
}

static void
contexts_fini(struct contexts *c)
{
	SSL_CTX_free(c->clients);
	SSL_CTX_free(c->peers);
}

/* Clients go on with the sessions that they have. */
static void
pass_ticket_keys(SSL_CTX *from, SSL_CTX *to)
{
	unsigned char keys[256];
	const long len = SSL_CTX_get_tlsext_ticket_keys(from, NULL, 0);

	if (len > 0 && len <= (long)sizeof(keys) &&
	    SSL_CTX_get_tlsext_ticket_keys(from, keys, len) == 1)
		(void)SSL_CTX_set_tlsext_ticket_keys(to, keys, len);
	OPENSSL_cleanse(keys, sizeof(keys));
}

/* ---------------------------------------------------------------- loading */

static bool
is_trust_loaded(struct tls *t, const struct tls_trust *trust)
{
	bool same;

	lock_take(&t->lock);
	same = memcmp(t->contexts.trust_digest, trust->digest, sizeof(trust->digest)) == 0;
	lock_release(&t->lock);
	return same;
}

/* Makes new connections use IDENTITY and TRUST. On failure nothing changes. */
static bool
install(struct tls *t, const struct identity *identity, const struct tls_trust *trust, bool in_use,
    char error[TLS_ERROR_MAX])
{
	const bool same_trust = is_trust_loaded(t, trust);
	struct contexts fresh, old;

	if (!contexts_init(&fresh, t->settings, identity, trust, in_use, error)) {
		contexts_fini(&fresh);
		return false;
	}
	lock_take(&t->lock);
	old = t->contexts;
	t->contexts = fresh;
	if (same_trust)
		pass_ticket_keys(old.clients, fresh.clients);
	else if (fresh.revoked > 0)
		(void)add_relaxed(&t->crl_version, 1u);
	lock_release(&t->lock);
	contexts_fini(&old);
	if (!same_trust)
		tls_trust_warn(trust, t->settings);
	return true;
}

/* Installs FRESH, which is zeroed, from the files. An invalid certificate never replaces another. */
static bool
install_identity(
    struct tls *t, struct identity *fresh, const struct tls_trust *trust, char error[TLS_ERROR_MAX])
{
	const char *path = t->settings->ssl_chain_cert;
	char cause[PEM_ERROR_MAX];
	bool starting, in_use, current;

	lock_assert_held(&t->reload_lock);
	starting = t->identity.key == NULL;
	if (!identity_init(fresh, t->settings, starting, error))
		return false;
	in_use = !starting && X509_cmp(leaf_of(fresh), leaf_of(&t->identity)) == 0;
	current = is_current(leaf_of(fresh), cause);
	if (!current && !starting && !in_use)
		return refuse_file(error, "certificate", path, cause);
	if (!install(t, fresh, trust, in_use, error))
		return false;
	if (!current)
		log_warn("clients will reject the certificate %s: %s", path, cause);
	return true;
}

static bool
load_identity(struct tls *t, const struct tls_trust *trust, char error[TLS_ERROR_MAX])
{
	struct identity fresh = {0};

	lock_assert_held(&t->reload_lock);
	if (!install_identity(t, &fresh, trust, error)) {
		identity_fini(&fresh);
		return false;
	}
	identity_fini(&t->identity);
	t->identity = fresh;
	lock_take(&t->lock);
	t->loaded = monotonic_ms();
	lock_release(&t->lock);
	return true;
}

/* A revocation must take effect even if the certificate cannot be reloaded, for example because
 * only root can read its key. */
static void
load_trust_alone(struct tls *t, const struct tls_trust *trust)
{
	char error[TLS_ERROR_MAX];

	lock_assert_held(&t->reload_lock);
	if (t->identity.key != NULL && !is_trust_loaded(t, trust) &&
	    install(t, &t->identity, trust, true, error))
		log_notice("reloaded the CA certificates and CRLs");
}

/* Whether a file has changed since the last call. Sets *SPECIAL to the path of a pipe or device. */
static bool
look_at_files(struct tls *t, const char **special)
{
	const struct settings *s = t->settings;
	const char *const paths[FILES] = {
	    s->ssl_chain_cert, key_file(s), s->ssl_ca_cert, s->peer_ca};
	bool changed = false;

	lock_assert_held(&t->reload_lock);
	*special = NULL;
	for (unsigned i = 0; i < FILES; i++) {
		changed |= file_watch_changed(&t->files[i], paths[i]);
		if (t->files[i].exists && !S_ISREG(t->files[i].status.st_mode))
			*special = paths[i];
	}
	return changed;
}

static bool
load(struct tls *t, char error[TLS_ERROR_MAX])
{
	struct tls_trust trust = {0};
	const char *special;
	bool good = false;

	lock_assert_held(&t->reload_lock);
	(void)look_at_files(t, &special);
	/* Reading a pipe again could block forever. */
	if (special != NULL && t->identity.key != NULL)
		(void)refuse_file(error, "file", special, "only a regular file can be reloaded");
	else if (tls_trust_init(&trust, t->settings, error) &&
	    !(good = load_identity(t, &trust, error)))
		load_trust_alone(t, &trust);
	tls_trust_fini(&trust);
	t->tried = monotonic_ms();
	store_relaxed(&t->reload_failed, !good);
	if (good)
		t->logged[0] = '\0';
	return good;
}

bool
tls_load(struct tls *t, char error[TLS_ERROR_MAX])
{
	bool good;

	lock_take(&t->reload_lock);
	good = load(t, error);
	lock_release(&t->reload_lock);
	return good;
}

/* Reloads, and logs the result unless a retry has failed for the same reason. */
static void
reload(struct tls *t, bool is_retry)
{
	char error[TLS_ERROR_MAX];

	lock_assert_held(&t->reload_lock);
	if (load(t, error)) {
		log_notice("reloaded the certificate %s", t->settings->ssl_chain_cert);
	} else if (!is_retry || strcmp(error, t->logged) != 0) {
		log_error("cannot reload the certificate, keeping the current one: %s", error);
		memcpy(t->logged, error, strlen(error) + 1);
	}
}

void
tls_reload(struct tls *t)
{
	lock_take(&t->reload_lock);
	reload(t, false);
	lock_release(&t->reload_lock);
}

void
tls_follow_files(struct tls *t)
{
	const char *special;

	lock_take(&t->reload_lock);
	if (look_at_files(t, &special))
		reload(t, false);
	else if (load_relaxed(&t->reload_failed) && monotonic_ms() - t->tried >= RETRY_MS)
		reload(t, true);
	lock_release(&t->reload_lock);
}

bool
tls_new(struct tls **out, const struct settings *settings, char error[TLS_ERROR_MAX])
{
	struct tls *t;

	if (settings->ssl_chain_cert == NULL)
		return refuse(
		    error, "TLS requires a certificate; set -o ssl_chain_cert=FILE", NULL);
	if ((t = calloc(1, sizeof(*t))) == NULL)
		return refuse(error, "out of memory", NULL);
	t->settings = settings;
	lock_init(&t->reload_lock, LOCK_TLS_RELOAD);
	lock_init(&t->lock, LOCK_TLS);
	if (tls_load(t, error)) {
		*out = t;
		return true;
	}
	tls_free(&t);
	return false;
}

void
tls_free(struct tls **tls)
{
	struct tls *t = *tls;

	*tls = NULL;
	if (t == NULL)
		return;
	lock_take(&t->reload_lock);
	lock_take(&t->lock);
	contexts_fini(&t->contexts);
	identity_fini(&t->identity);
	lock_release(&t->lock);
	lock_release(&t->reload_lock);
	lock_fini(&t->lock);
	lock_fini(&t->reload_lock);
	free(t);
}

bool
tls_has_node_ca(struct tls *t)
{
	bool has;

	lock_take(&t->lock);
	has = t->contexts.has_node_ca;
	lock_release(&t->lock);
	return has;
}

bool
tls_covers_host(struct tls *t, struct slice host)
{
	bool covers;

	lock_take(&t->lock);
	covers = tls_trust_covers_host(SSL_CTX_get0_certificate(t->contexts.clients), host);
	lock_release(&t->lock);
	return covers;
}

/* ---------------------------------------------------------------- connections */

/* Attaches FD to SSL, which may be NULL. Frees SSL and returns NULL on failure. */
static SSL *
attach(SSL *ssl, int fd)
{
	if (ssl != NULL && (fd < 0 || SSL_set_fd(ssl, fd) == 1))
		return ssl;
	SSL_free(ssl);
	return NULL;
}

/* The same for the server's side of a connection. */
static SSL *
accepting(SSL *ssl, int fd)
{
	if (ssl != NULL)
		SSL_set_accept_state(ssl);
	return attach(ssl, fd);
}

SSL *
tls_accept(struct tls *t, uintptr_t port, enum tls_mode mode, int fd)
{
	/* A session resumes only at the same port, and only while the CAs and CRLs are the same. */
	unsigned char id[SSL_MAX_SID_CTX_LENGTH];
	SSL *ssl;

	ASSERT(mode != TLS_OFF);
	memcpy(id, &port, sizeof(port));
	lock_take(&t->lock);
	ssl = SSL_new(t->contexts.clients);
	memcpy(id + sizeof(port), t->contexts.trust_digest, sizeof(id) - sizeof(port));
	lock_release(&t->lock);
	if ((ssl = accepting(ssl, fd)) == NULL)
		return NULL;
	if (mode != TLS_ON)
		SSL_set_verify(ssl, tls_verify_flags(mode == TLS_MUTUAL ? 2 : 0),
		    SSL_get_verify_callback(ssl));
	(void)SSL_set_session_id_context(ssl, id, sizeof(id));
	return ssl;
}

SSL_CTX *
tls_hold_peer_context(struct tls *t)
{
	SSL_CTX *context;

	lock_take(&t->lock);
	context = t->contexts.peers;
	if (context != NULL && SSL_CTX_up_ref(context) != 1)
		context = NULL;
	lock_release(&t->lock);
	return context;
}

SSL *
tls_between(struct tls *t, const char *host, int fd)
{
	SSL *ssl;

	lock_take(&t->lock);
	ssl = host != NULL ? tls_client_begin(t->contexts.peers, host) : SSL_new(t->contexts.peers);
	lock_release(&t->lock);
	return host != NULL ? attach(ssl, fd) : accepting(ssl, fd);
}

static bool
is_revoked(struct tls *t, X509 *certificate, const STACK_OF(X509) * chain, uint32_t *checked)
{
	bool revoked;

	if (load_relaxed(&t->crl_version) == *checked)
		return false;
	lock_take(&t->lock);
	revoked = tls_trust_revokes(t->contexts.clients, certificate, chain);
	if (!revoked)
		*checked = load_relaxed(&t->crl_version);
	lock_release(&t->lock);
	return revoked;
}

bool
tls_is_revoked(struct tls *t, const SSL *ssl, uint32_t *checked)
{
	return is_revoked(t, SSL_get0_peer_certificate(ssl), SSL_get0_verified_chain(ssl), checked);
}

bool
tls_is_chain_revoked(struct tls *t, const STACK_OF(X509) * chain, uint32_t *checked)
{
	return is_revoked(t, sk_X509_value(chain, 0), chain, checked);
}

/* Whether this second has had no line yet. */
static bool
may_log(void)
{
	static uint64_t last; /* atomic */
	const uint64_t second = monotonic_ms() / 1000;
	uint64_t before = load_relaxed(&last);

	return before != second &&
	    __atomic_compare_exchange_n(
		&last, &before, second, false, __ATOMIC_RELAXED, __ATOMIC_RELAXED);
}

void
tls_note_failure(struct tls *t, const SSL *ssl, const char *name)
{
	const char *reason = tls_failure_reason(ssl);

	(void)add_relaxed(&t->failures, (uint64_t)1);
	if ((!SSL_is_server(ssl) || BIO_number_read(SSL_get_rbio(ssl)) > 0) && may_log())
		log_warn("TLS handshake with %s failed: %s", name,
		    reason != NULL ? reason : "unknown OpenSSL error");
	ERR_clear_error();
}

void
tls_note_handshake(struct tls *t, const SSL *ssl)
{
	if (!SSL_session_reused(ssl))
		(void)add_relaxed(&t->sessions, (uint64_t)1);
}

void
tls_note_stray(const char *name)
{
	if (may_log())
		log_warn(
		    "%s tried TLS on a plaintext port; start the server with -Z, or connect to a TLS port",
		    name);
}

void
tls_figures(struct tls *t, struct tls_figures *f)
{
	lock_take(&t->lock);
	f->failures = load_relaxed(&t->failures);
	f->sessions = load_relaxed(&t->sessions);
	f->loaded = (monotonic_ms() - t->loaded) / 1000;
	f->ends = tls_unix_time(X509_get0_notAfter(SSL_CTX_get0_certificate(t->contexts.clients)));
	f->revoked = t->contexts.revoked;
	f->reload_failed = load_relaxed(&t->reload_failed);
	lock_release(&t->lock);
}
