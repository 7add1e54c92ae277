/* server/keeper/etcd_url.c: see etcd_url.h. */
#include "server/keeper/etcd_url.h"

#include <ctype.h>
#include <stdarg.h>
#include <stdio.h>
#include <string.h>
#include <strings.h>

#include "base/host_port.h"
#include "base/number.h"
#include "base/text_file.h"

static bool __attribute__((format(printf, 2, 3)))
refuse(char error[ETCD_ERROR_MAX], const char *format, ...)
{
	va_list ap;

	va_start(ap, format);
	(void)vsnprintf(error, ETCD_ERROR_MAX, format, ap);
	va_end(ap);
	return false;
}

/* A text of the user, short enough for a message: for "%.*s". */
#define SHOWN(s) (int)((s).len < 100 ? (s).len : 100), (s).ptr

/* Takes WORD off the front of S, in whatever letters. */
static bool
skip_word(struct slice *s, const char *word)
{
	size_t n = strlen(word);

	if (s->len < n || strncasecmp(s->ptr, word, n) != 0)
		return false;
	slice_advance(s, n);
	return true;
}

/* ---------------------------------------------------------------- hosts */

static bool
is_name(struct slice s)
{
	for (size_t i = 0; i < s.len; i++)
		if (!isalnum((unsigned char)s.ptr[i]) && strchr("-._", s.ptr[i]) == NULL)
			return false;
	return s.len > 0 && memchr(s.ptr, '\0', s.len) == NULL;
}

/* The system would take a number for an IPv4 address: 2379 is 0.0.9.75. */
static bool
is_number(struct slice s)
{
	uint64_t number;

	return number_parse_u64(s, &number);
}

/* Whether S is an IPv6 address, maybe with an interface: fe80::1%eth0. */
static bool
is_ipv6(struct slice s)
{
	const struct slice address = slice_take_until(&s, '%');

	return host_is_ipv6(address) && (s.len == 0 || is_name(s));
}

/* ---------------------------------------------------------------- one URL */

/* Explains why TEXT, the host and port of the URL WHOLE, is HOST_AMBIGUOUS. */
static bool
refuse_ambiguous(struct slice text, struct slice whole, char *error)
{
	if (text.ptr[0] != '[')
		return refuse(error,
		    "\"%.*s\": put an IPv6 address in brackets, as in https://[::1]:%u",
		    SHOWN(whole), ETCD_PORT);
	if (memchr(text.ptr, ']', text.len) == NULL)
		return refuse(error, "\"%.*s\": missing ] after the IPv6 address", SHOWN(whole));
	(void)slice_take_until(&text, ']');
	return refuse(
	    error, "\"%.*s\": unexpected \"%.*s\" after the host", SHOWN(whole), SHOWN(text));
}

/* Parses ONE, a URL without its path. */
static bool
parse_one(struct slice one, struct etcd_url *url, char *error)
{
	struct slice rest = one;
	struct host_port parts;
	bool ipv6, valid;

	url->tls = skip_word(&rest, "https://");
	if (!url->tls && !skip_word(&rest, "http://") &&
	    memmem(rest.ptr, rest.len, "://", 3) != NULL)
		return refuse(error, "\"%.*s\" must start with https:// or http://", SHOWN(one));
	parts = host_port_split(rest);
	if (parts.form == HOST_AMBIGUOUS)
		return refuse_ambiguous(rest, one, error);
	if (parts.host.len == 0)
		return refuse(error, "\"%.*s\": missing host", SHOWN(one));
	ipv6 = parts.form == HOST_BRACKETED;
	valid = ipv6 ? is_ipv6(parts.host) : is_name(parts.host) && !is_number(parts.host);
	if (!valid || !host_copy(url->host, sizeof(url->host), parts.host))
		return refuse(error, "\"%.*s\": \"%.*s\" is not a valid %s", SHOWN(one),
		    SHOWN(parts.host), ipv6 ? "IPv6 address" : "host name");
	url->port = ETCD_PORT;
	return parts.port.len == 0 || host_port_number(parts.port, &url->port) ||
	    refuse(error, "\"%.*s\": \"%.*s\" is not a valid port (1 to 65535)", SHOWN(one),
		SHOWN(parts.port));
}

