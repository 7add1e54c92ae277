/* server/core/listen.c: see listen.h. Accepted sockets inherit options of the listening one (no delay, keep-alive), so
 * these are set here, once. */
#include "server/core/listen.h"

#include <errno.h>
#include <net/if.h>
#include <netdb.h>
#include <netinet/in.h>
#include <netinet/tcp.h>
#include <sys/socket.h>
#include <sys/stat.h>
#include <sys/un.h>
#include <sysexits.h>
#include <unistd.h>

#include <arpa/inet.h>

#include "base/assert.h"
#include "base/host_port.h"
#include "base/log.h"
#include "server/core/address.h"
#include "server/core/conn.h"
#include "server/settings/settings_error.h"

struct listen {
	const struct settings *settings;
	const char *addresses; /* as -l takes them */
	int32_t port;        /* of those without one of their own; 0 or less: the system chooses */
	enum port_role role; /* of the sockets that are being opened */
	struct listener *sockets;
	size_t count;

	/* The file of the Unix socket, as it was made. */
	dev_t file_device;
	ino_t file_inode;
};

/* Adds the listening socket FD to L, which owns it from then on. NULL where memory is out: FD is closed then. */
static struct listener *
add_listener(struct listen *l, int fd)
{
	struct listener *all = realloc(l->sockets, (l->count + 1) * sizeof(*all));

	ASSERT(fd >= 0 || l->settings->check_config);
	if (all == NULL) {
		(void)close(fd);
		return NULL;
	}
	l->sockets = all;
	all[l->count] = (struct listener){.fd = fd,
	    .protocol = l->settings->protocol,
	    .with_resp = !l->settings->given[SETTING_protocol],
	    .role = (uint8_t)l->role,
	    .is_extra =
		l->role > (redis_lacks_client_port(l->settings) ? PORT_CLUSTER : PORT_CLIENT)};
	if (all[l->count].is_extra) {
		all[l->count].protocol = BINDING_RESP;
		all[l->count].with_resp = false;
	}
	return &all[l->count++];
}

/* ---------------------------------------------------------------- TCP */

static void
set_option(int fd, int level, int option, const char *name)
{
	int on = 1;

	if (setsockopt(fd, level, option, &on, sizeof(on)) != 0)
		log_warn("cannot set %s on a listening socket: %s", name, strerror(errno));
}

static void
set_tcp_options(int fd, int family)
{
	if (family == AF_INET6)
		set_option(fd, IPPROTO_IPV6, IPV6_V6ONLY, "IPV6_V6ONLY");
	set_option(fd, SOL_SOCKET, SO_REUSEADDR, "SO_REUSEADDR");
	set_option(fd, SOL_SOCKET, SO_KEEPALIVE, "SO_KEEPALIVE");
	set_option(fd, IPPROTO_TCP, TCP_NODELAY, "TCP_NODELAY");
}

/* Names LISTENER after the address that it is bound to, and writes its port to PORT_FILE, which may be NULL. */
static void
name_tcp(struct listener *listener, FILE *port_file)
{
	struct sockaddr_storage address = {0};
	socklen_t len = sizeof(address);
	char host[INET6_ADDRSTRLEN + 1 + IF_NAMESIZE] = "";
	unsigned port;

	ASSERT(getsockname(listener->fd, (void *)&address, &len) == 0);
	(void)getnameinfo((const void *)&address, len, host, sizeof(host), NULL, 0, NI_NUMERICHOST);
	if (address.ss_family == AF_INET6) {
		const struct sockaddr_in6 *in6 = (const void *)&address;

		port = ntohs(in6->sin6_port);
		(void)snprintf(listener->name, sizeof(listener->name), "tcp6:[%s]:%u", host, port);
	} else {
		const struct sockaddr_in *in = (const void *)&address;

		port = ntohs(in->sin_port);
		(void)snprintf(listener->name, sizeof(listener->name), "tcp:%s:%u", host, port);
	}
	if (port_file != NULL)
		(void)fprintf(port_file, "TCP %s: %u\n",
		    address.ss_family == AF_INET6 ? "INET6" : "INET", port);
}

/* Tells whether ERROR says no more than that this machine lacks the family or the address. */
static bool
is_absent(int error)
{
	return error == EAFNOSUPPORT || error == EADDRNOTAVAIL || error == EPROTONOSUPPORT;
}

