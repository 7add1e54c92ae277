/* ringctl/server_url.c: see server_url.h. */
#include "ringctl/server_url.h"

#include "base/key_name.h"
#include "ringctl/buffer.h"
#include "ringctl/parsers/client_url.h"

/* The options point into these. */
static struct client_url given;
static struct buffer servers;
static bool has_url;

static void
take_url(char *text)
{
	const char *why = client_url_parse(slice_of_string(text), &given);
	struct url_server server;

	if (why != NULL)
		die(STATUS_USAGE, "invalid --server URL: %s", why);
	if (given.url.database >= KEY_DATABASES)
		die(STATUS_USAGE,
		    "invalid --server URL: the database must be a number from 0 to %u",
		    KEY_DATABASES - 1);
	servers.len = 0;
	while (url_next_server(&given.url, &server))
		buffer_printf(&servers, "%s%s", servers.len > 0 ? "," : "", server.name);
	buffer_put(&servers, "", 1);
	memset(text, '*', strlen(text));
}

void
server_url_take(struct options *o, char *text)
{
	has_url = client_url_is_meant(slice_of_string(text));
	if (has_url)
		take_url(text);
	o->server = has_url ? servers.data : text;
	o->has_server = true;
	address_check(o->server);
}

static bool
overrides_url(const enum option_origin origins[OPTION_LETTERS], int letter)
{
	return origins[letter] >= origins['s'];
}

static void
apply_tls(struct options *o, const enum option_origin origins[OPTION_LETTERS])
{
	const bool is_chosen = overrides_url(origins, 'Z') || overrides_url(origins, 'L');

	if (given.ca[0] != '\0' && !overrides_url(origins, 'A'))
		o->ca = given.ca;
	if (given.cert[0] != '\0' && !overrides_url(origins, 'C')) {
		o->cert = given.cert;
		if (!overrides_url(origins, 'K'))
			o->key = given.key[0] != '\0' ? given.key : NULL;
	}
	if (given.tls || given.ca[0] != '\0' || given.cert[0] != '\0') {
		if (o->clear && is_chosen)
			die(STATUS_USAGE,
			    "the --server URL requires TLS, but --no-tls is set; use redis:// or leave out --no-tls");
		o->tls = true;
		o->clear = false;
	} else if (!is_chosen && !overrides_url(origins, 'A') && !overrides_url(origins, 'C')) {
		o->clear = true;
	}
}

void
server_url_apply(struct options *o, const enum option_origin origins[OPTION_LETTERS])
{
	if (!has_url)
		return;
	ASSERT(origins['s'] != ORIGIN_NONE);
	apply_tls(o, origins);
	if (given.url.login.password[0] == '\0' || overrides_url(origins, 'u'))
		return;
	o->user = user_in_url;
	user_set(given.url.login.name, given.url.login.password);
}

bool
server_url_database(uint32_t *database)
{
	*database = given.url.database;
	return has_url && given.url.has_database;
}
