/* ringctl/parsers/url.c: see url.h. */
#include "ringctl/parsers/url.h"

#include <ctype.h>
#include <stdio.h>
#include <strings.h>

#include "base/host_port.h"
#include "base/number.h"
#include "base/text_file.h"
#include "ringctl/parsers/decode.h"

static const struct scheme {
	const char *prefix;
	enum url_protocol protocol;
	bool tls;
} schemes[] = {
    {"memcached://", URL_MEMCACHED, false},
    {"memcache://", URL_MEMCACHED, false},
    {"memcacheds://", URL_MEMCACHED, true},
    {"redis://", URL_REDIS, false},
    {"rediss://", URL_REDIS, true},
    {"valkey://", URL_REDIS, false},
    {"valkeys://", URL_REDIS, true},
};

bool
url_has_scheme(struct slice text)
{
	text = text_trimmed(text);
	while (text.len > 0 &&
	    (isalnum((unsigned char)text.ptr[0]) || text.ptr[0] == '+' || text.ptr[0] == '-'))
		slice_advance(&text, 1);
	return slice_has_prefix(text, ":/");
}

static const struct scheme *
take_scheme(struct slice *text)
{
	for (size_t i = 0; i < sizeof(schemes) / sizeof(schemes[0]); i++) {
		const size_t len = strlen(schemes[i].prefix);

		if (text->len >= len && strncasecmp(text->ptr, schemes[i].prefix, len) == 0) {
			slice_advance(text, len);
			return &schemes[i];
		}
	}
	return NULL;
}

/* OUT is all zero. */
static bool
decode_login_part(struct slice text, char out[LOGIN_TEXT_MAX])
{
	struct slice decoded;

	return decode_percent(text, out, LOGIN_TEXT_MAX - 1, &decoded) &&
	    strlen(out) == decoded.len;
}

/* The last '@' ends the login, so that a password may contain '@', '/' and ',' unescaped. */
static const char *
take_login(struct slice *text, struct url *url)
{
	const char *at = memrchr(text->ptr, '@', text->len);
	struct slice rest;

	if (at == NULL || text->ptr[0] == '/')
		return NULL;
	rest = url->userinfo = slice_of(text->ptr, (size_t)(at - text->ptr));
	slice_advance(text, rest.len + 1);
	if (memmem(rest.ptr, rest.len, "://", 3) != NULL)
		return "write the login once, before the first server";
	if (!decode_login_part(slice_take_until(&rest, ':'), url->login.name) ||
	    !decode_login_part(rest, url->login.password))
		return "the user or password is too long or has an invalid escape; write % as %25";
	return NULL;
}

/* Takes "/N" or "?db=N" off the end of TEXT. */
static const char *
take_database(struct slice *text, struct url *url)
{
	const char *query = memchr(text->ptr, '?', text->len);
	const char *slash = memrchr(text->ptr, '/', text->len);
	const bool has_path = slash != NULL && text->ptr[0] != '/' && slash[-1] != '/' &&
	    memmem(text->ptr, text->len, ",/", 2) == NULL;
	const char *start = has_path && (query == NULL || slash < query) ? slash : query;
	struct slice rest;

	if (start == NULL)
		return NULL;
	rest = slice_of(start, (size_t)(text->ptr + text->len - start));
	text->len -= rest.len;
	(void)slice_take_prefix(&rest, "/");
	if (rest.len == 0)
		return NULL;
	if (url->protocol != URL_REDIS)
		return "expected nothing after the last port";
	(void)slice_take_prefix(&rest, "?db=");
	url->has_database = true;
	return number_parse_u32(rest, &url->database)
	    ? NULL
	    : "expected only a database number after the last port, as in /0";
}

static bool
is_host_name(struct slice host)
{
	for (size_t i = 0; i < host.len; i++)
		if (!isalnum((unsigned char)host.ptr[i]) && host.ptr[i] != '.' &&
		    host.ptr[i] != '-' && host.ptr[i] != '_')
			return false;
	return host.len > 0;
}

bool
url_server_init(struct url_server *server, struct slice host, uint16_t port)
{
	const struct slice address = host_without_interface(host);
	const bool is_ipv6 = host_is_ipv6(address) &&
	    (address.len == host.len ||
		is_host_name(slice_of(host.ptr + address.len + 1, host.len - address.len - 1)));

	if ((!is_ipv6 && !is_host_name(host)) ||
	    !host_copy(server->host, sizeof(server->host), host))
		return false;
	server->port = port;
	(void)snprintf(server->name, sizeof(server->name), "%s%.*s%s:%u", is_ipv6 ? "[" : "",
	    (int)host.len, host.ptr, is_ipv6 ? "]" : "", port);
	return true;
}

static bool
read_path(struct slice path, struct url_server *server)
{
	server->port = 0;
	return host_copy(server->host, sizeof(server->host), path) &&
	    host_copy(server->name, sizeof(server->name), path);
}

static const char *
take_server(struct url *url, struct url_server *server)
{
	struct slice text = text_trimmed(slice_take_until(&url->servers, ','));
	const struct scheme *scheme = take_scheme(&text);
	const struct host_port parts = host_port_split(text);
	uint16_t port = url->protocol == URL_REDIS ? 6379 : 11211;

	if (scheme != NULL && (scheme->protocol != url->protocol || scheme->tls != url->tls))
		return "all servers must have the same scheme";
	if (slice_has_prefix(text, "/"))
		return read_path(text, server) ? NULL : "a socket path is too long";
	if (parts.form != HOST_AMBIGUOUS && parts.has_port && !host_port_number(parts.port, &port))
		return "a port must be a number from 1 to 65535";
	if (parts.form == HOST_AMBIGUOUS || !url_server_init(server, parts.host, port))
		return "expected HOST:PORT, separated by commas, with IPv6 addresses in brackets";
	return NULL;
}

static const char *
check_servers(struct url url)
{
	struct url_server server;
	const char *why;

	do
		why = take_server(&url, &server);
	while (why == NULL && url.servers.len > 0);
	return why;
}

const char *
url_parse(struct slice text, struct url *url)
{
	const struct scheme *scheme;
	const char *why;

	text = text_trimmed(text);
	if ((scheme = take_scheme(&text)) == NULL)
		return "expected memcached:// or redis://, or memcacheds:// or rediss:// for TLS";
	*url = (struct url){.protocol = scheme->protocol, .tls = scheme->tls};
	if ((why = take_login(&text, url)) != NULL || (why = take_database(&text, url)) != NULL)
		return why;
	url->servers = text;
	return check_servers(*url);
}

bool
url_next_server(struct url *url, struct url_server *server)
{
	return url->servers.len > 0 && take_server(url, server) == NULL;
}
