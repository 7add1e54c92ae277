/* server/core/address.c: see address.h. */
#include "server/core/address.h"

#include "base/host_port.h"
#include "base/number.h"

static bool
is_comma(char c)
{
	return c == ',' || c == ';';
}

/* Tells whether C separates addresses or stands around one: also the blanks and quotes that templates leave there. */
static bool
is_between(char c)
{
	return is_comma(c) || byte_is_space(c) || c == '"' || c == '\'';
}

bool
address_next(struct slice *list, struct slice *one)
{
	bool inside = false; /* of brackets: a tag may have blanks */
	size_t len = 0;

	while (list->len > 0 && is_between(*list->ptr))
		*list = slice_of(list->ptr + 1, list->len - 1);
	for (; len < list->len && !is_comma(list->ptr[len]); len++) {
		if (!inside && is_between(list->ptr[len]))
			break;
		inside = list->ptr[len] == '[' || (inside && list->ptr[len] != ']');
	}
	*one = slice_of(list->ptr, len);
	*list = slice_of(list->ptr + len, list->len - len);
	return len > 0;
}

static bool
refuse(char *error, const char *what, struct slice text)
{
	(void)snprintf(error, SETTINGS_ERROR_MAX, "%s: \"%.*s\"", what,
	    text.len < 200 ? (int)text.len : 200, text.ptr);
	return false;
}

/* Takes NAME and what stands in brackets behind it, up to "]:", off the front of TEXT. */
static bool
take_prefix(struct slice *text, const char *name, struct slice *inside)
{
	size_t len = strlen(name);
	const char *end;

	if (text->len <= len || memcmp(text->ptr, name, len) != 0 || text->ptr[len] != '[')
		return false;
	end = memchr(text->ptr, ']', text->len);
	if (end == NULL || end + 1 == text->ptr + text->len || end[1] != ':')
		return false;
	*inside = slice_of(text->ptr + len + 1, (size_t)(end - text->ptr) - len - 1);
	*text = slice_of(end + 2, text->len - (size_t)(end + 2 - text->ptr));
	return true;
}

static bool
parse_protocol(struct slice name, struct address *out, char *error)
{
	out->protocol_given = true;
	if (slice_is(name, "ascii"))
		out->protocol = BINDING_ASCII;
	else if (slice_is(name, "binary"))
		out->protocol = BINDING_BINARY;
	else if (slice_is(name, "memcached"))
		out->protocol = BINDING_MEMCACHED;
	else if (slice_is(name, "resp"))
		out->protocol = BINDING_RESP;
	else if (slice_is(name, "negotiating") || slice_is(name, "auto"))
		out->protocol = BINDING_AUTO;
	else
		return refuse(error,
		    "Invalid protocol in address (expected ascii, binary, memcached, resp or negotiating)",
		    name);
	return true;
}

static bool
parse_tag(struct slice name, struct address *out, char *error)
{
	if (name.len == 0 || name.len > ADDRESS_TAG_MAX)
		return refuse(error, "Invalid tag in address (expected 1 to 8 bytes)", name);
	out->tag = 0;
	for (size_t i = 0; i < name.len; i++)
		out->tag |= (uint64_t)(unsigned char)name.ptr[i] << (8 * i);
	return true;
}

static bool
take_tls(struct slice *text, struct address *out)
{
	static const struct {
		const char *word;
		enum tls_mode mode;
	} words[] = {{"notls:", TLS_OFF}, {"btls:", TLS_BASIC}, {"mtls:", TLS_MUTUAL}};

	for (size_t i = 0; i < sizeof(words) / sizeof(words[0]); i++) {
		if (!slice_take_prefix(text, words[i].word))
			continue;
		out->tls_given = true;
		out->tls = words[i].mode;
		return true;
	}
	return false;
}

static bool
parse_prefixes(struct slice *text, struct address *out, char *error)
{
	struct slice inside;

	for (;;) {
		if (take_prefix(text, "proto", &inside)) {
			if (!parse_protocol(inside, out, error))
				return false;
		} else if (take_prefix(text, "tag", &inside)) {
			if (!parse_tag(inside, out, error))
				return false;
		} else if (slice_take_prefix(text, "optional:")) {
			out->is_optional = true;
		} else if (!take_tls(text, out)) {
			return true;
		}
	}
}

static bool
parse_port(struct slice text, struct address *out, char *error)
{
	int32_t port;

	if (!number_parse_i32(text, &port) || port < -1 || port > 65535)
		return refuse(error, "Invalid port number", text);
	out->port_given = true;
	out->port = port < 0 ? 0 : port;
	return true;
}

static bool
take_host(struct slice host, struct address *out, char *error)
{
	if (host.len == 0 || memchr(host.ptr, '[', host.len) != NULL ||
	    (!slice_is(host, "*") && !host_copy(out->host, sizeof(out->host), host)))
		return refuse(error, "Invalid address", host);
	return true;
}

bool
address_parse(struct slice text, struct address *out, char *error)
{
	struct host_port parts;

	*out = (struct address){.port = 0};
	if (!parse_prefixes(&text, out, error))
		return false;
	if (host_is_ipv6(host_without_interface(text)))
		return take_host(text, out, error);
	parts = host_port_split(text);
	if (parts.form == HOST_AMBIGUOUS ||
	    (parts.form == HOST_BRACKETED && memchr(parts.host.ptr, ']', parts.host.len) != NULL))
		return refuse(error, "Invalid IPV6 address", text);
	return take_host(parts.host, out, error) &&
	    (!parts.has_port || parse_port(parts.port, out, error));
}