/* Tells whether this system has no IPv6: not even the address of the host itself can be had. */
static bool
lacks_ipv6(void)
{
	const struct sockaddr_in6 itself = {
	    .sin6_family = AF_INET6, .sin6_addr = IN6ADDR_LOOPBACK_INIT};
	int fd = socket(AF_INET6, SOCK_STREAM | SOCK_CLOEXEC, 0);
	bool lacks;

	if (fd < 0)
		return errno == EAFNOSUPPORT;
	lacks = bind(fd, (const void *)&itself, sizeof(itself)) != 0 && errno == EADDRNOTAVAIL;
	(void)close(fd);
	return lacks;
}

/* Returns a socket that listens on AI, or a negative errno: -EAFNOSUPPORT where the system lacks the whole family. */
static int
open_tcp(const struct addrinfo *ai, int backlog)
{
	int fd =
	    socket(ai->ai_family, ai->ai_socktype | SOCK_NONBLOCK | SOCK_CLOEXEC, ai->ai_protocol);
	int saved;

	if (fd < 0)
		return -errno;
	set_tcp_options(fd, ai->ai_family);
	if (bind(fd, ai->ai_addr, ai->ai_addrlen) == 0 && listen(fd, backlog) == 0)
		return fd;
	saved = errno;
	(void)close(fd);
	if (saved == EADDRNOTAVAIL && ai->ai_family == AF_INET6 && lacks_ipv6())
		return -EAFNOSUPPORT;
	return -saved;
}

/* Returns the socket addresses of ADDRESS, for freeaddrinfo; NULL after it has logged the reason. */
static struct addrinfo *
resolve(const struct address *address, int port)
{
	const struct addrinfo hints = {
	    .ai_flags = AI_PASSIVE, .ai_family = AF_UNSPEC, .ai_socktype = SOCK_STREAM};
	const char *host = address->host[0] != '\0' ? address->host : NULL;
	struct addrinfo *list = NULL;
	char service[16];
	int error;

	(void)snprintf(service, sizeof(service), "%d", port);
	error = getaddrinfo(host, service, &hints, &list);
	if (error == 0)
		return list;
	log_error("cannot resolve %s: %s", host != NULL ? host : "*",
	    error == EAI_SYSTEM ? strerror(errno) : gai_strerror(error));
	return NULL;
}

/* Tells whether a socket bound to HAVE takes all connections to WANT: their ports are the same, and HAVE is the same
 * address or that of all interfaces. The same link-local address on another interface is another one. */
static bool
covers(const struct sockaddr_storage *have, const struct sockaddr *want)
{
	if (have->ss_family != want->sa_family)
		return false;
	if (want->sa_family == AF_INET6) {
		const struct sockaddr_in6 *a = (const void *)have, *b = (const void *)want;

		return a->sin6_port == b->sin6_port &&
		    (IN6_IS_ADDR_UNSPECIFIED(&a->sin6_addr) ||
			(memcmp(&a->sin6_addr, &b->sin6_addr, sizeof(a->sin6_addr)) == 0 &&
			    a->sin6_scope_id == b->sin6_scope_id));
	}
	if (want->sa_family == AF_INET) {
		const struct sockaddr_in *a = (const void *)have, *b = (const void *)want;

		return a->sin_port == b->sin_port &&
		    (a->sin_addr.s_addr == htonl(INADDR_ANY) ||
			a->sin_addr.s_addr == b->sin_addr.s_addr);
	}
	return false;
}

/* Tells whether a socket of L takes the connections to WANT already. Two names of -l can stand for one address. */
static bool
is_covered(const struct listen *l, const struct sockaddr *want)
{
	for (size_t i = 0; i < l->count; i++) {
		struct sockaddr_storage have = {0};
		socklen_t len = sizeof(have);

		if (getsockname(l->sockets[i].fd, (void *)&have, &len) == 0 && covers(&have, want))
			return true;
	}
	return false;
}

static enum tls_mode
tls_mode_of(const struct listen *l, const struct address *address)
{
	if (address->tls_given)
		return address->tls;
	return l->settings->ssl_enabled ? TLS_ON : TLS_OFF;
}

/* Opens a socket for AI, one of those that ADDRESS stands for. Zero, also where L has one that takes its connections; or
 * an errno. */
static int
open_one(
    struct listen *l, const struct address *address, const struct addrinfo *ai, FILE *port_file)
{
	struct listener *added;
	int fd;

	if (is_covered(l, ai->ai_addr))
		return 0;
	fd = open_tcp(ai, (int)l->settings->backlog);
	if (fd < 0)
		return -fd;
	if ((added = add_listener(l, fd)) == NULL)
		return ENOMEM;
	if (address->protocol_given) {
		added->protocol = address->protocol;
		added->with_resp = false;
	}
	added->tag = address->tag;
	added->tls = tls_mode_of(l, address);
	name_tcp(added, port_file);
	return 0;
}

