/* ringctl/commands/ping.c: `ping`: whether a server answers, and accepts the login. */
#include <stdio.h>

#include "ringctl/session.h"

/* Returns NULL if the server at A answers, and otherwise why not. */
static const char *
ping(const struct options *o, const struct address *a)
{
	struct session s = {0};
	struct slice line;
	const char *why;
	json_t *stats;

	if (session_ask(&s, o, a, SLICE_LITERAL("version\r\n"), &line)) {
		if (!slice_has_prefix(line, "VERSION "))
			session_reject(o, slice_of_string(o->server), "ping", "a login", line);
		session_close(&s);
		return NULL;
	}
	why = s.why;
	if (!is_operator(o) || !client_needs_secret(why))
		return why;
	stats = operator_group(o, a, "", &why);
	if (stats == NULL)
		return why;
	json_decref(stats);
	return NULL;
}

json_t *
run_ping(const struct options *o, const struct arguments *a UNUSED, enum status *status UNUSED)
{
	struct slice list = slice_of_string(o->server);
	const char *why = NULL;
	struct address address;

	while (address_next(&list, &address))
		if ((why = ping(o, &address)) == NULL)
			return json_pack(
			    "{s:o, s:i}", "host", json_of(address.host), "port", (int)address.port);
	client_give_up(o, why);
}

void
print_ping(json_t *result UNUSED)
{
	(void)puts("PONG");
}
