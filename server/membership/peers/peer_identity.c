/* server/membership/peers/peer_identity.c: see peer_identity.h. */
#include "server/membership/peers/peer_identity.h"

#include <openssl/x509v3.h>
#include <string.h>

#include "base/log.h"
#include "server/core/server.h"
#include "server/membership/impl.h"
#include "server/tls/tls_trust.h"

static bool
has_other_proof(const struct cluster *cl, const struct settings *s)
{
	return s->secret != NULL || tls_has_node_ca(cl->tls.tls);
}

static bool
names_a_member(X509 *certificate, const struct topology *topology)
{
	for (unsigned i = 0; i < topology_count(topology); i++)
		if (tls_trust_covers_host(certificate, topology_node(topology, i)->host))
			return true;
	return false;
}

static bool
is_ringcache(const X509_NAME *name)
{
	char organization[16];

	return X509_NAME_get_text_by_NID(
		   name, NID_organizationName, organization, sizeof(organization)) > 0 &&
	    strcmp(organization, "Ringcache") == 0;
}

/* `ringctl certs` gives host names and serverAuth to nodes only. This admits a node that joins. */
static bool
is_ringctl_node(X509 *certificate)
{
	return is_ringcache(X509_get_issuer_name(certificate)) &&
	    is_ringcache(X509_get_subject_name(certificate)) &&
	    (X509_get_extension_flags(certificate) & EXFLAG_XKUSAGE) != 0 &&
	    (X509_get_extended_key_usage(certificate) & XKU_SSL_SERVER) != 0 &&
	    tls_trust_names_match(certificate, "localhost");
}

static bool
is_node(const struct cluster *cl, X509 *certificate)
{
	const struct settings *s = cl->server->settings;

	if (s->peer_names != NULL)
		return tls_trust_names_match(certificate, s->peer_names);
	return has_other_proof(cl, s) || names_a_member(certificate, cl->topology) ||
	    is_ringctl_node(certificate);
}

static int
verify_node(int good, X509_STORE_CTX *verify)
{
	const SSL *ssl = X509_STORE_CTX_get_ex_data(verify, SSL_get_ex_data_X509_STORE_CTX_idx());

	good = tls_trust_verify_peer(good, verify);
	if (good != 1 || X509_STORE_CTX_get_error_depth(verify) > 0 ||
	    is_node(SSL_get_app_data(ssl), X509_STORE_CTX_get0_cert(verify)))
		return good;
	/* The alert for this error makes ringctl ask for a node certificate. */
	X509_STORE_CTX_set_error(verify, X509_V_ERR_INVALID_PURPOSE);
	return 0;
}

SSL *
peer_identity_accept(struct cluster *cl, int fd)
{
	SSL *ssl = tls_between(cl->tls.tls, NULL, fd);

	if (ssl == NULL || SSL_set_app_data(ssl, cl) != 1) {
		SSL_free(ssl);
		return NULL;
	}
	SSL_set_verify(ssl, SSL_get_verify_mode(ssl), verify_node);
	return ssl;
}

void
peer_identity_warn(const struct cluster *cl, const struct settings *s)
{
	struct slice host;
	unsigned self;

	if (cl->tls.mode == PEER_TLS_OFF)
		return;
	if (s->peer_names == NULL && !has_other_proof(cl, s))
		log_warn(
		    "nodes and clients share the CA %s, and there is no --secret: any certificate of that CA with a node's host name controls the cluster, and new nodes may be rejected. Set --peer-ca to a CA for nodes only, or set --peer-names",
		    s->peer_ca != NULL ? s->peer_ca : s->ssl_ca_cert);
	if (!topology_find_id(cl->topology, cl->node_id, &self))
		return;
	host = topology_node(cl->topology, self)->host;
	if (!tls_covers_host(cl->tls.tls, host))
		log_warn(
		    "the certificate %s is not valid for this node's host %.*s, so peers will reject it; add the host as a subject alternative name",
		    s->ssl_chain_cert, (int)host.len, host.ptr);
}
