/* server/main/certificate.c: see certificate.h. */
#include "server/main/certificate.h"

#include <sysexits.h>

#include "base/log.h"
#include "server/core/listen.h"
#include "server/settings/settings.h"
#include "server/tls/tls.h"

/* Warns of a socket that nobody gets in at: it wants certificates of clients, and no authority of theirs is known. */
static void
check_authorities(const struct settings *s, const struct listener *socket)
{
	if (s->ssl_ca_cert == NULL && s->peer_ca == NULL &&
	    (socket->tls == TLS_MUTUAL || (socket->tls == TLS_ON && s->ssl_verify_mode > 1)))
		log_warn(
		    "no client can connect to %s: client certificates are required, but no CA is set with -o ssl_ca_cert",
		    socket->name);
}

/* Whether one of the sockets is for TLS; warns of those that let nobody in. */
static bool
wants_tls(const struct settings *s, const struct listen *listen)
{
	size_t count = 0;
	const struct listener *sockets = listen != NULL ? listen_sockets(listen, &count) : NULL;
	bool wants = false;

	for (size_t i = 0; i < count; i++) {
		wants |= sockets[i].tls != TLS_OFF;
		check_authorities(s, &sockets[i]);
	}
	return wants;
}

int
certificate_load(struct tls **tls, const struct settings *settings, const struct listen *listen,
    const struct listen *http)
{
	const bool for_clients = wants_tls(settings, listen), for_http = wants_tls(settings, http);
	char error[TLS_ERROR_MAX];

	if ((!for_clients && !for_http && settings->peer_tls == PEER_TLS_OFF) ||
	    tls_new(tls, settings, error))
		return 0;
	log_error("%s", error);
	return EX_USAGE;
}
