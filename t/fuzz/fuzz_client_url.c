/* t/fuzz/fuzz_client_url.c: any text of --server. The servers, which messages show, have no part of
 * a login or a query. */
#include <stdint.h>

#include "ringctl/parsers/client_url.h"

int LLVMFuzzerTestOneInput(const uint8_t *data, size_t size);

int
LLVMFuzzerTestOneInput(const uint8_t *data, size_t size)
{
	const struct slice text = slice_of((const char *)data, size);
	const struct login_file *login;
	struct url_server server;
	struct client_url c;

	if (!client_url_is_meant(text) || client_url_parse(text, &c) != NULL)
		return 0;
	login = &c.url.login;
	ASSERT((login->name[0] == '\0') == (login->password[0] == '\0'));
	ASSERT(strlen(login->name) + 1 + strlen(login->password) < LOGIN_TEXT_MAX);
	while (url_next_server(&c.url, &server))
		ASSERT(server.host[0] == '/' || strpbrk(server.name, "@?=") == NULL);
	ASSERT(c.url.servers.len == 0);
	return 0;
}
