/* server/main/exposure.c: see exposure.h. */
#include "server/main/exposure.h"

#include <sys/socket.h>

#include "base/assert.h"
#include "base/log.h"
#include "net/local.h"

/* Whether others than this machine reach SOCKET. */
static bool
is_public(const struct listener *socket)
{
	struct sockaddr_storage address = {0};
	socklen_t len = sizeof(address);

	return !socket->local && getsockname(socket->fd, (struct sockaddr *)&address, &len) == 0 &&
	    !local_is_loopback((const struct sockaddr *)&address);
}

/* Whether clients of SOCKET need a certificate. */
static bool
is_certified(const struct settings *s, const struct listener *socket)
{
	return socket->tls == TLS_MUTUAL || (socket->tls == TLS_ON && s->ssl_verify_mode >= 2);
}

void
exposure_warn(const struct settings *s, const struct listener *sockets, size_t count)
{
	const bool asks = settings_asks_password(s);

	ASSERT(sockets != NULL || count == 0);
	if (count == 0)
		log_warn("not listening on any address");
	if (!s->dump_enabled && !s->watch_enabled && s->tracking_bcast)
		log_warn(
		    "-X and -W hide key names, but Redis clients can still follow all writes with CLIENT TRACKING BCAST. Add --no-bcast to refuse that");
	for (size_t i = 0; i < count && !asks && !s->protected_mode; i++) {
		if (is_certified(s, &sockets[i]) || !is_public(&sockets[i]))
			continue;
		log_warn(
		    "no authentication on %s: anyone who can connect can read, write and delete all items. Use --users, or listen on loopback only (-l "
		    "127.0.0.1)",
		    sockets[i].name);
		return;
	}
}