/* ---------------------------------------------------------------- the path */

/* Cuts the path off the end of ONE. Returns it with one slash in front and none at the end; empty where there is no more than slashes. */
static struct slice
cut_path(struct slice *one)
{
	const char *begin = memmem(one->ptr, one->len, "://", 3);
	struct slice path = *one, host;

	if (begin != NULL)
		slice_advance(&path, (size_t)(begin - one->ptr) + 3);
	host = slice_take_until(&path, '/');
	if (host.ptr + host.len == one->ptr + one->len)
		return slice_of(NULL, 0);
	one->len = (size_t)(host.ptr + host.len - one->ptr);
	while (path.len > 0 && path.ptr[0] == '/')
		slice_advance(&path, 1);
	while (path.len > 0 && path.ptr[path.len - 1] == '/')
		path.len--;
	return path.len > 0 ? slice_of(path.ptr - 1, path.len + 1) : path;
}

static bool
set_prefix(struct etcd_urls *out, struct slice path, char *error)
{
	if (path.len == 0)
		path = SLICE_LITERAL(ETCD_PREFIX);
	if (path.len > ETCD_PREFIX_MAX)
		return refuse(error, "the path \"%.*s...\" is longer than %u bytes", SHOWN(path),
		    ETCD_PREFIX_MAX);
	for (size_t i = 0; i < path.len; i++)
		if (path.ptr[i] != '/' && path.ptr[i] != '~' && !is_name(slice_of(path.ptr + i, 1)))
			return refuse(error,
			    "the path \"%.*s\" may contain only letters, digits and -._~/",
			    SHOWN(path));
	memcpy(out->prefix, path.ptr, path.len);
	out->prefix[path.len] = '\0';
	return true;
}

/* ---------------------------------------------------------------- all */

/* Adds ONE to OUT. PATH is that of the one before, and becomes that of ONE. */
static bool
add_url(struct etcd_urls *out, struct slice one, struct slice *path, char *error)
{
	struct slice former = *path;

	if (out->count == ETCD_URLS_MAX)
		return refuse(error, "too many URLs (at most %u)", ETCD_URLS_MAX);
	*path = cut_path(&one);
	if (!parse_one(one, &out->at[out->count++], error))
		return false;
	return former.len == 0 || slice_equal(former, *path) ||
	    refuse(error,
		"the URLs have different paths, \"%.*s\" and \"%.*s\"; put one path after the last URL",
		SHOWN(former), SHOWN(*path));
}

bool
etcd_urls_parse(struct slice text, struct etcd_urls *out, char error[ETCD_ERROR_MAX])
{
	struct slice path = slice_of(NULL, 0), rest = text_trimmed(text);

	memset(out, 0, sizeof(*out));
	if (rest.len > 0 && memchr(rest.ptr, '@', rest.len) != NULL)
		return refuse(error,
		    "a user and password in the URL would be visible in the process list; use --authority-login=FILE");
	if (rest.len > 1 && rest.ptr[0] == '"' && rest.ptr[rest.len - 1] == '"')
		rest = text_trimmed(slice_of(rest.ptr + 1, rest.len - 2));
	(void)skip_word(&rest, "etcd:");
	while (rest.len > 0) {
		struct slice one = text_trimmed(slice_take_until(&rest, ','));

		if (one.len > 0 && !add_url(out, one, &path, error))
			return false;
	}
	if (out->count == 0)
		return refuse(
		    error, "missing URL; expected something like etcd:https://host:%u", ETCD_PORT);
	return set_prefix(out, path, error);
}

const char *
etcd_url_text(const struct etcd_url *url, char text[ETCD_URL_TEXT_MAX])
{
	bool brackets = strchr(url->host, ':') != NULL;

	(void)snprintf(text, ETCD_URL_TEXT_MAX, "http%s://%s%s%s:%u", url->tls ? "s" : "",
	    brackets ? "[" : "", url->host, brackets ? "]" : "", url->port);
	return text;
}
