/* server/http/origin.c: see origin.h. */
#include "server/http/origin.h"

#include <event2/bufferevent.h>
#include <event2/http_struct.h>
#include <event2/keyvalq_struct.h>
#include <limits.h>
#include <netinet/in.h>
#include <string.h>
#include <strings.h>
#include <sys/socket.h>
#include <unistd.h>

#include "base/host_port.h"
#include "base/slice.h"
#include "base/text_file.h"
#include "net/local.h"
#include "server/core/protected.h"

static const char *
header(struct evhttp_request *request, const char *name)
{
	return evhttp_find_header(evhttp_request_get_input_headers(request), name);
}

static int
socket_of(struct evhttp_request *request)
{
	return bufferevent_getfd(
	    evhttp_connection_get_bufferevent(evhttp_request_get_connection(request)));
}

/* ---------------------------------------------------------------- host names */

/* Returns HOST without a port and without the final dot of an absolute name. */
static struct slice
name_of(struct slice host)
{
	host = host_port_split(host).host;
	if (host.len > 0 && host.ptr[host.len - 1] == '.')
		host.len--;
	return host;
}

static bool
is_same_name(struct slice a, struct slice b)
{
	return a.len == b.len && strncasecmp(a.ptr, b.ptr, a.len) == 0;
}

/* Whether DNS has no say in where HOST leads. Browsers always send a host. */
static bool
is_fixed_host(const char *host)
{
	struct slice name;

	if (host == NULL || host[0] == '[')
		return true;
	name = name_of(slice_of_string(host));
	return strspn(host, "0123456789.") >= name.len ||
	    is_same_name(name, SLICE_LITERAL("localhost"));
}

static bool
is_listed(struct slice name, const char *names)
{
	while (names != NULL && *names != '\0') {
		const size_t len = strcspn(names, ",");

		if (is_same_name(name, name_of(text_trimmed(slice_of(names, len)))))
			return true;
		names += len + (names[len] == ',');
	}
	return false;
}

static bool
is_machine_name(struct slice name)
{
	char own[HOST_NAME_MAX + 1] = "";

	return gethostname(own, sizeof(own) - 1) == 0 && is_listed(name, own);
}

/* ---------------------------------------------------------------- proxies */

static bool
is_proxy_header(const char *name)
{
	static const char *const prefixes[] = {"Forwarded", "Via", "X-Forwarded", "X-Real-IP",
	    "X-Client-IP", "X-Cluster-Client-IP", "X-Original-", "X-Envoy-", "True-Client-IP",
	    "CF-Connecting-IP", "CDN-Loop"};

	for (size_t i = 0; i < sizeof(prefixes) / sizeof(prefixes[0]); i++)
		if (strncasecmp(name, prefixes[i], strlen(prefixes[i])) == 0)
			return true;
	return false;
}

static bool
is_proxied(struct evhttp_request *request)
{
	const char *connection = header(request, "Connection");

	for (const struct evkeyval *field = evhttp_request_get_input_headers(request)->tqh_first;
	     field != NULL; field = field->next.tqe_next)
		if (is_proxy_header(field->key))
			return true;
	/* A plain proxy_pass in nginx adds no header, but sends this redundant combination. */
	return request->major == 1 && request->minor == 0 && connection != NULL &&
	    strcasecmp(connection, "close") == 0;
}

/* ---------------------------------------------------------------- requests */

bool
origin_is_other_site(struct evhttp_request *request)
{
	const char *origin = header(request, "Origin"), *host = header(request, "Host");
	const char *site = origin != NULL ? strstr(origin, "://") : NULL;

	return origin != NULL && (site == NULL || host == NULL || strcasecmp(site + 3, host) != 0);
}

bool
origin_is_rebound(struct evhttp_request *request, const char *names)
{
	const char *host = header(request, "Host");
	struct sockaddr_storage to;
	socklen_t len = sizeof(to);
	struct slice name;

	if (is_fixed_host(host))
		return false;
	if (getsockname(socket_of(request), (struct sockaddr *)&to, &len) == 0 &&
	    !local_is_loopback((struct sockaddr *)&to))
		return false;
	name = name_of(slice_of_string(host));
	return !is_listed(name, names) && !is_machine_name(name);
}

bool
origin_is_local(struct evhttp_request *request)
{
	struct sockaddr_storage from;
	socklen_t len = sizeof(from);

	return is_fixed_host(header(request, "Host")) && !is_proxied(request) &&
	    getpeername(socket_of(request), (struct sockaddr *)&from, &len) == 0 &&
	    local_is_loopback((struct sockaddr *)&from);
}

bool
origin_is_denied(struct evhttp_request *request, const struct server *server)
{
	return protected_refuses(server, socket_of(request));
}

bool
origin_listens_on_loopback(int fd)
{
	union {
		struct sockaddr any;
		struct sockaddr_in v4;
		struct sockaddr_in6 v6;
	} at = {.v6 = {0}};
	socklen_t len = sizeof(at);

	if (getsockname(fd, &at.any, &len) != 0)
		return false;
	return local_is_loopback(&at.any) ||
	    (at.any.sa_family == AF_INET && at.v4.sin_addr.s_addr == INADDR_ANY) ||
	    (at.any.sa_family == AF_INET6 && IN6_IS_ADDR_UNSPECIFIED(&at.v6.sin6_addr));
}
