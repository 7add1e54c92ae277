/* base/host_port.c: see host_port.h. */
#include "base/host_port.h"

#include <arpa/inet.h>

#include "base/number.h"

struct host_port
host_port_split(struct slice text)
{
	struct host_port parts = {.host = text};
	const char *colon;

	if (text.len == 0)
		return parts;
	colon = text.ptr[text.len - 1] == ']' ? NULL : memrchr(text.ptr, ':', text.len);
	if (colon != NULL) {
		parts.has_port = true;
		parts.host.len = (size_t)(colon - text.ptr);
		parts.port = slice_of(colon + 1, text.len - parts.host.len - 1);
	}
	if (text.ptr[0] == '[' && text.ptr[parts.host.len - 1] == ']') {
		parts.form = HOST_BRACKETED;
		parts.host = slice_of(text.ptr + 1, parts.host.len - 2);
	} else if (text.ptr[0] == '[' || memchr(text.ptr, ':', parts.host.len) != NULL) {
		parts.form = HOST_AMBIGUOUS;
	}
	return parts;
}

bool
host_port_number(struct slice text, uint16_t *port)
{
	uint32_t number;

	if (!number_parse_u32(text, &number) || number == 0 || number > UINT16_MAX)
		return false;
	*port = (uint16_t)number;
	return true;
}

bool
host_copy(char *text, size_t size, struct slice host)
{
	if (host.len >= size)
		return false;
	if (host.len > 0)
		memcpy(text, host.ptr, host.len);
	text[host.len] = '\0';
	return true;
}

struct slice
host_without_interface(struct slice host)
{
	const char *percent = host.len > 0 ? memchr(host.ptr, '%', host.len) : NULL;

	return percent != NULL ? slice_of(host.ptr, (size_t)(percent - host.ptr)) : host;
}

static bool
is_of_family(struct slice host, int family)
{
	char text[INET6_ADDRSTRLEN];
	struct in6_addr address;

	return host_copy(text, sizeof(text), host) && strlen(text) == host.len &&
	    inet_pton(family, text, &address) == 1;
}

bool
host_is_ipv6(struct slice host)
{
	return is_of_family(host, AF_INET6);
}

bool
host_is_address(struct slice host)
{
	return is_of_family(host, AF_INET) || host_is_ipv6(host);
}