static void
log_refusal(const struct address *address, int port, int error)
{
	struct in6_addr in6;
	const char *more = "";

	if (error == EINVAL && inet_pton(AF_INET6, address->host, &in6) == 1 &&
	    IN6_IS_ADDR_LINKLOCAL(&in6))
		more = ": a link-local address requires an interface, as in fe80::1%eth0";
	log_error("failed to listen on TCP port %d%s%s: %s%s", port,
	    address->host[0] != '\0' ? " of " : "", address->host, strerror(error), more);
}

/* Opens a socket for each address that ADDRESS stands for. Those that this machine lacks do not matter where it has
 * another one. Zero; EAFNOSUPPORT, with a warning, where the system lacks their family or an optional address; any other errno after it has
 * logged the reason. */
static int
open_address(struct listen *l, const struct address *address, FILE *port_file)
{
	int port = address->port_given ? address->port : l->port < 0 ? 0 : l->port;
	struct addrinfo *list = resolve(address, port);
	bool any = false;
	int error = 0;

	if (list == NULL)
		return EADDRNOTAVAIL;
	for (const struct addrinfo *ai = list; ai != NULL; ai = ai->ai_next) {
		int result = open_one(l, address, ai, port_file);

		any = any || result == 0;
		if (result != 0 && (error == 0 || error == EAFNOSUPPORT))
			error = result;
		if (result != 0 && !is_absent(result)) {
			error = result;
			break;
		}
	}
	freeaddrinfo(list);
	if (error == 0 || (any && is_absent(error)))
		return 0;
	if (address->is_optional && is_absent(error)) {
		log_notice(
		    "not listening on TCP port %d of %s: %s", port, address->host, strerror(error));
		return EAFNOSUPPORT;
	}
	if (error == EAFNOSUPPORT)
		log_warn("not listening on TCP port %d of %s: this system has no IPv6", port,
		    address->host);
	else
		log_refusal(address, port, error);
	return error;
}

static int32_t
port_of(const struct address *address, int32_t default_port)
{
	return address->port_given ? address->port : default_port;
}

/* For --check-config: adds a listener without a socket. Zero or an errno. */
static int
plan_address(struct listen *l, const struct address *address)
{
	struct listener *added = add_listener(l, -1);

	if (added == NULL)
		return ENOMEM;
	added->tls = tls_mode_of(l, address);
	(void)snprintf(added->name, sizeof(added->name), "tcp:%.100s:%d",
	    address->host[0] != '\0' ? address->host : "*", port_of(address, l->port));
	return 0;
}

/* Opens or plans ADDRESS for clients of ROLE. The result is that of open_address. */
static int
add_address(struct listen *l, const struct address *address, enum port_role role, FILE *port_file)
{
	int result;

	l->role = role;
	result = l->settings->check_config ? plan_address(l, address)
					   : open_address(l, address, port_file);
	l->role = PORT_CLIENT;
	if (result == EADDRINUSE && role != PORT_CLIENT)
		log_error("port %d is that of %s, which can specify another%s",
		    port_of(address, l->port), redis_port_option(role),
		    role >= PORT_SENTINEL
			? ""
			: ". Each node on a machine needs a cluster port and a replica port, which by default is the cluster port + 1");
	return result;
}

/* Opens the addresses of L, in their order. Command lines name IPv6 addresses on systems that
 * have no IPv6 as well: these are left out where there is any other. Those with L's port get ROLE. */
static bool
open_list(struct listen *l, enum port_role role, FILE *port_file)
{
	struct slice list = slice_of_string(l->addresses);
	char error[SETTINGS_ERROR_MAX];
	struct address address;
	struct slice one;
	bool lacking = false;

	while (address_next(&list, &one)) {
		int result;

		if (!address_parse(one, &address, error)) {
			log_error("%s", error);
			return false;
		}
		result = add_address(l, &address,
		    port_of(&address, l->port) == l->port ? role : PORT_CLIENT, port_file);
		if (result != 0 && result != EAFNOSUPPORT)
			return false;
		lacking = lacking || result != 0;
	}
	if (lacking && l->count == 0)
		log_error("failed to listen: none of the addresses %s is available", l->addresses);
	return !lacking || l->count > 0;
}

/* Opens the file for the ports where $MEMCACHED_PORT_FILENAME asks for one, under a TEMPORARY name until it is
 * complete; else returns NULL. */
