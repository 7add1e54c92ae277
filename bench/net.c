/* bench/net.c: see net.h. */
#include "bench/net.h"

#include <errno.h>
#include <fcntl.h>
#include <netdb.h>
#include <netinet/in.h>
#include <netinet/tcp.h>
#include <openssl/ssl.h>
#include <stdio.h>
#include <string.h>
#include <sys/un.h>

#include "base/host_port.h"
#include "bench/login.h"
#include "bench/tls.h"
#include "net/tls_client.h"

/* A server that has not answered a step of the handshake or the login by then never will. */
#define HANDSHAKE_MS 30000

static bool
unix_init(struct address *a, const char *path)
{
	struct sockaddr_un *un = (struct sockaddr_un *)&a->sockaddr;

	if (strlen(path) >= sizeof(un->sun_path)) {
		fprintf(stderr, "ringbench: the Unix socket path is longer than %zu bytes\n",
		    sizeof(un->sun_path) - 1);
		return false;
	}
	un->sun_family = AF_UNIX;
	memcpy(un->sun_path, path, strlen(path) + 1);
	a->len = sizeof(*un);
	return true;
}

bool
address_init(struct address *a, const char *server, const char *unix_path)
{
	struct addrinfo hints = {.ai_socktype = SOCK_STREAM};
	struct addrinfo *list;
	struct host_port parts;
	int rc;

	memset(a, 0, sizeof(*a));
	if (unix_path != NULL)
		return unix_init(a, unix_path);
	parts = host_port_split(slice_of_string(server));
	if (!parts.has_port || parts.host.len == 0 ||
	    !host_copy(a->host, sizeof(a->host), parts.host)) {
		fprintf(stderr, "ringbench: expected HOST:PORT, got '%s'\n", server);
		return false;
	}
	rc = getaddrinfo(a->host, parts.port.ptr, &hints, &list);
	if (rc != 0) {
		fprintf(stderr, "ringbench: %s: %s\n", server, gai_strerror(rc));
		return false;
	}
	memcpy(&a->sockaddr, list->ai_addr, list->ai_addrlen);
	a->len = list->ai_addrlen;
	freeaddrinfo(list);
	return true;
}

static bool
connection_failed(const char *why)
{
	fprintf(stderr, "ringbench: cannot connect: %s\n", why);
	return false;
}

static const char *
handshake_failure(const struct channel *l)
{
	if (l->ssl != NULL && SSL_get_verify_result(l->ssl) != X509_V_OK &&
	    SSL_get_verify_mode(l->ssl) != SSL_VERIFY_NONE)
		return X509_verify_cert_error_string(SSL_get_verify_result(l->ssl));
	return tls_error_text(l->tls_error, "the TLS handshake was aborted or timed out");
}

/* Takes L from a socket that blocks to a link that is ready for the load. */
static bool
prepare(struct channel *l, const struct address *a)
{
	const int one = 1;

	if (a->sockaddr.ss_family != AF_UNIX)
		(void)setsockopt(l->fd, IPPROTO_TCP, TCP_NODELAY, &one, sizeof(one));
	(void)channel_set_timeout(l, HANDSHAKE_MS);
	if (a->tls != NULL && !channel_start_tls(l, a->tls, a->host))
		return connection_failed(handshake_failure(l));
	if (a->login != NULL && !link_log_in(l, a->wire, a->login))
		return false;
	return fcntl(l->fd, F_SETFL, O_NONBLOCK) == 0 || connection_failed(strerror(errno));
}

bool
link_open(struct channel *l, const struct address *a)
{
	if (!channel_connect(l, (const struct sockaddr *)&a->sockaddr, a->len, 0))
		return connection_failed(strerror(errno));
	if (prepare(l, a))
		return true;
	channel_close(l);
	return false;
}

ssize_t
link_send(struct channel *l, const char *bytes, size_t len)
{
	return l->ssl != NULL ? tls_send(l->ssl, bytes, len)
			      : send(l->fd, bytes, len, MSG_NOSIGNAL);
}

ssize_t
link_receive(struct channel *l, char *to, size_t room)
{
	return l->ssl != NULL ? tls_receive(l->ssl, to, room) : recv(l->fd, to, room, 0);
}
