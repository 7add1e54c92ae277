/* server/link/port.c: see port.h. */
#include "server/link/port.h"

#include <errno.h>
#include <netdb.h>
#include <netinet/in.h>
#include <stdio.h>
#include <string.h>
#include <sys/socket.h>
#include <unistd.h>

#include "base/assert.h"
#include "base/log.h"
#include "net/local.h"
#include "server/settings/settings.h"

#define BACKLOG 256

/* The milliseconds for which the start waits for the addresses of this node's name. */
#define LOOKUP_MS 2000u

/* Returns a socket that listens at ADDRESS, or a negative errno. An IPv6 socket for all addresses accepts IPv4
 * connections, too. */
static int
listen_at(const struct sockaddr *address, socklen_t len)
{
	int fd = socket(address->sa_family, SOCK_STREAM | SOCK_NONBLOCK | SOCK_CLOEXEC, 0);
	int on = 1, off = 0, saved;

	if (fd < 0)
		return -errno;
	(void)setsockopt(fd, SOL_SOCKET, SO_REUSEADDR, &on, sizeof(on));
	if (address->sa_family == AF_INET6)
		(void)setsockopt(fd, IPPROTO_IPV6, IPV6_V6ONLY, &off, sizeof(off));
	if (bind(fd, address, len) == 0 && listen(fd, BACKLOG) == 0)
		return fd;
	saved = errno;
	(void)close(fd);
	return -saved;
}

/* Whether RESULT, of listen_at, means that this machine does not have the address or its family. */
static bool
is_absent(int result)
{
	return result == -EADDRNOTAVAIL || result == -EAFNOSUPPORT;
}

/* Adds a socket at ADDRESS to P. Returns 0, or a negative errno. */
static int
add_socket(struct port *p, const struct sockaddr *address, socklen_t len)
{
	char host[48], port[8];
	int fd = listen_at(address, len);

	ASSERT(p->count < PORT_SOCKETS);
	if (fd < 0)
		return fd;
	p->fds[p->count++] = fd;
	if (getnameinfo(address, len, host, sizeof(host), port, sizeof(port),
		NI_NUMERICHOST | NI_NUMERICSERV) == 0)
		log_info("listening for peers on %s%s%s:%s",
		    address->sa_family == AF_INET6 ? "[" : "", host,
		    address->sa_family == AF_INET6 ? "]" : "", port);
	return 0;
}

/* Listens at each address of LIST that this machine has. */
static int
listen_at_own(struct port *p, const struct address_list *list)
{
	int result = 0;

	for (unsigned i = 0; i < list->count && result == 0; i++) {
		const struct sockaddr *address = (const struct sockaddr *)&list->at[i].address;

		if (local_is_own(address, list->at[i].len))
			result = add_socket(p, address, list->at[i].len);
		if (is_absent(result))
			result = 0;
	}
	return result;
}

/* Listens on PORT at all addresses of this machine. */
static int
listen_anywhere(struct port *p, uint16_t port)
{
	const struct sockaddr_in6 v6 = {.sin6_family = AF_INET6, .sin6_port = htons(port)};
	const struct sockaddr_in v4 = {.sin_family = AF_INET, .sin_port = htons(port)};
	int result = add_socket(p, (const struct sockaddr *)&v6, sizeof(v6));

	return is_absent(result) ? add_socket(p, (const struct sockaddr *)&v4, sizeof(v4)) : result;
}

/* ---------------------------------------------------------------- where others look for this node */

/* Whether HOST means this machine on every machine. */
static bool
is_everybodys_own(struct slice host)
{
	return slice_is(host, "localhost") || slice_is(host, "::1") ||
	    (host.len > 4 && memcmp(host.ptr, "127.", 4) == 0);
}

/* Whether T has nodes on other machines than the node SELF, as far as their hosts tell. */
static bool
has_other_machines(const struct topology *t, unsigned self)
{
	struct slice mine = topology_node(t, self)->host;

	for (unsigned i = 0; i < topology_count(t); i++) {
		struct slice host = topology_node(t, i)->host;

		if (!slice_equal(host, mine) && !is_everybodys_own(host))
			return true;
	}
	return false;
}

/* Returns why the sockets must listen at all addresses, as the log says it behind the host; NULL where those of LIST
 * will do. */
static const char *
why_anywhere(const struct topology *t, unsigned self, const struct address_list *list)
{
	bool own = false, loopback = true;

	for (unsigned i = 0; i < list->count; i++) {
		const struct sockaddr *address = (const struct sockaddr *)&list->at[i].address;

		own |= local_is_own(address, list->at[i].len);
		loopback &= local_is_loopback(address);
	}
	if (list->count == 0)
		return "does not resolve yet";
	if (!own)
		return "is not a local address";
	if (loopback && !is_everybodys_own(topology_node(t, self)->host) &&
	    (topology_count(t) == 1 || has_other_machines(t, self)))
		return "resolves to a loopback address, which other hosts cannot reach";
	return NULL;
}

bool
port_open(struct port *p, const struct topology *t, unsigned self, char *error)
{
	const struct topology_node *node = topology_node(t, self);
	char host[TOPOLOGY_NAME_MAX + 1];
	struct resolve_query query = {.host = host, .port = node->peer_port};
	const char *why;
	int result;

	ASSERT(p->count == 0);
	memcpy(host, node->host.ptr, node->host.len);
	host[node->host.len] = '\0';
	resolve_wait(&query, 1, LOOKUP_MS);
	why = why_anywhere(t, self, &query.found);
	p->anywhere = why != NULL;
	if (why != NULL)
		log_info("%s %s; listening for peers on port %u on all interfaces", host, why,
		    node->peer_port);
	result = why == NULL ? listen_at_own(p, &query.found) : listen_anywhere(p, node->peer_port);
	if (result == 0 && p->count > 0)
		return true;
	port_close(p);
	(void)snprintf(error, SETTINGS_ERROR_MAX, "cannot listen on the peer port %s:%u: %s", host,
	    node->peer_port, strerror(result == 0 ? EADDRNOTAVAIL : -result));
	return false;
}

void
port_close(struct port *p)
{
	while (p->count > 0)
		(void)close(p->fds[--p->count]);
}