static FILE *
begin_port_file(char **final, char **temporary)
{
	FILE *f;

	*temporary = NULL;
	*final = getenv("MEMCACHED_PORT_FILENAME");
	if (*final == NULL || **final == '\0' || asprintf(temporary, "%s.lck", *final) < 0)
		return NULL;
	f = fopen(*temporary, "ae");
	if (f == NULL)
		log_warn("Failed to open \"%s\": %s", *temporary, strerror(errno));
	return f;
}

static void
end_port_file(FILE *f, const char *final, char *temporary)
{
	if (f != NULL && (fclose(f) != 0 || rename(temporary, final) != 0))
		log_warn("cannot write \"%s\": %s", final, strerror(errno));
	free(temporary);
}

/* ---------------------------------------------------------------- the ports of redis_ports.h */

/* Takes the next valid address off *LIST. open_list reports the others. */
static bool
next_address(struct slice *list, struct address *address)
{
	char ignored[SETTINGS_ERROR_MAX];
	struct slice one;

	while (address_next(list, &one))
		if (address_parse(one, address, ignored))
			return true;
	return false;
}

/* Returns the port of -p if an address has it, and otherwise that of the first address. */
static int32_t
main_port(const struct listen *l)
{
	struct slice list = slice_of_string(l->addresses);
	struct address address;
	int32_t port = l->port;

	for (bool is_first = true; next_address(&list, &address); is_first = false)
		if (is_first || port_of(&address, l->port) == l->port)
			port = port_of(&address, l->port);
	return port;
}

/* Opens the port of ROLE beside each address that has the main port, with that address's TLS mode. */
static bool
open_role(struct listen *l, enum port_role role)
{
	const int32_t port = redis_port(l->settings, role), beside = main_port(l);
	struct slice list = slice_of_string(l->addresses);
	struct address address;
	int result = 0;

	if (port == 0 || port == beside)
		return true;
	while ((result == 0 || result == EAFNOSUPPORT) && next_address(&list, &address)) {
		if (port_of(&address, l->port) != beside)
			continue;
		address.port_given = true;
		address.port = port;
		address.protocol_given = false;
		result = add_address(l, &address, role, NULL);
	}
	return result == 0 || result == EAFNOSUPPORT;
}

/* Whether the addresses of L, which OPTION specifies, leave the ports of all roles to these. */
static bool
check_roles(const struct listen *l, const char *option, char *error)
{
	const struct settings *s = l->settings;
	struct slice list = slice_of_string(l->addresses);
	struct address address;

	while (next_address(&list, &address)) {
		const int32_t port = port_of(&address, l->port);
		const bool is_cluster_port = redis_lacks_client_port(s) && port == s->port;
		const enum port_role role = redis_role_of_port(s, port);

		if (role != PORT_CLIENT)
			return redis_port_clashes(s, role, option, error);
		if (is_cluster_port && l->addresses == s->http)
			return redis_port_clashes(s, PORT_CLUSTER, option, error);
		if (is_cluster_port && address.protocol_given && address.protocol != BINDING_AUTO &&
		    address.protocol != BINDING_RESP)
			return fail(error,
			    "proto[] in -l would keep Redis clients from the cluster port: give that address another port");
	}
	return true;
}

/* The port file appears when all ports are open, but lists only those of -p and -l. */
static bool
open_network(struct listen *l)
{
	const struct settings *s = l->settings;
	char *final = NULL, *temporary = NULL;
	FILE *port_file =
	    s->port != 0 && !s->check_config ? begin_port_file(&final, &temporary) : NULL;
	bool good = s->port == 0 ||
	    open_list(l, redis_lacks_client_port(s) ? PORT_CLUSTER : PORT_CLIENT, port_file);

	for (enum port_role role = PORT_CLUSTER; good && role < PORT_ROLES; role++)
		good = open_role(l, role);
	end_port_file(port_file, final, temporary);
	return good;
}

/* ---------------------------------------------------------------- Unix */

/* Tells whether a server listens at ADDRESS. */
static bool
is_alive(const struct sockaddr_un *address)
{
	int fd = socket(AF_UNIX, SOCK_STREAM | SOCK_NONBLOCK | SOCK_CLOEXEC, 0);
	bool alive = fd >= 0 &&
	    (connect(fd, (const void *)address, sizeof(*address)) == 0 || errno == EAGAIN);

	if (fd >= 0)
		(void)close(fd);
	return alive;
}

/* Removes the socket that a server has left at PATH. Leaves any other file alone: bind then fails. */
static void
remove_stale(const char *path)
{
	struct stat st;

	if (lstat(path, &st) == 0 && S_ISSOCK(st.st_mode))
		(void)unlink(path);
}

