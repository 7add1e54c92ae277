/* server/membership/peers/keeper_certs.c: see keeper_certs.h. */
#include "server/membership/peers/keeper_certs.h"

#include <openssl/ssl.h>
#include <stdlib.h>

#include "server/membership/impl.h"
#include "server/tls/tls.h"

/* The keeper does not report closed links. Above this count, those of non-members are dropped. */
#define CERTS_MAX (4 * TOPOLOGY_NODES_MAX)

struct keeper_cert {
	uint64_t node;
	bool outgoing;
	STACK_OF(X509) * chain;
	uint32_t crls_checked; /* see tls_is_revoked */
	LIST_ENTRY(keeper_cert) entry;
};

static void
forget(struct keeper_certs *certs, struct keeper_cert *cert)
{
	LIST_REMOVE(cert, entry);
	certs->count--;
	sk_X509_pop_free(cert->chain, X509_free);
	free(cert);
}

static struct keeper_cert *
find(const struct keeper_certs *certs, uint64_t node, bool outgoing)
{
	struct keeper_cert *cert;

	LIST_FOREACH(cert, &certs->all, entry)
		if (cert->node == node && cert->outgoing == outgoing)
			return cert;
	return NULL;
}

/* Adds an entry for S, which uses TLS. Returns NULL if out of memory. */
static struct keeper_cert *
remember(struct keeper_certs *certs, const struct session *s)
{
	STACK_OF(X509) *chain = SSL_get0_verified_chain(s->ssl);
	struct keeper_cert *cert = calloc(1, sizeof(*cert));

	if (cert == NULL || chain == NULL || (cert->chain = X509_chain_up_ref(chain)) == NULL) {
		free(cert);
		return NULL;
	}
	cert->node = s->handshake.theirs.node_id;
	cert->outgoing = s->dial != NULL;
	LIST_INSERT_HEAD(&certs->all, cert, entry);
	certs->count++;
	return cert;
}

bool
keeper_certs_hand_over(struct membership_thread *t, const struct session *s)
{
	struct keeper_certs *certs = &t->keeper_certs;
	struct keeper_cert *old = find(certs, s->handshake.theirs.node_id, s->dial != NULL);
	struct keeper_cert *fresh = NULL, *unused;
	bool taken;

	if (s->ssl != NULL && (fresh = remember(certs, s)) == NULL)
		return false;
	taken = votes_take_session(t, s);
	unused = taken ? old : fresh;
	if (unused != NULL)
		forget(certs, unused);
	return taken;
}

static bool
must_close(const struct membership_thread *t, struct keeper_cert *cert)
{
	const struct cluster *cl = t->cluster;
	unsigned index;

	return tls_is_chain_revoked(cl->tls.tls, cert->chain, &cert->crls_checked) ||
	    (t->keeper_certs.count > CERTS_MAX &&
		!topology_find_id(cl->topology, cert->node, &index));
}

void
keeper_certs_tick(struct membership_thread *t)
{
	struct keeper_cert *cert, *next;

	for (cert = LIST_FIRST(&t->keeper_certs.all); cert != NULL; cert = next) {
		next = LIST_NEXT(cert, entry);
		if (must_close(t, cert) && votes_close_link(t, cert->node, cert->outgoing))
			forget(&t->keeper_certs, cert);
	}
}

void
keeper_certs_fini(struct keeper_certs *certs)
{
	struct keeper_cert *cert, *next;

	for (cert = LIST_FIRST(&certs->all); cert != NULL; cert = next) {
		next = LIST_NEXT(cert, entry);
		forget(certs, cert);
	}
}
