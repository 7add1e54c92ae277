/* t/fuzz/fuzz_import_url.c: any URL. An accepted one has servers, and none overlaps the login. */
#include <stdint.h>

#include "ringctl/parsers/url.h"

int LLVMFuzzerTestOneInput(const uint8_t *data, size_t size);

int
LLVMFuzzerTestOneInput(const uint8_t *data, size_t size)
{
	const struct slice text = slice_of((const char *)data, size);
	struct url_server server;
	struct url url;
	unsigned count = 0;

	if (url_parse(text, &url) != NULL)
		return 0;
	ASSERT(url_has_scheme(text));
	ASSERT(strlen(url.login.name) + strlen(url.login.password) <= url.userinfo.len);
	ASSERT(url.userinfo.len == 0 || url.userinfo.ptr + url.userinfo.len < url.servers.ptr);
	for (; url_next_server(&url, &server); count++) {
		ASSERT(strstr(server.name, server.host) != NULL);
		ASSERT(
		    server.host[0] == '/' || (server.port > 0 && strchr(server.name, '@') == NULL));
	}
	ASSERT(count > 0 && url.servers.len == 0);
	return 0;
}