/* Returns a socket that listens at ADDRESS, with a file of mode MASK; or a negative errno. */
static int
bind_unix(const struct sockaddr_un *address, mode_t mask, int backlog)
{
	int fd = socket(AF_UNIX, SOCK_STREAM | SOCK_NONBLOCK | SOCK_CLOEXEC, 0);
	mode_t old;
	int saved;

	if (fd < 0)
		return -errno;
	old = umask(~mask & 0777);
	saved = bind(fd, (const void *)address, sizeof(*address)) == 0 && listen(fd, backlog) == 0
	    ? 0
	    : errno;
	(void)umask(old);
	if (saved == 0)
		return fd;
	(void)close(fd);
	return -saved;
}

static bool
open_unix(struct listen *l)
{
	const char *path = l->settings->unix_socket;
	struct sockaddr_un address = {.sun_family = AF_UNIX};
	struct listener *added = NULL;
	struct stat st;
	int fd = -ENAMETOOLONG;

	if (strlen(path) < sizeof(address.sun_path)) {
		memcpy(address.sun_path, path, strlen(path) + 1);
		if (is_alive(&address)) {
			fd = -EADDRINUSE;
		} else {
			remove_stale(path);
			fd = bind_unix(&address, l->settings->unix_mask, (int)l->settings->backlog);
		}
	}
	if (fd < 0 || (added = add_listener(l, fd)) == NULL) {
		log_error("failed to listen on UNIX socket: %s: %s", path,
		    strerror(fd < 0 ? -fd : ENOMEM));
		return false;
	}
	added->local = true;
	(void)snprintf(added->name, sizeof(added->name), "unix:%s", path);
	if (stat(path, &st) == 0) {
		l->file_device = st.st_dev;
		l->file_inode = st.st_ino;
	}
	return true;
}

/* ---------------------------------------------------------------- all sockets */

/* Makes *OUT, which has no sockets yet. */
static int
make(struct listen **out, const struct settings *s, const char *addresses, int32_t port)
{
	const struct listen empty = {.settings = s, .addresses = addresses, .port = port};
	char error[SETTINGS_ERROR_MAX];

	*out = NULL;
	if (!check_roles(
		&empty, addresses == s->http ? "the port of --http" : "a port of -l", error)) {
		log_error("%s", error);
		return EX_USAGE;
	}
	*out = malloc(sizeof(**out));
	if (*out == NULL) {
		log_error("out of memory");
		return EX_OSERR;
	}
	**out = empty;
	return 0;
}

int
listen_new(struct listen **out, const struct settings *s)
{
	const int result = make(out, s,
	    s->listen != NULL ? s->listen
		: s->sidecar  ? "127.0.0.1"
			      : "*",
	    s->port);

	if (result != 0 || (listen_has_tcp(s) ? open_network(*out) : open_unix(*out)))
		return result;
	listen_free(out);
	return EX_OSERR;
}

int
listen_add_unix(struct listen *l)
{
	ASSERT(l->settings->unix_socket != NULL && l->settings->keep_tcp);
	return open_unix(l) ? 0 : EX_OSERR;
}

int
listen_new_at(struct listen **out, const struct settings *s, const char *addresses, int32_t port)
{
	int result = make(out, s, addresses, port);

	if (result != 0 || open_list(*out, PORT_CLIENT, NULL))
		return result;
	listen_free(out);
	return EX_OSERR;
}

void
listen_free(struct listen **listen)
{
	struct listen *l = *listen;
	struct stat st;

	*listen = NULL;
	for (size_t i = 0; i < l->count; i++) {
		const struct listener *listener = &l->sockets[i];

		if (listener->fd >= 0)
			(void)close(listener->fd);
		if (listener->local && lstat(l->settings->unix_socket, &st) == 0 &&
		    st.st_dev == l->file_device && st.st_ino == l->file_inode)
			(void)unlink(l->settings->unix_socket);
	}
	free(l->sockets);
	free(l);
}

uint16_t
listen_client_port(const struct listen *l)
{
	uint16_t port = 0;

	for (size_t i = 0; l != NULL && i < l->count && port == 0; i++)
		if (!l->sockets[i].local && !l->sockets[i].is_extra)
			(void)host_port_number(
			    host_port_split(slice_of_string(l->sockets[i].name)).port, &port);
	return port;
}

const struct listener *
listen_sockets(const struct listen *l, size_t *count)
{
	*count = l->count;
	return l->sockets;
}

/* Requests for items speak REST, but for those that are forwarded to a release before 0.3.0. */
bool
conn_is_monitoring(const struct conn *c)
{
	return c->from != NULL && c->from->trusted && c->from->speaks == PROTOCOL_TEXT;
}
