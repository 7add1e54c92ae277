/* ringctl/address.c: what --server may say.
 *
 *	HOST:PORT   HOST   :PORT   PORT   [IPV6]:PORT   IPV6   /path/of/a/socket
 *
 * HOST is 127.0.0.1 where it is left out, and PORT 11211. "/PEER-PORT" may follow, as in the list of nodes. Several of
 * them are separated by commas: the first that answers is asked.
 */
#include <errno.h>
#include <string.h>
#include <strings.h>

#include "base/host_port.h"
#include "base/number.h"
#include "ringctl/buffer.h"
#include "ringctl/ringctl.h"

#define DEFAULT_PORT 11211u

_Noreturn static void
refuse(struct slice text)
{
	die(STATUS_USAGE,
	    "invalid --server %.*s: expected HOST:PORT, with IPv6 addresses in brackets and a port from 1 to 65535; either part may be omitted",
	    (int)text.len, text.ptr);
}

/* Takes a port alone, of this machine. A number above 2^24 is an IPv4 address, for the system to read. */
static bool
parse_number(uint32_t number, struct address *a)
{
	if (number >= 1u << 24)
		return true;
	a->host = SLICE_LITERAL("127.0.0.1");
	a->port = (uint16_t)number;
	return number > 0 && number <= UINT16_MAX;
}

/* Takes HOST:PORT without what may follow it. An IPv6 address without brackets may have a port, too. */
static bool
parse_host_port(struct slice text, struct address *a)
{
	const struct host_port parts = host_port_split(text);
	uint32_t number;

	a->host = text;
	if (number_parse_u32(text, &number))
		return parse_number(number, a);
	if ((parts.form != HOST_PLAIN && !host_is_ipv6(parts.host)) ||
	    (parts.has_port && !host_port_number(parts.port, &a->port)))
		return host_is_ipv6(text);
	a->host = parts.host.len > 0 ? parts.host : SLICE_LITERAL("127.0.0.1");
	return true;
}

/* Returns false if TEXT is no address. A port that TEXT leaves out is 0. */
static bool
parse_as_written(struct slice text, struct address *a)
{
	const char *slash = memrchr(text.ptr, '/', text.len);
	const size_t len = slash != NULL ? (size_t)(slash - text.ptr) : text.len;
	const bool is_path = text.len > 0 && text.ptr[0] == '/';

	*a = (struct address){.host = text, .port = is_path ? DEFAULT_PORT : 0};
	if (is_path)
		return true;
	return len > 0 && parse_host_port(slice_of(text.ptr, len), a) &&
	    (slash == NULL ||
		host_port_number(slice_of(slash + 1, text.len - len - 1), &a->peer_port));
}

/* Returns whether TEXT leaves the port to the default. */
static bool
parse(struct slice text, struct address *a)
{
	bool lacks_port;

	if (!parse_as_written(text, a))
		refuse(text);
	if (slice_has_prefix(text, "/"))
		return false;
	lacks_port = a->port == 0;
	if (lacks_port)
		a->port = DEFAULT_PORT;
	a->guessed = a->peer_port == 0;
	if (a->guessed && a->port + TOPOLOGY_PEER_PORT <= UINT16_MAX)
		a->peer_port = (uint16_t)(a->port + TOPOLOGY_PEER_PORT);
	return lacks_port;
}

void
address_check(const char *list)
{
	struct slice rest = slice_of_string(list);
	struct address a;

	while (address_next(&rest, &a))
		;
}

bool
address_next(struct slice *list, struct address *a)
{
	const char *comma;
	struct slice text = *list;

	if (list->ptr == NULL)
		return false;
	comma = memchr(list->ptr, ',', list->len);
	if (comma == NULL) {
		*list = slice_of(NULL, 0);
	} else {
		text.len = (size_t)(comma - text.ptr);
		slice_advance(list, text.len + 1);
	}
	(void)parse(text, a);
	return true;
}

static bool
has_default_port(const char *list)
{
	struct slice rest = slice_of_string(list);
	struct address a;

	while (rest.len > 0)
		if (parse(slice_take_until(&rest, ','), &a))
			return true;
	return false;
}

static bool
is_same_host(struct slice a, struct slice b)
{
	a = slice_is(a, "localhost") ? SLICE_LITERAL("127.0.0.1") : a;
	b = slice_is(b, "localhost") ? SLICE_LITERAL("127.0.0.1") : b;
	return a.len == b.len && strncasecmp(a.ptr, b.ptr, a.len) == 0;
}

/* Returns the entry of KNOWN for HOST. Its port is 0 if there is none, or if it has no port either. */
static struct address
find_known(struct slice host, struct slice known)
{
	struct address found = {0}, a;

	while (known.len > 0) {
		if (!parse_as_written(slice_take_until(&known, ','), &a) ||
		    !is_same_host(a.host, host))
			continue;
		if (a.port == 0 || a.port == DEFAULT_PORT)
			return a;
		if (found.port == 0)
			found = a;
	}
	return found;
}

const char *
address_add_ports(const char *list, const char *known)
{
	static struct buffer result;

	result.len = 0;
	for (struct slice rest = slice_of_string(list); rest.len > 0;) {
		const struct slice text = slice_take_until(&rest, ',');
		struct address a, found = {0};
		bool is_ipv6;

		if (parse(text, &a))
			found = find_known(a.host, slice_of_string(known));
		buffer_printf(&result, "%s", result.len > 0 ? "," : "");
		if (found.port == 0) {
			buffer_put(&result, text.ptr, text.len);
			continue;
		}
		is_ipv6 = host_is_ipv6(a.host);
		buffer_printf(&result, "%s%.*s%s:%u", is_ipv6 ? "[" : "", (int)a.host.len,
		    a.host.ptr, is_ipv6 ? "]" : "", found.port);
		if (!a.guessed || found.peer_port != 0)
			buffer_printf(&result, "/%u", a.guessed ? found.peer_port : a.peer_port);
	}
	buffer_put(&result, "", 1);
	return allocated(result.failed ? NULL : result.data);
}

const char *
address_hint(const struct options *o, const char *why)
{
	const char *about_login = login_hint(o, why);

	if (about_login != NULL)
		return about_login;
	if (why == client_no_reply)
		return ". If the server is loading its items, its log and systemctl status show the time left";
	if (strcmp(why, strerror(ECONNREFUSED)) != 0 && strcmp(why, "timed out") != 0)
		return "";
	if (!o->has_server)
		return ". For another address, use --server=HOST:PORT; a Redis profile listens on port 6379";
	return has_default_port(o->server)
	    ? " on the default port, 11211. For another port, write HOST:PORT; a Redis profile listens on 6379"
	    : "";
}

struct address
address_of(const struct topology_node *node)
{
	return (struct address){node->host, node->port, node->peer_port, false};
}
